/** Periodically connects to the configured seed addresses while no leader is known. */
import type { Clock, Timer } from '@naru/base'

/**
 * After the loss of a leader, discovery waits for this fraction of its interval, because new
 * connections would slow an election over the existing ones. If those are half-open, they are still
 * replaced before the second pre-vote, which follows after a quarter or more.
 */
const electionGraceFraction = 1 / 8

export interface LeaderDiscoveryOptions {
  readonly clock: Clock
  readonly intervalMs: number
  readonly isNeeded: () => boolean
  readonly contactSeeds: () => void
}

export class LeaderDiscovery {
  readonly #options: LeaderDiscoveryOptions
  #timer: Timer | undefined
  #isFirstCheck = true
  #isStopped = false

  constructor(options: LeaderDiscoveryOptions) {
    this.#options = options
  }

  /** Starts or stops discovery according to `isNeeded`. */
  check(): void {
    const { isNeeded, intervalMs } = this.#options
    const isStartup = this.#isFirstCheck
    this.#isFirstCheck = false
    if (this.#isStopped || !isNeeded()) this.#cancel()
    else if (this.#timer !== undefined) return
    else if (isStartup) this.#poll()
    else this.#pollAfter(intervalMs * electionGraceFraction)
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel()
  }

  #poll(): void {
    this.#options.contactSeeds()
    this.#pollAfter(this.#options.intervalMs)
  }

  #pollAfter(delayMs: number): void {
    this.#timer = this.#options.clock.setTimer(delayMs, () => {
      this.#timer = undefined
      if (this.#options.isNeeded()) this.#poll()
    })
  }

  #cancel(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}
