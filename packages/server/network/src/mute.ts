import type { Clock, Timer } from '@naru/base'

/** The pause of a throttled connection, for clients that ignore the throttle time (KIP-219). */
export class Mute {
  readonly #clock: Pick<Clock, 'monotonic' | 'setTimer'>
  readonly #onEnd: () => void
  #timer: Timer | undefined
  #untilMs = 0

  constructor(clock: Pick<Clock, 'monotonic' | 'setTimer'>, onEnd: () => void) {
    this.#clock = clock
    this.#onEnd = onEnd
  }

  get isActive(): boolean {
    return this.#timer !== undefined
  }

  /** Never shortens a running pause. */
  extend(timeMs: number): void {
    const untilMs = this.#clock.monotonic() + timeMs
    if (untilMs <= this.#untilMs) return
    this.#untilMs = untilMs
    this.cancel()
    this.#timer = this.#clock.setTimer(timeMs, () => {
      this.#timer = undefined
      this.#onEnd()
    })
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}
