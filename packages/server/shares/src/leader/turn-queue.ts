import type { Clock, Timer } from '@naru/base'

/** How long woken watchers have to fetch before more are woken. */
export const watcherGraceMs = 10

/** A fetch, as the share-partitions that it waits for see it. */
export interface Waiter {
  /** How many bytes a partition must have ready. */
  readonly minBytes: number
  /** Must leave all queues before it returns. `granted` is the queue whose turn it now has. */
  wake(granted?: TurnQueue): void
}

/**
 * Lets one fetch at a time read a share-partition, since concurrent reads would find the same
 * records. Parked fetches get their turn in order of arrival, and only while there is something to
 * read, so a new record wakes one of them.
 *
 * Without a parked fetch, the record wakes one watcher: a worker that waits without acquiring. That
 * worker may never fetch, as when it has just taken a job from another broker. So for as long as
 * records remain, each grace period wakes twice as many watchers as the one before.
 */
export class TurnQueue {
  /** In order of arrival. Each must remove itself when it is called. */
  readonly watchers = new Set<() => void>()
  readonly #clock: Clock
  readonly #readyBytes: () => number
  readonly #waiters = new Set<Waiter>()
  #holder: Waiter | undefined
  #grace: Timer | undefined
  #wakeCount = 1

  /** `readyBytes` estimates what a read would find, and is 0 if it would find nothing. */
  constructor(clock: Clock, readyBytes: () => number) {
    this.#clock = clock
    this.#readyBytes = readyBytes
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0 || this.watchers.size > 0
  }

  /** Whether a new fetch would get the turn. */
  get isReadable(): boolean {
    return this.#holder === undefined && this.#readyBytes() > 0
  }

  canTake(waiter: Waiter): boolean {
    if (this.#holder !== undefined) return this.#holder === waiter
    return isEnough(this.#readyBytes(), waiter)
  }

  /** After true, the caller must call `release`. */
  tryTake(waiter: Waiter): boolean {
    if (this.canTake(waiter)) this.#holder = waiter
    return this.#holder === waiter
  }

  /** Has no effect unless `waiter` has the turn. */
  release(waiter: Waiter): void {
    if (this.#holder !== waiter) return
    this.#holder = undefined
    this.offer()
  }

  add(waiter: Waiter): void {
    this.#waiters.add(waiter)
  }

  remove(waiter: Waiter): void {
    this.#waiters.delete(waiter)
  }

  /** Must follow whatever can make records ready. */
  offer(): void {
    if (this.#holder !== undefined) return
    const bytes = this.hasWaiters ? this.#readyBytes() : 0
    if (bytes === 0) {
      this.#grace?.cancel()
      this.#grace = undefined
      this.#wakeCount = 1
      return
    }
    this.#holder = this.#waiters.values().find((waiter) => isEnough(bytes, waiter))
    if (this.#holder !== undefined) this.#holder.wake(this)
    else if (this.#grace === undefined && this.watchers.size > 0) this.#wakeWatchers()
  }

  wakeAll(): void {
    for (const waiter of this.#waiters) waiter.wake()
    for (const wake of this.watchers) wake()
  }

  #wakeWatchers(): void {
    for (const wake of this.watchers.values().take(this.#wakeCount)) wake()
    this.#grace = this.#clock.setTimer(watcherGraceMs, () => {
      this.#grace = undefined
      this.#wakeCount *= 2
      this.offer()
    })
  }
}

function isEnough(bytes: number, { minBytes }: Waiter): boolean {
  return bytes > 0 && bytes >= minBytes
}
