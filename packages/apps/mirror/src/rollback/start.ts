/**
 * Starts a rollback. For each topic that was promoted on Naru, this finds the fork (fork.ts), and
 * stores it in the topic's link. The workers then copy from there. This file does not change the
 * topics themselves.
 */
import { mapConcurrently } from '@naru/async'
import { type Client, formatPartition, type TopicPartition, type TopicView } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { required, zip } from '../comparison/result.ts'
import type { Definition } from '../definition.ts'
import { messageOf } from '../errors.ts'
import { batchesIn, checksumAt, offsetOf, retryAfterDeletion } from '../logs.ts'
import { linksOf, type Mirror, partitionsOf } from '../mirror.ts'
import { listNames } from '../selection.ts'
import {
  type Fork,
  type Link,
  linkKey,
  type PromotedPartition,
  type StoredPromotion,
} from '../store.ts'
import { hasLogAppendTime } from '../sync/topic-configs.ts'
import { countGaps, describeForeignRecords, noForeignRecords, withGap } from './foreign-records.ts'
import { findFork } from './fork.ts'
import { createOffsetMapTopic } from './offset-pages.ts'

const concurrency = 32

type Promoted = StoredPromotion & { readonly view: TopicView }

export interface RollbackStart {
  readonly topic: string
  /** Undefined if Kafka no longer has the topic. The mirror then copies it as a new one. */
  readonly link: Link | undefined
  readonly warnings: readonly string[]
}

export async function planRollback(
  mirror: Mirror,
  promotions: readonly Promoted[],
): Promise<RollbackStart[]> {
  const { target: kafka, store } = mirror.context
  const naru = await mirror.source()
  const { clusterId } = await naru.admin.cluster.describe()
  const topicIds = new Map((await kafka.admin.listTopics()).map((t) => [t.name, t.topicId]))
  const plan = async ({ link: original, view, partitions }: Promoted): Promise<RollbackStart> => {
    const { topic } = original
    const targetTopicId = topicIds.get(topic)
    if (targetTopicId === undefined) {
      const warnings = [`Topic ${topic} no longer exists on Kafka, and is copied in full`]
      return { topic, link: undefined, warnings }
    }
    const current = store.links.get(linkKey(original))
    if (current?.topicId === view.topicId && current.targetTopicId === targetTopicId) {
      if (current.isPromoted) throw new Error(`Topic ${topic} has already been rolled back`)
      return { topic, link: current, warnings: [] }
    }
    if (targetTopicId !== original.topicId)
      throw new Error(
        `Topic ${topic} is not the one that mirror ${original.mirror} has copied; check --url`,
      )
    const forks: Fork[] = []
    const warnings: string[] = []
    for (const partition of partitionsOf(original)) {
      const at = { topic, partition }
      const findStart = () => startOf({ naru, kafka }, at, partitions[partition])
      const start = await retryAfterDeletion(findStart).catch((cause) => {
        throw new Error(`Cannot reverse ${formatPartition(at)}: ${messageOf(cause)}`, { cause })
      })
      forks.push(start.fork)
      warnings.push(...start.warnings)
    }
    const ids = { topicId: view.topicId, targetTopicId, origins: [clusterId] }
    return { topic, link: { ...original, ...ids, isPromoted: false, forks }, warnings }
  }
  const starts = await mapConcurrently(promotions, concurrency, plan, { stopsOnFailure: true })
  await requireCreateTime(
    kafka,
    starts.flatMap(({ link }) => link?.topic ?? []),
  )
  return starts
}

/** Kafka would replace the timestamps of the copied records by the time of their copying. */
async function requireCreateTime(kafka: Client, topics: readonly string[]): Promise<void> {
  const described = zip(topics, await kafka[batchApi].topics().configs(topics))
  const restamped = described.flatMap(([topic, configs]) =>
    hasLogAppendTime(required(configs)) ? topic : [],
  )
  if (restamped.length === 0) return
  throw new Error(
    `These topics use LogAppendTime on Kafka, which would give the copied records new timestamps: ${listNames(restamped)}. Set message.timestamp.type=CreateTime on Kafka until you have rolled back`,
  )
}

/** Stores the mirror and its new links, from which on the workers copy. */
export async function startRollback(
  mirror: Mirror,
  starts: readonly RollbackStart[],
  definitionOf: () => Definition,
): Promise<void> {
  const { store } = mirror.context
  const topicIds = new Set((await (await mirror.source()).admin.listTopics()).map((t) => t.topicId))
  await createOffsetMapTopic(mirror.context)
  await store.update(() => {
    const definition = definitionOf()
    // Left by the rollback of an earlier migration.
    const obsolete = linksOf(store, definition).filter(
      (l) => l.isPromoted && !topicIds.has(l.topicId),
    )
    const added = starts
      .flatMap(({ link }) => link ?? [])
      .filter((link) => store.links.get(linkKey(link))?.topicId !== link.topicId)
    return [
      store.mirrors.record(definition.name, definition),
      ...obsolete.map((link) => store.links.record(linkKey(link), null)),
      ...added.map((link) => store.links.record(linkKey(link), link)),
    ]
  })
}

async function startOf(
  { naru, kafka }: { readonly naru: Client; readonly kafka: Client },
  at: TopicPartition,
  promoted: PromotedPartition | undefined,
): Promise<{ fork: Fork; warnings: string[] }> {
  const [from, to, kafkaStart, kafkaEnd, stableEnd] = await Promise.all([
    offsetOf(naru, at, 'earliest'),
    offsetOf(naru, at, 'latest'),
    offsetOf(kafka, at, 'earliest'),
    offsetOf(kafka, at, 'latest'),
    offsetOf(kafka, at, 'latest', 'read_committed'),
  ])
  const storedEnd = promoted && BigInt(promoted.endOffset)
  const fork = await findFork({
    retained: { from, to },
    storedEnd,
    kafkaEnd,
    batchesIn: (range) => batchesIn(naru, at, range),
  })
  const last = (storedEnd ?? 0n) - 1n
  if (kafkaEnd < fork.target)
    throw new Error(
      `Kafka's log must reach offset ${fork.target}, but was truncated to ${kafkaEnd}`,
    )
  if (promoted?.checksum !== undefined && last >= kafkaStart) {
    const checksum = (await checksumAt(kafka, at, last)) ?? promoted.checksum
    if (checksum !== promoted.checksum)
      throw new Error(`Kafka has replaced the record at offset ${last} since it was copied`)
  }
  const tail = withGap(noForeignRecords, fork.target, Number(stableEnd))
  const foreign = await countGaps(kafka, at, tail)
  const warnings = foreign.count > 0 ? [describeForeignRecords(at, foreign)] : []
  if (promoted !== undefined && promoted.lastStableOffset < promoted.endOffset) {
    warnings.push(
      `The promotion has aborted the transaction at offset ${promoted.lastStableOffset} of ${formatPartition(at)}, which Kafka may have committed`,
    )
  }
  return { fork, warnings }
}
