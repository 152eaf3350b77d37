/**
 * Runs the coordinator of one partition while this broker is its leader: loads the core from the
 * log, appends its records, and defers responses until those records are committed. Records from
 * one event-loop tick are batched together.
 */
import type { Clock, Logger, Timer } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import {
  type BatchHeader,
  batchesOf,
  decodeMarker,
  isControl,
  isTransactional,
  type ProducerIdAndEpoch,
  readBatchHeader,
  recordsOf,
  type TransactionMarker,
} from '@naru/records'
import type {
  ClockReading,
  CoordinatorCore,
  CoordinatorLog,
  RecordCodec,
  Responder,
  TransactionalWrite,
} from './coordinator-core.ts'
import { type EncodedRecord, encodeBatches } from './record-batches.ts'

export interface CoordinatorRuntimeOptions<C, R> {
  readonly core: C
  readonly codec: RecordCodec<R>
  readonly log: CoordinatorLog
  readonly clock: Clock
  readonly logger: Logger
  /**
   * Called once, after an exception has ended this instance. The core may be half updated, but none
   * of that has reached the log, so a new instance can load from it.
   */
  readonly onFailed: (error: unknown, phase: 'loading' | 'running') => void
}

type Command<C, T> = (core: C, respond: Responder<T>, time: ClockReading) => void

/**
 * How long requests are queued during loading. Most loads finish sooner than a client would retry.
 */
const maxLoadWaitMs = 500

export class CoordinatorRuntime<C extends CoordinatorCore<R>, R> {
  readonly #options: CoordinatorRuntimeOptions<C, R>
  /** Responders of in-flight requests. */
  readonly #inFlight = new Set<Responder<never>>()
  /** Requests queued during loading. Undefined once loaded. */
  #loadQueue: (() => void)[] | undefined = []
  #canQueue = true
  #records: EncodedRecord[] = []
  #responses: ((commitError?: KafkaError) => void)[] = []
  #isWriteScheduled = false
  /** End offset of the last batch that this coordinator loaded or appended. */
  #endOffset: bigint
  #timer: { readonly deadlineMs: number; readonly timer: Timer } | undefined
  #isClosed = false

