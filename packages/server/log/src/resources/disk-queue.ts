/**
 * The file operations of one directory. A disk can stop responding without failing, and an
 * operation cannot be cancelled. The queue bounds the threads that such a disk occupies, and tells
 * shared work when to go on without it. See docs/internals/JOURNAL.md#stalled-disks.
 * Background work first waits for its turn in `background`, which does not count as a stall.
 */
import { Semaphore } from '@naru/async'
import { assert, type Clock, TransientSet } from '@naru/base'
import { BackgroundQueue } from './background-queue.ts'

/** Operations in the thread pool. Two journal rounds and two flushes leave room for reads. */
export const diskQueueDepth = 8

/**
 * Ages are counted in timer ticks. That spares each operation a reading of the clock, and does not
 * blame the disk for a pause of the process.
 */
const tickMs = 50
const busyMs = 100
const stalledMs = 1_000

/** The fixed cost of a durable write, as the bytes that a disk could transfer instead. */
const flushOverheadBytes = 32 << 10

export class DiskQueue {
  readonly background: BackgroundQueue
  readonly #clock: Clock
  readonly #slots = new Semaphore(diskQueueDepth)
  /** The times at which the outstanding operations began, oldest first. */
  readonly #startsMs: number[] = []
  readonly #waiters = new TransientSet<() => void>()
  #flushingBytes = 0
  #flushedBytes = 0
  /** Set during a pause. */
  #resumed: Promise<void> | undefined
  #nowMs = 0
  #isTicking = false

  constructor(clock: Clock) {
    this.#clock = clock
    this.background = new BackgroundQueue(clock)
  }

  /** The size of the durable writes in flight, including their fixed cost. */
  get flushingBytes(): number {
    return this.#flushingBytes
  }

  /** The size of all durable writes that have ended, including their fixed cost. */
  get flushedBytes(): number {
    return this.#flushedBytes
  }

  /** The age of the oldest outstanding operation. */
  get delayMs(): number {
    return this.#nowMs - (this.#startsMs[0] ?? this.#nowMs)
  }

  /** Whether a call on the event loop could wait for the same thing as an earlier operation. */
  get isBusy(): boolean {
    return this.delayMs >= busyMs
  }

  /** Whether work that other directories depend on must not wait for this one. */
  get isStalled(): boolean {
    return this.delayMs >= stalledMs
  }

  /** Runs an operation that occupies a thread. It starts at once if the queue has room. */
  run<T>(operation: () => Promise<T>): Promise<T> {
    if (this.#slots.tryAcquire()) return this.#start(operation)
    return this.#slots.acquire().then(() => this.#start(operation))
  }

  /** Like `run`, for an operation that makes `bytes` durable. */
  async flush(bytes: number, operation: () => Promise<void>, isBackground = false): Promise<void> {
    using _turn = isBackground ? await this.background.acquire('flush', bytes) : undefined
    if (!this.#slots.tryAcquire()) await this.#slots.acquire()
    if (this.#resumed !== undefined) await this.#resumed
    const costBytes = bytes + flushOverheadBytes
    const foregroundBytes = isBackground ? 0 : costBytes
    this.#flushingBytes += costBytes
    this.background.addForeground(foregroundBytes)
    try {
      await this.#start(operation)
    } finally {
      this.#flushingBytes -= costBytes
      this.#flushedBytes += costBytes
      this.background.addForeground(-foregroundBytes)
    }
  }

  /** Starts no durable write and no background work until the result is disposed. */
  pause(): Disposable {
    assert(this.#resumed === undefined, 'The disk queue is already paused')
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#resumed = promise
    this.background.setPaused(true)
    const resume = () => {
      this.#resumed = undefined
      resolve()
      this.background.setPaused(false)
    }
    return { [Symbol.dispose]: resume }
  }

  /** Counts a wait that needs no room in the queue, such as one for space, as an operation. */
  track<T>(wait: Promise<T>): Promise<T> {
    const startMs = this.#begin()
    return wait.finally(() => this.#end(startMs))
  }

  /**
   * Settles like `work`, or resolves with undefined once the disk is stalled. `work` then goes on,
   * and its outcome is ignored. If the disk is stalled already, `work` gets `graceMs`.
   */
  unlessStalled<T>(work: Promise<T>, graceMs = 0): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      const giveUp = () => resolve(undefined)
      const onGraceEnd = () => (this.isStalled ? giveUp() : this.#waiters.add(giveUp))
      const grace = this.isStalled ? this.#clock.setTimer(graceMs, onGraceEnd) : undefined
      if (grace === undefined) this.#waiters.add(giveUp)
      void work.then(resolve, reject).then(() => {
        grace?.cancel()
        this.#waiters.delete(giveUp)
      })
    })
  }

  #start<T>(operation: () => Promise<T>): Promise<T> {
    const startMs = this.#begin()
    const result = operation()
    const finish = () => {
      this.#end(startMs)
      this.#slots.release()
    }
    result.then(finish, finish)
    return result
  }

  #begin(): number {
    this.#startsMs.push(this.#nowMs)
    if (!this.#isTicking) this.#scheduleTick()
    return this.#nowMs
  }

  #end(startMs: number): void {
    this.#startsMs.splice(this.#startsMs.indexOf(startMs), 1)
  }

  #scheduleTick(): void {
    this.#isTicking = true
    this.#clock.setTimer(tickMs, () => {
      this.#nowMs += tickMs
      this.#isTicking = false
      if (this.#startsMs.length > 0) this.#scheduleTick()
      if (!this.isStalled) return
      for (const giveUp of this.#waiters) giveUp()
      this.#waiters.clear()
    })
  }
}
