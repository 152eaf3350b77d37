import { apis, array, boolean, float64, string, struct } from '@naru/protocol'
import { decideCreateAcls, decideDeleteAcls } from '../access/acls.ts'
import { decideAlterClientQuota } from '../access/client-quotas.ts'
import { acl, quotaEntity } from '../records/access-codecs.ts'
import { defineCommand } from './command-definition.ts'

/** Commands that alter ACLs and client quotas. A late retry could undo a newer change. */
export const accessCommands = {
  createAcls: defineCommand({
    request: struct({ acls: array(acl) }),
    response: struct({}),
    isIdempotent: false,
    decide: decideCreateAcls,
  }),
  deleteAcls: defineCommand({
    request: struct({ filters: array(apis.describeAcls.definition.request) }),
    response: struct({ matches: array(array(acl)) }),
    isIdempotent: false,
    decide: decideDeleteAcls,
  }),
  alterClientQuota: defineCommand({
    request: struct({
      entity: quotaEntity,
      ops: array(struct({ key: string, value: float64, remove: boolean })),
      validateOnly: boolean,
    }),
    response: struct({}),
    isIdempotent: false,
    decide: decideAlterClientQuota,
  }),
}
