/**
 * Runs the coordinator of one partition while this broker is its leader: brings the state that a
 * command needs into the core, appends its records, and defers responses until those records are
 * committed. Records from one event-loop tick are batched together.
 *
 * Only some ids are *resident* in the memory of the core (`coordinator-core.ts`). The others are
 * *fetched* from the partition's checkpoint on disk when a request names them
 * (`resident-state.ts`).
 */
import { type Clock, crashOnAssertion, type Logger, type Timer } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import type { ProducerIdAndEpoch, TransactionMarker } from '@naru/records'
import type { IndexEntry, IndexRange } from '../checkpoints/checkpoint-format.ts'
import type {
  ClockReading,
  CoordinatorCore,
  Responder,
  TransactionalWrite,
} from './coordinator-core.ts'
import { type EncodedRecord, encodeBatches } from './record-batches.ts'
import { type Pages, ResidentState, type ResidentStateOptions } from './resident-state.ts'
import type { StateCache } from './state-cache.ts'

export interface CoordinatorRuntimeOptions<C, R, S>
  extends Omit<ResidentStateOptions<R, S>, 'core'> {
  readonly core: C
  readonly cache: StateCache
  readonly clock: Clock
  readonly logger: Logger
  /**
   * Called when requests for ids on disk are rejected, because the checkpoint does not advance and
   * idle ids therefore cannot leave memory. Gets the error of the store, if there was one.
   */
  readonly onBlocked: (storeError: unknown) => void
  /**
   * Called once, after an exception has ended this instance. The core may be half updated, but none
   * of that has reached the log, so a new instance can load from it.
   */
  readonly onFailed: (error: unknown, phase: 'loading' | 'running') => void
}

/**
 * Returns the entry of a listing for an item, or undefined to omit it. The listing waits for a
 * promise, and rejects with it.
 */
export type Selector<T, L> = (item: T) => L | Promise<L> | undefined

type Command<C, T> = (core: C, respond: Responder<T>, time: ClockReading) => void

interface PendingRequest {
  readonly run: () => void
  readonly respond: Responder<never>
}

/**
 * How long requests are queued during loading. Most loads finish sooner than a client would retry.
 */
const maxLoadWaitMs = 500
/** The ids that are fetched between two checks of the cache. */
const maxFetches = 256
const checkpointStalled = kafkaErrors.COORDINATOR_NOT_AVAILABLE.withMessage(
  "Waiting for the checkpoint of the coordinator's partition, to move idle state to disk",
)

export class CoordinatorRuntime<C extends CoordinatorCore<R>, R, S> {
  /** Resolves when loading has ended, whether or not it succeeded. */
  readonly whenLoaded: Promise<void>
  readonly #options: CoordinatorRuntimeOptions<C, R, S>
  readonly #resident: ResidentState<R, S>
  readonly #lifetime = new AbortController()
  /** Responders of in-flight requests. */
  readonly #inFlight = new Set<Responder<never>>()
  /** Requests queued during loading. Undefined once loaded. */
  #loadQueue: (() => void)[] | undefined = []
  #canQueue = true
  /** Requests that wait for their id to be read from the checkpoint. */
  readonly #fetchQueue = new Map<string, PendingRequest[]>()
  #records: EncodedRecord[] = []
  /** The ids of `#records`. */
  readonly #changedIds = new Set<string>()
  #responses: ((commitError?: KafkaError) => void)[] = []
  #isWriteScheduled = false
  /** End offset of the last batch that this coordinator loaded or appended. */
  #endOffset: bigint
  #timer: { readonly deadlineMs: number; readonly timer: Timer } | undefined
  /** Why the last shrinking could not update the checkpoint, if it failed. */
  #storeError: unknown
  #isClosed = false

