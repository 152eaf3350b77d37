export { AclAuthorizer, type AuthorizerSettings } from './acl-authorizer.ts'
export { AclIndex } from './acl-index.ts'
