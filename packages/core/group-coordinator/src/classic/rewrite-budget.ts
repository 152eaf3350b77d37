/** Kafka's default limit for the record of a group. Up to this size, every rewrite is allowed. */
const freeBytes = 1 << 20
const bytesPerMs = (8 << 20) / 1_000
const burstMs = 5_000

/**
 * Limits the rate at which a large classic group is stored again between rebalances. The group is
 * one record, which each restart of a static member rewrites. A rolling restart of 1,000 members
 * would otherwise queue 1,000 copies of that record for the disk.
 */
export class RewriteBudget {
  /** The time at which the rewrites so far would be complete, at `bytesPerMs`. */
  #paidAtMs = Number.NEGATIVE_INFINITY

  /** Whether a record of this size may be written. If so, it is charged. */
  take(bytes: number, nowMs: number): boolean {
    if (bytes <= freeBytes) return true
    if (this.#paidAtMs > nowMs + burstMs) return false
    this.#paidAtMs = Math.max(this.#paidAtMs, nowMs) + bytes / bytesPerMs
    return true
  }
}
