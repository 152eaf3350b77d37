import { pluralize } from '@naru/base'
import { confirm, printRows } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { dryRunOption, examples, yesOption } from '@naru/cli-kit/program'
import { aclCommand, aclView, selectAcls } from '../access/acl-options.ts'

const view = aclView('AclDeletion')

export const command = aclCommand('remove', view)
  .description('remove the ACLs that `list` selects')
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText('after', examples('naru acl remove --user alice --topic orders'))

command.action((options) => {
  const { format, dryRun: isDryRun = false } = options
  return withClient(options, 'remove ACLs', async (client) => {
    const acls = await selectAcls(client, options)
    const confirmation = { expectedInput: 'yes', prompt: 'Type yes to continue:' }
    if (acls.length > 0)
      await confirm(options, `remove ${pluralize(acls.length, 'ACL')}`, confirmation)
    // Deletes exactly the ACLs that were confirmed.
    const removed = isDryRun ? acls : await client.admin.acls.delete(acls)
    await printRows(view, removed, { format, document: { applied: !isDryRun } })
  })
})
