/** Kafka's default limit for the record of a group. Up to this size, every rewrite is allowed. */
const freeBytes = 1 << 20
const bytesPerMs = (8 << 20) / 1_000
const burstMs = 5_000

/**
 * Limits how often a large group is stored again between rebalances. Each restart of a static
 * member rewrites the whole group, so a deployment would queue members times its size for the disk.
 */
export class RewriteBudget {
  /** When the rewrites so far are paid for. */
  #paidAtMs = Number.NEGATIVE_INFINITY

  /** Whether a record of this size may be written. If so, it is charged. */
  take(bytes: number, nowMs: number): boolean {
    if (bytes <= freeBytes) return true
    if (this.#paidAtMs > nowMs + burstMs) return false
    this.#paidAtMs = Math.max(this.#paidAtMs, nowMs) + bytes / bytesPerMs
    return true
  }
}