  constructor(options: CoordinatorRuntimeOptions<C, R, S>) {
    this.#options = options
    this.#resident = new ResidentState(options, this.signal)
    this.#endOffset = options.log.logEndOffset
    const loadWaitTimer = options.clock.setTimer(maxLoadWaitMs, () => this.#rejectQueued())
    this.whenLoaded = this.#load()
      .catch((error: unknown) => this.#fail(error, 'loading'))
      .finally(() => loadWaitTimer.cancel())
  }

  /** Whether the core has replayed the log and serves requests. */
  get isActive(): boolean {
    return this.#loadQueue === undefined && !this.#isClosed
  }

  /** Aborts when the runtime is closed. */
  get signal(): AbortSignal {
    return this.#lifetime.signal
  }

  /** Estimated memory. */
  get sizeBytes(): number {
    return this.#resident.sizeBytes
  }

  /** Whether the cache has room for ids that no request has asked for. */
  get hasRoom(): boolean {
    return this.#options.cache.hasRoom(this)
  }

  /**
   * Runs `command` once the state of `id` is in memory, and resolves with its response once all
   * preceding records are committed.
   */
  execute<T>(id: string, command: Command<C, T>): Promise<Result<T>> {
    return this.#submit(id, command)
  }

  /** Responds once the records so far are committed, for a command whose core does not respond. */
  respondOnceCommitted(respond: Responder<undefined>): void {
    this.#responses.push(respond)
  }

  /**
   * Lists the ids that `select` accepts. `listResident` describes those in memory, and `describe`
   * each of the others.
   */
  async list<T, L>(
    listResident: Command<C, readonly T[]>,
    describe: (entry: IndexEntry<S>) => T,
    select: Selector<T, L>,
  ): Promise<Result<L[]>> {
    const { slicer } = this.#options
    let stored: Pages<S> = []
    const resident = await this.#submit<readonly T[]>(undefined, (core, respond, time) => {
      stored = this.#resident.list()
      listResident(core, respond, time)
    })
    if (isError(resident)) return resident
    const listed: L[] = []
    const add = async (items: readonly T[]) => {
      for (const item of items) {
        if (slicer.shouldYield()) await slicer.yield()
        const selected = select(item)
        if (selected !== undefined) listed.push(await selected)
      }
    }
    for await (const entries of this.#unlessFailed(stored)) await add(entries.map(describe))
    await add(resident)
    return this.#isClosed ? kafkaErrors.NOT_COORDINATOR : listed
  }

  /** Yields the summaries of ids that are not in memory, in pages, until the runtime is closed. */
  scan(range: IndexRange): AsyncIterable<IndexEntry<S>[]> {
    return this.#unlessFailed(this.isActive ? this.#resident.scan(range) : [])
  }

  /** Runs `step` for each id in memory, in time slices. */
  async forEachResident(step: (core: C, id: string, time: ClockReading) => void): Promise<void> {
    const { core, slicer } = this.#options
    await this.whenLoaded
    for (const id of this.#resident.ids()) {
      if (slicer.shouldYield()) await slicer.yield()
      if (this.#resident.has(id)) this.#run(() => step(core, id, this.#time))
    }
  }

  /**
   * Evicts idle ids until at most `targetBytes` remain, and advances the checkpoint if it lacks
   * their records. Resolves with the idle bytes that remain because it could not advance.
   */
  async shrink(targetBytes: number): Promise<number> {
    const evict = () => {
      this.#write()
      return this.isActive && this.#resident.evict(targetBytes)
    }
    if (!this.isActive || !evict()) return 0
    const endOffset = this.#endOffset
    this.#storeError = undefined
    await this.#options.checkpoint.update({ force: true }).catch((error: unknown) => {
      crashOnAssertion(error)
      this.#storeError = error
    })
    return evict() ? this.#resident.pinnedBytes(endOffset) : 0
  }

