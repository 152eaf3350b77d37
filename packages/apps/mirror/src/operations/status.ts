/** Presents a comparison of a mirror's clusters, with the errors that its workers have stored. */
import { pluralize } from '@naru/base'
import { type Comparison, compareClusters } from '../comparison/comparison.ts'
import type { GroupComparison } from '../comparison/group-comparison.ts'
import { known } from '../comparison/result.ts'
import { lateWriteWarning, type TopicComparison } from '../comparison/topic-comparison.ts'
import type { Definition, Resource } from '../definition.ts'
import { describeDeletedKeys } from '../deleted-keys.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { listNames } from '../selection.ts'
import { partitionKey, type Store } from '../store.ts'

/** Offsets are the source's. A value is null if it is unknown. */
export interface PartitionStatus {
  readonly partition: number
  /** The next offset to copy. After a promotion, the offset at which copying ended. */
  readonly position: number | null
  readonly sourceEnd: number | null
  /** The offsets that only the source has. */
  readonly lag: number | null
  readonly error: string | null
}

export interface TopicStatus {
  readonly topic: string
  readonly targetTopic: string
  readonly state: 'starting' | 'mirroring' | 'failed' | 'removed' | 'promoting' | 'promoted'
  /** Also null once a promoted topic is copied back, because that makes the source grow. */
  readonly lag: number | null
  /** The error of the topic, or else of its first failed partition. */
  readonly error: string | null
  readonly partitions: readonly PartitionStatus[]
}

/** A selected group that reads the mirror's topics. A value is null if it is unknown. */
export interface GroupStatus {
  readonly group: string
  readonly type: 'consumer' | 'queue'
  readonly sourceMembers: number | null
  readonly targetMembers: number | null
  /** The time since the source had the copied offsets. Null unless offsets are being copied. */
  readonly offsetAgeMs: number | null
}

export interface MirrorStatus
  extends Pick<Definition, 'id' | 'name' | 'mode' | 'source' | 'groups'> {
  readonly patterns: readonly string[]
  readonly include: readonly Resource[]
  /** The lag of the topics that are neither promoted nor removed. */
  readonly lag: number | null
  readonly error: string | null
  /** What the mirror cannot copy or read, or may have missed. */
  readonly warnings: readonly string[]
  readonly topics: readonly TopicStatus[]
  readonly groupStatuses: readonly GroupStatus[]
}

/** Short, because the status is needed most when the source is down. */
const baseTimeoutMs = 4000
const timeoutPerTopicMs = 10
/** The time by which a pass may be late before the status warns. */
const toleratedDelayMs = 60_000

export async function statusOf(mirror: Mirror): Promise<MirrorStatus> {
  const { store } = mirror.context
  const timeoutMs = baseTimeoutMs + timeoutPerTopicMs * mirror.links.length
  const comparison = await compareClusters(mirror, mirror.signal, {
    timeoutMs,
    skipsResources: true,
  })
  const { id, name, mode, source, groups, topics: patterns, include = [] } = comparison.definition
  const errors = store.syncErrors.get(id)
  const topicErrors = new Map(Object.entries(errors?.topics ?? {}))
  const topics = comparison.topics.map((t) => topicStatus(store, t, topicErrors.get(t.topic)))
  const copying = topics.filter(({ state }) => state !== 'promoted' && state !== 'removed')
  const names = new Set(copying.map(({ topic }) => topic))
  const groupStatuses = comparison.groups.map((group) => groupStatus(group, names))
  const outage = [comparison.source.topics, comparison.target.topics].find(isError)
  // Until the first pass has ended, the mirror has not copied its ACLs, quotas and schemas.
  const lag = errors === undefined || outage !== undefined ? null : totalLag(copying)
  const error = errors?.mirror ?? outage?.message ?? null
  const warnings = new Set([
    ...comparison.omissions,
    ...(errors?.warnings ?? []),
    ...pendingAudits(mirror),
    ...staleOffsetWarning(groupStatuses, mirror.context.syncIntervalMs),
    ...comparison.topics.flatMap(lateWriteWarning),
    ...(outage === undefined ? unreadableLogWarning(comparison) : []),
  ])
  const definition = { id, name, mode, source, patterns, groups, include }
  return { ...definition, lag, error, warnings: [...warnings], topics, groupStatuses }
}

