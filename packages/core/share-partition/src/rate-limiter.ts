/** One reservation covers at most this much time at the group's rate, which prevents bursts. */
const maxReservationMs = 100

export interface Reservation {
  /** The records that may be delivered, at least 1. */
  readonly count: number
  /** How long the caller must wait before it delivers them. */
  readonly waitMs: number
}

/**
 * Divides the `naru.share.max.records.per.second` of share groups among their partitions, whose
 * leaders *reserve* records before they deliver them. A reservation occupies `count / rate`
 * seconds, and begins when the previous one ends (the generic cell rate algorithm). Nothing is
 * stored, so a failover of the coordinator can let one extra reservation through.
 */
export class RateLimiter {
  /** For each group, the time at which its last reservation ends. */
  readonly #groups = new Map<string, { readonly rate: number; readonly freeAtMs: number }>()

  reserve(request: { groupId: string; rate: number; count: number }, nowMs: number): Reservation {
    const { groupId, rate } = request
    const previous = this.#groups.get(groupId)
    this.#groups.delete(groupId)
    this.#forgetIdle(nowMs)
    // A new rate starts now, because reservations at a much lower rate may reach far ahead.
    const startMs = previous?.rate === rate ? Math.max(previous.freeAtMs, nowMs) : nowMs
    const count = Math.max(1, Math.min(request.count, Math.floor((rate * maxReservationMs) / 1000)))
    this.#groups.set(groupId, { rate, freeAtMs: startMs + (1000 * count) / rate })
    return { count, waitMs: startMs - nowMs }
  }

  /** Checks two groups for each one that is added, and moves those in use to the end. */
  #forgetIdle(nowMs: number): void {
    for (const [groupId, entry] of [...this.#groups.entries().take(2)]) {
      this.#groups.delete(groupId)
      if (entry.freeAtMs > nowMs) this.#groups.set(groupId, entry)
    }
  }
}
