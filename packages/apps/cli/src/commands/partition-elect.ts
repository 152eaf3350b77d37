import { pluralize } from '@naru/base'
import {
  type Confirmation,
  confirm,
  Failure,
  printRows,
  successLine,
  usageError,
  type View,
} from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  dryRunOption,
  examples,
  type OptionsOf,
  yesOption,
} from '@naru/cli-kit/program'
import {
  type Client,
  formatPartition,
  type PartitionOutcome,
  type PartitionView,
  type TopicPartition,
} from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { isError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { nodeIdOrNull } from '../cluster/node-id.ts'
import { collectPartitions, requirePartition } from '../cluster/partition-name.ts'

interface Election extends TopicPartition {
  /** Previous leader, or -1 if there was none. */
  readonly before: number
  readonly leader: number
  readonly result: 'elected' | 'not-needed' | 'failed' | 'planned'
  readonly failure: Failure | undefined
}

const view: View<Election> = {
  kind: 'Election',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'before', type: 'int32', value: ({ before }) => nodeIdOrNull(before) },
    { name: 'leader', type: 'int32', value: ({ leader }) => nodeIdOrNull(leader) },
    { name: 'result', type: 'string', value: ({ result }) => result },
    { name: 'reason', type: 'string', value: ({ failure }) => failure?.reason },
  ],
}

export const command = clientCommand('elect', view)
  .description('run a preferred or unclean leader election')
  .argument('[topic:partition...]', 'such as orders:0', collectPartitions)
  .option('--all', 'all partitions that need an election')
  .option(
    '--unclean',
    'elect an out-of-sync replica for leaderless partitions; may lose acknowledged records',
  )
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText(
    'after',
    examples(
      'naru partition elect --all',
      'naru partition elect orders:0 orders:1',
      'naru partition elect orders:0 --unclean --dry-run',
    ),
  )

type ElectOptions = OptionsOf<typeof command>

// Despite its type, an absent variadic argument that has a parser is undefined.
command.action(async (requested = [], options) => {
  if ((requested.length === 0) === (options.all !== true)) {
    throw usageError('Specify either partitions or --all, but not both')
  }
  const operation =
    options.unclean === true ? 'run an unclean leader election' : 'elect preferred leaders'
  await withClient(options, operation, async (client) => {
    for (const entry of requested) await requirePartition(client, entry, operation)
    const selected = await selectPartitions(client, requested, options)
    if (options.dryRun === true) return report(selected.map(plannedElection), options)
    if (selected.length === 0) return report([], options)
    if (options.unclean === true) await confirm(options, ...confirmationPrompt(selected))
    const outcomes = await client.admin.partitions.elect(kindOf(options), selected)
    await report(
      electionsOf(outcomes, selected, await fetchPartitionStates(client, selected)),
      options,
    )
  })
})

function kindOf({ unclean }: ElectOptions): 'preferred' | 'unclean' {
  return unclean === true ? 'unclean' : 'preferred'
}

/** Returns the requested partitions or, with `--all`, every partition that needs an election. */
async function selectPartitions(
  client: Client,
  requested: readonly TopicPartition[],
  options: ElectOptions,
): Promise<PartitionView[]> {
  const topics = options.all === true ? null : [...new Set(requested.map(({ topic }) => topic))]
  const known = await client.admin.partitions.list(topics)
  if (options.all !== true) {
    const names = new Set(requested.map(formatPartition))
    return known.filter((partition) => names.has(formatPartition(partition)))
  }
  return known.filter(({ leader, replicas }) =>
    options.unclean === true ? leader < 0 : leader !== replicas[0],
  )
}

async function fetchPartitionStates(client: Client, selected: readonly TopicPartition[]) {
  const topics = [...new Set(selected.map(({ topic }) => topic))]
  const current = await client.admin.partitions.list(topics)
  return new Map(current.map((partition) => [formatPartition(partition), partition]))
}

