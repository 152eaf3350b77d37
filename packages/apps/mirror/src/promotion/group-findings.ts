/**
 * Decides what happens to each consumer group in a promotion. Consumers that still run on the
 * source, for example, are an obstacle.
 */
import { min, pluralize } from '@naru/base'
import { type CommittedOffset, formatPartition } from '@naru/client'
import type { Comparison } from '../comparison/comparison.ts'
import type { CopiedOffset, GroupComparison } from '../comparison/group-comparison.ts'
import { known } from '../comparison/result.ts'
import { type Definition, matches } from '../definition.ts'
import { listNames } from '../selection.ts'
import { forkOf, partitionKey } from '../store.ts'
import { type Alignment, difference } from '../sync/group-alignment.ts'
import type { PromotionRequest } from './protocol.ts'
import { copiedEndOf, type LinkedTopic, type Obstacle, type Tables } from './topic-findings.ts'

export interface GroupFindings {
  readonly obstacles: Obstacle[]
  readonly warnings: string[]
  /** The changes that give the selected groups exactly the source's offsets. */
  readonly alignments: Alignment[]
}

interface Scope {
  readonly definition: Definition
  readonly tables: Tables
  /** The topics to promote, by name. */
  readonly topics: ReadonlyMap<string, LinkedTopic>
  readonly request: PromotionRequest
}

export function groupFindings(
  { definition, source, target, groups }: Comparison,
  tables: Tables,
  { topics, request }: { topics: readonly LinkedTopic[]; request: PromotionRequest },
): GroupFindings {
  const findings: GroupFindings = { obstacles: [], warnings: [], alignments: [] }
  if (topics.length === 0) return findings
  const block = (message: string) => findings.obstacles.push({ message })
  if (target.groups instanceof Error)
    block(`Cannot read the groups of the target: ${target.groups.message}`)
  if (source.groups instanceof Error && known(source.topics))
    block(`Cannot read the groups of the source: ${source.groups.message}`)
  const groupIds = [source, target].flatMap((side) => [...(known(side.groups)?.keys() ?? [])])
  // A misspelled name would move back the group that it was meant to protect.
  const unknown = request.keepGroups?.find((entry) => !groupIds.some((id) => matches(entry, id)))
  if (unknown !== undefined && known(target.groups))
    throw new Error(`--keep-groups ${unknown} matches no group`)
  const scope = { definition, tables, request, topics: new Map(topics.map((t) => [t.topic, t])) }
  for (const group of groups) {
    const isUnreadable = [group.source, group.target].some(
      (side) => known(side)?.offsets instanceof Error,
    )
    if (group.topics.some((topic) => scope.topics.has(topic)) || (isUnreadable && group.isSelected))
      examineGroup(scope, group, findings)
  }
  return findings
}

function examineGroup(scope: Scope, group: GroupComparison, findings: GroupFindings): undefined {
  const { groupId, isQueue } = group
  const subject = `${isQueue ? 'Queue' : 'Group'} ${groupId}`
  const warn = (text: string) => void findings.warnings.push(`${subject} ${text}`)
  const block = (text: string) => void findings.obstacles.push({ message: `${subject} ${text}` })
  const [source, target] = [known(group.source), known(group.target)]
  const readers = readersOf(scope, group)
  if (readers > 0) block(`has ${pluralize(readers, 'member')} on the source; stop its consumers`)
  if (!group.isSelected) return source && warn('is not selected, so its offsets stay behind')
  if (scope.request.keepGroups?.some((pattern) => matches(pattern, groupId))) return
  const parts = [source?.members, source?.offsets, target?.members, target?.offsets]
  const error = parts.find((part) => part instanceof Error)
  if (error !== undefined) block(`cannot be read: ${error.message}`)
  if (error || group.source instanceof Error || group.target instanceof Error)
    return warn(describeStaleOffsets(scope, group))
  const { untranslated, ...alignment } = alignmentOf(scope, group)
  if (untranslated.length > 0)
    block(
      `has no exact position on the target in ${listNames(untranslated)}; see naru mirror status, or set its offsets yourself and pass --keep-groups ${groupId}`,
    )
  const isChanged = alignment.commits.length + alignment.resets.length > 0
  if (isChanged && known(target?.members)?.length)
    return block(
      `has members on the target; stop them to give it the source's offsets, or keep its own with --keep-groups ${groupId}`,
    )
  if (isChanged) findings.alignments.push(alignment)
  if (!scope.request.force || untranslated.length > 0) return
  const isComplete = group.topics.every((topic) => scope.topics.get(topic)?.error === undefined)
  warn(
    isComplete
      ? "resumes at the source's current offsets, as far as the records are copied"
      : describeStaleOffsets(scope, group),
  )
}

