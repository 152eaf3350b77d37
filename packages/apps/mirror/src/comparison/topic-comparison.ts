/**
 * Derives the phase and the lag of each mirrored topic from snapshots of both clusters. *Late
 * writes* are records that the source has beyond the point where a promotion ended the copying.
 */
import { max, pluralize } from '@naru/base'
import { mirrorStateConfig } from '@naru/model'
import { type Definition, matches, selectsTopic, targetTopicOf } from '../definition.ts'
import { deletedError, recreatedError } from '../errors.ts'
import { partitionsOf } from '../mirror.ts'
import { listNames, selectionWarnings } from '../selection.ts'
import { checkpointOf, type Link, type Store } from '../store.ts'
import { configValue } from '../sync/topic-configs.ts'
import { known, lookUp, type Result } from './result.ts'
import type { ClusterSnapshot, LogBounds, TopicSnapshot } from './snapshot.ts'

/** Where the source's own mirrors got their topics from. Reveals loops and reversals. */
export interface Lineage {
  readonly sourceId: string
  readonly targetId: string
  /** The links of the source's own workers, by the name of their topic on the source. */
  readonly links: ReadonlyMap<string, readonly Link[]>
}

/** Everything that a comparison is derived from. */
export interface Observation {
  readonly definition: Definition
  /** Read before the target's snapshot, so that a newly linked topic does not seem deleted. */
  readonly links: readonly Link[]
  readonly store: Pick<Store, 'checkpoints' | 'failures' | 'promotions' | 'offsetTimes'>
  readonly source: ClusterSnapshot
  readonly target: ClusterSnapshot
  /** Undefined if it makes no difference: every topic is being copied, and not in a rollback. */
  readonly lineage: Result<Lineage> | undefined
  readonly nowMs: number
}

/** Offsets are the source's, and undefined if they are unknown. */
export interface PartitionComparison {
  readonly partition: number
  readonly source: Result<LogBounds>
  readonly target: Result<LogBounds>
  /** The next offset to copy. After a promotion, the offset at which copying ended. */
  readonly position: bigint | undefined
  /** The end of what can be copied: the last stable offset if only committed records are. */
  readonly sourceEnd: bigint | undefined
  /** The offsets that only the source has. After a promotion, these are late writes. */
  readonly lag: bigint | undefined
}

export interface TopicComparison {
  readonly topic: string
  readonly targetTopic: string
  /** Undefined until the mirror has created the target topic. */
  readonly link: Link | undefined
  /** `reversed` is a promoted topic that the source copies back, or has copied back. */
  readonly phase: 'new' | 'active' | 'removed' | 'promoted' | 'reversed'
  /** The topic of this name, which may not be that of `link`. Undefined if there is none. */
  readonly source: Result<TopicSnapshot | undefined>
  readonly target: Result<TopicSnapshot | undefined>
  /** The target's `naru.mirror.state`, if it is known. */
  readonly mirrorState: string | undefined
  /** Set if either topic is unreadable, missing, or not that of `link`. */
  readonly error: Error | undefined
  /** Includes the partitions that only the source has yet. Empty without a link. */
  readonly partitions: readonly PartitionComparison[]
}

/** The default topics of Connect and of the SQL server, whose names do not start with `_`. */
const serviceTopics = /^connect-(configs|offsets|status)$|ksql_processing_log$/

/** The linked topics, the named ones, and those that wildcards select, sorted by name. */
export function compareTopics(observation: Observation) {
  const { definition, source, target, lineage } = observation
  const links = new Map(observation.links.map((link) => [link.topic, link]))
  const named = new Set(definition.topics.filter((pattern) => !pattern.includes('*')))
  const names = new Set([...named, ...links.keys(), ...(known(source.topics)?.keys() ?? [])])
  const topics: TopicComparison[] = []
  const sourceTopics = known(source.topicNames)
  const omissions = sourceTopics === undefined ? [] : selectionWarnings(definition, sourceTopics)
  const isReversed = observation.links.some((link) => phaseOf(observation, link) === 'reversed')
  for (const topic of [...names].sort()) {
    const link = links.get(topic)
    const isLinked = link !== undefined && link.targetTopicId !== ''
    if (!isLinked && !selectsTopic(definition, topic)) continue
    if (link === undefined && !named.has(topic)) {
      const copy = known(target.topics)?.get(targetTopicOf(definition, topic))
      if ((copy?.name === topic || definition.mode === 'rollback') && serviceTopics.test(topic)) {
        omissions.push(`Topic ${topic} is not copied, because the target's services have their own`)
        continue
      }
      const upstream = known(lineage)
      const rollback = upstream?.links.get(topic)?.find(({ forks }) => forks)
      // This mirror's rollback has created the source topic from the target's. A later migration
      // must not skip such a topic, because the target's is out of date by then.
      if (isReversed && rollback && rollback.topicId === copy?.topicId) continue
      if (upstream !== undefined && originsOf(definition, upstream, topic) === undefined) {
        if (rollback && !isReversed)
          omissions.push(
            `Topic ${topic} is not copied, because mirror ${rollback.mirror} of the source is rolling it back`,
          )
        continue
      }
    }
    topics.push(compareTopic(observation, topic, isLinked ? link : undefined))
  }
  if (definition.mode !== 'prefixed') omissions.push(...topics.flatMap(partitionCountWarning))
  const unreversed = unreversedTopics(observation)
  if (unreversed.length > 0)
    omissions.push(
      `These topics are promoted on Naru, but not copied back until you run naru mirror reverse again: ${listNames(unreversed)}`,
    )
  return { topics, omissions, unreversed }
}

