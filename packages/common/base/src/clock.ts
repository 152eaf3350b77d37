/** Time source and scheduler. Implemented only by `platform` and the simulator. */
export interface Clock {
  /**
   * Wall-clock milliseconds since the epoch: for record timestamps and retention, never for timers.
   */
  now(): number
  /** Monotonic milliseconds from an arbitrary origin, for durations and deadlines. */
  monotonic(): number
  /** Calls back once, after at least `delayMs`. Does not keep the process alive. */
  setTimer(delayMs: number, callback: () => void): Timer
  /** Calls back after the I/O events of the current event-loop tick, like `setImmediate`. */
  setImmediate(callback: () => void): void
}

export interface Timer {
  cancel(): void
}
