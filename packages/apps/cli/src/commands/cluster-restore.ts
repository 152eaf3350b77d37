/**
 * `naru cluster restore` makes this cluster the owner of an object store, from which it loads
 * metadata and tiered records. The cluster is either empty, or has disks that are older than the
 * store. In the second case, `--from` chooses which side prevails in a conflict. Brokers do the
 * work; see docs/internals/CLUSTER-RESTORE.md.
 */
import { pluralize } from '@naru/base'
import {
  confirm,
  parts,
  planLine,
  printRows,
  styled,
  successLine,
  table,
  type View,
} from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, dryRunOption, examples, Option, yesOption } from '@naru/cli-kit/program'
import { formatPartition, type RestoredPartition, type RestoreReport } from '@naru/client'
import { allowExpiredOption, expiredRecordsError } from '../storage/expired-records.ts'

const sources = ['disks', 'store'] as const

const partitionView: View<RestoredPartition> = {
  kind: 'RestoredPartition',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'source', type: 'string', value: (it) => (it.isKept ? 'disks' : it.source) },
    { name: 'replicas', type: 'int32', value: ({ replicationFactor }) => replicationFactor },
    { name: 'startOffset', type: 'int64', value: ({ startOffset }) => startOffset },
    { name: 'endOffset', type: 'int64', value: ({ endOffset }) => endOffset },
    { name: 'expired', type: 'int64', value: ({ expiredCount }) => expiredCount },
    { name: 'lastRecord', type: 'string', value: ({ lastRecordMs }) => formatTime(lastRecordMs) },
  ],
}

const view: View<RestoreReport> = {
  kind: 'ClusterRestore',
  name: ({ previousClusterId }) => previousClusterId,
  parts: parts('partitions', partitionView, ({ partitions }) => partitions),
  fields: [
    { name: 'previousClusterId', type: 'string', value: (it) => it.previousClusterId },
    { name: 'metadataTime', type: 'string', value: ({ metadataMs }) => formatTime(metadataMs) },
    { name: 'emptyTopics', type: 'string[]', value: (it) => topicsWhere(it, isUntiered) },
    { name: 'outdatedTopics', type: 'string[]', value: (it) => topicsWhere(it, isOutdated) },
    { name: 'missingPartitions', type: 'string[]', value: missingPartitions },
    { name: 'lostTails', type: 'string[]', value: lostTails },
    { name: 'damagedRanges', type: 'string[]', value: damagedRanges },
    { name: 'unlistedSegments', type: 'string[]', value: unlistedSegments },
    { name: 'unknownRemoteLogs', type: 'string[]', value: (it) => it.unknownRemoteLogIds },
    { name: 'unknownBackups', type: 'string[]', value: (it) => it.unknownBackupIds },
    { name: 'changedTopicDefaults', type: 'string[]', value: formatChangedDefaults },
    { name: 'lostWithDisks', type: 'string[]', value: (it) => lossesOf(it, 'disks') },
    { name: 'lostWithStore', type: 'string[]', value: (it) => lossesOf(it, 'store') },
    { name: 'unenforcedAcls', type: 'int32', value: (it) => it.unenforcedAclCount },
  ],
}

export const command = clientCommand('restore', view)
  .description('take over the object store of a lost cluster, or one that is ahead of the disks')
  .addOption(
    new Option('--from <source>', 'what prevails where the store is ahead of the disks').choices(
      sources,
    ),
  )
  .addOption(allowExpiredOption())
  .addOption(yesOption())
  .addOption(dryRunOption('print what the store has and what is lost, without taking it over'))
  .addHelpText(
    'after',
    examples(
      'naru cluster restore --dry-run',
      'naru cluster restore',
      'naru cluster restore --from store',
    ),
  )

command.action((options) => {
  const { format, from, dryRun: isDryRun = false, yes = false } = options
  return withClient(options, 'restore the cluster', async ({ admin: { cluster } }) => {
    const preview = await cluster.restore({ validateOnly: true, from, onProgress })
    if (preview.isComplete) {
      const outcome = `already restored cluster ${preview.previousClusterId}; nothing to do`
      const text = () => `${formatReport(preview)}${successLine(outcome)}`
      return printRows(view, [preview], { format, text, document: { applied: !isDryRun } })
    }
    const hasConflicts = preview.conflicts.length > 0
    const plan = 'take the object store over, so that its previous owner can no longer write to it'
    if (isDryRun) {
      const text = () => `${formatReport(preview)}${planLine(plan)}`
      return printRows(view, [preview], { format, text, document: { applied: false } })
    }
    if (!yes || hasConflicts) process.stderr.write(formatReport(preview))
    // With conflicts but no `--from`, the broker rejects the request, so no prompt is shown.
    if (from !== undefined || !hasConflicts) {
      const expiring = topicsWhere(preview, hasExpired)
      const remedy = 'follow docs/reference/RESTORES.md#warnings'
      if (expiring.length > 0 && !options.allowExpired)
        throw expiredRecordsError('restore the cluster', expiring, remedy)
      await confirm(options, plan, {
        expectedInput: 'restore',
        prompt: 'Type "restore" to continue:',
      })
    }
    const report = await cluster.restore({ from, onProgress })
    const text = () =>
      `${formatReport(report)}${successLine(`restored cluster ${report.previousClusterId}`)}`
    await printRows(view, [report], { format, text, document: { applied: true } })
  })
})

