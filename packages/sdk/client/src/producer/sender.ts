/**
 * Writes a producer's batches, and retries them without creating duplicates.
 *
 * When a response is lost, the producer cannot know whether the broker has stored the batch. Each
 * batch therefore carries a producer id and a *sequence*, which counts the records that this id has
 * written to the partition. A broker acknowledges a repeated batch without storing it again. That
 * makes a retry safe, but it would silently drop other records that reused the sequence. A batch
 * consists of *sends*, each with the records of one call by the application.
 *
 * Invariant: a range of sequences that the broker may have stored is never used for other records.
 * A partition has one batch in flight, and its sequence advances only when that batch succeeds.
 *
 * For example, a batch of four records has the sequence 10:
 *
 * - If the response is lost, the same bytes are sent again. After a success, the next batch has 14.
 * - If the broker rejects the first attempt as too large, it has stored nothing. The batch is
 *   split, and its halves get the sequences 10 and 12.
 * - If it names one record as invalid, that send fails, and the other three get the sequence 10.
 * - If such a rejection follows a lost response, the first attempt may have been stored, since the
 *   topic's limits may have changed in between. The three are still sent with the sequence 10. The
 *   broker accepts 10 to 12 only if it does not have 10 to 13, and rejects 10 to 13 afterwards.
 * - If the retries time out, either 10 or 14 could be next. The sends fail, and the producer takes
 *   a new id, whose sequences start at 0. In a transaction, the transaction fails instead.
 */
