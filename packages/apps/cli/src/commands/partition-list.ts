import { printRows, type View } from '@naru/cli-kit'
import { requireTopic, withClient } from '@naru/cli-kit/client'
import { clientCommand, examples, integer, type OptionsOf } from '@naru/cli-kit/program'
import { type Admin, formatPartition, type PartitionView } from '@naru/client'
import { topicPartitionKey } from '@naru/model'
import { nodeIdOrNull } from '../cluster/node-id.ts'
import { type PartitionState, partitionStates, statesOf } from '../cluster/partition-state.ts'

type Row = PartitionView & {
  readonly states: readonly PartitionState[]
  /** The brokers whose replicas are damaged. Null without `--damaged`. */
  readonly damaged: readonly number[] | null
}

const view: View<Row> = {
  kind: 'PartitionList',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'leader', type: 'int32', value: ({ leader }) => nodeIdOrNull(leader) },
    { name: 'replicas', type: 'int32[]', value: ({ replicas }) => replicas },
    { name: 'isr', type: 'int32[]', value: ({ isr }) => isr },
    { name: 'elr', type: 'int32[]', value: ({ elr }) => elr },
    { name: 'state', type: 'string[]', value: ({ states }) => states },
    { name: 'adding', type: 'int32[]', in: 'wide', value: ({ adding }) => adding },
    { name: 'removing', type: 'int32[]', in: 'wide', value: ({ removing }) => removing },
    { name: 'minIsr', type: 'int32', in: 'wide', value: ({ minIsr }) => minIsr },
    { name: 'offline', type: 'int32[]', in: 'wide', value: ({ offline }) => offline },
    { name: 'damaged', type: 'int32[]', in: 'wide', value: ({ damaged }) => damaged },
    { name: 'lastKnownElr', type: 'int32[]', in: 'wide', value: (row) => row.lastKnownElr },
    { name: 'leaderEpoch', type: 'int32', in: 'wide', value: ({ leaderEpoch }) => leaderEpoch },
  ],
}

export const command = clientCommand('list', view)
  .description('list partitions with leader, replicas and state; all filters must match')
  .option('--topic <name>', 'only partitions of this topic')
  .option('--leader <id>', 'only partitions led by this broker', integer('--leader', 0))
  .option('--offline', 'only partitions without a leader')
  .option('--under-min-isr', 'only partitions whose ISR is below min.insync.replicas')
  .option('--under-replicated', 'only partitions with an out-of-sync replica')
  .option('--moving', 'only partitions being reassigned')
  .option('--damaged', 'only partitions in which a running broker has found damage')
  .addHelpText(
    'after',
    examples('naru partition list --topic orders', 'naru partition list --under-replicated'),
  )

type ListOptions = OptionsOf<typeof command>

command.action((options) => {
  const operation = 'list partitions'
  return withClient(options, operation, async (client) => {
    const { topic } = options
    if (topic !== undefined) await requireTopic(client, topic, operation)
    const all = await client.admin.partitions.list(topic === undefined ? null : [topic])
    const damagedOf = options.damaged ? await fetchDamage(client.admin) : () => null
    const rows = all.map((it) => ({ ...it, states: statesOf(it), damaged: damagedOf(it) }))
    await printRows(view, rows.filter(filterOf(options)), options)
  })
})

/** Asks every running broker, and returns a lookup of those whose replica is damaged. */
async function fetchDamage({ cluster }: Admin): Promise<(partition: PartitionView) => number[]> {
  const running = (await cluster.describe()).brokers.filter(({ isFenced }) => !isFenced)
  const replies = running.map(
    async ({ nodeId }) => [nodeId, new Set(await cluster.damagedLogs(nodeId))] as const,
  )
  const logsByBroker = new Map(await Promise.all(replies))
  return ({ topic, partition, replicas }) =>
    replicas.filter((id) => logsByBroker.get(id)?.has(topicPartitionKey(topic, partition)))
}

/** Accepts partitions that are in all of the given states. */
function filterOf({ leader, ...options }: ListOptions): (row: Row) => boolean {
  const flags: Record<PartitionState, boolean | undefined> = {
    offline: options.offline,
    'under-min-isr': options.underMinIsr,
    'under-replicated': options.underReplicated,
    moving: options.moving,
  }
  const requiredStates = partitionStates.filter((state) => flags[state] === true)
  return (row) =>
    (leader === undefined || row.leader === leader) &&
    (row.damaged === null || row.damaged.length > 0) &&
    requiredStates.every((state) => row.states.includes(state))
}
