/**
 * Writes a producer's batches, and retries them without creating duplicates.
 *
 * When a response is lost, the producer cannot know whether the broker has stored the batch. Each
 * batch therefore carries a producer id and a *sequence*, which counts the records that this id has
 * written to the partition. A broker acknowledges a repeated batch without storing it again. That
 * makes a retry safe, but it would silently drop other records that reused the sequence. A batch
 * consists of *sends*, each with the records of one call by the application.
 *
 * Invariant: a sequence that the broker may have stored is never used for other records. A
 * partition has one batch in flight, and its sequence advances only when that batch succeeds.
 *
 * For example, a batch of four records has the sequence 10:
 *
 * - If the response is lost, the same bytes are sent again. After a success, the next batch has 14.
 * - If the broker rejects the first attempt as too large, it has stored nothing. The batch is
 *   split, and its halves get the sequences 10 and 12.
 * - If the retries time out, either 10 or 14 could be next. The sends fail, and the producer takes
 *   a new id, whose sequences start at 0. In a transaction, the transaction fails instead.
 */
import { assert } from '@naru/base'
import { isError, kafkaErrors } from '@naru/model'
import type { Record as KafkaRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import type { TopicPartition } from '../partition-views.ts'
import type { PendingSend } from './accumulator.ts'
import { type WriteContext, writeBatch } from './batch-write.ts'
import { buildBatch } from './build-batch.ts'
import { ProduceRequests } from './produce-requests.ts'
import type { ProducerSettings } from './producer-options.ts'
import {
  IdempotentSession,
  type ProducerSession,
  type TransactionScope,
} from './producer-session.ts'
import { mapRecordErrors } from './record-errors.ts'

/** How the last batch of a partition has ended. */
interface Progress {
  succeededMs: number
  failure: { readonly atMs: number; readonly error: NaruError } | undefined
}

/**
 * A batch fails at the deadline of its oldest send. While a partition is failing, only sends that
 * were made within this time share a batch, so that a recent send does not fail early.
 */
const deadlineToleranceMs = 1_000

export class Sender {
  readonly #cluster: Cluster
  readonly #settings: ProducerSettings
  readonly #session: ProducerSession
  readonly #context: WriteContext
  readonly #progress = new Map<TopicPartition, Progress>()

  constructor(
    cluster: Cluster,
    settings: ProducerSettings,
    transaction?: ProducerSession & TransactionScope,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#session = transaction ?? new IdempotentSession(cluster)
    // A forwarding client writes on behalf of unrelated callers. Their batches do not share
    // requests, because a response waits for the slowest partition in it.
    const isIsolated = cluster.isForwarding && transaction === undefined
    this.#context = {
      transaction,
      requests: isIsolated ? undefined : new ProduceRequests(cluster.clock),
    }
  }

  /**
   * Acknowledges or fails every send. Calls for the same partition must not overlap. A send is
   * retried until `retryTimeoutMs` after it was made, or after the last success of its partition if
   * that is later, so a send does not time out in a long queue that is advancing.
   */
  async deliver(target: TopicPartition, batch: readonly PendingSend[]): Promise<void> {
    const progress = this.#progress.get(target) ?? { succeededMs: -Infinity, failure: undefined }
    this.#progress.set(target, progress)
    for (let rest = batch; rest.length > 0; ) {
      const calledMs = (rest[0] as PendingSend).delivery.startMs
      const isLater = ({ delivery }: PendingSend) =>
        delivery.startMs > calledMs + deadlineToleranceMs
      const later = progress.failure === undefined ? -1 : rest.findIndex(isLater)
      const startMs = Math.max(calledMs + this.#settings.lingerMs, progress.succeededMs)
      await this.#deliver(target, later < 0 ? rest : rest.slice(0, later), { startMs, progress })
      rest = later < 0 ? [] : rest.slice(later)
    }
  }

  /** Drops the state of an idle partition if its topic is deleted. Returns whether it did. */
  forget(target: TopicPartition): boolean {
    if (this.#cluster.isCached(target.topic) || !this.#session.forget(target)) return false
    this.#progress.delete(target)
    return true
  }

  /**
   * A batch that the broker rejects as too large is split and sent again. One with invalid records
   * is sent again without their sends, unless it belongs to a transaction.
   */
  async #deliver(
    target: TopicPartition,
    batch: readonly PendingSend[],
    { startMs, progress }: { startMs: number; progress: Progress },
  ): Promise<void> {
    const { clock, retryTimeoutMs } = this.#cluster
    const { failure } = progress
    const isExpired = failure !== undefined && failure.atMs > startMs + retryTimeoutMs
    const records: KafkaRecord[] = []
    for (const send of batch) for (const record of send.records) records.push(record)
    const { topic, partition } = target
    const recordCount = records.length
    try {
      if (isExpired) throw unsentError(failure.error)
      const call = this.#cluster.startCall(Math.min(startMs, clock.monotonic()))
      let offset = await this.#write(call, target, records, batch)
      progress.succeededMs = clock.monotonic()
      progress.failure = undefined
      for (const send of batch) {
        send.delivery.acknowledge(target, offset)
        offset += BigInt(send.records.length)
      }
      this.#cluster.observe?.({ type: 'batch', topic, partition, recordCount })
    } catch (error) {
      if (isTooLarge(error) && batch.length > 1) {
        const half = batch.length >> 1
        await this.deliver(target, batch.slice(0, half))
        return this.deliver(target, batch.slice(half))
      }
      if (!isExpired && NaruError.is(error) && error.isRetriable)
        progress.failure = { atMs: clock.monotonic(), error }
      this.#cluster.observe?.({ type: 'batch', topic, partition, recordCount, error })
      await this.deliver(target, this.#fail(batch, error))
    }
  }

  /** Fails the sends of a batch, except those that it returns to be sent again. */
  #fail(batch: readonly PendingSend[], error: unknown): PendingSend[] {
    let end = 0
    const failures = batch.map((send) => {
      const start = end
      end += send.records.length
      const own = mapRecordErrors(error, (index) =>
        index >= start && index < end ? index - start : undefined,
      )
      return { send, own, isInvalid: NaruError.is(own) && own.recordErrors.length > 0 }
    })
    const resends = this.#isResendable(error) && failures.some(({ isInvalid }) => isInvalid)
    return failures.flatMap(({ send, own, isInvalid }) => {
      if (resends && !isInvalid) return send
      send.delivery.fail(own)
      return []
    })
  }

  /** Whether the broker has named the invalid records, and has certainly not stored the batch. */
  #isResendable(error: unknown): boolean {
    if (!NaruError.is(error) || this.#context.transaction !== undefined) return false
    const isInvalid = isError(error.kafka, kafkaErrors.INVALID_RECORD)
    return isInvalid && error.recordErrors.length > 0 && error.outcome !== 'unknown'
  }

  async #write(
    call: Cluster,
    target: TopicPartition,
    records: readonly KafkaRecord[],
    sends: readonly PendingSend[],
  ): Promise<bigint> {
    const options = sends[0]?.delivery.options
    const { compression, acks } = options ?? this.#settings
    const context: WriteContext =
      options === undefined
        ? this.#context
        : {
            ...this.#context,
            timeoutMs: options.timeoutMs,
            onWritten(result) {
              for (const { delivery } of sends) delivery.options?.onWritten(result)
            },
          }
    const isTransactional = this.#context.transaction !== undefined
    const epoch = await this.#session.epochFor(target, call)
    const baseSequence = epoch.nextSequences.get(target) ?? 0
    const bytes = await buildBatch(records, {
      compression,
      ...epoch.identity,
      baseSequence,
      isTransactional,
    })
    try {
      const offset = await writeBatch(call, target, { records: bytes, acks }, context)
      assert(
        (epoch.nextSequences.get(target) ?? 0) === baseSequence,
        'The sequence of a partition must not advance while its batch is in flight',
      )
      epoch.nextSequences.set(target, (baseSequence + records.length) % 0x80000000)
      return offset
    } catch (error) {
      if (!isTooLarge(error) && !this.#isResendable(error)) this.#session.invalidate(epoch, error)
      throw error
    }
  }
}

/** The error of a send whose time ran out while it was queued behind a batch that failed. */
function unsentError(cause: NaruError): NaruError {
  const { code, message, kafka, reason, address, hint } = cause
  return new NaruError(code, message, { kafka, reason, address, hint, cause })
}

/** Whether the batch was rejected for its size, and no earlier attempt can have stored it. */
function isTooLarge(error: unknown): boolean {
  if (!NaruError.is(error, 'NARU_BROKER') || error.outcome === 'unknown') return false
  const { MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE } = kafkaErrors
  return isError(error.kafka, MESSAGE_TOO_LARGE) || isError(error.kafka, RECORD_LIST_TOO_LARGE)
}
