import { printRows } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { examples } from '@naru/cli-kit/program'
import { aclCommand, aclView, selectAcls } from '../access/acl-options.ts'

const view = aclView('AclList')

export const command = aclCommand('list', view)
  .description('list ACLs')
  .addHelpText('after', examples('naru acl list', 'naru acl list --user alice'))

command.action((options) => {
  return withClient(options, 'list ACLs', async (client) => {
    await printRows(view, await selectAcls(client, options), options)
  })
})
