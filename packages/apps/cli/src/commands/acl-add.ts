import { printRows } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import type { Acl } from '@naru/client'
import { type AclOptions, aclView, requestsOf } from '../access/acl-options.ts'

export const view = aclView('AclCreation')

export function run(options: AclOptions): Promise<void> {
  const acls = requestsOf(options).map(
    (request): Acl => ({
      ...request,
      patternType: options.prefix && request.resourceType !== 'CLUSTER' ? 'PREFIXED' : 'LITERAL',
      permission: options.deny ? 'DENY' : 'ALLOW',
    }),
  )
  return withClient(options, 'add ACLs', async ({ admin }) => {
    await admin.acls.create(acls)
    await printRows(view, acls, options)
  })
}
