/**
 * The fetching part of one ShareFetch request.
 *
 * A *pass* visits the partitions of the session, and acquires (locks) records in those where this
 * fetch gets the turn to read (`turn-queue.ts`). If a pass finds nothing, the fetch is parked until
 * records arrive. Acquired records are sent only after the share coordinator has committed a write
 * of the state, which proves that this broker still leads. Their locks run meanwhile, so an
 * acquisition that cannot be sent in time is *cancelled*, which costs no delivery attempt.
 */
import type { Clock } from '@naru/base'
import { isError, type KafkaError, type Result } from '@naru/model'
import type { FetchMemory } from '@naru/replicas'
import { appendDelivered, countOf, type DeliveredRange } from '@naru/share-partition'
import type { Delivery, Turn } from './delivery.ts'
import { ResponseRecords } from './response-records.ts'
import type { LeaderLease, ShareLeader } from './share-leader.ts'
import { partitionKey, type SessionPartition, type ShareSession } from './share-sessions.ts'
import { commitTimeoutMs } from './state-writer.ts'
import type { TurnQueue, Waiter } from './turn-queue.ts'

export type Session = ShareSession<LeaderLease>
export type Entry = SessionPartition<LeaderLease>

/** Caps what is reserved for a first batch of unknown size. A larger one overdraws the pool. */
const maxFirstBatchBytes = 16 << 20

export interface FetchLimits {
  readonly maxWaitMs: number
  /** Compared with an estimate, because records are not read until they can be acquired. */
  readonly minBytes: number
  readonly maxBytes: number
  /** At least 1. */
  readonly maxRecords: number
  readonly isRecordLimit: boolean
  /** Whether the member asks for more records than it can start at once. */
  readonly isPrefetch?: boolean
  readonly memory: FetchMemory
}

export interface ShareFetchOptions extends FetchLimits {
  readonly clock: Clock
  readonly session: Session
  readonly lockDurationMs: number
  /** Checks the caller's permission, and returns the share-partition, which may be loading. */
  readonly resolve: (entry: Entry) => Result<ShareLeader>
  readonly authorize: (topic: string) => KafkaError | undefined
  /**
   * Commits the request's acknowledgements; further calls have no effect. The fetch calls this
   * after its first reads, so that acknowledgements and acquisitions share one write. It calls
   * earlier only if it has to wait.
   */
  readonly commitAcknowledgements: () => Promise<unknown>
}

/** Records that are locked for a member. They may be sent once a later write is committed. */
export interface Acquisition {
  readonly records: Buffer
  readonly acquired: readonly DeliveredRange[]
}

interface Pending {
  readonly acquired: DeliveredRange[]
  readonly records: ResponseRecords
  readonly leader: ShareLeader
  readonly delivery: Delivery
}

export class ShareFetch implements Waiter {
  minBytes = 0
  readonly #options: ShareFetchOptions
  readonly #pending = new Map<Entry, Pending>()
  readonly #errors = new Map<Entry, KafkaError>()
  /** The share-partitions of the latest pass. */
  #leaders = new Map<Entry, ShareLeader>()
  /** The partitions whose acquisitions were cancelled because a later read was slow. */
  readonly #deferred = new Set<Entry>()
  /** The time allowed from the first acquisition to its commit. Reads may use up to half of it. */
  readonly #maxDelayMs: number
  #acquiredAtMs = 0
  /** What the response may still take in this pass. */
  #room = { maxRecords: 0, maxBytes: 0 }
  #isAborted = false
  #granted: TurnQueue | undefined
  #onWake: (() => void) | undefined

  constructor(options: ShareFetchOptions) {
    this.#options = options
    // No lock may expire while its commit is awaited. An expiry counts as a failed attempt, so an
    // outage of the coordinator would use up the attempts of records that were never sent.
    this.#maxDelayMs = Math.min(commitTimeoutMs, options.lockDurationMs / 2)
  }

