/**
 * After a failover, turns the original topic on the former primary into a copy of the current
 * primary's. The topic is made read-only (the state `demoting`), the records that only it has are
 * saved in another topic, and its log is truncated to what both clusters have. The topic's state
 * and the stored plan record the progress, so every step can be repeated after a crash.
 *
 * A *barrier* is an empty append, which the leader acknowledges once it rejects writes and has
 * committed its whole log. See docs/internals/MIRRORING.md#reversal.
 */

import { sleep } from '@naru/base'
import type { TopicPartition, TopicView } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { mirrorStateConfig, mirrorTruncationConfig } from '@naru/model'
import { deletedError } from '../errors.ts'
import { offsetOf, retryAfterDeletion } from '../logs.ts'
import type { Mirror } from '../mirror.ts'
import {
  type Divergence,
  type Link,
  linkKey,
  type PromotedPartition,
  type TruncationPlan,
} from '../store.ts'
import { applyAlignment, type GroupReset, planReversedOffsets } from '../sync/group-alignment.ts'
import { configValue, hasPolicy, isTiered, mirrorStateOf } from '../sync/topic-configs.ts'
import { findDivergence } from './divergence.ts'
import { savedTopicName, saveRecords } from './saved-topic.ts'

/** A topic that both clusters have. */
export interface ReversedTopic {
  /** The link that will copy it to the former primary. */
  readonly link: Link & { readonly epoch: number }
  /** The topic's metadata on the former primary. */
  readonly view: TopicView
  readonly promoted: readonly PromotedPartition[]
}

export interface ReversalOutcome {
  readonly plan: TruncationPlan
  readonly resets: readonly GroupReset[]
}

const pollMs = 250
const maxPolls = 80

/** Makes the topic read-only. */
export async function beginReversal({ context }: Mirror, { link }: ReversedTopic): Promise<void> {
  const { target, store } = context
  if ((await mirrorStateOf(target, link.topic)) !== 'none') return
  await store.update(() => [
    // An abandoned reversal may have left a plan, and a promotion by hand an active link.
    store.truncationPlans.record(link.targetTopicId, null),
    ...[...store.links.values()]
      .filter(
        ({ targetTopicId, isPromoted }) => targetTopicId === link.targetTopicId && !isPromoted,
      )
      .map((stale) => store.links.record(linkKey(stale), { ...stale, isPromoted: true })),
  ])
  await target.admin.alterTopicConfigs(link.topic, { [mirrorStateConfig]: 'demoting' })
}

/** Saves the records that only the former primary has, and then truncates them. */
export async function finishReversal(
  mirror: Mirror,
  topic: ReversedTopic,
): Promise<ReversalOutcome> {
  const { target, store } = mirror.context
  const { link } = topic
  let plan = storedPlan(mirror, topic)
  let resets: GroupReset[] = []
  if ((await mirrorStateOf(target, link.topic)) === 'demoting') {
    await endWrites(mirror, topic)
    if (plan === undefined) {
      const planned = await planTruncation(mirror, topic)
      const record = store.truncationPlans.record(link.targetTopicId, planned)
      await store.update(() => (storedPlan(mirror, topic) === undefined ? [record] : []))
      plan = storedPlan(mirror, topic) ?? planned
    }
    await saveRecords(target, link.topic, plan)
    const alignments = await planReversedOffsets(mirror, link, commonEndsOf(plan))
    for (const alignment of alignments) await applyAlignment(mirror, alignment)
    resets = alignments.flatMap((alignment) => alignment.resets)
    await truncate(mirror, topic, plan)
  }
  if (plan === undefined) throw new Error(`Topic ${link.topic} was changed by another command`)
  await awaitTruncation(mirror, link.topic, plan)
  return { plan, resets }
}

/** Changes nothing. A topic that is still writable may change before it is reversed. */
export async function previewReversal(
  mirror: Mirror,
  topic: ReversedTopic,
): Promise<ReversalOutcome> {
  const state = await mirrorStateOf(mirror.context.target, topic.link.topic)
  const stored = state === 'none' ? undefined : storedPlan(mirror, topic)
  const plan = stored ?? (await planTruncation(mirror, topic))
  const alignments = await planReversedOffsets(mirror, topic.link, commonEndsOf(plan))
  return { plan, resets: alignments.flatMap(({ resets }) => resets) }
}

export function storedPlan(
  { context }: Mirror,
  { link }: ReversedTopic,
): TruncationPlan | undefined {
  const plan = context.store.truncationPlans.get(link.targetTopicId)
  return plan?.epoch === link.epoch ? plan : undefined
}