import { assert } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import type { Record as KafkaRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { hasKafkaError, NaruError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import type { PendingSend } from './accumulator.ts'
import { type WriteContext, writeBatch } from './batch-write.ts'
import { buildBatch } from './build-batch.ts'
import { ProduceRequests } from './produce-requests.ts'
import type { ProducerSettings } from './producer-options.ts'
import {
  type Epoch,
  IdempotentSession,
  type ProducerSession,
  type TransactionScope,
} from './producer-session.ts'
import { mapRecordErrors } from './record-errors.ts'

/** How the last batch of a partition has ended. */
interface Progress {
  succeededMs: number
  failure: { readonly atMs: number; readonly error: NaruError } | undefined
  doubt?: Doubt | undefined
}

/** The rejected batches that the broker may have stored under a partition's next sequence. */
interface Doubt {
  /** The parts of those batches must use this epoch, even if another partition has ended it. */
  readonly epoch: Epoch
  readonly error: unknown
  /** The broker would take another batch of one of these lengths for a duplicate. */
  readonly recordCounts: Set<number>
}

const sizeErrors = [kafkaErrors.MESSAGE_TOO_LARGE, kafkaErrors.RECORD_LIST_TOO_LARGE]
const contentErrors = [...sizeErrors, kafkaErrors.INVALID_RECORD, kafkaErrors.INVALID_TIMESTAMP]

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
  deliver(target: TopicPartition, batch: readonly PendingSend[]): Promise<void> {
    return this.#deliverByDeadline(target, batch, { isPart: false })
  }

  async #deliverByDeadline(
    target: TopicPartition,
    batch: readonly PendingSend[],
    { isPart }: { isPart: boolean },
  ): Promise<void> {
    const progress = this.#progress.get(target) ?? { succeededMs: -Infinity, failure: undefined }
    this.#progress.set(target, progress)
    for (let rest = batch; rest.length > 0; ) {
      const calledMs = (rest[0] as PendingSend).delivery.startMs
      const isLater = ({ delivery }: PendingSend) =>
        delivery.startMs > calledMs + deadlineToleranceMs
      const later = progress.failure === undefined ? -1 : rest.findIndex(isLater)
      const startMs = Math.max(calledMs + this.#settings.lingerMs, progress.succeededMs)
      await this.#deliver(target, later < 0 ? rest : rest.slice(0, later), { startMs, progress })
      if (progress.doubt !== undefined && !isPart) {
        this.#session.invalidate(progress.doubt.epoch, progress.doubt.error)
        progress.doubt = undefined
      }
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
   * A batch that the broker rejects for its content is sent again without the sends whose records
   * it has named, or else in halves. That takes fewer than two requests per send.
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
      let offset = await this.#write(call, target, records, { sends: batch, progress })
      progress.succeededMs = clock.monotonic()
      progress.failure = undefined
      for (const send of batch) {
        send.delivery.acknowledge(target, offset)
        offset += BigInt(send.records.length)
      }
      this.#cluster.observe?.({ type: 'batch', topic, partition, recordCount })
    } catch (cause) {
      const isInDoubt = progress.doubt !== undefined && NaruError.is(cause)
      const error = isInDoubt ? cause.withUnknownOutcome() : cause
      if (!isExpired && NaruError.is(error) && error.isRetriable)
        progress.failure = { atMs: clock.monotonic(), error }
      const parts = this.#split(batch, error)
      if (parts.length < 2)
        this.#cluster.observe?.({ type: 'batch', topic, partition, recordCount, error })
      for (const part of parts) await this.#deliverByDeadline(target, part, { isPart: true })
    }
  }

  /** Fails the sends that are to blame for an error, and returns the others as new batches. */
  #split(batch: readonly PendingSend[], error: unknown): PendingSend[][] {
    const isDivisible = batch.length > 1 && this.#isDivisible(error)
    const invalid = new Set(NaruError.is(error) ? error.recordErrors.map(({ index }) => index) : [])
    const rest: PendingSend[] = []
    let end = 0
    for (const send of batch) {
      const start = end
      end += send.records.length
      const ownIndex = (index: number) =>
        index >= start && index < end ? index - start : undefined
      if (isDivisible && !send.records.some((_, index) => invalid.has(start + index)))
        rest.push(send)
      else send.delivery.fail(mapRecordErrors(error, ownIndex))
    }
    const half = rest.length >> 1
    return rest.length < batch.length ? [rest] : [rest.slice(0, half), rest.slice(half)]
  }

  /** Whether parts of a rejected batch may succeed. An invalid record fails a whole transaction. */
  #isDivisible(error: unknown): boolean {
    if (this.#context.transaction === undefined) return hasKafkaError(error, ...contentErrors)
    return hasKafkaError(error, ...sizeErrors) && !mayBeStored(error)
  }

  async #write(
    call: Cluster,
    target: TopicPartition,
    records: readonly KafkaRecord[],
    { sends, progress }: { sends: readonly PendingSend[]; progress: Progress },
  ): Promise<bigint> {
    if (progress.doubt?.recordCounts.has(records.length))
      throw ambiguousError(target, progress.doubt)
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
    const epoch = progress.doubt?.epoch ?? (await this.#session.epochFor(target, call))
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
      progress.doubt = undefined
      return offset
    } catch (error) {
      if (!this.#isDivisible(error)) this.#session.invalidate(epoch, error)
      else if (mayBeStored(error)) progress.doubt ??= { epoch, error, recordCounts: new Set() }
      if (mayBeStored(error)) progress.doubt?.recordCounts.add(records.length)
      throw error
    }
  }
}

/** The error of a send whose time ran out while it was queued behind a batch that failed. */
function unsentError(cause: NaruError): NaruError {
  const { code, message, kafka, reason, address, hint } = cause
  return new NaruError(code, message, { kafka, reason, address, hint, cause })
}

function ambiguousError(target: TopicPartition, { error: cause }: Doubt): NaruError {
  const message = `Cannot write to ${formatPartition(target)}: the record's batch was rejected after an attempt that may have stored it`
  return new NaruError('NARU_BROKER', message, { outcome: 'unknown', cause })
}

function mayBeStored(error: unknown): boolean {
  return !NaruError.is(error) || error.outcome === 'unknown'
}
