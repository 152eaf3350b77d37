import { printRows } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { examples } from '@naru/cli-kit/program'
import type { Acl } from '@naru/client'
import { aclCommand, aclView, requestsOf } from '../access/acl-options.ts'

const view = aclView('AclCreation')

export const command = aclCommand('add', view)
  .description('allow or deny operations')
  .addHelpText(
    'after',
    examples(
      'naru acl add --user alice --operation write --topic orders',
      'naru acl add --user bob --operation read --topic billing. --group billing. --prefix',
      "naru acl add --user '*' --operation all --topic payroll --deny",
    ),
  )

command.action((options) => {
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
})
