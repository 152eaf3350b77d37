/**
 * Delivers the records of one partition to the members of one share group (a queue, KIP-932).
 *
 * A member acquires records, which locks them for a limited time, and then acknowledges them. Each
 * acquisition uses one of a record's delivery attempts. `SharePartition` is the pure state machine
 * that tracks this. This class performs its I/O: it reads the log, runs the timer for locks and
 * delays, applies the group's rate limit (`Permits`), moves records that keep failing to the
 * dead-letter topic (`Archiver`), and stores the state with the coordinator (`StateWriter`). To
 * *commit* means to wait for such a write, which must happen before a member gets its response.
 *
 * Records that are due for another attempt can be scattered over the log, so one fetch may need
 * several reads. These form its turn, and only one fetch has the turn at a time.
 *
 * Invariant: within a turn, records are acquired in ascending order of offsets, even if earlier
 * records become available between two reads. A response must list its batches in that order.
 *
 * Example: the offsets 5 and 9,000 are due for a retry, and new records begin at 20,000. A fetch
 * for 10 records reads three times, and acquires 5, 9,000 and 20,000-20,007. If the lock of another
 * member on offset 7 expires after the second read, that record is left for the next turn.
 */
import { assert, type Clock, crashOnAssertion, type LogFields, max, type Timer } from '@naru/base'
import { deliverAtHeader, isError, type KafkaError } from '@naru/model'
import { isRemoteOffset, logStartOffsetOf } from '@naru/replicas'
import {
  type Acknowledgement,
  type AcquireRequest,
  countOf,
  type DeliveredRange,
  type OffsetRange,
  type RecordBudget,
  type SharePartition,
  type Time,
} from '@naru/share-partition'
import type { DeadLetterQueue, LoadedShareState } from '../ports.ts'
import { Archiver } from './archiver.ts'
import { lineageIn } from './initial-state.ts'
import {
  PartitionReader,
  type PartitionReaderOptions,
  type ReadLimits,
  type ReadRange,
} from './partition-reader.ts'
import { Permits } from './permits.ts'
import type { ResponseRecords } from './response-records.ts'
import { isFenced, StateWriter } from './state-writer.ts'
import type { SharePartitionStatus } from './status.ts'

/** The pause after a read that changed nothing, which would otherwise be repeated at once. */
const stallPauseMs = 50
/** Caps the timer, because delays follow the wall clock, which may jump, and can last months. */
const maxTimerMs = 60_000
/** Records that are due may be scattered, and then need a read each. */
const maxReadsPerTurn = 32

export interface DeliveryOptions extends PartitionReaderOptions {
  readonly principal: string
  readonly state: Pick<LoadedShareState, 'write' | 'reserve' | 'isPaged' | 'snapshot'>
  readonly clock: Clock
  readonly deadLetters: DeadLetterQueue
  /** Aborted, with a `KafkaError` as the reason, when the share-partition is unloaded. */
  readonly signal: AbortSignal
  /** Called when records may have become ready. */
  readonly onChanged: () => void
  /** Called after each write that was not fenced, with its error if it has failed. */
  readonly onWritten: (error: KafkaError | undefined) => void
  readonly onFenced: (error: KafkaError) => void
  readonly onException: (error: unknown) => void
  readonly warn: (event: string, fields: LogFields) => void
}

/** The reads that one fetch makes of a share-partition, in the order of their offsets. */
export interface Turn {
  readonly request: AcquireRequest
  readonly budget: RecordBudget
  /** The lowest offset of the next read. 0 until the turn has acquired a record. */
  fromOffset: bigint
  /** The reads that are left. */
  reads: number
}

/** The fetch that has the turn. */
export interface Acquirer {
  isAborted(): boolean
  /** Takes the locked ranges, which it must commit or cancel. Returns where their records go. */
  onAcquired(acquired: readonly DeliveredRange[]): ResponseRecords
}

