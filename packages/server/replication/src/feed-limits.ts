/**
 * Throttles what a leader sends on one replication stream (KIP-73). Each feed has two limits: a
 * *grant* of bytes from the leader's own quota, and a *credit* that the follower sends from its
 * quota. A follower that the high watermark depends on is never throttled, because that would delay
 * producers.
 */
import type { FollowerFeed } from './follower-feed.ts'
import type { Throttle, ThrottleWaiter } from './throttle.ts'

export class FeedLimits {
  readonly #throttle: Throttle
  readonly #onReady: (feed: FollowerFeed) => void
  readonly #waiters = new Map<FollowerFeed, ThrottleWaiter>()
  /** Quota granted to each feed but not yet used, in bytes. */
  readonly #granted = new Map<FollowerFeed, number>()
  /** Remaining credit in bytes, by subscription id. No entry means unlimited. */
  readonly #credits = new Map<number, number>()

  /** `onReady` is called when a throttled feed may resume. */
  constructor(throttle: Throttle, onReady: (feed: FollowerFeed) => void) {
    this.#throttle = throttle
    this.#onReady = onReady
  }

  /** Bytes that may be sent now, at most `maxBytes`. If 0, the feed must wait to become ready. */
  allowedBytes(feed: FollowerFeed, maxBytes: number): number {
    const { isThrottled } = feed.leaderReplica
    const credit = this.#credits.get(feed.id)
    feed.progress.isThrottled = isThrottled || credit !== undefined
    if (!feed.progress.isThrottled || feed.isAwaited || !feed.hasMore) {
      this.#release(feed)
      return maxBytes
    }
    if (credit !== undefined && credit <= 0) {
      this.#release(feed)
      return 0
    }
    const limit = Math.min(maxBytes, credit ?? maxBytes)
    if (isThrottled) return Math.min(limit, this.#grantOf(feed))
    this.#release(feed)
    return limit
  }

  /** Records sent bytes. If none were sent, the grant is refunded unless a read is in flight. */
  onSent(feed: FollowerFeed, bytes: number): void {
    if (bytes === 0) {
      if (this.#granted.has(feed) && !feed.isReading) this.#release(feed)
      return
    }
    const credit = this.#credits.get(feed.id)
    if (credit !== undefined) this.#credits.set(feed.id, credit - bytes)
    const granted = this.#granted.get(feed)
    if (granted === undefined) return
    this.#granted.delete(feed)
    this.#throttle.settle(granted, bytes)
  }

  /** Sets a follower's credit, which one batch may exceed. A negative value means unlimited. */
  setCredit(id: number, bytes: number): void {
    if (bytes < 0) this.#credits.delete(id)
    else this.#credits.set(id, bytes)
  }

  /** Releases the state of a closed subscription. */
  drop(id: number, feed?: FollowerFeed): void {
    this.#credits.delete(id)
    if (feed !== undefined) this.#release(feed)
  }

  #grantOf(feed: FollowerFeed): number {
    if (!this.#granted.has(feed) && !this.#waiters.has(feed)) {
      const waiter = {
        granted: (bytes: number) => {
          this.#granted.set(feed, bytes)
          if (this.#waiters.delete(feed)) this.#onReady(feed)
        },
      }
      this.#throttle.request(waiter)
      // The caller uses a synchronous grant directly, without `onReady`.
      if (!this.#granted.has(feed)) this.#waiters.set(feed, waiter)
    }
    return this.#granted.get(feed) ?? 0
  }

  #release(feed: FollowerFeed): void {
    const waiter = this.#waiters.get(feed)
    if (waiter !== undefined) this.#throttle.cancel(waiter)
    this.#waiters.delete(feed)
    const granted = this.#granted.get(feed)
    if (granted === undefined) return
    this.#granted.delete(feed)
    this.#throttle.settle(granted, 0)
  }
}