/** Resolves once every record is committed or aborted, and no other can follow. */
async function endWrites(mirror: Mirror, { link: { topic }, view }: ReversedTopic): Promise<void> {
  const { target } = mirror.context
  const { transactions } = target.admin
  for (const { partition } of view.partitions) {
    const at = { topic, partition }
    const barrier = () => target[batchApi].writeMirrored(at, Buffer.alloc(0))
    const openTransactions = async () =>
      (await transactions.describeProducers(at)).filter(
        (p) => p.transactionStartOffset !== undefined,
      )
    await barrier()
    const open = await openTransactions()
    for (const { producerId } of open) {
      // Fencing aborts a transaction, unless its coordinator has decided to commit it.
      const id = await transactions.findProducer(producerId)
      if (id !== undefined) await transactions.fenceProducers([id])
    }
    await until(
      mirror,
      at,
      'has an open transaction',
      async () => (await openTransactions()).length === 0,
    )
    // Waits until the markers are committed too.
    await barrier()
  }
}

async function planTruncation(mirror: Mirror, { link, view, promoted }: ReversedTopic) {
  const { target: former, store, clock } = mirror.context
  const { topic, epoch } = link
  const source = await mirror.source()
  const formerConfigs = await former.admin.describeTopicConfigs(topic)
  const storage = {
    isCompacted: hasPolicy(formerConfigs, 'compact'),
    isTiered: isTiered(formerConfigs),
  }
  const configs = await source.admin.describeTopicConfigs(topic)
  const tombstonesSince = hasPolicy(configs, 'compact')
    ? clock.now() - Number(configValue(configs, 'delete.retention.ms'))
    : 0
  const partitions: Divergence[] = []
  for (let partition = 0; partition < view.partitions.length; partition++) {
    const primary = partition < link.partitions ? source : undefined
    const sides = { former, primary, promoted: promoted[partition] }
    const diverged = { topic, partition, tombstonesSince, ...storage, ...sides }
    partitions.push(await retryAfterDeletion(() => findDivergence(diverged)))
  }
  const used = new Set([
    ...(await former.admin.listTopics()).map(({ name }) => name),
    ...store.truncationPlans.values().map(({ savedTopic }) => savedTopic ?? ''),
  ])
  const hasRecords = partitions.some(({ records }) => records > 0)
  return { epoch, partitions, savedTopic: hasRecords ? savedTopicName(topic, used) : null }
}

async function truncate(mirror: Mirror, { link }: ReversedTopic, { partitions }: TruncationPlan) {
  const { target } = mirror.context
  const { topic } = link
  const view = await target.admin.describeTopic(topic)
  if (view.topicId !== link.targetTopicId) throw deletedError(topic)
  // A tiered topic always needs all replicas, because the start of their local logs is unknown.
  const hasRemoteLog = isTiered(await target.admin.describeTopicConfigs(topic))
  for (const { partition, isr, replicas } of view.partitions) {
    const start = await offsetOf(target, { topic, partition }, 'earliest')
    // A replica that has missed the barrier may have an empty log, which it would not truncate.
    const mustRestart = (partitions[partition]?.truncateTo ?? 0) < start
    if (isr.length >= replicas.length || !(mustRestart || hasRemoteLog)) continue
    const reason = mustRestart ? 'must be copied again' : 'must be truncated in both tiers'
    throw new Error(
      `Partition ${topic}:${partition} ${reason}, which needs all its replicas in sync`,
    )
  }
  await target.admin.alterTopicConfigs(topic, {
    [mirrorStateConfig]: 'mirroring',
    [mirrorTruncationConfig]: partitions.map(({ truncateTo }) => truncateTo).join(),
  })
}

/** Waits until the leaders have truncated, or the copier would report their logs as diverged. */
async function awaitTruncation(mirror: Mirror, topic: string, { partitions }: TruncationPlan) {
  for (const [partition, { truncateTo }] of partitions.entries()) {
    const at = { topic, partition }
    const isTruncated = async () =>
      (await offsetOf(mirror.context.target, at, 'latest')) <= truncateTo
    await until(mirror, at, 'is not truncated yet', isTruncated)
  }
}

function commonEndsOf({ partitions }: TruncationPlan): bigint[] {
  return partitions.map(({ offset }) => BigInt(offset))
}

async function until(
  { context: { clock } }: Mirror,
  { topic, partition }: TopicPartition,
  problem: string,
  isDone: () => Promise<boolean>,
): Promise<void> {
  for (let polls = 0; !(await isDone()); polls++) {
    if (polls === maxPolls) throw new Error(`Partition ${topic}:${partition} ${problem}`)
    await sleep(clock, pollMs)
  }
}