/** A loaded share-partition: performs the I/O that the contract of `SharePartition` requires. */
export class Delivery {
  readonly writer: StateWriter
  /**
   * The fetches that have locked records but have not responded yet. Before locks expire, late
   * fetches are asked to cancel theirs. Otherwise, a long pause of this process would use up a
   * delivery attempt of records that no member has seen.
   */
  readonly unsent = new Set<{ cancelIfLate(): void }>()
  readonly #options: DeliveryOptions
  readonly #partition: SharePartition
  readonly #reader: PartitionReader
  readonly #archiver: Archiver
  readonly #permits: Permits
  #timer: Timer | undefined
  #timerDeadlineMs = Number.POSITIVE_INFINITY
  #isPaused = false

  constructor(options: DeliveryOptions) {
    const { partition, signal, warn, onException } = options
    const previouslyDeleted = options.state.snapshot?.deletedCount ?? 0n
    this.#options = options
    this.#partition = partition
    this.#reader = new PartitionReader(options)
    this.#permits = new Permits({
      ...options,
      reserve: (request) => options.state.reserve(request),
    })
    this.writer = new StateWriter({
      ...options,
      takeChanges: () => {
        const { snapshot, pages } = failFast(() => partition.takeChanges())
        const lineage = lineageIn(options.replica, snapshot.endOffset)
        const deletedCount = previouslyDeleted + BigInt(partition.counters.deleted)
        return { snapshot: { ...snapshot, lineage, deletedCount }, pages }
      },
      onCommitted: () => {
        options.onWritten(undefined)
        // Fetches normally notice deleted records, but a queue without members has no fetches.
        this.#advanceLogStart(logStartOffsetOf(options.replica))
        this.#archiver.run().catch(onException)
        options.onChanged()
      },
      onFailure: (error) => {
        if (isFenced(error)) return options.onFenced(error)
        options.onWritten(error)
        warn('share-state-write-failed', { reason: error.message })
      },
      onSlow: (timeoutMs) => warn('share-state-write-slow', { timeoutMs: Math.round(timeoutMs) }),
    })
    this.#archiver = new Archiver({
      ...options,
      queue: options.deadLetters,
      writer: this.writer,
      archive: (ranges, outcome) => this.#update(() => partition.archive(ranges, outcome)),
      onFailure: ({ message }) => warn('dead-letter-failed', { reason: message }),
    })
    signal.addEventListener('abort', () => {
      this.#timer?.cancel()
      this.#reader.close()
      this.writer.close(signal.reason as KafkaError)
    })
    this.#armTimer()
  }

  /** Whether unloading would lose nothing. */
  get isIdle(): boolean {
    return this.#partition.acquiredCount === 0 && this.writer.isIdle && this.#archiver.isIdle
  }

  /** An estimate of the bytes that `acquire` would read, or 0. */
  readyBytes(): number {
    // While the state cannot be stored, acquired records could not be sent to the member.
    if (this.#isPaused || this.writer.isFailing) return 0
    const range = this.#readRange()
    if (range === undefined) return 0
    const isWaiting = this.#permitsFor(range) === 0 && range.lastOffset !== undefined
    return isWaiting ? 0 : this.#reader.estimateBytes(range)
  }

  /** Starts the turn of a fetch. The caller must have finished the previous turn. */
  beginTurn(requested: AcquireRequest): Turn {
    const range = this.#readRange()
    const permits = range === undefined ? 0 : this.#permitsFor(range)
    const request = {
      ...requested,
      maxRecords: Math.min(requested.maxRecords, permits),
      isRecordLimit: requested.isRecordLimit || Number.isFinite(permits),
    }
    const budget = this.#partition.budgetFor(request)
    return { request, budget, fromOffset: 0n, reads: range === undefined ? 0 : maxReadsPerTurn }
  }

  /**
   * Performs one read of a turn, and locks the deliverable records. Passes them to `fetch` in the
   * same synchronous step, so that a fetch that is aborted always knows which locks to cancel.
   */
  async acquire(turn: Turn, limits: ReadLimits, fetch: Acquirer): Promise<KafkaError | undefined> {
    const { replica, signal, warn } = this.#options
    const partition = this.#partition
    const { request, budget, reads } = turn
    turn.reads = 0
    const range = this.#readRange(turn.fromOffset)
    if (range === undefined) return undefined
    const read = await this.#reader.read(range, budget.remaining, limits)
    if (signal.aborted || fetch.isAborted()) return undefined
    if (isError(read)) {
      warn('share-read-failed', { offset: range.offset, reason: read.message })
      // Clients retry at once, which would be a busy loop during an outage of the object store.
      if (read.retriable || isRemoteOffset(replica, range.offset)) this.#pause()
      return turn.fromOffset > 0n ? undefined : read
    }
    const { endOffset, version } = partition
    const acquired = this.#update((time) => partition.acquire(request, read, time, budget))
    if (partition.endOffset > endOffset) {
      const isCaughtUp = partition.endOffset >= range.upTo
      replica.leaderReplica?.recent.onConsumerRead(endOffset, partition.endOffset, isCaughtUp)
    }
    this.#permits.use(countOf(acquired))
    this.#reader.respond(
      read,
      acquired,
      acquired.length > 0 ? fetch.onAcquired(acquired) : undefined,
    )
    assert(
      acquired[0] === undefined || acquired[0].firstOffset >= turn.fromOffset,
      () => `A turn must continue at offset >= ${turn.fromOffset}, got ${acquired[0]?.firstOffset}`,
    )
    if (partition.version === version) {
      if (limits.minOneBatch && this.#readRange()?.offset === range.offset) this.#pause()
      return undefined
    }
    if (acquired.length === 0) this.writer.schedule()
    if (acquired.length > 0 || turn.fromOffset > 0n) turn.fromOffset = read.endOffset
    if (!budget.isExhausted && this.#readRange(turn.fromOffset)) turn.reads = reads - 1
    return undefined
  }

  cancel(owner: string, acquired: readonly DeliveredRange[]): void {
    this.#update(() => this.#partition.cancel(owner, acquired))
    // Paged state includes the locks. If a cancelled lock remained stored, the next leader would
    // keep its records from the other members until it expired.
    if (this.#options.state.isPaged) this.writer.schedule()
  }

  /** See {@link SharePartition.inheritedBy}. */
  inheritedBy(owner: string): OffsetRange[] {
    return this.#partition.inheritedBy(owner)
  }

  /**
   * See {@link SharePartition.inherit}. This needs no commit: if the change is lost, the next
   * leader has the locks under their earlier holder, and passes them on again.
   */
  inherit(...args: Parameters<SharePartition['inherit']>): void {
    this.#update(() => this.#partition.inherit(...args))
  }

  /** After a success, the caller must commit. */
  acknowledge(owner: string, acknowledgements: readonly Acknowledgement[]): KafkaError | undefined {
    for (const fetch of this.unsent) fetch.cancelIfLate()
    const partition = this.#partition
    const { version } = partition
    const error = this.#update((time) => partition.acknowledge(owner, acknowledgements, time))
    // A rejected request may still have expired locks.
    if (error !== undefined && partition.version !== version) this.writer.schedule()
    return error
  }

  /** Returns whether the member held any record, in which case the caller must commit. */
  releaseMember(owner: string): boolean {
    const { acquiredCount } = this.#partition
    this.#update((time) => this.#partition.releaseMember(owner, time))
    return this.#partition.acquiredCount < acquiredCount
  }

  status(): SharePartitionStatus {
    const { groupId, replica } = this.#options
    const { startOffset, endOffset, acquiredCount, unfinishedCount, archivingCount, isCongested } =
      this.#partition
    const unread = max(0n, (replica.leader?.highWatermark ?? endOffset) - endOffset)
    return {
      groupId,
      topic: replica.topic,
      topicId: replica.topicId,
      partition: replica.partition,
      startOffset,
      lag: Number(unread) + unfinishedCount,
      acquiredCount,
      unfinishedCount,
      archivingCount,
      isWindowFull: isCongested,
      counters: { ...this.#partition.counters },
    }
  }

  /**
   * How many records the rate limit allows now. Requests more permits only for records that are
   * known to be due, which `lastOffset` indicates. Records that have never been read may all turn
   * out to be delayed, and permits that were reserved for them would be lost to the group.
   */
  #permitsFor({ offset, upTo, lastOffset }: ReadRange): number {
    const wanted = lastOffset === undefined ? 0 : Number(upTo - offset)
    return this.#permits.available(this.#options.settings().maxRecordsPerSecond, wanted)
  }

  #readRange(fromOffset = 0n): ReadRange | undefined {
    const { replica, signal } = this.#options
    const partition = this.#partition
    const view = replica.readable({ allowFollower: false })
    if (signal.aborted || isError(view)) return undefined
    const settings = this.#options.settings()
    partition.settings = settings
    this.#advanceLogStart(view.logStartOffset)
    const next = partition.nextRead(this.#time(), fromOffset)
    if (next === undefined) return undefined
    const upTo = settings.isReadCommitted ? view.lastStableOffset : view.highWatermark
    if (next.offset < upTo) return { ...next, upTo }
    replica.leaderReplica?.recent.onConsumerWaiting(next.offset)
    return undefined
  }

  #advanceLogStart(logStartOffset: bigint): void {
    const partition = this.#partition
    const { version } = partition
    failFast(() => partition.advanceLogStart(logStartOffset))
    if (partition.version !== version) this.writer.schedule()
  }

  /** Applies a change to the state machine, then updates the timer and wakes waiting fetches. */
  #update<T>(change: (time: Time) => T): T {
    const partition = this.#partition
    const { version, counters } = partition
    const { discarded, invalidDelays } = counters
    const { settings, warn, onChanged } = this.#options
    partition.settings = settings()
    const result = failFast(() => change(this.#time()))
    if (partition.version === version) return result
    if (counters.discarded > discarded)
      warn('share-records-discarded', { count: counters.discarded - discarded })
    if (counters.invalidDelays > invalidDelays)
      warn('share-delay-invalid', { header: deliverAtHeader })
    this.#armTimer()
    onChanged()
    return result
  }

  /** Sets the timer for the next deadline. An earlier timer is kept, and calls this again. */
  #armTimer(): void {
    const { clock, signal } = this.#options
    const time = this.#time()
    const deadlineMs = this.#partition.nextDeadlineMs(time)
    if (deadlineMs >= this.#timerDeadlineMs || signal.aborted) return
    this.#timer?.cancel()
    const delayMs = Math.min(deadlineMs - time.nowMs, maxTimerMs)
    this.#timerDeadlineMs = time.nowMs + delayMs
    this.#timer = clock.setTimer(Math.max(1, Math.ceil(delayMs)), () => {
      this.#timerDeadlineMs = Number.POSITIVE_INFINITY
      for (const fetch of this.unsent) fetch.cancelIfLate()
      const { lockExpired } = this.#partition.counters
      this.#update((now) => this.#partition.expire(now))
      // The end of a backoff or a delay follows from the stored state, and needs no write.
      if (this.#partition.counters.lockExpired > lockExpired) this.writer.schedule()
      this.#armTimer()
      this.#options.onChanged()
    })
  }

  #pause(): void {
    this.#isPaused = true
    this.#options.clock.setTimer(stallPauseMs, () => {
      this.#isPaused = false
      this.#options.onChanged()
    })
  }

  #time(): Time {
    const { clock } = this.#options
    return { nowMs: clock.monotonic(), timestampMs: clock.now() }
  }
}

/**
 * Ends the process if `change` fails an assertion. Failing only the request would leave the corrupt
 * state in memory, and the next write would store it.
 */
function failFast<T>(change: () => T): T {
  try {
    return change()
  } catch (error) {
    crashOnAssertion(error)
    throw error
  }
}
