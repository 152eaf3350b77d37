/**
 * Decides whether topics are ready for their promotion. Each copy must have all of the source's
 * records, and no open transaction. make-writable.ts explains the states of a topic.
 */
import { HttpError } from '@naru/service-kit'
import type { Comparison } from '../comparison/comparison.ts'
import { known, required } from '../comparison/result.ts'
import type { PartitionComparison, TopicComparison } from '../comparison/topic-comparison.ts'
import { type Definition, isRequested } from '../definition.ts'
import { describeDeletedKeys } from '../deleted-keys.ts'
import { deletedError } from '../errors.ts'
import { type Link, partitionKey, type Store } from '../store.ts'

export type LinkedTopic = TopicComparison & { readonly link: Link }
export type Tables = Pick<Store, 'failures' | 'audits' | 'promotions' | 'copiedOffsets'>

/** A reason against a promotion. A forced promotion reports it as a warning. */
export interface Obstacle {
  readonly message: string
  /** Set if the mirror may remove the obstacle by itself within seconds. */
  readonly isTransient?: true
}

/**
 * The topics of `links` that are not promoted yet. Throws if the target does not allow their
 * promotion, which forcing cannot change.
 */
export function pendingTopics(
  { definition, topics }: Comparison,
  links: readonly Link[],
): LinkedTopic[] {
  const names = new Set(links.map(({ topic }) => topic))
  const requested = topics.filter(
    (entry): entry is LinkedTopic => entry.link !== undefined && names.has(entry.topic),
  )
  const pending = requested.filter(({ link }) => !link.isPromoted)
  const reversed = requested.find(({ phase }) => phase === 'reversed')
  if (pending.length === 0 && reversed !== undefined) {
    const message = `Topic ${reversed.topic} is already promoted here, and mirror ${definition.name} has been reversed; call a worker of the other cluster`
    throw new HttpError(409, message)
  }
  for (const { link, target } of pending) {
    const copy = required(target)
    if (copy?.topicId !== link.targetTopicId) throw deletedError(link.targetTopic)
    for (const part of [copy.configs, ...copy.partitions]) required(part)
  }
  return pending
}

/**
 * Whether an interrupted or manual promotion has made the topic writable. Applications may be using
 * such a topic, so its logs and group offsets are no longer expected to equal the source's.
 */
export function isTakenOver({ mode }: Definition, { mirrorState }: TopicComparison): boolean {
  return mode === 'preserve' && mirrorState === 'none'
}

/** The end of the copied records. In the state `promoting`, the log may end with markers. */
export function copiedEndOf(
  { promotions }: Tables,
  { link, mirrorState, partitions }: LinkedTopic,
  partition: number,
): bigint | undefined {
  const stored = mirrorState === 'promoting' ? promotions.get(link.targetTopicId) : undefined
  const promoted = stored?.link.epoch === link.epoch ? stored?.partitions[partition] : undefined
  return promoted === undefined ? partitions[partition]?.position : BigInt(promoted.endOffset)
}

export function topicObstacles(
  { definition, source, topics: all, unreversed = [] }: Comparison,
  tables: Tables,
  { topics, patterns }: { topics: readonly LinkedTopic[]; patterns: readonly string[] },
): Obstacle[] {
  if (source.topics instanceof Error)
    return [
      {
        message: `The source is unavailable, so only --force can promote, without its latest records, offsets and settings: ${source.topics.message}`,
      },
    ]
  const uncopied = all.filter(({ phase, topic }) => phase === 'new' && isRequested(patterns, topic))
  const unreturned = unreversed
    .filter((topic) => isRequested(patterns, topic))
    .map((topic) => ({
      message: `Topic ${topic} is promoted on Naru, but not copied back; run naru mirror reverse again, or name the topics to promote`,
    }))
  const obstacles = [...uncopied, ...topics].flatMap((entry): Obstacle | Obstacle[] => {
    const { topic, link, error, partitions } = entry
    const removal = `To leave it out, run naru mirror remove ${definition.name} ${topic}`
    if (error !== undefined) return { message: `${error.message}. ${removal}` }
    if (link === undefined) return { message: `Topic ${topic} has no copy yet`, isTransient: true }
    if (partitions.length > link.partitions)
      return { message: `Topic ${topic} has partitions that are not copied yet`, isTransient: true }
    return partitions.flatMap((at) => partitionObstacle(tables, { ...entry, link }, at) ?? [])
  })
  return [...unreturned, ...obstacles]
}

function partitionObstacle(
  tables: Tables,
  topic: LinkedTopic,
  { partition, source }: PartitionComparison,
): Obstacle | undefined {
  const subject = `Partition ${topic.topic}:${partition}`
  const key = partitionKey(topic.link, partition)
  const failure = tables.failures.get(key)
  if (failure?.isPermanent) return { message: `${subject} has stopped: ${failure.message}` }
  const { deletedKeys } = tables.audits.get(key) ?? {}
  if (deletedKeys) return { message: `${subject}: ${describeDeletedKeys(deletedKeys, topic.link)}` }
  const transient = (text: string) =>
    ({ message: `${subject} ${text}`, isTransient: true }) as const
  if (source instanceof Error) return transient(`is unavailable on the source: ${source.message}`)
  const end = copiedEndOf(tables, topic, partition)
  const copy =
    topic.mirrorState === 'mirroring' ? known(topic.partitions[partition]?.target) : undefined
  const logs = copy === undefined ? [source] : [source, copy]
  const problems = [
    end !== source.end && `ends at offset ${end}, but at ${source.end} on the source`,
    logs.some((log) => log.hasOpenTransaction) && 'has an open transaction',
  ].filter(Boolean)
  if (problems.length === 0) {
    const isStable = logs.every((log) => log.stableEnd >= log.end)
    return isStable ? undefined : transient('is still receiving records')
  }
  if (topic.mirrorState !== 'promoting') return transient(problems.join(', and '))
  return {
    message: `${subject} ${problems.join(', and ')}. An interrupted promotion has ended its copying; complete that with --force, or delete the topic on the target to copy it again`,
  }
}
