import { pluralize } from '@naru/base'
import { assertStopped, describeRecovery, type RecoveryReport, recoverQuorum } from '@naru/broker'
import { confirm, parts, planLine, printRows, styled, successLine, type View } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import { formatPartition } from '@naru/client'
import { offlineCommand, readStoppedBrokers, withStoppedBroker } from '../broker/offline-command.ts'
import { brokerIds } from '../cluster/node-id.ts'

interface Recovery extends RecoveryReport {
  /** The copy of the metadata log. Undefined with `--dry-run`. */
  readonly backup: string | undefined
}

type Partition = RecoveryReport['partitions'][number]

/** Further names are summarized as a count. `--format json` lists all. */
const maxListed = 5

const outcomes: readonly (readonly [Partition['outcome'], string])[] = [
  ['in-sync', 'this broker leads; it was in sync as far as it knows'],
  ['behind', 'this broker leads, but it was out of sync and probably lacks acknowledged records'],
  ['waiting', 'offline until a broker with an intact disk rejoins'],
  ['lost', 'offline, with no replica on this broker or an intact one'],
]

const partitionView: View<Partition> = {
  kind: 'RecoveredPartition',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'outcome', type: 'string', value: ({ outcome }) => outcome },
    { name: 'endOffset', type: 'int64', value: ({ endOffset }) => endOffset },
  ],
}

const view: View<Recovery> = {
  kind: 'QuorumRecovery',
  name: ({ nodeId }) => String(nodeId),
  parts: parts('partitions', partitionView, ({ partitions }) => partitions),
  fields: [
    { name: 'id', type: 'int32', value: ({ nodeId }) => nodeId },
    { name: 'clusterId', type: 'string', value: ({ clusterId }) => clusterId },
    { name: 'voters', type: 'int32[]', value: ({ voterIds }) => voterIds },
    { name: 'pendingVoters', type: 'int32[]', value: ({ pendingIds }) => pendingIds },
    { name: 'lastTerm', type: 'int64', value: ({ lastTerm }) => lastTerm },
    { name: 'lastIndex', type: 'int64', value: ({ lastIndex }) => lastIndex },
    { name: 'lastChangeMs', type: 'int64', value: ({ lastChangeMs: ms }) => ms && BigInt(ms) },
    { name: 'isIncomplete', type: 'boolean', value: ({ isIncomplete }) => isIncomplete },
    { name: 'runningBrokers', type: 'int32[]', value: ({ runningIds }) => runningIds },
    { name: 'unknownLogs', type: 'string[]', value: ({ unknownLogs }) => unknownLogs },
    { name: 'backup', type: 'string', value: ({ backup }) => backup },
  ],
}

export const command = offlineCommand('recover', view)
  .description('after the loss of a majority, make a stopped broker the only voter; may lose data')
  .option(
    '--intact <ids>',
    'other voters whose disks have survived; partitions that need them wait for them',
    brokerIds('--intact'),
  )
  .addHelpText(
    'after',
    examples(
      'naru quorum recover -c server.properties --dry-run',
      'naru quorum recover -c server.properties',
    ),
  )

command.action(async (options) => {
  const { format, dryRun: isDryRun = false, yes = false, intact: intactIds = [] } = options
  const [survivor, ...otherShards] = await readStoppedBrokers(options)
  return withStoppedBroker(survivor, async (broker) => {
    const report = await describeRecovery({ ...broker, intactIds })
    if (!isDryRun) assertStopped(report)
    const isAsking = !isDryRun && !yes
    if (isAsking) process.stderr.write(`${formatReport(report)}\n`)
    const plan = `make broker ${report.nodeId} the only voter and give up what it lacks`
    await confirm(options, plan, {
      expectedInput: 'recover',
      prompt: 'Type "recover" to continue:',
    })
    const backup = isDryRun ? undefined : await recoverQuorum({ ...broker, intactIds })
    const result =
      backup === undefined ? planLine(plan) : formatResult(report, backup, otherShards.length > 0)
    const text = () => (isAsking ? result : `${formatReport(report)}\n${result}`)
    await printRows(view, [{ ...report, backup }], {
      format,
      text,
      document: { applied: !isDryRun },
    })
  })
})

function formatReport(report: RecoveryReport): string {
  const { nodeId, clusterId, voterIds, lastTerm, lastIndex, lastChangeMs, partitions } = report
  const time = lastChangeMs === undefined ? '' : `, last changed ${new Date(lastChangeMs).toJSON()}`
  const offsets = partitions.reduce((sum, { endOffset = 0n }) => sum + endOffset, 0n)
  const lines = [
    `${styled('bold', `broker ${nodeId}`)} · cluster ${clusterId} · voters ${voterIds.join(', ')}`,
    `  metadata ends at term ${lastTerm}, index ${lastIndex}${time}`,
    `  end offsets of its logs add up to ${offsets}`,
  ]
  for (const [outcome, meaning] of outcomes) {
    const names = partitions.filter((it) => it.outcome === outcome).map(formatPartition)
    if (names.length === 0) continue
    lines.push(`  ${pluralize(names.length, 'partition')} ${outcome}: ${meaning}`)
    if (outcome !== 'in-sync') lines.push(`    ${listOf(names)}`)
  }
  lines.push(
    'What may be lost:',
    '  records and committed offsets that only other brokers received',
    '  later changes to topics, configs, ACLs and users; what they deleted or revoked comes back',
    '  open transactions, which are aborted; transactional producers must restart',
    ...warningsOf(report).map((warning) => styled('yellow', `! ${warning}`)),
    'Of several survivors, recover only the one with the highest term, and then the highest index.',
  )
  return `${lines.join('\n')}\n`
}

function warningsOf(report: RecoveryReport): string[] {
  const { isIncomplete, runningIds, unknownLogs } = report
  return [
    isIncomplete && 'this metadata log is known to have lost entries',
    unknownLogs.length > 0 && `unknown to the metadata, and set aside: ${listOf(unknownLogs)}`,
    runningIds.length > 0 && `brokers that must stop first: ${runningIds.join(', ')}`,
  ].filter((warning) => warning !== false)
}

function formatResult(
  { nodeId, pendingIds }: RecoveryReport,
  backup: string,
  hasShards: boolean,
): string {
  const others =
    pendingIds.length === 0 ? '' : ` Voters ${pendingIds.join(', ')} regain their votes.`
  const lines = [
    `the previous metadata log is in ${backup}`,
    ...(hasShards ? ['Run `naru quorum rejoin` on this host, for its other shards.'] : []),
    `Start broker ${nodeId}, and then the others.${others}`,
    'A broker that has kept its disk needs `naru quorum rejoin` first.',
    'Writes with acks=all resume once enough replicas are in sync. To write with this broker',
    'alone, start it with --set min.insync.replicas=1. See docs/guides/RECOVERY.md.',
  ]
  const details = lines.map((line) => `  ${line}\n`).join('')
  return `${successLine(`broker ${nodeId} is the only voter`)}${details}`
}

function listOf(names: readonly string[]): string {
  const more = names.length > maxListed ? ` and ${names.length - maxListed} more` : ''
  return `${names.slice(0, maxListed).join(', ')}${more}`
}
