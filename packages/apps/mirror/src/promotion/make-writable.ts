/**
 * The last steps of a promotion. All topics go together from the state `mirroring`, in which only
 * the mirror writes, through `promoting`, in which nothing does, to `none`. A rollback's topics on
 * Apache Kafka have no such states, so its producers are fenced instead. See
 * docs/internals/MIRRORING.md#promotion.
 */

import { isDeepStrictEqual } from 'node:util'
import { mapConcurrently } from '@naru/async'
import { batchApi } from '@naru/client/internal'
import { kafkaErrors, mirrorStateConfig } from '@naru/model'
import { required, zip } from '../comparison/result.ts'
import { readLogs } from '../comparison/snapshot.ts'
import { fenceCopies } from '../copy/transactional-copy.ts'
import { hasKafkaError } from '../errors.ts'
import { checksumAt } from '../logs.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { type Link, linkKey, type PromotedPartition } from '../store.ts'
import type { PromotionPlan } from './check.ts'

/** A checksum needs one batch from the target. This bounds the batches in memory. */
const concurrentFetches = 64

/**
 * Stores where each copy ends. A later reversal of the mirror starts from there, and the status
 * reports what the source has beyond it. A repeated call writes only the topics that have grown.
 */
export async function recordEnds(
  mirror: Mirror,
  { pending }: PromotionPlan,
  signal: AbortSignal,
): Promise<void> {
  const { target, store } = mirror.context
  if (mirror.definition.mode === 'rollback') return
  const copying = pending.filter(({ mirrorState }) => mirrorState === 'mirroring')
  const all = copying.flatMap(({ link }) =>
    partitionsOf(link).map((partition) => ({ link, topic: link.topic, partition })),
  )
  const storedOf = ({ targetTopicId, epoch }: Link) => {
    const stored = store.promotions.get(targetTopicId)
    return stored?.link.epoch === epoch ? stored : undefined
  }
  const logs = zip(all, await readLogs(target, all, { signal }))
  const ends = await mapConcurrently(
    logs,
    concurrentFetches,
    async ([{ link, ...at }, log]): Promise<PromotedPartition> => {
      signal.throwIfAborted()
      const { start, stableEnd, end } = required(log)
      const stored = storedOf(link)?.partitions[at.partition]
      if (stored?.endOffset === Number(end)) return stored
      const checksum =
        end <= start ? undefined : await checksumAt(target, at, end - 1n).catch(ignoreDeleted)
      return {
        endOffset: Number(end),
        lastStableOffset: Number(stableEnd),
        ...(checksum && { checksum }),
      }
    },
    { stopsOnFailure: true },
  )
  const byLink = Map.groupBy(zip(all, ends), ([{ link }]) => link)
  await store.update(() =>
    pending.flatMap(({ link }) => {
      const stored = storedOf(link)
      const partitions = byLink.get(link)?.map(([, end]) => end) ?? stored?.partitions ?? []
      const promotion = { link, partitions, include: mirror.definition.include ?? [] }
      // Another worker may have completed the promotion, after which the log has local records.
      const isFinal =
        store.links.get(linkKey(link))?.isPromoted || isDeepStrictEqual(stored, promotion)
      return isFinal ? [] : store.promotions.record(link.targetTopicId, promotion)
    }),
  )
}

/** Retention may delete the last record at any time. */
function ignoreDeleted(error: unknown): undefined {
  if (!hasKafkaError(error, kafkaErrors.OFFSET_OUT_OF_RANGE)) throw error
}

/** Cannot be undone. {@link recordEnds} must have succeeded. */
export async function makeWritable(mirror: Mirror, plan: PromotionPlan): Promise<void> {
  const { target } = mirror.context
  if (mirror.definition.mode === 'rollback') {
    await markPromoted(mirror, plan)
    return fenceCopies(target, plan.links)
  }
  const readOnly = plan.pending.filter(({ mirrorState }) => mirrorState !== 'none')
  const setState = async (state: string | undefined) => {
    const changes = readOnly.map(({ topic }) => ({
      name: topic,
      changes: { [mirrorStateConfig]: state },
    }))
    for (const result of await target[batchApi].topics({}).alterConfigs(changes)) required(result)
  }
  await setState('promoting')
  // Store the ends again, because the mirror could append until the state changed.
  await recordEnds(mirror, plan, mirror.signal)
  // The broker first aborts the open transactions, and discards the copied producer state.
  await setState(undefined)
  await markPromoted(mirror, plan)
}

async function markPromoted(mirror: Mirror, plan: PromotionPlan): Promise<void> {
  const { store } = mirror.context
  await store.update(() => {
    const { definition, activeLinks } = mirror
    const names = new Set(plan.pending.map(({ topic }) => topic))
    const records = plan.pending.map(({ link }) =>
      store.links.record(linkKey(link), { ...link, isPromoted: true }),
    )
    const isLast = activeLinks.length > 0 && activeLinks.every(({ topic }) => names.has(topic))
    // From now on, the target owns its ACLs, quotas and schemas.
    if (isLast) records.push(store.mirrors.record(definition.name, { ...definition, include: [] }))
    return records
  })
}
