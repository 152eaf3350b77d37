/** Periodically connects to the configured seed addresses while no leader is known. */
import type { Clock, Timer } from '@naru/base'

export interface LeaderDiscoveryOptions {
  readonly clock: Clock
  readonly intervalMs: number
  readonly isNeeded: () => boolean
  readonly contactSeeds: () => void
}

export class LeaderDiscovery {
  readonly #options: LeaderDiscoveryOptions
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: LeaderDiscoveryOptions) {
    this.#options = options
  }

  /** Starts or stops discovery according to `isNeeded`. */
  check(): void {
    if (this.#isStopped || !this.#options.isNeeded()) this.#cancel()
    else if (this.#timer === undefined) this.#poll()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel()
  }

  #poll(): void {
    const { clock, intervalMs, contactSeeds } = this.#options
    contactSeeds()
    this.#timer = clock.setTimer(intervalMs, () => {
      this.#timer = undefined
      this.check()
    })
  }

  #cancel(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}
