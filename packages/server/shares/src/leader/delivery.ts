import { type Clock, crashOnAssertion, type LogFields, max, type Timer } from '@naru/base'
import { deliverAtHeader, isError, type KafkaError } from '@naru/model'
import { isRemoteOffset, type LocalReplica } from '@naru/replicas'
import {
  type Acknowledgement,
  type AcquireRequest,
  type DeliveredRange,
  type SharePartition,
  sizeOf,
  type Time,
} from '@naru/share-partition'
import type { DeadLetterQueue, LoadedShareState, ShareGroupSettings } from '../ports.ts'
import { retainAcquired } from './acquired-batches.ts'
import { Archiver } from './archiver.ts'
import { lineageIn } from './initial-state.ts'
import type { DescribedRead } from './log-read.ts'
import { PartitionReader, type ReadLimits, type ReadRange } from './partition-reader.ts'
import { isFenced, StateWriter } from './state-writer.ts'
import type { DelayHeaderCounters, SharePartitionStatus } from './status.ts'

/** The pause after a read that changed nothing, which would otherwise be repeated at once. */
const stallPauseMs = 50
/** Delays follow the wall clock, which may jump, and may exceed the range of a timer. */
const maxTimerMs = 60_000

export interface DeliveryOptions {
  readonly groupId: string
  readonly principal: string
  readonly replica: LocalReplica
  readonly partition: SharePartition
  readonly state: Pick<LoadedShareState, 'write'>
  readonly clock: Clock
  readonly deadLetters: DeadLetterQueue
  /** Aborted, with a `KafkaError` as the reason, when the share-partition is unloaded. */
  readonly signal: AbortSignal
  readonly settings: () => ShareGroupSettings
  /** Called when records may have become ready. */
  readonly onChanged: () => void
  /** Called after each write that was not fenced, with its error if it has failed. */
  readonly onWritten: (error: KafkaError | undefined) => void
  readonly onFenced: (error: KafkaError) => void
  readonly onException: (error: unknown) => void
  readonly warn: (event: string, fields: LogFields) => void
}

/** Records that are locked for a member. They may be sent once a later snapshot is committed. */
export interface Acquisition {
  readonly records: Buffer
  readonly acquired: readonly DeliveredRange[]
}

/** A loaded share-partition: performs the I/O that the contract of `SharePartition` requires. */
export class Delivery {
  readonly writer: StateWriter
  readonly #options: DeliveryOptions
  readonly #partition: SharePartition
  readonly #reader: PartitionReader
  readonly #archiver: Archiver
  readonly #delayHeaders: DelayHeaderCounters = { invalid: 0, clamped: 0 }
  #timer: Timer | undefined
  #timerDeadlineMs = Number.POSITIVE_INFINITY
  #isPaused = false