  constructor(options: CoordinatorRuntimeOptions<C, R>) {
    this.#options = options
    this.#endOffset = options.log.logEndOffset
    const loadWaitTimer = options.clock.setTimer(maxLoadWaitMs, () => this.#rejectQueued())
    this.#load()
      .catch((error: unknown) => this.#fail(error, 'loading'))
      .finally(() => loadWaitTimer.cancel())
  }

  /** Whether the core has replayed the log and serves requests. */
  get isActive(): boolean {
    return this.#loadQueue === undefined && !this.#isClosed
  }

  /** Runs `command` and resolves with its response once all preceding records are committed. */
  execute<T>(command: Command<C, T>): Promise<Result<T>> {
    if (this.#isClosed) return Promise.resolve(kafkaErrors.NOT_COORDINATOR)
    if (this.#loadQueue !== undefined && !this.#canQueue) {
      return Promise.resolve(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
    }
    return new Promise((resolve) => {
      const respond = (result: Result<T>) => {
        if (this.#inFlight.delete(respond)) resolve(result)
      }
      this.#inFlight.add(respond)
      const run = () => this.#run(() => command(this.#options.core, respond, this.#time), respond)
      if (this.#loadQueue === undefined) run()
      else this.#loadQueue.push(run)
    })
  }

  /** Like `execute`, but writes the records of `command` in transactional batches of their own. */
  executeTransactional<T>(write: TransactionalWrite, command: Command<C, T>): Promise<Result<T>> {
    return this.execute((core, respond, time) => {
      this.#write()
      const error = write.validate()
      if (error !== undefined) return respond(error)
      command(core, respond, time)
      this.#drainOutput()
      this.#write(write)
    })
  }

  /** Appends a marker after all earlier records, and resolves once it is committed. */
  completeTransaction(marker: TransactionMarker): Promise<Result<undefined>> {
    return this.execute((core, respond) => {
      this.#write()
      const endOffset = this.#options.log.appendMarker(marker)
      if (isError(endOffset)) return respond(endOffset)
      this.#endOffset = endOffset
      core.completeTransaction?.(marker.producerId, marker.isCommit)
      this.#responses.push(respond)
    })
  }

  /** Called on loss of leadership. Fails in-flight requests with NOT_COORDINATOR. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#timer?.timer.cancel()
    for (const respond of [...this.#inFlight]) respond(kafkaErrors.NOT_COORDINATOR)
  }

  async #load(): Promise<void> {
    const { core, log, clock, logger } = this.#options
    const startMs = clock.monotonic()
    const endOffset = this.#endOffset
    let count = 0
    let offset = log.logStartOffset
    while (offset < endOffset) {
      const bytes = await log.read(offset)
      if (this.#isClosed) return
      // Compaction may have removed the tail of the log.
      if (bytes.length === 0) break
      for (const batch of batchesOf(bytes)) {
        const header = readBatchHeader(batch)
        this.#replay(batch, header)
        count += header.recordCount
        offset = header.lastOffset + 1n
      }
    }
    const queued = this.#loadQueue ?? []
    this.#loadQueue = undefined
    core.onLoaded(this.#time)
    this.#drainOutput()
    for (const run of queued) run()
    logger.info('coordinator-loaded', {
      records: count,
      ms: Math.round(clock.monotonic() - startMs),
    })
  }

  #replay(batch: Buffer, header: BatchHeader): void {
    const { core, codec } = this.#options
    if (isControl(header.attributes)) {
      const marker = decodeMarker(batch, header)
      if (marker !== undefined) core.completeTransaction?.(header.producerId, marker.isCommit)
      return
    }
    const producerId = isTransactional(header.attributes) ? header.producerId : undefined
    for (const { key, value } of recordsOf(batch, header)) {
      const record = key === null ? undefined : codec.decode(key, value)
      if (record !== undefined) core.replay(record, producerId)
    }
  }

  #rejectQueued(): void {
    if (this.#loadQueue === undefined) return
    this.#canQueue = false
    this.#loadQueue = []
    for (const respond of [...this.#inFlight]) respond(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
  }

  /** Runs one step of the core. If it throws, only its own request gets a non-retriable error. */
  #run(step: () => void, respond?: Responder<never>): void {
    if (this.#isClosed) return
    try {
      step()
      this.#drainOutput()
    } catch (error) {
      respond?.(kafkaErrors.UNKNOWN_SERVER_ERROR)
      this.#fail(error, 'running')
    }
  }

  #fail(error: unknown, phase: 'loading' | 'running'): void {
    if (this.#isClosed) return
    this.close()
    this.#options.onFailed(error, phase)
  }

  /** Drains and encodes the core's output, to be written at the end of this event-loop tick. */
  #drainOutput(): void {
    if (this.#isClosed) return
    const { core, codec, clock } = this.#options
    const { records, responses } = core.drain()
    for (const record of records) this.#records.push(codec.encode(record))
    for (const respond of responses) this.#responses.push(respond)
    this.#scheduleExpiration(core.nextDeadlineMs)
    if (this.#records.length === 0) this.#write()
    else if (!this.#isWriteScheduled) {
      this.#isWriteScheduled = true
      clock.setImmediate(() => {
        this.#isWriteScheduled = false
        this.#write()
      })
    }
  }

  #write(producer?: ProducerIdAndEpoch): void {
    const responses = this.#responses
    const records = this.#records
    this.#responses = []
    this.#records = []
    if (this.#isClosed || responses.length + records.length === 0) return
    const { log, clock } = this.#options
    for (const batch of encodeBatches(records, clock.now(), producer)) {
      const endOffset = log.append(batch)
      if (endOffset === undefined) {
        // The in-memory state is now ahead of the log and must be discarded. The next coordinator
        // reloads from the log.
        this.close()
        return
      }
      this.#endOffset = endOffset
    }
    log.whenCommitted(this.#endOffset, (error) => {
      const commitError = error === undefined ? undefined : kafkaErrors.COORDINATOR_NOT_AVAILABLE
      for (const respond of responses) respond(commitError)
    })
  }

  #scheduleExpiration(deadlineMs: number): void {
    const { clock, core } = this.#options
    if (this.#timer !== undefined && this.#timer.deadlineMs <= deadlineMs) return
    this.#timer?.timer.cancel()
    this.#timer = undefined
    if (deadlineMs === Number.POSITIVE_INFINITY) return
    const timer = clock.setTimer(Math.max(0, deadlineMs - clock.monotonic()), () => {
      this.#timer = undefined
      this.#run(() => core.expire(this.#time))
    })
    this.#timer = { deadlineMs, timer }
  }

  get #time(): ClockReading {
    const { clock } = this.#options
    return { nowMs: clock.monotonic(), timestampMs: clock.now() }
  }
}
