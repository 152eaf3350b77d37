import { describeEach, parts, styled, table, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import { type Client, formatPartition, type PartitionView, type TopicPartition } from '@naru/client'
import { nodeIdOrNull } from '../cluster/node-id.ts'
import { collectPartitions, parsePartition, requirePartition } from '../cluster/partition-name.ts'
import { type PartitionState, roleOf, statesOf } from '../cluster/partition-state.ts'

interface Replica {
  readonly name: string
  readonly broker: number
  readonly role: string
  /** Undefined if the broker does not report offline replicas. */
  readonly isOnline: boolean | undefined
  readonly move: 'adding' | 'removing' | undefined
}

interface PartitionDescription extends PartitionView {
  readonly states: readonly PartitionState[]
  /** Undefined while the partition has no leader. */
  readonly start: bigint | undefined
  readonly end: bigint | undefined
}

const replicaView: View<Replica> = {
  kind: 'Replica',
  name: ({ name, broker }) => `${name}@${broker}`,
  fields: [
    { name: 'broker', type: 'int32', value: ({ broker }) => broker },
    { name: 'role', type: 'string', value: ({ role }) => role },
    { name: 'online', type: 'string', value: ({ isOnline }) => yesOrNo(isOnline) },
    { name: 'move', type: 'string', value: ({ move }) => move },
  ],
}

const view: View<PartitionDescription> = {
  kind: 'PartitionDescription',
  name: formatPartition,
  parts: parts('replicas', replicaView, replicasOf),
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'leader', type: 'int32', value: ({ leader }) => nodeIdOrNull(leader) },
    { name: 'leaderEpoch', type: 'int32', value: ({ leaderEpoch }) => leaderEpoch },
    { name: 'state', type: 'string[]', value: ({ states }) => states },
    { name: 'minIsr', type: 'int32', value: ({ minIsr }) => minIsr },
    { name: 'start', type: 'int64', value: ({ start }) => start },
    { name: 'end', type: 'int64', value: ({ end }) => end },
  ],
}

export const command = clientCommand('describe', view)
  .description('show the replicas and reassignment progress of partitions')
  .argument('<topic:partition...>', 'such as orders:0', collectPartitions)
  .addHelpText(
    'after',
    examples('naru partition describe orders:0', 'naru partition describe orders:0 --format json'),
  )

command.action((partitions, options) =>
  describeEach({ view, options }, partitions.map(formatPartition), (name) => {
    const { format } = options
    const operation = `describe partition ${name}`
    return withClient(options, operation, async (client) => {
      const description = await describe(client, parsePartition(name), operation)
      const text = () =>
        `${formatHeader(description)}\n${table(replicaView, replicasOf(description), format)}`
      return { rows: [description], text }
    })
  }),
)

async function describe(
  client: Client,
  topicPartition: TopicPartition,
  operation: string,
): Promise<PartitionDescription> {
  await requirePartition(client, topicPartition, operation)
  const { topic, partition: number } = topicPartition
  const all = await client.admin.partitions.list([topic])
  const metadata = all.find(({ partition }) => partition === number) as PartitionView
  const offsets = await client.admin.knownOffsets({
    name: topic,
    topicId: '',
    partitions: [metadata],
  })
  const { start, end } = offsets.get(number) ?? {}
  return { ...metadata, states: statesOf(metadata), start, end }
}

function replicasOf(partition: PartitionDescription): Replica[] {
  const { replicas, adding, removing, offline } = partition
  return replicas.map((broker) => ({
    name: formatPartition(partition),
    broker,
    role: roleOf(partition, broker),
    isOnline: offline && !offline.includes(broker),
    move: adding.includes(broker) ? 'adding' : removing.includes(broker) ? 'removing' : undefined,
  }))
}

function formatHeader(description: PartitionDescription): string {
  const { leader, leaderEpoch, isr, replicas, minIsr, start, end, states } = description
  const parts = [
    styled('bold', formatPartition(description)),
    leader < 0 ? 'no leader' : `leader ${leader}`,
    `epoch ${leaderEpoch}`,
    `${isr.length} of ${replicas.length} in sync${minIsr === undefined ? '' : `, min ISR ${minIsr}`}`,
    ...(end === undefined ? [] : [`offsets ${start ?? 'unknown'} to ${end}`]),
    ...states,
  ]
  return `${parts.join(' · ')}\n${reassignmentLine(description)}`
}

/** Formats the progress of a reassignment. */
function reassignmentLine({ adding, removing, isr }: PartitionDescription): string {
  if (adding.length + removing.length === 0) return ''
  const caughtUp = adding.filter((id) => isr.includes(id))
  const removals = removing.length === 0 ? '' : `, removing ${removing.join(', ')}`
  return `reassignment: ${caughtUp.length} of ${adding.length} new replicas in sync${removals}\n`
}

function yesOrNo(value: boolean | undefined): string | undefined {
  if (value === undefined) return undefined
  return value ? 'yes' : 'no'
}
