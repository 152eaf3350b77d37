import type { Clock } from '@naru/base'

/**
 * A client with a lower timeout does not want to wait, but still expects the change to be applied.
 */
const minTimeoutMs = 1_000

/** Returns a function that gives the request's remaining time in milliseconds. */
export function timeLeft(clock: Clock, timeoutMs: number): () => number {
  const deadlineMs = clock.monotonic() + Math.max(timeoutMs, minTimeoutMs)
  return () => deadlineMs - clock.monotonic()
}
