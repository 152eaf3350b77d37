import type { Clock, Timer } from '@naru/base'

/** Longer than the heartbeat interval, so that a healthy cluster has no additional wake-ups. */
const maxSleepMs = 200
/** A timer that is late by less than this does not indicate a pause. */
const toleranceMs = 50

export interface DeadlineTimerEvents {
  /** The process did not run for `durationMs`: it was starved of CPU, stopped or blocked. */
  onPause(durationMs: number): void
  /** The deadline may have passed. The callee must call `arm` again. */
  onWake(): void
}

/**
 * The timer of a failure detector. A process that does not run reads no heartbeats, so that time
 * must not count against its peers. The timer wakes at short intervals and reports how late it is.
 */
export class DeadlineTimer {
  readonly #clock: Clock
  readonly #events: DeadlineTimerEvents
  #timer: Timer | undefined
  #deadlineMs = Number.POSITIVE_INFINITY
  #wakeAtMs = Number.POSITIVE_INFINITY

  constructor(clock: Clock, events: DeadlineTimerEvents) {
    this.#clock = clock
    this.#events = events
  }

  /**
   * Returns the monotonic time, after reporting a pause that has just ended. The owner must take
   * all times from here, because input may be handled before the late timer.
   */
  now(): number {
    const nowMs = this.#clock.monotonic()
    const lateMs = nowMs - this.#wakeAtMs
    if (lateMs > toleranceMs) {
      this.#wakeAtMs = nowMs
      this.#events.onPause(lateMs)
    }
    return nowMs
  }

  /** Replaces the deadline. Infinity cancels it. */
  arm(deadlineMs: number): void {
    if (deadlineMs === this.#deadlineMs) return
    const nowMs = this.now()
    this.cancel()
    if (deadlineMs === Number.POSITIVE_INFINITY) return
    const delayMs = Math.min(Math.max(0, deadlineMs - nowMs), maxSleepMs)
    this.#deadlineMs = deadlineMs
    this.#wakeAtMs = nowMs + delayMs
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.now()
      this.cancel()
      this.#events.onWake()
    })
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#deadlineMs = Number.POSITIVE_INFINITY
    this.#wakeAtMs = Number.POSITIVE_INFINITY
  }
}
