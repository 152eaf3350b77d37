import { max } from '@naru/base'
import { printRows, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import type { Client, PartitionLag } from '@naru/client'
import { requireGroup } from '../cluster/require-group.ts'

/** Consumer lag of a group on one topic. */
interface TopicLag {
  readonly group: string
  readonly topic: string
  readonly partitions: number
  /** Like `maxLag`, undefined if the end offset of a partition is unavailable. */
  readonly lag: bigint | undefined
  /** Largest lag of any partition. */
  readonly maxLag: bigint | undefined
}

const view: View<TopicLag> = {
  kind: 'GroupLag',
  name: ({ group }) => group,
  fields: [
    { name: 'group', type: 'string', value: ({ group }) => group },
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partitions', type: 'int32', value: ({ partitions }) => partitions },
    { name: 'lag', type: 'int64', value: ({ lag }) => lag },
    { name: 'maxLag', type: 'int64', in: 'wide', value: ({ maxLag }) => maxLag },
  ],
}

export const command = clientCommand('lag', view)
  .description('show consumer lag per topic (default: all groups)')
  .argument('[group...]')
  .addHelpText('after', examples('naru group lag', 'naru group lag billing --format json'))

/** Reports the lag of the given groups, or of all groups if none is given. */
command.action((groups, options) => {
  const operation = 'get consumer lag'
  return withClient(options, operation, async (client) => {
    for (const group of groups) await requireGroup(client, group, operation)
    const groupIds = groups.length > 0 ? groups : await consumerGroups(client)
    const rows: TopicLag[] = []
    for (const group of groupIds) rows.push(...lagsOf(group, await client.admin.groups.lag(group)))
    await printRows(view, rows, options)
  })
})

/** Includes groups with an empty type, because brokers before Kafka 3.8 report no types. */
async function consumerGroups({ admin }: Client): Promise<string[]> {
  const listed = await admin.groups.list()
  return listed.flatMap(({ groupId, type }) =>
    ['', 'classic', 'consumer', 'share'].includes(type) ? [groupId] : [],
  )
}

export function lagsOf(group: string, partitions: readonly PartitionLag[]): TopicLag[] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, topicPartitions]) => {
    const row = { group, topic, partitions: topicPartitions.length }
    const lags = topicPartitions.flatMap(({ lag }) => lag ?? [])
    if (lags.length < row.partitions) return { ...row, lag: undefined, maxLag: undefined }
    const lag = lags.reduce((sum, entry) => sum + entry, 0n)
    const maxLag = lags.reduce((highest, lag) => max(highest, lag), 0n)
    return { ...row, lag, maxLag }
  })
}
