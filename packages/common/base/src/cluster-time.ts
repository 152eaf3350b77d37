import type { Clock } from './clock.ts'
import { Scheduler } from './scheduler.ts'

/**
 * A broker's wall clock, checked against those of the other brokers. Whatever dates a client's
 * record or deletes data by age reads this. All else in a broker reads its {@link agreedClock}.
 */
export interface ClusterTime {
  /**
   * The time to give a record that another broker could date instead. Undefined while this broker's
   * clock is far from the majority's.
   */
  recordTimeMs(): number | undefined
  /**
   * The time to give a record that only this broker can date. It is the majority's if this broker's
   * clock is wrong, and undefined for the few seconds that it takes to find that out.
   */
  appendTimeMs(): number | undefined
  /** Like `appendTimeMs`, for work that cannot be refused, such as the end of a transaction. */
  agreedTimeMs(): number
  /**
   * The time against which to measure ages before a deletion. It is `-Infinity`, so that nothing is
   * old, unless the other brokers confirm this broker's clock.
   */
  expiryTimeMs(): number
  /** The range of the clocks that may be right, by which a client's timestamp is judged. */
  plausibleTimes(): { readonly earliestMs: number; readonly latestMs: number }
}

/** A view of `clock` whose wall time is `agreedTimeMs`. */
export function agreedClock(clock: Clock, time: Pick<ClusterTime, 'agreedTimeMs'>): Clock {
  const view: Clock = {
    now: () => time.agreedTimeMs(),
    monotonic: () => clock.monotonic(),
    setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
    setImmediate: (callback) => clock.setImmediate(callback),
  }
  Scheduler.share(clock, view)
  return view
}
