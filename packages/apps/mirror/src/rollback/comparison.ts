/**
 * Completes the comparison of the clusters (comparison/comparison.ts) for a rollback. The records
 * get other offsets on Apache Kafka, so group offsets are translated through offset-map.ts. The
 * comparison also counts the foreign records.
 */
import { mapConcurrently } from '@naru/async'
import { max } from '@naru/base'
import { type CommittedOffset, formatPartition } from '@naru/client'
import type { CopiedOffset, GroupComparison } from '../comparison/group-comparison.ts'
import { known, settle } from '../comparison/result.ts'
import type {
  Observation,
  PartitionComparison,
  TopicComparison,
} from '../comparison/topic-comparison.ts'
import { targetEndOf } from '../copy/offset-runs.ts'
import { skippedBelow } from '../copy/transactional-copy.ts'
import type { Mirror, WorkerContext } from '../mirror.ts'
import { type Checkpoint, checkpointOf, forkOf, type Link, partitionKey } from '../store.ts'
import {
  configFindings,
  foreignFindings,
  groupConfigFindings,
  lossFindings,
  type Reader,
} from './findings.ts'
import { foreignRecordsOf } from './foreign-records.ts'
import { translatorOf } from './offset-pages.ts'

const concurrency = 32

type LinkedPartition = PartitionComparison & { readonly link: Link; readonly topic: string }

/** The parts of a comparison that this step uses. */
interface Compared extends Pick<Observation, 'source' | 'target'> {
  readonly topics: readonly TopicComparison[]
  readonly groups: readonly GroupComparison[]
  readonly omissions: readonly string[]
}

/** Translates the groups' offsets, and adds a warning for each way in which Kafka will differ. */
export async function completeComparison<Comparison extends Compared>(
  mirror: Mirror,
  comparison: Comparison,
  signal: AbortSignal,
): Promise<Comparison & { readonly foreignRecords: number }> {
  const { context } = mirror
  const topics = comparison.topics.filter(({ phase }) => phase === 'active')
  const partitions = topics.flatMap(({ topic, link, partitions }) =>
    partitions.map((entry) => ({ ...entry, topic, link: link as Link })),
  )
  const readers = Map.groupBy(
    comparison.groups.flatMap(({ groupId, untranslated }) =>
      untranslated.map((committed) => ({ groupId, committed })),
    ),
    ({ committed }) => formatPartition(committed),
  )
  const copies = new Map<CommittedOffset, CopiedOffset>()
  let foreignRecords = 0
  const examine = async (at: LinkedPartition): Promise<string[]> => {
    const [source, target] = [known(at.source), known(at.target)]
    if (target === undefined) return []
    const { link, partition } = at
    const findings: string[] = []
    const positions: Reader[] = []
    const translate = groupTranslatorOf(context, at)
    for (const { groupId, committed } of readers.get(formatPartition(at)) ?? []) {
      const copy = signal.aborted ? undefined : await settle(translate(committed), signal)
      if (copy instanceof Error)
        findings.push(
          `Cannot translate group ${groupId} in ${formatPartition(at)}: ${copy.message}`,
        )
      else if (copy !== undefined) copies.set(committed, copy)
      positions.push({ groupId, source: committed.offset, target: known(copy)?.offset })
    }
    const foreign = await settle(foreignRecordsOf(context, { ...at, ...target }, signal), signal)
    foreignRecords += known(foreign)?.count ?? 0
    const checkpoint = checkpointOf(context.store, link, partition) as Checkpoint
    const skipped = skippedBelow(checkpoint, Number(source?.start ?? 0))
    return [
      ...findings,
      ...foreignFindings(at, foreign, positions),
      ...lossFindings(at, skipped, positions),
    ]
  }
  const findings = await mapConcurrently(partitions, concurrency, examine)
  const groups = comparison.groups.map((group) => {
    if (group.translated instanceof Error) return group
    const translated = group.untranslated.flatMap((entry) => copies.get(entry) ?? [])
    return { ...group, translated, untranslated: group.untranslated.filter((e) => !copies.has(e)) }
  })
  const omissions = [
    ...comparison.omissions,
    ...findings.flat(),
    ...topics.flatMap(configFindings),
    ...groupConfigFindings(comparison, groups),
  ]
  return { ...comparison, groups, omissions, foreignRecords }
}

/** The function resolves with undefined for a partition that has stopped or cannot be read. */
function groupTranslatorOf(context: WorkerContext, at: LinkedPartition) {
  const { link, partition } = at
  const [source, target] = [known(at.source), known(at.target)]
  const key = partitionKey(link, partition)
  const { runs } = checkpointOf(context.store, link, partition) as Checkpoint
  const copiedEnd = targetEndOf(runs, forkOf(link, partition)?.target)
  const translate = translatorOf(context, at)
  return async (committed: CommittedOffset): Promise<CopiedOffset | undefined> => {
    if (!source || !target || context.store.failures.get(key)?.isPermanent) return undefined
    const offset = await translate(committed.offset)
    if (offset < target.start) {
      const needed = await translate(max(committed.offset, source.start))
      if (needed < target.start && needed < copiedEnd)
        throw new Error(
          `Kafka has deleted offsets ${needed} to ${target.start - 1n}, which the group has yet to read`,
        )
    }
    return { ...committed, key, leaderEpoch: -1, offset: max(offset, target.start) }
  }
}
