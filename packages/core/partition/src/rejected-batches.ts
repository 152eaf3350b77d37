/**
 * Holds back the batches that an idempotent producer has pipelined behind one that got a retriable
 * error. The cause of that error may have cleared when they arrive, and their sequences alone would
 * then do harm:
 *
 * - A known producer would get OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka reacts with a new epoch,
 *   under which it resends, and so duplicates, the unacknowledged batches of all its partitions.
 * - An unknown producer may begin with any sequence, so the batch would overtake the rejected one.
 *   librdkafka takes its acknowledgement for that of all earlier batches, which are lost.
 *
 * A new leader does not know what its predecessor rejected, and infers it from the sequences.
 */
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type Result,
  type TopicPartition,
} from '@naru/model'
import { type BatchHeader, isKeyed, noProducerId } from '@naru/records'
import type { PartitionLeader } from './partition-leader.ts'
import { retainedBatches } from './producer-entry.ts'
import type { ProducerState, SequenceCheck } from './producer-state.ts'

type Batch = Pick<BatchHeader, 'producerId' | 'producerEpoch' | 'baseSequence'>

/** The leader that receives a batch. */
export interface Leadership extends Pick<PartitionLeader, 'leaderEpoch' | 'epochStartOffset'> {
  readonly producers: Pick<ProducerState, 'has' | 'batchesOf'>
}

interface Rejection {
  readonly producerEpoch: number
  /** The earliest sequence that was rejected. */
  readonly baseSequence: number
  /** The leader epoch in which the rejection was inferred, if it was not observed. */
  readonly inferredIn?: number
  readonly expiresMs: number
  deferralsLeft: number
}

/** Java, librdkafka and franz-go retry this error unchanged, and know that nothing was written. */
const heldBack = kafkaErrors.NOT_ENOUGH_REPLICAS.withMessage(
  'An earlier batch of this producer may have been rejected, and must be sent again first',
)

/**
 * Covers the batches in flight on a connection and on the one that it replaced. A producer that
 * sends more without retrying the rejected batch has given up on it, and must learn of the gap.
 */
export const maxDeferrals = 2 * retainedBatches
/** How long a rejection is kept. Pipelined batches arrive sooner, even if they are throttled. */
export const rejectionRetentionMs = 60_000
export const maxRejections = 10_000
/** Longer names are invalid, and would only take memory. */
const maxTopicLength = 249

/** One per broker, since a rejection may precede the partition's replica, or outlast it. */
export class RejectedBatches {
  /** By producer and partition, least recently rejected first. */
  readonly #rejections = new Map<string, Rejection>()

  get size(): number {
    return this.#rejections.size
  }

  /** Records that a batch has failed. Ignores errors that the producer does not retry. */
  record(target: TopicPartition, batch: Batch, error: KafkaError, nowMs: number): void {
    if (!error.retriable || error === heldBack) return
    if (!hasSequence(batch) || target.topic.length > maxTopicLength) return
    const key = keyOf(target, batch)
    const previous = this.#get(key, nowMs)
    if (previous !== undefined && batch.producerEpoch < previous.producerEpoch) return
    const { producerEpoch, baseSequence } = previous && isBehind(batch, previous) ? previous : batch
    this.#add(key, { producerEpoch, baseSequence }, nowMs)
  }

