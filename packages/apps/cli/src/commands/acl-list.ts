import { printRows } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { type AclOptions, aclView, selectAcls } from '../access/acl-options.ts'

export const view = aclView('AclList')

export function run(options: AclOptions): Promise<void> {
  return withClient(options, 'list ACLs', async (client) => {
    await printRows(view, await selectAcls(client, options), options)
  })
}
