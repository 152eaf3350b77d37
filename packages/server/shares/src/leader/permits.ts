import { type Clock, sleep } from '@naru/base'
import { isError, type Result } from '@naru/model'
import type { Reservation } from '@naru/share-partition'

/**
 * Unused permits expire. Otherwise every partition of an idle group would keep some, and together
 * they would exceed the rate when records arrive.
 */
const minValidityMs = 1_000
const retryMs = 100

export interface PermitsOptions {
  readonly clock: Clock
  readonly signal: AbortSignal
  /** Asks the group's share coordinator. */
  readonly reserve: (request: { rate: number; count: number }) => Promise<Result<Reservation>>
  readonly onChanged: () => void
  readonly onException: (error: unknown) => void
}

/**
 * Applies `naru.share.max.records.per.second` to one share-partition. A *permit* allows the
 * delivery of one record. The limit covers the whole group, whose partitions have different
 * leaders, so each leader reserves a few permits at a time from the group's share coordinator.
 */
export class Permits {
  readonly #options: PermitsOptions
  #rate = Number.POSITIVE_INFINITY
  #count = 0
  /** The used part of the last reservation. */
  #usedCount = 0
  #validUntilMs = 0
  #reservation: AbortController | undefined

  constructor(options: PermitsOptions) {
    this.#options = options
    options.signal.addEventListener('abort', () => this.#reservation?.abort())
  }

  /**
   * Returns the number of valid permits. If there are none, requests up to `wanted` in the
   * background, and calls `onChanged` once the request has ended.
   */
  available(rate: number, wanted: number): number {
    if (rate !== this.#rate) {
      this.#rate = rate
      this.#count = 0
      this.#reservation?.abort()
      this.#reservation = undefined
    }
    if (rate === Number.POSITIVE_INFINITY) return rate
    if (this.#count > 0 && this.#options.clock.monotonic() < this.#validUntilMs) return this.#count
    if (this.#reservation === undefined && wanted > 0)
      this.#reserve(rate, wanted).catch(this.#options.onException)
    return 0
  }

  use(count: number): void {
    this.#count -= count
    this.#usedCount += count
  }

  async #reserve(rate: number, wanted: number): Promise<void> {
    const { clock, reserve, onChanged } = this.#options
    this.#reservation = new AbortController()
    const { signal } = this.#reservation
    // Unused permits still count against the group's rate, so ask for at most twice as many as were
    // used of the last reservation.
    const count = Math.min(wanted, Math.max(1, 2 * this.#usedCount))
    this.#usedCount = 0
    const result = await reserve({ rate, count })
    await sleep(clock, isError(result) ? retryMs : Math.ceil(result.waitMs), signal)
    if (signal.aborted) return
    this.#reservation = undefined
    this.#count = isError(result) ? 0 : result.count
    this.#validUntilMs = clock.monotonic() + Math.max(minValidityMs, 1_000 / rate)
    onChanged()
  }
}
