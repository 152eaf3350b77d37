import { printHint, printRows, type View } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'
import type { GroupListing } from '@naru/client'

export const view: View<GroupListing> = {
  kind: 'GroupList',
  name: ({ groupId }) => groupId,
  fields: [
    { name: 'group', type: 'string', value: ({ groupId }) => groupId },
    { name: 'type', type: 'string', value: ({ type }) => type },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'protocol', type: 'string', in: 'wide', value: ({ protocolType }) => protocolType },
  ],
}

export function run(options: ConnectionOptions): Promise<void> {
  return withClient(options, 'list groups', async ({ admin }) => {
    const groups = await admin.groups.list()
    await printRows(view, groups, options)
    if (groups.length === 0)
      printHint('No groups found; create one with naru consume TOPIC -g NAME')
  })
}