/**
 * Counts the members on the source, unless all are known to read other topics. A group keeps its
 * offsets in a topic for days after it has stopped reading it.
 */
function readersOf({ topics }: Scope, { source }: GroupComparison): number {
  const members = known(known(source)?.members) ?? []
  return members.filter(({ subscribed, assigned }) => {
    const read = [...subscribed, ...assigned.map(({ topic }) => topic)]
    return read.length === 0 || read.some((topic) => topics.has(topic))
  }).length
}

function alignmentOf({ definition, tables, topics }: Scope, group: GroupComparison) {
  // The offsets of a recreated or truncated source refer to other records.
  const isComparable = ({ topic, partition }: CommittedOffset) => {
    const { link, error } = topics.get(topic) ?? {}
    if (link === undefined || error !== undefined || partition >= link.partitions) return false
    return !tables.failures.get(partitionKey(link, partition))?.isPermanent
  }
  const offsetsIn = (side: GroupComparison['source']) =>
    (known(known(side)?.offsets) ?? []).filter(isComparable)
  // Unlike the periodic copy, this covers topics that were removed or are in the state `promoting`.
  const preserved = (entry: CommittedOffset): CopiedOffset => {
    const topic = topics.get(entry.topic) as LinkedTopic
    const offset = min(entry.offset, copiedEndOf(tables, topic, entry.partition) as bigint)
    return { ...entry, offset, leaderEpoch: -1, key: partitionKey(topic.link, entry.partition) }
  }
  const desired =
    definition.mode === 'preserve'
      ? offsetsIn(group.source).map(preserved)
      : (known(group.translated) ?? []).filter(isComparable)
  const translated = new Set(desired.map(formatPartition))
  const untranslated = offsetsIn(group.source)
    .map(formatPartition)
    .filter((at) => !translated.has(at))
  // A rollback deletes nothing, so it leaves the offsets that only Kafka has.
  const current = offsetsIn(group.target).filter(
    (entry) => definition.mode === 'preserve' || translated.has(formatPartition(entry)),
  )
  return { ...difference(group, current, desired), untranslated }
}

function describeStaleOffsets({ definition, tables, topics }: Scope, group: GroupComparison) {
  const { groupId, target, offsetAgeMs } = group
  const copied = tables.copiedOffsets.get(`${definition.name}/${groupId}`) ?? {}
  const hasOwn = known(known(target)?.offsets)?.some(({ topic, partition, offset }) => {
    const link = topics.get(topic)?.link
    // In a rollback to Kafka, an offset up to the fork dates from before the migration.
    if (link === undefined || offset <= (forkOf(link, partition)?.target ?? -1)) return false
    return copied[partitionKey(link, partition)] !== Number(offset)
  })
  if (hasOwn)
    return "keeps offsets that it has committed on the target, because the source's are unavailable"
  const age =
    offsetAgeMs === undefined ? 'of unknown age' : `that are ${Math.ceil(offsetAgeMs / 1000)} s old`
  const repeated = group.isQueue
    ? 'every job from the oldest one that was unfinished then'
    : 'what it has processed since'
  return `resumes at offsets ${age}, and repeats ${repeated}`
}
