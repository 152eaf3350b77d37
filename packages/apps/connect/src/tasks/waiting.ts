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

/** Runs operations one at a time, in the order of their submission. */
export class SerialQueue {
  #last: Promise<unknown> = Promise.resolve()

  run<T>(operation: () => Promise<T>): Promise<T> {
    const result = this.#last.then(operation)
    this.#last = result.catch(() => {})
    return result
  }
}