  /** Waits for records or an error. Its acquisitions are committed, and must be sent at once. */
  async run(): Promise<Map<Entry, Result<Acquisition>>> {
    const { clock, session, memory, maxWaitMs, minBytes, maxBytes } = this.#options
    const deadlineMs = clock.monotonic() + maxWaitMs
    session.endListeners.add(this.abort)
    try {
      while (!this.#isAborted && session.partitions.size > 0) {
        const isLastPass = clock.monotonic() >= deadlineMs
        // If the partitions have `minBytes` together, one of them has at least the average.
        this.minBytes = isLastPass ? 0 : Math.min(minBytes, maxBytes) / session.partitions.size
        await this.#acquireAll()
        void this.#options.commitAcknowledgements()
        if (this.#pending.size > 0) await this.#commit()
        if (this.#pending.size > 0 || this.#errors.size > 0) break
        // A parked fetch holds no records.
        memory.release()
        if (isLastPass) {
          this.#reportStateErrors()
          break
        }
        await this.#park(deadlineMs - clock.monotonic())
      }
      return this.#results()
    } catch (error) {
      this.abort()
      throw error
    } finally {
      // The acquisitions are sent now, so a later `abort` must not cancel them.
      for (const { delivery } of this.#pending.values()) delivery.unsent.delete(this)
      this.#pending.clear()
      this.#granted?.release(this)
      session.endListeners.delete(this.abort)
    }
  }

  /** Ends the fetch without records. Those that it has locked do not lose an attempt. */
  readonly abort = (): void => {
    this.#isAborted = true
    this.#options.memory.cancel()
    this.wake()
    this.#cancelAll()
  }

  /** Gives up locks that may have expired, as after a pause of the process. */
  cancelIfLate(): void {
    const { clock, lockDurationMs } = this.#options
    const heldMs = clock.monotonic() - this.#acquiredAtMs
    if (heldMs >= this.#maxDelayMs + lockDurationMs / 2) this.#cancelAll()
  }

  wake(granted?: TurnQueue): void {
    this.#granted ??= granted
    this.#onWake?.()
  }

  /** Visits each partition once, until the response is full. */
  async #acquireAll(): Promise<void> {
    const { session, resolve } = this.#options
    this.#leaders = new Map()
    for (const entry of session.partitions.values()) {
      const leader = resolve(entry)
      if (isError(leader)) this.#errors.set(entry, leader)
      else this.#leaders.set(entry, leader)
    }
    // Once one partition has enough bytes, the others are read however little they have. Otherwise
    // a partition with a backlog would starve those that never reach `minBytes`.
    const { minBytes } = this
    if (minBytes > 1 && this.#leaders.values().some(({ turns }) => turns.canTake(this)))
      this.minBytes = 0
    this.#room = { maxRecords: this.#options.maxRecords, maxBytes: this.#options.maxBytes }
    for (const [entry, leader] of this.#leaders) {
      if (!this.#mayRead) break
      if (!leader.turns.tryTake(this)) continue
      try {
        await this.#takeTurn(entry, leader)
      } finally {
        leader.turns.release(this)
      }
    }
    this.minBytes = minBytes
    this.#granted?.release(this)
    this.#granted = undefined
  }

  get #mayRead(): boolean {
    const { maxRecords, maxBytes } = this.#room
    if (this.#isAborted || maxRecords <= 0) return false
    if (this.#pending.size === 0) return true
    return (
      maxBytes > 0 && this.#options.clock.monotonic() < this.#acquiredAtMs + this.#maxDelayMs / 4
    )
  }

  async #takeTurn(entry: Entry, leader: ShareLeader): Promise<void> {
    const { clock, session, isRecordLimit, isPrefetch } = this.#options
    const { delivery } = leader
    if (delivery === undefined) return
    const { owner: memberId, keepsLocks } = session
    const { maxRecords } = this.#room
    const turn = delivery.beginTurn({ memberId, maxRecords, isRecordLimit, keepsLocks, isPrefetch })
    while (turn.reads > 0 && this.#mayRead) {
      const holdsLocks = this.#pending.size > 0
      const timer = holdsLocks
        ? clock.setTimer(this.#maxDelayMs / 4, () => this.#defer())
        : undefined
      try {
        await this.#acquire(entry, { leader, delivery }, turn)
      } finally {
        timer?.cancel()
      }
      // The last read was slow. If the next one were too, the records just locked would be
      // cancelled as well.
      if (this.#deferred.size > 0) return
    }
  }

  /** Leaves the locked records to other members, because a later read is slow. */
  #defer(): void {
    for (const entry of this.#pending.keys()) this.#deferred.add(entry)
    this.#cancelAll()
    void this.#options.commitAcknowledgements()
  }

  async #acquire(
    entry: Entry,
    source: Pick<Pending, 'leader' | 'delivery'>,
    turn: Turn,
  ): Promise<void> {
    const { clock, memory } = this.#options
    const { config, deps } = source.leader.replica
    if (deps.slicer.shouldYield()) await deps.slicer.yield()
    const minOneBatch = this.#pending.size === 0
    // Nothing is acquired so far, so the memory of the earlier reads can be freed for this one.
    if (minOneBatch) memory.release()
    const firstBatchBytes = Math.min(config.maxMessageBytes, maxFirstBatchBytes)
    if (!memory.tryAcquire(firstBatchBytes)) {
      void this.#options.commitAcknowledgements()
      if (!(await memory.acquire(firstBatchBytes))) return this.abort()
    }
    const room = this.#room
    const sizeBytes = () => this.#pending.get(entry)?.records.sizeBytes ?? 0
    const previousBytes = sizeBytes()
    const limits = { maxBytes: room.maxBytes, minOneBatch, memory }
    const error = await source.delivery.acquire(turn, limits, {
      isAborted: () => this.#isAborted,
      onAcquired: (acquired) => {
        if (this.#pending.size === 0) this.#acquiredAtMs = clock.monotonic()
        const pending = this.#pending.get(entry) ?? {
          ...source,
          acquired: [],
          records: new ResponseRecords(memory),
        }
        this.#pending.set(entry, pending)
        source.delivery.unsent.add(this)
        for (const range of acquired) appendDelivered(pending.acquired, range)
        room.maxRecords -= countOf(acquired)
        return pending.records
      },
    })
    room.maxBytes -= sizeBytes() - previousBytes
    if (error !== undefined) this.#errors.set(entry, error)
  }

  /**
   * Waits for the state to be committed. Cancels the acquisitions whose commit has failed or is
   * late, and those whose topic the member may no longer read.
   */
  async #commit(): Promise<void> {
    const { clock, authorize } = this.#options
    const deadlineMs = this.#acquiredAtMs + this.#maxDelayMs
    const timeLeftMs = () => Math.max(0, deadlineMs - clock.monotonic())
    const commits = [...this.#pending].map(async ([entry, { delivery }]) => {
      if ((await delivery.writer.commit(timeLeftMs())) !== undefined) this.#cancel(entry)
    })
    await Promise.all(commits)
    // The response also waits for the acknowledgements, which may belong to other partitions.
    const timer = clock.setTimer(timeLeftMs(), () => this.#cancelAll())
    await this.#options.commitAcknowledgements()
    timer.cancel()
    this.cancelIfLate()
    for (const [entry, { leader }] of this.#pending) {
      const denial = authorize(leader.replica.topic)
      if (denial !== undefined) this.#errors.set(entry, denial)
      if (denial !== undefined || leader.isClosed) this.#cancel(entry)
    }
  }

  #cancelAll(): void {
    for (const entry of this.#pending.keys()) this.#cancel(entry)
  }

  #cancel(entry: Entry): void {
    const pending = this.#pending.get(entry)
    this.#pending.delete(entry)
    pending?.delivery.unsent.delete(this)
    pending?.delivery.cancel(this.#options.session.owner, pending.acquired)
  }

  #park(timeoutMs: number): Promise<void> {
    const leaders = [...this.#leaders.values()]
    if (this.#isAborted || leaders.some(({ isClosed }) => isClosed)) return Promise.resolve()
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(Math.max(0, timeoutMs), () => this.wake())
      this.#onWake = () => {
        this.#onWake = undefined
        timer.cancel()
        for (const { turns } of leaders) turns.remove(this)
        resolve()
      }
      for (const { turns } of leaders) turns.add(this)
      // A partition may have changed while others were read.
      for (const { turns } of leaders) if (this.#onWake !== undefined) turns.offer()
    })
  }

  /** Loads and writes are retried, so their errors wait for the end of the long poll. */
  #reportStateErrors(): void {
    for (const [entry, { stateError }] of this.#leaders)
      if (stateError !== undefined) this.#errors.set(entry, stateError)
  }

  #results(): Map<Entry, Result<Acquisition>> {
    const { partitions } = this.#options.session
    const results = new Map<Entry, Result<Acquisition>>(this.#errors)
    for (const [entry, { leader, acquired, records: parts }] of this.#pending) {
      const records = parts.finish()
      leader.replica.deps.traffic?.onFetch(leader.replica.topic, records.length)
      results.set(entry, { records, acquired })
    }
    // A partition that has had its turn goes last, so that a backlog starves no other. A deferred
    // one goes after the slow one, so that its locks need not outlast that read again.
    for (const entry of [...this.#pending.keys(), ...this.#deferred]) {
      const key = partitionKey(entry)
      if (partitions.get(key) === entry && partitions.delete(key)) partitions.set(key, entry)
    }
    return results
  }
}
