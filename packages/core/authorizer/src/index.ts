export { AclAuthorizer, type AuthorizerSettings } from './acl-authorizer.ts'
