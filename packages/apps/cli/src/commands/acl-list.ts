import { type AclOptions, aclView, selectAcls } from '../access/acl-options.ts'
import { withClient } from '../connection.ts'
import { printRows } from '../output/output.ts'

export const view = aclView('AclList')

export function run(options: AclOptions): Promise<void> {
  return withClient(options, 'list ACLs', async (client) => {
    await printRows(view, await selectAcls(client, options), options)
  })
}
