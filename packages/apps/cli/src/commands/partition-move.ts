import { planLine, printRows, successLine, usageError, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, dryRunOption, examples } from '@naru/cli-kit/program'
import { formatPartition, type PartitionView, type TopicPartition } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { brokerIds } from '../cluster/node-id.ts'
import { parsePartition, requirePartition } from '../cluster/partition-name.ts'
import { statesOf } from '../cluster/partition-state.ts'

interface Reassignment extends TopicPartition {
  readonly before: readonly number[]
  readonly after: readonly number[]
  readonly adding: readonly number[]
  readonly removing: readonly number[]
}

const view: View<Reassignment> = {
  kind: 'PartitionMove',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'before', type: 'int32[]', value: ({ before }) => before },
    { name: 'after', type: 'int32[]', value: ({ after }) => after },
    { name: 'adding', type: 'int32[]', value: ({ adding }) => adding },
    { name: 'removing', type: 'int32[]', value: ({ removing }) => removing },
  ],
}

export const command = clientCommand('move', view)
  .description('reassign a partition, or cancel its reassignment')
  .argument('<topic:partition>', 'such as orders:0', parsePartition)
  .option('--to <ids>', 'comma-separated broker ids, preferred leader first', brokerIds('--to'))
  .option('--cancel', 'cancel the reassignment in progress')
  .addOption(dryRunOption())
  .addHelpText(
    'after',
    examples(
      'naru partition move orders:0 --to 2,3,4 --dry-run',
      'naru partition move orders:0 --to 2,3,4',
      'naru partition move orders:0 --cancel',
    ),
  )

command.action(async (topicPartition, options) => {
  const { format, to, cancel = false, dryRun: isDryRun = false } = options
  if ((to === undefined) !== cancel)
    throw usageError('Specify either --to or --cancel, but not both')
  const operation = `${cancel ? 'cancel the reassignment of' : 'reassign'} partition ${formatPartition(topicPartition)}`
  await withClient(options, operation, async (client) => {
    await requirePartition(client, topicPartition, operation)
    const all = await client.admin.partitions.list([topicPartition.topic])
    const current = all.find(
      ({ partition }) => partition === topicPartition.partition,
    ) as PartitionView
    if (!isDryRun) await client.admin.partitions.reassign(topicPartition, to)
    else if (cancel && !statesOf(current).includes('moving'))
      throw brokerError(kafkaErrors.NO_REASSIGNMENT_IN_PROGRESS, operation)
    const reassignment = planReassignment(current, to)
    const text = () =>
      isDryRun ? planLine(describePlan(reassignment, cancel)) : formatResult(reassignment, cancel)
    await printRows(view, [reassignment], { format, text, document: { applied: !isDryRun } })
  })
})

/** If a reassignment is in progress, `before` is its original replica set. */
function planReassignment(
  { topic, partition, replicas, adding }: PartitionView,
  to: readonly number[] | undefined,
): Reassignment {
  const before = replicas.filter((id) => !adding.includes(id))
  const after = to ?? before
  return {
    topic,
    partition,
    before,
    after,
    adding: after.filter((id) => !before.includes(id)),
    removing: before.filter((id) => !after.includes(id)),
  }
}

function describePlan(reassignment: Reassignment, isCancelled: boolean): string {
  const { before, after, adding } = reassignment
  if (isCancelled)
    return `cancel the reassignment of ${formatPartition(reassignment)}, keeping replicas ${before.join(', ')}`
  const copy = adding.length === 0 ? 'no data to copy' : `${adding.join(', ')} must catch up first`
  return `reassign ${formatPartition(reassignment)} from ${before.join(', ')} to ${after.join(', ')}; ${copy}`
}

function formatResult(reassignment: Reassignment, isCancelled: boolean): string {
  const { after, adding, removing } = reassignment
  const name = formatPartition(reassignment)
  if (isCancelled)
    return successLine(`cancelled reassignment of ${name}, replicas ${after.join(', ')}`)
  if (adding.length + removing.length === 0)
    return successLine(`${name} is assigned to ${after.join(', ')}`)
  const hint = `  \`naru partition describe ${name}\` shows the progress\n`
  return `${successLine(`reassigning ${name} to ${after.join(', ')}`)}${hint}`
}
