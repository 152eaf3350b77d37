import type { Clock, Timer } from '@naru/base'
import { ByteQuota } from '@naru/replication'

/**
 * One broker's limit on the bytes that it copies to the store, or fetches from it (KIP-956). A
 * transfer cannot be split, so it is charged afterwards, and delays the next one by at most 11 s.
 */
export class RemoteQuota implements Disposable {
  readonly #clock: Clock
  readonly #bytes = new ByteQuota()
  readonly #waiters = new Set<() => void>()
  #pause: { readonly startMs: number; readonly timer: Timer } | undefined
  #pastPausesMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isThrottling(): boolean {
    return this.#pause !== undefined
  }

  /** The most that may be charged in advance. A larger refund could erase the debts of others. */
  get maxReservationBytes(): number {
    return this.#bytes.quantumBytes
  }

  /** The total time during which a transfer has waited. */
  get throttledMs(): number {
    const nowMs = this.#clock.monotonic()
    return this.#pastPausesMs + nowMs - (this.#pause?.startMs ?? nowMs)
  }

  /** Bytes per second, or Infinity. Also applies to the transfers that are waiting. */
  setRate(rate: number): void {
    this.#bytes.setRate(rate, this.#clock.monotonic())
    this.#resume()
  }

  /** Whether a transfer may start. If not, calls `retry` later, after those that waited first. */
  admit(retry: () => void): boolean {
    if (this.#pause === undefined) {
      const startMs = this.#clock.monotonic()
      const waitMs = this.#bytes.waitMs(startMs)
      if (waitMs === 0) return true
      this.#pause = { startMs, timer: this.#clock.setTimer(waitMs, () => this.#resume()) }
    }
    this.#waiters.add(retry)
    return false
  }

  /** A negative number is a refund. */
  spend(bytes: number): void {
    const nowMs = this.#clock.monotonic()
    this.#bytes.spend(bytes, nowMs)
    if (bytes < 0 && this.#bytes.waitMs(nowMs) === 0) this.#resume()
  }

  /** Abandons the transfers that are waiting. */
  [Symbol.dispose](): void {
    this.#pause?.timer.cancel()
  }

  #resume(): void {
    this.#pastPausesMs = this.throttledMs
    this.#pause?.timer.cancel()
    this.#pause = undefined
    const waiters = [...this.#waiters]
    this.#waiters.clear()
    for (const retry of waiters) retry()
  }
}
