/** Keeps the records of a wrong clock from advancing event time (docs/internals/WATERMARKS.md). */
import type { Clock } from '@naru/base'

/** How far the clocks of two healthy machines may differ. */
const clockSkewMs = 1000

/** Compares the timestamps of a task with the wall clock. */
export class FutureLimit {
  /** Infinite if event time is unrelated to the clock. */
  readonly maxMs: number
  readonly #clock: Pick<Clock, 'now'>
  /** The last reading of the clock, which spares most records another. */
  #now = -Infinity

  constructor(clock: Pick<Clock, 'now'>, maxMs = Infinity) {
    this.maxMs = maxMs
    this.#clock = clock
  }

  /** The latest timestamp that may advance time. */
  get latestTime(): number {
    return this.maxMs === Infinity ? Infinity : this.#clock.now() + clockSkewMs
  }

  /** How far an event time may be ahead of a healthy clock. */
  get toleranceMs(): number {
    return this.maxMs === Infinity ? Infinity : clockSkewMs
  }

  isEarly(timestamp: number): boolean {
    return this.maxMs < Infinity && this.#isAhead(timestamp - clockSkewMs)
  }

  isExceededBy(timestamp: number): boolean {
    return this.#isAhead(timestamp - this.maxMs)
  }

  errorFor(timestamp: number): RangeError {
    const aheadMs = timestamp - this.#now
    return new RangeError(
      `timestamp must be at most ${this.maxMs} ms ahead of the clock, got ${timestamp}, which is ${aheadMs} ms ahead. Skip such records by the failure policy, or raise the limit`,
    )
  }

  #isAhead(time: number): boolean {
    if (time > this.#now) this.#now = this.#clock.now()
    return time > this.#now
  }
}

/**
 * Decides how far each record of a sequence advances time. An early record does not, unless the
 * clock reaches it while only early ones follow. Time thus still passes if every clock is fast.
 */
export class TimeGate {
  readonly #limit: FutureLimit
  /** The timestamp of an early record that no other kind has followed. */
  #pending = Infinity

  constructor(limit: FutureLimit) {
    this.#limit = limit
  }

  /**
   * Returns the time that the record proves to have passed, or -1.
   * @param writtenAt Set for a record that was early at that moment.
   */
  admit(timestamp: number, writtenAt?: number): number {
    const pending = this.#pending
    if (writtenAt === undefined && !this.#limit.isEarly(timestamp)) {
      this.#pending = Infinity
      return timestamp
    }
    const isReached =
      pending <= Math.min(timestamp, writtenAt ?? Infinity) && !this.#limit.isEarly(pending)
    this.#pending = isReached ? timestamp : Math.min(pending, timestamp)
    return isReached ? pending : -1
  }
}
