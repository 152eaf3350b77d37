import { printHint, printRows, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import type { GroupListing } from '@naru/client'

const view: View<GroupListing> = {
  kind: 'GroupList',
  name: ({ groupId }) => groupId,
  fields: [
    { name: 'group', type: 'string', value: ({ groupId }) => groupId },
    { name: 'type', type: 'string', value: ({ type }) => type },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'protocol', type: 'string', in: 'wide', value: ({ protocolType }) => protocolType },
  ],
}

export const command = clientCommand('list', view)
  .description('list groups')
  .addHelpText('after', examples('naru group list', 'naru group list --format name'))

command.action((options) => {
  return withClient(options, 'list groups', async ({ admin }) => {
    const groups = await admin.groups.list()
    await printRows(view, groups, options)
    if (groups.length === 0)
      printHint('No groups found; create one with naru consume TOPIC -g NAME')
  })
})
