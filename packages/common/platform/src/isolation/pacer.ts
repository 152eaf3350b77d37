import { SerialQueue } from '@naru/async'
import { type Clock, sleep } from '@naru/base'

const burstMs = 20
/** Limits the pause after a task that only seems slow, because the process was suspended. */
const maxPauseMs = 250

/**
 * Runs CPU-bound tasks in order, and leaves a third of the time to other work. Yielding for one
 * tick is not enough for a server, because libuv accepts only one connection per tick.
 */
export class Pacer {
  readonly #clock: Clock
  readonly #queue = new SerialQueue()
  #busyMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  run<T>(task: () => T | Promise<T>): Promise<T> {
    let startedAt = 0
    const result = this.#queue.run(() => {
      startedAt = this.#clock.monotonic()
      return task()
    })
    void this.#queue.run(() => this.#pause(startedAt))
    return result
  }

  async #pause(startedAt: number): Promise<void> {
    this.#busyMs += this.#clock.monotonic() - startedAt
    if (this.#busyMs < burstMs) return
    await sleep(this.#clock, Math.min(this.#busyMs / 2, maxPauseMs))
    this.#busyMs = 0
  }
}
