import type { Clock } from '@naru/base'

/** The machine's clocks and Node's timers. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  setTimer(delayMs, callback) {
    // setTimeout fires immediately for delays that overflow int32.
    const timer = setTimeout(callback, Math.min(delayMs, 2 ** 31 - 1))
    timer.unref()
    return { cancel: () => clearTimeout(timer) }
  },
  setImmediate(callback) {
    setImmediate(callback)
  },
}
