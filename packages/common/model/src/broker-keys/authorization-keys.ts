/** ACLs and client quotas. */
import { parseSuperUsers } from '../acl.ts'
import type { ConfigKey } from '../config-key.ts'

export const standardAuthorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

export const authorizationKeys = [
  {
    name: 'authorizer.class.name',
    type: 'string',
    effect: 'supported',
    default: '',
    supported: {
      values: standardAuthorizer,
      test: (value) => value === '' || value === standardAuthorizer,
    },
    documentation: 'Enables ACLs. Without an authorizer, every client has full access.',
  },
  {
    name: 'super.users',
    type: 'string',
    effect: 'supported',
    default: '',
    supported: {
      values: 'principals such as User:admin, separated by semicolons',
      test: (value) => parseSuperUsers(value).every((principal) => principal.includes(':')),
    },
    documentation: 'Principals that no ACL restricts, such as `User:admin;User:broker`.',
  },
  {
    name: 'allow.everyone.if.no.acl.found',
    type: 'boolean',
    effect: 'supported',
    default: 'false',
    documentation: 'Allows every operation on a resource that no ACL covers.',
  },
] as const satisfies readonly ConfigKey[]