function onProgress(count: number, partitions: readonly string[]): void {
  const names = `${partitions.join(', ')}${count > partitions.length ? ', ...' : ''}`
  const status =
    count === 0 ? 'reading the object store' : `loading ${pluralize(count, 'partition')}: ${names}`
  process.stderr.write(`${status}\n`)
}

function formatReport(report: RestoreReport): string {
  const { previousClusterId, metadataMs, partitions, unknownRemoteLogIds, unenforcedAclCount } =
    report
  // Most of the coordinators' partitions are empty.
  const listed = partitions.filter(
    (it) => !isUntiered(it) && (it.endOffset > 0n || !it.topic.startsWith('__')),
  )
  const isReduced = (it: RestoredPartition) => it.replicationFactor < it.previousReplicationFactor
  const warnings = Object.entries({
    'not tiered, and therefore empty': topicsWhere(report, isUntiered),
    'missing from the store, and therefore empty': missingPartitions(report),
    'last records missing or corrupt, and given up (if the store is a replica, let it catch up first)':
      lostTails(report),
    'missing or corrupt, so consumers stop there until you run naru storage repair (or put the objects back first; if the store is a replica, let it catch up)':
      damagedRanges(report),
    'segments that an interrupted upload or an outdated manifest has left unlisted, to be deleted':
      unlistedSegments(report),
    'outdated or empty, because remote.log.copy.disable was set': topicsWhere(report, isOutdated),
    'expired records, which the next retention check deletes unless you raise the retention':
      topicsWhere(report, hasExpired),
    'fewer replicas than before, for lack of hosts': topicsWhere(report, isReduced),
    'remote logs that the metadata does not know, left in the store': unknownRemoteLogIds,
    'backups of topics that the metadata does not know, left in the store': report.unknownBackupIds,
    'these brokers have other defaults for topics': formatChangedDefaults(report),
    'not enforced, because authorizer.class.name is not set':
      unenforcedAclCount > 0 ? [pluralize(unenforcedAclCount, 'ACL')] : [],
  }).filter(([, names]) => names.length > 0)
  return [
    `${styled('bold', `cluster ${previousClusterId}`)} · metadata last changed ${formatTime(metadataMs)}\n`,
    report.conflicts.length > 0 ? formatConflicts(report) : formatPartitions(listed),
    ...warnings.map(([label, names]) => `${styled('yellow', `! ${label}: ${names.join(', ')}`)}\n`),
  ].join('')
}

function formatPartitions(partitions: readonly RestoredPartition[]): string {
  const rows = table(partitionView, partitions, 'table')
  if (partitions.every(({ isKept }) => isKept)) return rows
  return `${rows}Records from each end offset on are lost. Groups that were further continue there.\n`
}

function formatConflicts(report: RestoreReport): string {
  const lines = sources.flatMap((source) => {
    const losses = lossesOf(report, source).map((loss) => `  ${loss}`)
    return [
      styled('bold', `--from ${source} loses`),
      ...(losses.length > 0 ? losses : ['  nothing']),
    ]
  })
  const rival = 'If another cluster still uses the store, stop it first: it may add to these.'
  return `The store is ahead of the disks.\n${lines.join('\n')}\n${rival}\n`
}

function lossesOf({ conflicts }: RestoreReport, source: (typeof sources)[number]): string[] {
  return conflicts
    .filter(({ lostBy }) => lostBy === source)
    .map(({ topic, partition, description }) => {
      if (topic === undefined) return description
      return `${partition === undefined ? topic : formatPartition({ topic, partition })}: ${description}`
    })
    .sort()
}

function formatChangedDefaults({ changedTopicDefaults }: RestoreReport): string[] {
  return changedTopicDefaults.map((it) => `${it.name}=${it.value} (was ${it.previousValue})`)
}

function missingPartitions({ partitions }: RestoreReport): string[] {
  return partitions.filter((it) => it.isMissing).map(formatPartition)
}

function lostTails({ partitions }: RestoreReport): string[] {
  return partitions.flatMap((it) =>
    it.lostEndOffset === undefined ? [] : formatOffsets(it, it.endOffset, it.lostEndOffset),
  )
}

function damagedRanges({ partitions }: RestoreReport): string[] {
  return partitions.flatMap((it) =>
    it.damagedRanges.map(({ startOffset, endOffset }) => formatOffsets(it, startOffset, endOffset)),
  )
}

function formatOffsets(partition: RestoredPartition, from: bigint, upTo: bigint): string {
  return `${formatPartition(partition)} (offsets ${from} to ${upTo - 1n})`
}

function unlistedSegments({ partitions }: RestoreReport): string[] {
  return partitions
    .filter((it) => it.unlistedEndOffset !== undefined)
    .map((it) => `${formatPartition(it)} (offsets ${it.endOffset} to ${it.unlistedEndOffset})`)
}

function isUntiered({ source, isKept }: RestoredPartition): boolean {
  return source === 'none' && !isKept
}

function hasExpired({ expiredCount }: RestoredPartition): boolean {
  return expiredCount > 0n
}

function isOutdated({ isCopyDisabled, isKept }: RestoredPartition): boolean {
  return isCopyDisabled && !isKept
}

function topicsWhere(
  { partitions }: RestoreReport,
  test: (it: RestoredPartition) => boolean,
): string[] {
  return [...new Set(partitions.filter(test).map(({ topic }) => topic))]
}

/** Undefined also for a record timestamp that is no valid date. */
function formatTime(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : (new Date(ms).toJSON() ?? undefined)
}
