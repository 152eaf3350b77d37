/**
 * Keeps a producer with a fast clock from advancing event time, which would close windows too soon
 * and make the records of all other producers late.
 *
 * A record is *early* if its timestamp is more than `clockSkewMs` ahead of the wall clock. Such a
 * record is processed, but does not advance time. A record that is more than `maxMs` ahead
 * *exceeds* the limit, and the task may fail it. See docs/internals/WATERMARKS.md.
 */
import type { Clock } from '@naru/base'

/** How far the clocks of two healthy machines may differ. */
const clockSkewMs = 1000

/** Compares the timestamps of a task with the wall clock. */
export class FutureLimit {
  /** Infinite if event time is unrelated to the clock. */
  readonly maxMs: number
  readonly #clock: Pick<Clock, 'now'>
  /** The last reading of the clock. Only a later timestamp requires a new reading. */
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
 * Decides how far each record of a sequence advances event time. An early record normally does not.
 * But if all producers have fast clocks, time would then never pass. So the gate remembers an early
 * timestamp, and advances to it once the clock has reached it, unless a normal record came between.
 */
export class TimeGate {
  readonly #limit: FutureLimit
  /** The remembered early timestamp, or infinity. */
  #pending = Infinity

  constructor(limit: FutureLimit) {
    this.#limit = limit
  }

  /**
   * Returns the event time that a record with this timestamp advances to, or -1 for none.
   * @param writtenAt When the record was written, if its timestamp was early at that moment.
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
