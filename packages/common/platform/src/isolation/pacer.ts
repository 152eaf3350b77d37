import { type Clock, sleep } from '@naru/base'

const burstMs = 20
/** A task also seems slow if the process was suspended. */
const maxPauseMs = 250

/**
 * Runs CPU-bound tasks in order, and leaves a third of the time to other work. Yielding for one
 * tick is not enough for a server, because libuv accepts only one connection per tick.
 */
export class Pacer {
  readonly #clock: Clock
  #queue: Promise<void> = Promise.resolve()
  #busyMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  run<T>(task: () => T | Promise<T>): Promise<T> {
    let startedAt = 0
    const result = this.#queue.then(() => {
      startedAt = this.#clock.monotonic()
      return task()
    })
    const pause = async () => {
      this.#busyMs += this.#clock.monotonic() - startedAt
      if (this.#busyMs < burstMs) return
      await sleep(this.#clock, Math.min(this.#busyMs / 2, maxPauseMs))
      this.#busyMs = 0
    }
    this.#queue = result.then(pause, pause)
    return result
  }
}
