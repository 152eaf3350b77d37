import { printHint, printRows, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import type { QueueView } from '@naru/client'
import { findConfigs } from '../queues/queue-configs.ts'
import { type QueueStatus, statusOf } from '../queues/queue-status.ts'
import {
  ageField,
  backlogOf,
  depthFields,
  readableTable,
  statusFields,
} from '../queues/queue-view.ts'
import { isMissingGroup } from '../queues/require-queue.ts'

type Row = QueueView & QueueStatus & ReturnType<typeof backlogOf>

const view: View<Row> = {
  kind: 'QueueList',
  name: ({ groupId }) => groupId,
  fields: [
    { name: 'group', type: 'string', value: ({ groupId }) => groupId },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'members', type: 'int32', value: ({ members }) => members.length },
    ...depthFields,
    ageField,
    ...statusFields,
    {
      name: 'topics',
      type: 'string[]',
      value: ({ partitions }) => [...new Set(partitions.map(({ topic }) => topic))],
    },
  ],
}

export const command = clientCommand('list', view)
  .description('list share groups with their depth, oldest record, rate limit and failed jobs')
  .addHelpText('after', examples('naru queue list', 'naru queue list --format json'))

command.action((options) => {
  return withClient(options, 'list queues', async (client) => {
    const { queues } = client.admin
    const rows: Row[] = []
    for (const { groupId } of await queues.list()) {
      try {
        const queue = await queues.describe(groupId)
        const status = await statusOf(client, groupId, await findConfigs(client, groupId))
        rows.push({ ...queue, ...status, ...backlogOf(queue) })
      } catch (error) {
        // The group may have been deleted since it was listed.
        if (!isMissingGroup(error)) throw error
      }
    }
    const { format } = options
    await printRows(view, rows, { format, text: () => readableTable(view, rows, format) })
    if (rows.length === 0) printHint('No queues found; a queue appears when its first worker joins')
  })
})