function partitionCountWarning({ topic, phase, error, target, partitions }: TopicComparison) {
  const count = known(target)?.partitions.length ?? 0
  if (phase !== 'active' || error !== undefined || count <= partitions.length) return []
  return `Topic ${topic} has ${count} partitions on the target, but ${partitions.length} on the source, so its keys will map to other partitions`
}

function unreversedTopics({ definition, source, lineage }: Observation): string[] {
  if (definition.mode !== 'rollback') return []
  const isPromoted = (link: Link) => link.mirror === definition.name && link.isPromoted
  return (known(source.topicNames) ?? []).filter(
    (topic) =>
      known(lineage)?.links.get(topic)?.some(isPromoted) &&
      !selectsTopic(definition, topic) &&
      !definition.excludedTopics.some((pattern) => matches(pattern, topic)),
  )
}

/**
 * Returns the ids of the clusters through which the topic's records have passed, or undefined if
 * copying the topic would send them in a loop.
 */
export function originsOf(
  { name, mode, topics }: Definition,
  { sourceId, targetId, links }: Lineage,
  topic: string,
): string[] | undefined {
  // Checking the prefix ends a loop even if it passes through another tool, such as MirrorMaker.
  const hasPrefix = mode === 'prefixed' && topic.split('.').slice(0, -1).includes(name)
  if (hasPrefix && !topics.includes(topic)) return undefined
  const origins = links.get(topic)?.find(({ isPromoted }) => !isPromoted)?.origins ?? []
  return origins.includes(targetId) ? undefined : [...origins, sourceId]
}

/** The offsets of a promoted topic that only the source is known to have. */
export function lateWritesOf({ phase, partitions }: TopicComparison): number {
  if (phase !== 'promoted') return 0
  return partitions.reduce((sum, { lag = 0n }) => sum + Number(lag), 0)
}

export function lateWriteWarning(topic: TopicComparison): string[] {
  const original = topic.phase === 'promoted' ? known(topic.source) : undefined
  // A forgotten producer may create the original again after the operator has deleted it.
  const isRecreated = original !== undefined && original.topicId !== topic.link?.topicId
  if (isRecreated && original.partitions.some((log) => known(log)?.end))
    return [
      `Topic ${topic.topic} is promoted, but the source has records in a new topic of that name; stop its producers there`,
    ]
  const count = lateWritesOf(topic)
  if (count === 0) return []
  return [
    `Topic ${topic.topic} is promoted, but the source has ${pluralize(count, 'offset')} that the target lacks; stop its producers there`,
  ]
}

function compareTopic(observation: Observation, topic: string, link?: Link): TopicComparison {
  const targetTopic = targetTopicOf(observation.definition, topic)
  const source = lookUp(observation.source.topics, topic)
  const target = lookUp(observation.target.topics, targetTopic)
  const configs = known(known(target)?.configs)
  const mirrorState = configs && configValue(configs, mirrorStateConfig)
  const common = { topic, targetTopic, link, source, target, mirrorState }
  let original =
    source ?? new Error(`Source topic ${topic} does not exist, or may not be described`)
  if (link === undefined)
    return { ...common, phase: 'new', error: firstError(original, target), partitions: [] }
  if (!(original instanceof Error) && original.topicId !== link.topicId)
    original = recreatedError(link)
  const isLinked = target instanceof Error || target?.topicId === link.targetTopicId
  const copy = isLinked ? target : deletedError(targetTopic)
  const phase = phaseOf(observation, link)
  const count = Math.max(link.partitions, known(original)?.partitions.length ?? 0)
  const partitions = partitionsOf({ ...link, partitions: count }).map((partition) => {
    const logs = { partition, source: logOf(original, partition), target: logOf(copy, partition) }
    const position = phase === 'reversed' ? undefined : positionOf(observation, link, logs)
    const isPreserving = observation.definition.mode === 'preserve'
    const sourceEnd = known(logs.source)?.[isPreserving ? 'end' : 'stableEnd']
    const isKnown = position !== undefined && sourceEnd !== undefined
    const lag = isKnown ? max(0n, sourceEnd - position) : undefined
    return { ...logs, position, sourceEnd, lag }
  })
  return { ...common, phase, error: firstError(original, copy), partitions }
}

function phaseOf({ definition, lineage }: Observation, link: Link): TopicComparison['phase'] {
  if (!link.isPromoted) return selectsTopic(definition, link.topic) ? 'active' : 'removed'
  const isReversal = ({ topicId, epoch = 0, forks }: Link) =>
    topicId === link.targetTopicId && (forks !== undefined || epoch > (link.epoch ?? 0))
  return known(lineage)?.links.get(link.topic)?.some(isReversal) ? 'reversed' : 'promoted'
}

function positionOf(
  { definition, store }: Observation,
  link: Link,
  { partition, source, target }: Pick<PartitionComparison, 'partition' | 'source' | 'target'>,
): bigint | undefined {
  if (definition.mode !== 'preserve') {
    // A checkpoint advances only with a record, so it may be missing or below the log start.
    const checkpoint = checkpointOf(store, link, partition)
    const start = known(source)?.start
    return checkpoint === undefined ? start : max(BigInt(checkpoint.offset), start ?? 0n)
  }
  if (!link.isPromoted) return known(target)?.end
  if (partition >= link.partitions) return 0n
  const promoted = store.promotions.get(link.targetTopicId)?.partitions[partition]
  return promoted && BigInt(promoted.endOffset)
}

function logOf(topic: Result<TopicSnapshot>, partition: number): Result<LogBounds> {
  if (topic instanceof Error) return topic
  return (
    topic.partitions[partition] ?? new Error(`Topic ${topic.name} has no partition ${partition}`)
  )
}

function firstError(...results: unknown[]): Error | undefined {
  return results.find((result) => result instanceof Error)
}