function plannedElection(partition: PartitionView): Election {
  const { topic, leader } = partition
  const plan = { topic, partition: partition.partition, before: leader, leader }
  return { ...plan, result: 'planned', failure: undefined }
}

function electionsOf(
  outcomes: readonly PartitionOutcome[],
  selected: readonly PartitionView[],
  current: ReadonlyMap<string, PartitionView>,
): Election[] {
  const before = new Map(
    selected.map((partition) => [formatPartition(partition), partition.leader]),
  )
  return outcomes.map(({ topic, partition, errorCode, errorMessage }) => {
    const name = formatPartition({ topic, partition })
    const leader = current.get(name)?.leader ?? -1
    const election = { topic, partition, before: before.get(name) ?? -1, leader }
    if (errorCode === kafkaErrors.NONE.code) {
      return { ...election, result: 'elected', failure: undefined }
    }
    const kafka = kafkaErrorByCode(errorCode)
    if (isError(kafka, kafkaErrors.ELECTION_NOT_NEEDED)) {
      return { ...election, result: 'not-needed', failure: undefined }
    }
    const { message } = brokerError(kafka, `elect a leader of ${name}`, { message: errorMessage })
    const hint = `\`naru partition why ${name}\` explains why its replicas are ineligible`
    const failure = new Failure(kafka, message, { hint })
    return { ...election, result: 'failed', failure }
  })
}

/** JSON output embeds failures in the document; other formats report them last. */
async function report(elections: readonly Election[], options: ElectOptions): Promise<void> {
  const { format, dryRun: isDryRun = false } = options
  const failures = elections.flatMap(({ failure }) => failure ?? [])
  const text = () => (isDryRun ? planText(elections, kindOf(options)) : formatResult(elections))
  const document = { applied: !isDryRun, errors: failures }
  await printRows(view, elections, { format, text, document })
  const [first] = failures
  if (first === undefined) return
  const more = failures.length > 1 ? `, and ${failures.length - 1} more failed` : ''
  const failed = first.withMessage(`${first.message}${more}`, {})
  failed.isInDocument = format === 'json' || format === 'ndjson'
  throw failed
}

function formatResult(elections: readonly Election[]): string {
  const elected = elections.filter(({ result }) => result === 'elected')
  const notNeeded = elections.filter(({ result }) => result === 'not-needed')
  const lines = elected.map((election) => {
    return successLine(
      `${formatPartition(election)}: elected leader ${election.leader}, previously ${formatLeader(election.before)}`,
    )
  })
  const unchangedLines = notNeeded.map(
    (election) =>
      `  ${formatPartition(election)}: election not needed, leader ${election.leader}\n`,
  )
  if (elections.length === 0) return 'no partition needs an election\n'
  return [...lines, ...unchangedLines].join('')
}

function planText(elections: readonly Election[], kind: 'preferred' | 'unclean'): string {
  const lines = elections.map(
    (entry) => `  ${formatPartition(entry)}, current leader ${formatLeader(entry.before)}\n`,
  )
  const count = pluralize(elections.length, 'partition')
  return `would run ${kind} leader election for ${count}\n${lines.join('')}`
}

/** An unclean election can lose records, so `y` is not enough to confirm it. */
function confirmationPrompt(
  selected: readonly PartitionView[],
): [plan: string, question: Confirmation] {
  const [first] = selected
  const subject =
    selected.length === 1
      ? formatPartition(first as PartitionView)
      : `${selected.length} partitions`
  const plan = `run an unclean leader election for ${subject}, which may lose acknowledged records`
  if (selected.length === 1) {
    return [plan, { expectedInput: subject, prompt: 'Type the name of the partition to confirm:' }]
  }
  return [plan, { expectedInput: 'lose records', prompt: 'Type "lose records" to confirm:' }]
}

function formatLeader(nodeId: number): string {
  return nodeId < 0 ? 'none' : String(nodeId)
}
