import type { Clock, Timer } from '@naru/base'

/**
 * Delays the requests of a throttled connection, in order. The broker does not read them during
 * that time (KIP-219), so sending them would only use up their timeout.
 */
export class Throttle {
  readonly #clock: Clock
  readonly #delayed: (() => void)[] = []
  #timer: Timer | undefined
  #untilMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The monotonic time at which the latest throttling ends or has ended. */
  get untilMs(): number {
    return this.#untilMs
  }

  extend(throttleTimeMs: number): void {
    const untilMs = this.#clock.monotonic() + throttleTimeMs
    if (untilMs <= this.#untilMs) return
    this.#untilMs = untilMs
    this.#timer?.cancel()
    this.#timer = this.#clock.setTimer(throttleTimeMs, () => this.release())
  }

  run<T>(send: () => Promise<T>): Promise<T> {
    if (this.#timer === undefined) return send()
    return new Promise((resolve) => this.#delayed.push(() => resolve(Promise.try(send))))
  }

  release(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const send of this.#delayed.splice(0)) send()
  }
}