  /**
   * Returns a retriable error if the batch is behind a rejected one. Call it only for a batch that
   * the log does not show to be next or a duplicate: the rejected one may have been appended since.
   */
  holdBack(target: TopicPartition, batch: Batch, nowMs: number): KafkaError | undefined {
    if (this.#rejections.size === 0 || !hasSequence(batch)) return undefined
    const rejection = this.#get(keyOf(target, batch), nowMs)
    if (!rejection?.deferralsLeft || !isBehind(batch, rejection)) return undefined
    rejection.deferralsLeft--
    return heldBack
  }

  /**
   * Returns a retriable error, once per leader epoch, if the batch may be behind one that the
   * previous leader rejected. {@link holdBack} then applies as if this broker had done so.
   *
   * librdkafka sends such a batch in a race: it stops counting a failed batch as in flight before
   * it queues it again, and the thread of the new leader may run in between.
   */
  inferRejection(
    target: TopicPartition,
    batch: Batch,
    leadership: Leadership,
    nowMs: number,
  ): KafkaError | undefined {
    if (!hasSequence(batch) || !mayFollowPreviousLeader(batch, leadership)) return undefined
    const { producerId, producerEpoch } = batch
    const { leaderEpoch, producers } = leadership
    const key = keyOf(target, batch)
    const previous = this.#get(key, nowMs)
    if (previous?.inferredIn === leaderEpoch && previous.producerEpoch === producerEpoch)
      return undefined
    // A full table infers nothing. If entries evicted each other, a retried batch would find no
    // entry and be rejected again, without end.
    if (this.#isFull(nowMs)) return undefined
    // An unknown producer has usually just expired, so its first retry of this batch is accepted.
    const baseSequence = batch.baseSequence - (producers.has(producerId) ? 1 : 0)
    this.#add(key, { producerEpoch, baseSequence, inferredIn: leaderEpoch }, nowMs)
    return heldBack
  }

  #add(
    key: string,
    rejection: Omit<Rejection, 'expiresMs' | 'deferralsLeft'>,
    nowMs: number,
  ): void {
    const expiresMs = nowMs + rejectionRetentionMs
    this.#rejections.delete(key)
    this.#rejections.set(key, { ...rejection, expiresMs, deferralsLeft: maxDeferrals })
    if (this.#rejections.size > maxRejections) this.#rejections.delete(this.#oldestKey)
  }

  #isFull(nowMs: number): boolean {
    return this.size === maxRejections && this.#get(this.#oldestKey, nowMs) !== undefined
  }

  get #oldestKey(): string {
    return this.#rejections.keys().next().value as string
  }

  #get(key: string, nowMs: number): Rejection | undefined {
    const rejection = this.#rejections.get(key)
    return rejection !== undefined && nowMs < rejection.expiresMs ? rejection : undefined
  }
}

/** Whether a result of `ProducerState.check` leaves open that an earlier batch is missing. */
export function mayFollowGap(check: Result<SequenceCheck>): boolean {
  return isError(check)
    ? isError(check, kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER)
    : check.kind === 'append' && check.isFirst
}

/**
 * Whether a producer's batches are ordered. Those with an idempotency key (`keyed-batches.ts`) are
 * not, and have a checksum in place of the sequence.
 */
export function hasSequence({ producerId }: Pick<BatchHeader, 'producerId'>): boolean {
  return producerId !== noProducerId && !isKeyed(producerId)
}

function keyOf({ topic, partition }: TopicPartition, { producerId }: Batch): string {
  return `${producerId} ${partition} ${topic}`
}

/**
 * Whether a batch that is not known to be next skips sequences that may have gone to the previous
 * leader. Once this leader has appended as many batches as can be in flight, none is left there.
 */
function mayFollowPreviousLeader(batch: Batch, leadership: Leadership): boolean {
  const { leaderEpoch, epochStartOffset, producers } = leadership
  if (leaderEpoch === 0) return false
  const batches = producers.batchesOf(batch)
  const last = batches.at(-1)
  if (last === undefined) return batch.baseSequence !== 0
  const appended = batches.filter(({ baseOffset }) => baseOffset >= epochStartOffset)
  return appended.length < retainedBatches && isAfter(batch.baseSequence, last.lastSequence)
}

function isBehind(batch: Batch, { producerEpoch, baseSequence }: Rejection): boolean {
  return batch.producerEpoch === producerEpoch && isAfter(batch.baseSequence, baseSequence)
}

/** Sequences wrap around at 2^31. */
function isAfter(sequence: number, other: number): boolean {
  const distance = (sequence - other) & 0x7fffffff
  return distance > 0 && distance < 2 ** 30
}
