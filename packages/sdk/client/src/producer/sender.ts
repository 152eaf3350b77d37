/**
 * Writes a producer's batches, and retries them without creating duplicates.
 *
 * When a response is lost, the producer cannot know whether the broker has stored the batch. Each
 * batch therefore carries a producer id and a sequence, which counts the records that this id has
 * written to the partition. A broker acknowledges a repeated batch without storing it again. That
 * makes a retry safe, but it would silently drop other records that reused the sequence. A batch
 * consists of *sends*, each with the records of one call by the application.
 *
 * Invariant: a range of sequences that the broker may have stored is never used for other records.
 * A partition's sequence advances only when its oldest batch succeeds, and only that batch is
 * retried. `pipeline.ts` describes how the first attempts of later batches overlap with it.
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
import {
  isOpenRoute,
  type LeaderRoute,
  mayBeStored,
  sendOnRoute,
  type WriteContext,
  writeBatch,
} from './batch-write.ts'
import { buildBatch } from './build-batch.ts'
import { type Attempt, FirstAttempts, type KeptAttempt } from './first-attempts.ts'
import { type BatchTraits, Pipeline } from './pipeline.ts'
import { ProduceRequests } from './produce-requests.ts'
import type { ProducerSettings } from './producer-options.ts'
import {
  advanceSequence,
  type Epoch,
  IdempotentSession,
  type ProducerSession,
  type TransactionScope,
} from './producer-session.ts'
import { mapRecordErrors } from './record-errors.ts'

/** A partition's unsettled batches, and how its last batch has ended. */
interface Progress {
  readonly pipeline: Pipeline
  readonly attempts: FirstAttempts
  /** Resolves when the newest batch has settled. */
  settled: Promise<void> | undefined
  /** Set if the last batch has succeeded. */
  channel: Channel | undefined
  succeededMs: number
  failure: { readonly atMs: number; readonly error: NaruError } | undefined
  doubt?: Doubt | undefined
}

/** How a batch was acknowledged. Batches overlap only on the same route, and in the same epoch. */
interface Channel {
  readonly epoch: Epoch
  readonly route: LeaderRoute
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

/**
 * A broker forgets a producer when the timestamps of its last batch are older than
 * `producer.id.expiration.ms`, by default a day, even if that batch was written a moment ago.
 */
const maxTimestampAgeMs = 3_600_000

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

