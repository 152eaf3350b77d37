import type { Clock } from '@naru/base'

/** The wall clock of a simulated machine, relative to virtual time. It outlasts the processes. */
export class MachineClock {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #driftRate: number
  offsetMs: number

  /** `driftRate` is in milliseconds per millisecond. */
  constructor(clock: Pick<Clock, 'monotonic'>, offsetMs: number, driftRate: number) {
    this.#clock = clock
    this.offsetMs = offsetMs
    this.#driftRate = driftRate
  }

  readonly skewMs = (): number =>
    this.offsetMs + Math.round(this.#driftRate * this.#clock.monotonic())
}
