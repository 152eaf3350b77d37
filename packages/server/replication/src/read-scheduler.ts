/**
 * Schedules the disk reads of one stream's feeds. Concurrency is limited because each read is
 * buffered until it is sent. Reads are also paced, or a follower that is catching up would saturate
 * the CPU and increase produce latency on other partitions.
 */
import type { Clock } from '@naru/base'
import type { FollowerFeed } from './follower-feed.ts'
import { NearestFirst } from './nearest-first.ts'

/** Reads pause for 1 ms per this many bytes. */
const bytesPerPauseMs = 512 << 10

export class ReadScheduler {
  readonly #max: number
  readonly #clock: Clock
  readonly #onAdmit: (feed: FollowerFeed) => void
  /** Feeds that hold a slot: admitted, reading, or buffering an unsent read. */
  readonly #active = new Set<FollowerFeed>()
  readonly #waiting = new NearestFirst<FollowerFeed>()
  #bytesSincePause = 0
  #isPaused = false

  /** `onAdmit` is called when a queued feed gets a slot. */
  constructor(max: number, clock: Clock, onAdmit: (feed: FollowerFeed) => void) {
    this.#max = max
    this.#clock = clock
    this.#onAdmit = onAdmit
  }

  /** Returns whether the feed may proceed. Otherwise it is queued until `onAdmit`. */
  tryAcquire(feed: FollowerFeed): boolean {
    if (!feed.mustRead || this.#active.has(feed)) return true
    if (this.#hasFreeSlot) this.#active.add(feed)
    else this.#waiting.add(feed)
    return this.#active.has(feed)
  }

  /** Called after the feed's `take` returned `bytes`. Frees its slot unless it started a read. */
  maybeRelease(feed: FollowerFeed, bytes: number): void {
    if (!feed.hasOutstandingRead && this.#active.delete(feed)) this.#onRelease(bytes)
  }

  drop(feed: FollowerFeed): void {
    this.#waiting.delete(feed)
    if (this.#active.delete(feed)) this.#onRelease(0)
  }

  get #hasFreeSlot(): boolean {
    return !this.#isPaused && this.#active.size < this.#max
  }

  #onRelease(bytes: number): void {
    this.#bytesSincePause += bytes
    if (this.#bytesSincePause >= bytesPerPauseMs && !this.#isPaused) this.#pause()
    this.#admitWaiting()
  }

  #pause(): void {
    this.#isPaused = true
    const pauseMs = Math.ceil(this.#bytesSincePause / bytesPerPauseMs)
    this.#bytesSincePause = 0
    this.#clock.setTimer(pauseMs, () => {
      this.#isPaused = false
      // Accounts for reads that were in flight when the pause began.
      if (this.#bytesSincePause >= bytesPerPauseMs) this.#pause()
      this.#admitWaiting()
    })
  }

  #admitWaiting(): void {
    while (this.#hasFreeSlot && !this.#waiting.isEmpty) {
      const feed = this.#waiting.next()
      this.#waiting.delete(feed)
      this.#active.add(feed)
      this.#onAdmit(feed)
    }
  }
}
