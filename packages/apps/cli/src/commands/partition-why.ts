import { parts, printRows, styled, table, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import { formatPartition, type PartitionExplanation, type ReplicaExplanation } from '@naru/client'
import { nodeIdOrNull } from '../cluster/node-id.ts'
import { parsePartition, requirePartition } from '../cluster/partition-name.ts'

type Row = ReplicaExplanation & { readonly name: string }

const replicaView: View<Row> = {
  kind: 'ReplicaExplanation',
  name: ({ name, nodeId }) => `${name}@${nodeId}`,
  fields: [
    { name: 'broker', type: 'int32', value: ({ nodeId }) => nodeId },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'reason', type: 'string', value: ({ reason }) => reason },
    { name: 'available', type: 'boolean', in: 'wide', value: ({ isAvailable }) => isAvailable },
    { name: 'adding', type: 'boolean', in: 'wide', value: ({ isAdding }) => isAdding },
    { name: 'removing', type: 'boolean', in: 'wide', value: ({ isRemoving }) => isRemoving },
  ],
}

const view: View<PartitionExplanation> = {
  kind: 'PartitionExplanation',
  name: formatPartition,
  parts: parts('replicas', replicaView, rowsOf),
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'leader', type: 'int32', value: ({ leader }) => nodeIdOrNull(leader) },
    { name: 'leaderEpoch', type: 'int32', value: ({ leaderEpoch }) => leaderEpoch },
    { name: 'partitionEpoch', type: 'int32', value: ({ partitionEpoch }) => partitionEpoch },
    { name: 'minIsr', type: 'int32', value: ({ minIsr }) => minIsr },
    { name: 'explanation', type: 'string[]', in: 'json', value: ({ sentences }) => sentences },
    { name: 'lastElection', type: 'object', in: 'json', value: electionOf },
    { name: 'lastIsrChange', type: 'object', in: 'json', value: isrChangeOf },
  ],
}

export const command = clientCommand('why', view)
  .description('explain the current leader and ISR of a partition')
  .argument('<topic:partition>', 'such as orders:0', parsePartition)
  .addHelpText(
    'after',
    examples('naru partition why orders:0', 'naru partition why orders:0 --format json'),
  )

command.action((topicPartition, options) => {
  const { format } = options
  const operation = `explain partition ${formatPartition(topicPartition)}`
  return withClient(options, operation, async (client) => {
    await requirePartition(client, topicPartition, operation)
    const explanation = await client.admin.partitions.explain(topicPartition)
    const text = () =>
      `${formatExplanation(explanation)}\n${table(replicaView, rowsOf(explanation), format)}`
    await printRows(view, [explanation], { format, text })
  })
})

function rowsOf(explanation: PartitionExplanation): Row[] {
  return explanation.replicas.map((replica) => ({ ...replica, name: formatPartition(explanation) }))
}

function formatExplanation(explanation: PartitionExplanation): string {
  const { leader, leaderEpoch, lastElection, sentences } = explanation
  const parts = [
    styled('bold', formatPartition(explanation)),
    leader < 0 ? 'no leader' : `leader ${leader}`,
    `epoch ${leaderEpoch}`,
    ...(lastElection?.atMs === undefined ? [] : [`since ${timeOf(lastElection.atMs)}`]),
  ]
  return `${parts.join(' · ')}\n\n${sentences.map((sentence) => `${sentence}\n`).join('')}`
}

function electionOf({ lastElection }: PartitionExplanation) {
  if (lastElection === undefined) return null
  const { leader, previous, leaderEpoch, isUnclean: unclean, cause, atMs } = lastElection
  return {
    leader: nodeIdOrNull(leader),
    previous: nodeIdOrNull(previous),
    leaderEpoch,
    unclean,
    cause,
    time: timeOf(atMs),
  }
}

function isrChangeOf({ lastIsrChange }: PartitionExplanation) {
  if (lastIsrChange === undefined) return null
  const { left, joined, cause, atMs } = lastIsrChange
  return { left, joined, cause, time: timeOf(atMs) }
}

function timeOf(ms: number | undefined): string | null {
  return ms === undefined ? null : new Date(ms).toISOString()
}