  /** Like `execute`, but writes the records of `command` in transactional batches of their own. */
  executeTransactional<T>(
    id: string,
    write: TransactionalWrite,
    command: Command<C, T>,
  ): Promise<Result<T>> {
    return this.#submit(id, (core, respond, time) => {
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
    // No id has to be fetched. The checkpoint never passes an open transaction, so the ids that the
    // transaction has written cannot have left memory.
    return this.#submit(undefined, (core, respond) => {
      this.#write()
      const endOffset = this.#options.log.appendMarker(marker)
      if (isError(endOffset)) return respond(endOffset)
      this.#endOffset = endOffset
      core.completeTransaction?.(marker.producerId, marker.isCommit)
      this.respondOnceCommitted(respond)
    })
  }

  /** Called on loss of leadership. Fails in-flight requests with NOT_COORDINATOR. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#timer?.timer.cancel()
    this.#lifetime.abort()
    for (const respond of [...this.#inFlight]) respond(kafkaErrors.NOT_COORDINATOR)
  }

  async #load(): Promise<void> {
    const { core, clock, slicer, logger } = this.#options
    const startMs = clock.monotonic()
    const { count, lastWrites } = await this.#resident.load()
    for (const [id, lastWriteMs] of lastWrites) {
      if (slicer.shouldYield()) await slicer.yield()
      if (this.#isClosed) return
      core.onLoaded(id, lastWriteMs, this.#time)
    }
    if (this.#isClosed) return
    const queued = this.#loadQueue ?? []
    this.#loadQueue = undefined
    this.#drainOutput()
    for (const run of queued) run()
    logger.info('coordinator-loaded', {
      ids: lastWrites.size,
      records: count,
      ms: Math.round(clock.monotonic() - startMs),
    })
  }

  #submit<T>(id: string | undefined, command: Command<C, T>): Promise<Result<T>> {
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
      const start = id === undefined ? run : () => this.#whenResident(id, { run, respond })
      if (this.#loadQueue === undefined) start()
      else this.#loadQueue.push(start)
    })
  }

  /** The commands of an id keep their order, because they all run as soon as it is fetched. */
  #whenResident(id: string, request: PendingRequest): void {
    const { cache } = this.#options
    const isFetching = this.#fetchQueue.size > 0
    // While nothing is on disk, a new id needs no read, and is queued only to wait for the cache.
    const mayRun =
      this.#resident.has(id) || (!isFetching && cache.admits(this) && !cache.isThrottling)
    if (mayRun && this.#resident.use(id)) {
      request.run()
      return
    }
    const waiting = this.#fetchQueue.get(id)
    if (waiting === undefined) this.#fetchQueue.set(id, [request])
    else waiting.push(request)
    if (!isFetching) this.#fetchQueued().catch((error: unknown) => this.#fail(error, 'running'))
  }

  async #fetchQueued(): Promise<void> {
    const { core, cache } = this.#options
    do {
      await cache.throttle()
      if (!cache.admits(this)) return this.#rejectFetches()
      for await (const state of this.#resident.fetch([
        ...this.#fetchQueue.keys().take(maxFetches),
      ])) {
        if (this.#isClosed) return
        this.#run(() => {
          this.#resident.restore(state)
          core.onLoaded(state.id, state.lastWriteMs, this.#time)
        })
        const waiting = this.#fetchQueue.get(state.id) ?? []
        this.#fetchQueue.delete(state.id)
        const isLast = this.#fetchQueue.size === 0
        for (const { run } of waiting) run()
        // A request that finds the queue empty starts its own loop, so this one must end.
        if (isLast) return
      }
    } while (!this.#isClosed)
  }

  #rejectFetches(): void {
    for (const { respond } of [...this.#fetchQueue.values()].flat()) respond(checkpointStalled)
    this.#fetchQueue.clear()
    this.#options.onBlocked(this.#storeError)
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

  /** Ends early, and closes the runtime, if the checkpoint fails. */
  async *#unlessFailed(pages: Pages<S>): AsyncGenerator<IndexEntry<S>[]> {
    try {
      for await (const page of pages) {
        if (this.#isClosed) return
        yield page
      }
    } catch (error) {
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
    const { core, codec, cache, clock } = this.#options
    const { records, responses } = core.drain()
    for (const record of records) {
      this.#records.push(codec.encode(record))
      this.#changedIds.add(codec.idOf(record))
    }
    cache.onUsed()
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
    for (const id of this.#changedIds) this.#resident.onWritten(id, this.#endOffset)
    this.#changedIds.clear()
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