  constructor(options: DeliveryOptions) {
    const { partition, signal, warn, onException } = options
    this.#options = options
    this.#partition = partition
    this.#reader = new PartitionReader(options.replica, partition, options.groupId)
    this.writer = new StateWriter({
      ...options,
      snapshot: () => ({
        ...partition.snapshot(),
        lineage: lineageIn(options.replica, partition.endOffset),
      }),
      onCommitted: (snapshot) => {
        options.onWritten(undefined)
        this.#archiver.onCommitted(snapshot).catch(onException)
        options.onChanged()
      },
      onFailure: (error) => {
        if (isFenced(error)) return options.onFenced(error)
        options.onWritten(error)
        warn('share-state-write-failed', { reason: error.message })
      },
    })
    this.#archiver = new Archiver({
      ...options,
      queue: options.deadLetters,
      writer: this.writer,
      settings: () => options.settings().deadLetters,
      archive: (ranges) => this.#update(() => partition.archive(...ranges)),
      onFailure: ({ message }) => warn('dead-letter-failed', { reason: message }),
    })
    signal.addEventListener('abort', () => {
      this.#timer?.cancel()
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
    // While writes fail, an acquisition could not be sent.
    if (this.#isPaused || this.writer.isFailing) return 0
    const range = this.#readRange()
    return range === undefined ? 0 : this.#reader.estimateBytes(range)
  }

  /**
   * Reads and locks records. Calls must not overlap. The caller must commit or cancel the
   * acquisition. `onAcquired` reports it synchronously, so that an abort cannot miss it.
   */
  async acquire(
    request: AcquireRequest & ReadLimits,
    fetch: { isAborted(): boolean; onAcquired(acquisition: Acquisition): void },
  ): Promise<KafkaError | undefined> {
    const { replica, signal, warn } = this.#options
    const partition = this.#partition
    const range = this.#readRange()
    if (range === undefined) return undefined
    const result = await this.#reader.read(range, request, this.#options.settings())
    if (signal.aborted || fetch.isAborted()) return undefined
    if (isError(result)) {
      warn('share-read-failed', { offset: range.offset, reason: result.message })
      // Clients fetch again at once, and an outage of the bucket may be long.
      if (isRemoteOffset(replica, range.offset)) this.#pause()
      return result
    }
    const { endOffset, version } = partition
    const acquired = this.#update((time) => partition.acquire(request, result.read, time))
    if (partition.endOffset > endOffset) {
      this.#countDelayProblems(result.read, endOffset)
      const isCaughtUp = partition.endOffset >= range.upTo
      replica.leaderReplica?.recent.onConsumerRead(endOffset, partition.endOffset, isCaughtUp)
    }
    if (acquired.length > 0)
      fetch.onAcquired({ acquired, records: retainAcquired(result.records, acquired) })
    else if (partition.version !== version) this.writer.schedule()
    else if (request.minOneBatch && this.#readRange()?.offset === range.offset) this.#pause()
    return undefined
  }

  cancel(owner: string, { acquired }: Acquisition): void {
    this.#update(() => this.#partition.cancel(owner, acquired))
  }

  /** After a success, the caller must commit. */
  acknowledge(owner: string, acknowledgements: readonly Acknowledgement[]): KafkaError | undefined {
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
    const { startOffset, endOffset, acquiredCount, unfinishedCount, isCongested } = this.#partition
    const unread = max(0n, (replica.leader?.highWatermark ?? endOffset) - endOffset)
    const { ranges } = this.#archiver.isIdle ? { ranges: [] } : this.#partition.snapshot()
    const archiving = ranges.filter(({ deadLetterCause }) => deadLetterCause !== undefined)
    return {
      groupId,
      topic: replica.topic,
      topicId: replica.topicId,
      partition: replica.partition,
      startOffset,
      lag: Number(unread) + unfinishedCount,
      acquiredCount,
      unfinishedCount,
      archivingCount: archiving.reduce((sum, range) => sum + sizeOf(range), 0),
      isWindowFull: isCongested,
      counters: { ...this.#partition.counters },
      delayHeaders: { ...this.#delayHeaders },
    }
  }

  #readRange(): ReadRange | undefined {
    const { replica, signal } = this.#options
    const partition = this.#partition
    const view = replica.readable({ allowFollower: false })
    if (signal.aborted || isError(view)) return undefined
    const settings = this.#options.settings()
    const { version } = partition
    partition.settings = settings
    failFast(() => partition.advanceLogStart(view.logStartOffset))
    if (partition.version !== version) this.writer.schedule()
    const offset = partition.nextReadOffset(this.#time())
    if (offset === undefined) return undefined
    const upTo = settings.isReadCommitted ? view.lastStableOffset : view.highWatermark
    if (offset < upTo) return { offset, upTo }
    replica.leaderReplica?.recent.onConsumerWaiting(offset)
    return undefined
  }

  /** Every change of the core passes through here. */
  #update<T>(change: (time: Time) => T): T {
    const partition = this.#partition
    const { version } = partition
    partition.settings = this.#options.settings()
    const result = failFast(() => change(this.#time()))
    if (partition.version !== version) {
      this.#armTimer()
      this.#options.onChanged()
    }
    return result
  }

  /** A timer that is due too early is left alone, because it arms the next. */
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
      const { lockExpired } = this.#partition.counters
      this.#update((now) => this.#partition.expire(now))
      // The end of a backoff or a delay follows from the stored state, and needs no write.
      if (this.#partition.counters.lockExpired > lockExpired) this.writer.schedule()
      this.#armTimer()
    })
  }

  #pause(): void {
    this.#isPaused = true
    this.#options.clock.setTimer(stallPauseMs, () => {
      this.#isPaused = false
      this.#options.onChanged()
    })
  }

  /** A record may be read many times, but enters the window once. */
  #countDelayProblems({ delayProblems }: DescribedRead, fromOffset: bigint): void {
    for (const { offset, problem } of delayProblems) {
      if (offset < fromOffset || offset >= this.#partition.endOffset) continue
      this.#delayHeaders[problem]++
      this.#options.warn(`share-delay-${problem}`, { offset, header: deliverAtHeader })
    }
  }

  #time(): Time {
    const { clock } = this.#options
    return { nowMs: clock.monotonic(), timestampMs: clock.now() }
  }
}

/** The state outlives the request in which an assertion fails, and must not be stored. */
function failFast<T>(change: () => T): T {
  try {
    return change()
  } catch (error) {
    crashOnAssertion(error)
    throw error
  }
}
