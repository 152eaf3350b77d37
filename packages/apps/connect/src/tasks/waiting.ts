import type { Clock } from '@naru/base'

/** Resolves with whether `work` settled in time. */
export function settlesWithin(
  clock: Clock,
  timeoutMs: number,
  work: Promise<unknown>,
): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.setTimer(timeoutMs, () => resolve(false))
    const settle = () => {
      timer.cancel()
      resolve(true)
    }
    work.then(settle, settle)
  })
}