  /** The time until the partition's next batch may be sent. Infinity: until one has settled. */
  delayMs(target: TopicPartition, isFull: boolean): number {
    const progress = this.#progress.get(target)
    if (progress === undefined || progress.pipeline.isEmpty) return 0
    if (this.#openChannel(target, progress) === undefined) return Infinity
    return progress.pipeline.delayMs(this.#cluster.clock.monotonic(), { isFull })
  }

  /**
   * Acknowledges or fails every send, after those of the partition's earlier batches. `delayMs`
   * must just have returned 0. A send is retried until `retryTimeoutMs` after it was made, or after
   * the last success of its partition if that is later, so a send does not time out in a long queue
   * that is advancing.
   */
  deliver(target: TopicPartition, batch: readonly PendingSend[]): Promise<void> {
    const progress = this.#progressOf(target)
    const { pipeline, attempts, settled } = progress
    const channel = this.#openChannel(target, progress)
    const slot = pipeline.push(this.#traitsOf(batch), this.#cluster.clock.monotonic())
    // Without a channel, the batch is alone and begins with its turn.
    if (channel === undefined) pipeline.onOutcome(slot, 'rejected')
    else attempts.start({ slot, ...this.#attemptOf(target, batch, channel) })
    const invalidate = (epoch: Epoch) => this.#session.invalidate(epoch, ambiguousError(target))
    const settle = async () => {
      if (slot.isFollower) await settled
      const kept = channel && (await attempts.resolve(invalidate))
      await this.#deliverByDeadline(target, batch, { isPart: false, kept })
      attempts.shift()
      pipeline.shift()
    }
    progress.settled = settle()
    return progress.settled
  }

  #progressOf(target: TopicPartition): Progress {
    let progress = this.#progress.get(target)
    if (progress === undefined) {
      const pipeline = new Pipeline(this.#settings)
      progress = {
        pipeline,
        attempts: new FirstAttempts(this.#cluster.clock, target, pipeline),
        settled: undefined,
        channel: undefined,
        succeededMs: -Infinity,
        failure: undefined,
      }
      this.#progress.set(target, progress)
    }
    return progress
  }

  #openChannel(target: TopicPartition, { channel }: Progress): Channel | undefined {
    if (channel === undefined || !this.#session.isCurrent(channel.epoch, target)) return undefined
    return isOpenRoute(this.#cluster, target, channel.route) ? channel : undefined
  }

  #traitsOf(batch: readonly PendingSend[]): BatchTraits {
    let bytes = 0
    for (const send of batch) bytes += send.bytes
    const ageMs = this.#cluster.clock.now() - Number(batch.at(-1)?.records.at(-1)?.timestamp)
    // A producer with an open transaction does not expire.
    const isBackdated = ageMs > maxTimestampAgeMs && this.#context.transaction === undefined
    return { bytes, isBackdated }
  }

  #attemptOf(
    target: TopicPartition,
    batch: readonly PendingSend[],
    { epoch, route }: Channel,
  ): Omit<Attempt, 'slot'> {
    const records = recordsOf(batch)
    const { acks } = this.#optionsOf(batch)
    return {
      epoch,
      recordCount: records.length,
      build: (baseSequence) => this.#build(batch, records, { epoch, baseSequence }),
      send: (bytes) =>
        sendOnRoute(this.#cluster, target, { records: bytes, acks }, this.#contextOf(batch), route),
    }
  }

  async #deliverByDeadline(
    target: TopicPartition,
    batch: readonly PendingSend[],
    { isPart, kept }: { isPart: boolean; kept?: KeptAttempt | undefined },
  ): Promise<void> {
    const progress = this.#progressOf(target)
    for (let rest = batch; rest.length > 0;) {
      const calledMs = (rest[0] as PendingSend).delivery.startMs
      const isLater = ({ delivery }: PendingSend) =>
        delivery.startMs > calledMs + deadlineToleranceMs
      const later =
        progress.failure === undefined || kept !== undefined ? -1 : rest.findIndex(isLater)
      const startMs = Math.max(calledMs + this.#settings.lingerMs, progress.succeededMs)
      await this.#deliver(target, later < 0 ? rest : rest.slice(0, later), {
        startMs,
        progress,
        kept,
      })
      if (progress.doubt !== undefined && !isPart) {
        this.#invalidate(progress, progress.doubt.epoch, progress.doubt.error)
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
    {
      startMs,
      progress,
      kept,
    }: { startMs: number; progress: Progress; kept: KeptAttempt | undefined },
  ): Promise<void> {
    const { clock, retryTimeoutMs } = this.#cluster
    const { failure } = progress
    const isExpired =
      failure !== undefined && failure.atMs > startMs + retryTimeoutMs && !kept?.isStored
    const records = recordsOf(batch)
    const { topic, partition } = target
    const recordCount = records.length
    try {
      if (isExpired && kept === undefined) throw unsentError(failure.error)
      if (isExpired && kept !== undefined) {
        const error = failure.error.withUnknownOutcome()
        this.#invalidate(progress, kept.epoch, error)
        throw error
      }
      const call = this.#cluster.startCall(Math.min(startMs, clock.monotonic()))
      let offset = await this.#write(call, target, records, { sends: batch, progress, kept })
      progress.succeededMs = clock.monotonic()
      progress.failure = undefined
      for (const send of batch) {
        send.delivery.acknowledge(target, offset)
        offset += BigInt(send.records.length)
      }
      this.#cluster.observe?.({ type: 'batch', topic, partition, recordCount })
    } catch (cause) {
      progress.channel = undefined
      if (hasKafkaError(cause, ...contentErrors)) progress.pipeline.onRejected(clock.monotonic())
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
    {
      sends,
      progress,
      kept,
    }: { sends: readonly PendingSend[]; progress: Progress; kept: KeptAttempt | undefined },
  ): Promise<bigint> {
    const { pipeline } = progress
    if (kept === undefined) {
      await progress.attempts.drain()
      if (pipeline.isOvertaken || progress.doubt?.recordCounts.has(records.length))
        throw ambiguousError(target, progress.doubt?.error)
    }
    const epoch =
      kept?.epoch ?? progress.doubt?.epoch ?? (await this.#session.epochFor(target, call))
    const baseSequence = epoch.nextSequences.get(target) ?? 0
    const bytes = kept?.bytes ?? (await this.#build(sends, records, { epoch, baseSequence }))
    const { clock } = this.#cluster
    let last: { readonly route: LeaderRoute; readonly sentMs: number } | undefined
    const context: WriteContext = {
      ...this.#contextOf(sends),
      firstAttempt: kept?.result,
      onSent(route) {
        last = { route, sentMs: clock.monotonic() }
      },
    }
    try {
      const batch = { records: bytes, acks: this.#optionsOf(sends).acks }
      const offset = await writeBatch(call, target, batch, context)
      assert(
        (epoch.nextSequences.get(target) ?? 0) === baseSequence,
        'The sequence of a partition must not advance while its oldest batch is in flight',
      )
      epoch.nextSequences.set(target, advanceSequence(baseSequence, records.length))
      progress.doubt = undefined
      if (last !== undefined) {
        if (last.route.connection !== progress.channel?.route.connection) pipeline.resetRoundTrip()
        pipeline.onAcknowledged(this.#traitsOf(sends), last.sentMs, clock.monotonic())
        progress.channel = { epoch, route: last.route }
      }
      return offset
    } catch (error) {
      if (!this.#isDivisible(error)) this.#invalidate(progress, epoch, error)
      else if (mayBeStored(error)) progress.doubt ??= { epoch, error, recordCounts: new Set() }
      if (mayBeStored(error)) progress.doubt?.recordCounts.add(records.length)
      throw error
    }
  }

  #invalidate(progress: Progress, epoch: Epoch, error: unknown): void {
    if (mayBeStored(error)) progress.attempts.onUncertain(epoch)
    this.#session.invalidate(epoch, error)
  }

  #build(
    sends: readonly PendingSend[],
    records: readonly KafkaRecord[],
    { epoch, baseSequence }: { epoch: Epoch; baseSequence: number },
  ): Promise<Buffer> {
    const { compression } = this.#optionsOf(sends)
    const isTransactional = this.#context.transaction !== undefined
    return buildBatch(records, { compression, ...epoch.identity, baseSequence, isTransactional })
  }

  #optionsOf(sends: readonly PendingSend[]): Pick<ProducerSettings, 'acks' | 'compression'> {
    return sends[0]?.delivery.options ?? this.#settings
  }

  #contextOf(sends: readonly PendingSend[]): WriteContext {
    const options = sends[0]?.delivery.options
    if (options === undefined) return this.#context
    return {
      ...this.#context,
      timeoutMs: options.timeoutMs,
      onWritten(result) {
        for (const { delivery } of sends) delivery.options?.onWritten?.(result)
      },
    }
  }
}

function recordsOf(batch: readonly PendingSend[]): KafkaRecord[] {
  const records: KafkaRecord[] = []
  for (const send of batch) for (const record of send.records) records.push(record)
  return records
}

/** The error of a send whose time ran out while it was queued behind a batch that failed. */
function unsentError(cause: NaruError): NaruError {
  const { code, message, kafka, reason, address, hint } = cause
  return new NaruError(code, message, { kafka, reason, address, hint, cause })
}

function ambiguousError(target: TopicPartition, cause?: unknown): NaruError {
  const message = `Cannot write to ${formatPartition(target)}: the record's batch was rejected after an attempt that may have stored it`
  return new NaruError('NARU_BROKER', message, { outcome: 'unknown', cause })
}
