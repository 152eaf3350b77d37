import { type AclOptions, aclView, selectAcls } from '../access/acl-options.ts'
import { withClient } from '../connection.ts'
import { printRows } from '../output/output.ts'
import { pluralize } from '../output/style.ts'
import { confirm } from '../terminal/confirmation.ts'

export const view = aclView('AclDeletion')

export function run(options: AclOptions): Promise<void> {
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
}
