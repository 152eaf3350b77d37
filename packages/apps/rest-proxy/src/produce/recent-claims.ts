import type { Clock } from '@naru/base'
import { CallerLimit, HttpError, type ServiceConfig } from '@naru/service-kit'
import type { proxyKeys } from '../config.ts'

/** How long the brokers recognize a key. */
const retentionMs = 120_000
/** The claims of one period expire together. */
const periodMs = 5_000

interface Period {
  readonly endMs: number
  /** The principal of each key, by the key's producer id. */
  readonly owners: Map<bigint, string>
}

/**
 * Limits each user's share of the idempotency keys in one partition of the claims topic
 * (key-claims.ts). A broker remembers a bounded number of keys per partition, and forgets the
 * oldest. One user could otherwise push out the keys of another, whose retries would then write
 * duplicates.
 */
export class RecentClaims {
  readonly #limit: CallerLimit
  readonly #clock: Pick<Clock, 'monotonic'>
  /** Oldest first. */
  readonly #periods: Period[] = []

  constructor(config: ServiceConfig<typeof proxyKeys>, clock: Pick<Clock, 'monotonic'>) {
    this.#limit = new CallerLimit(config, 'max.idempotency.keys', 'recent idempotency keys')
    this.#clock = clock
  }

  /**
   * Throws an error with status 429 for a new key beyond the principal's share. A retry is always
   * admitted: delayed until the brokers forget its key, it would write its records again.
   */
  add(principal: string, producerId: bigint): void {
    const nowMs = this.#clock.monotonic()
    while ((this.#periods[0]?.endMs ?? Infinity) + retentionMs <= nowMs) {
      const { owners } = this.#periods.shift() as Period
      for (const owner of owners.values()) this.#limit.charge(owner, -1)
    }
    // A retry moves its key to the newest period, because the earlier attempts may have failed.
    const isRetry = this.#periods.some(({ owners }) => owners.delete(producerId))
    if (!isRetry) {
      if (!this.#limit.allows(principal)) throw new HttpError(429, this.#limit.explain(principal))
      this.#limit.charge(principal, 1)
    }
    if ((this.#periods.at(-1)?.endMs ?? -Infinity) <= nowMs)
      this.#periods.push({ endMs: nowMs + periodMs, owners: new Map() })
    this.#periods.at(-1)?.owners.set(producerId, principal)
  }
}