function topicStatus(store: Store, compared: TopicComparison, syncError?: string): TopicStatus {
  const { topic, targetTopic, phase, link } = compared
  const partitions = compared.partitions.map(({ partition, position, sourceEnd, lag }) => ({
    partition,
    position: numberOf(position),
    sourceEnd: numberOf(sourceEnd),
    lag: numberOf(lag),
    error: partitionError(store, compared, partition),
  }))
  const lag = link === undefined ? null : totalLag(partitions)
  const common = { topic, targetTopic, lag, partitions }
  if (phase !== 'new' && phase !== 'active')
    return { ...common, state: phase === 'removed' ? phase : 'promoted', error: null }
  if (phase === 'active' && isInterrupted(compared)) {
    const access = compared.mirrorState === 'none' ? 'writable' : 'read-only'
    const error = `The topic is ${access} and no longer copied; unless a promotion is running, complete it with naru mirror promote`
    return { ...common, state: 'promoting', error }
  }
  const error = syncError ?? partitions.find(({ error }) => error)?.error ?? null
  const state = error !== null ? 'failed' : phase === 'new' ? 'starting' : 'mirroring'
  return { ...common, state, error }
}

/** Whether the brokers have ended the copying of a topic whose link is not promoted yet. */
function isInterrupted({ topic, targetTopic, link, target, mirrorState }: TopicComparison) {
  const isCopy = topic === targetTopic && known(target)?.topicId === link?.targetTopicId
  return isCopy && (mirrorState === 'promoting' || mirrorState === 'none')
}

function partitionError(store: Store, { link, phase }: TopicComparison, partition: number) {
  if (link === undefined || phase !== 'active') return null
  const key = partitionKey(link, partition)
  const { deletedKeys } = store.audits.get(key) ?? {}
  const failure = store.failures.get(key)
  return failure?.message ?? (deletedKeys ? describeDeletedKeys(deletedKeys, link) : null)
}

function groupStatus(group: GroupComparison, copying: ReadonlySet<string>): GroupStatus {
  const { groupId, isQueue, source, target, topics, offsetAgeMs = null } = group
  const countMembers = (side: GroupComparison['source']) =>
    side === undefined ? 0 : (known(known(side)?.members)?.length ?? null)
  const isCopied = source !== undefined && topics.some((topic) => copying.has(topic))
  return {
    group: groupId,
    type: isQueue ? 'queue' : 'consumer',
    sourceMembers: countMembers(source),
    targetMembers: countMembers(target),
    offsetAgeMs: isCopied ? offsetAgeMs : null,
  }
}

function staleOffsetWarning(groups: readonly GroupStatus[], syncIntervalMs: number): string[] {
  const limitMs = syncIntervalMs + toleratedDelayMs
  const stale = groups.filter(({ offsetAgeMs }) => (offsetAgeMs ?? 0) > limitMs)
  if (stale.length === 0) return []
  const names = listNames(stale.map(({ group }) => group))
  return [
    `The copied offsets of these groups are over ${Math.floor(limitMs / 1000)} s old: ${names}`,
  ]
}

/** Not an error, because every change of leader makes a log unreadable for a moment. */
function unreadableLogWarning({ topics }: Comparison): string[] {
  const errors = topics
    .filter(
      ({ error, phase }) => error === undefined && (phase === 'active' || phase === 'promoted'),
    )
    .flatMap(({ partitions, link }) => partitions.slice(0, link?.partitions))
    .flatMap(
      ({ source, target, lag }) => (lag === undefined && [source, target].find(isError)) || [],
    )
  if (errors[0] === undefined) return []
  return [`Cannot read ${pluralize(errors.length, 'partition')}: ${errors[0].message}`]
}

function pendingAudits({ activeLinks, context }: Mirror): string[] {
  return activeLinks.flatMap((link) => {
    const audits = partitionsOf(link).map((at) => context.store.audits.get(partitionKey(link, at)))
    if (!audits.some((audit) => audit && audit.deletedKeys === undefined)) return []
    return `Topic ${link.topic} may have missed tombstones; its keys are compared once it has caught up`
  })
}

function isError(result: unknown): result is Error {
  return result instanceof Error
}

function numberOf(offset: bigint | undefined): number | null {
  return offset === undefined ? null : Number(offset)
}

function totalLag(parts: readonly { readonly lag: number | null }[]): number | null {
  return parts.reduce<number | null>(
    (sum, { lag }) => (sum === null || lag === null ? null : sum + lag),
    0,
  )
}
