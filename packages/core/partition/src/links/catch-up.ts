/**
 * Paces the producers of the partitions that one follower broker is catching up on.
 *
 * Without it, producers that saturate a leader take as much bandwidth for an in-sync follower as
 * TCP leaves for the copy. The logs then grow as fast as they are copied, and the catch-up never
 * ends. Three copied bytes therefore earn the *credit* for two new ones, as in a token bucket.
 *
 * Example: a leader can send 10 MB/s, so producers write 5 MB/s for two followers. While one of
 * them catches up, they write 4 MB/s. That follower receives 6 MB/s, and gains 2 MB/s.
 */

const creditPerCopiedByte = 2 / 3
/** A copy is urgent unless it is this many times faster than the writes. */
const urgencyFactor = 8

export class CatchUp {
  /** When a batch last had to wait for credit. */
  lastWaitMs = Number.NEGATIVE_INFINITY
  readonly #burstBytes: number
  readonly #memoryMs: number
  #creditBytes: number
  /** As of `#earnedMs`. The sum decays exponentially over `#memoryMs`. */
  #earnedBytes = 0
  #earnedMs = 0
  /** How much more must be copied to outpace the writes so far. */
  #urgentBytes = 0

  constructor(burstBytes: number, memoryMs: number) {
    this.#burstBytes = burstBytes
    this.#creditBytes = burstBytes
    this.#memoryMs = memoryMs
  }

  /** The bytes per millisecond that the copy allows producers. */
  speed(nowMs: number): number {
    return (
      (this.#earnedBytes * Math.exp((this.#earnedMs - nowMs) / this.#memoryMs)) / this.#memoryMs
    )
  }

  /** Whether the copy needs more of its link, because its partitions grow quickly. */
  get isUrgent(): boolean {
    return this.#urgentBytes > 0
  }

  /** Whether the credit suffices for a batch. One above `burstBytes` leaves a debt. */
  allows(bytes = this.#burstBytes): boolean {
    return this.#creditBytes >= Math.min(bytes, this.#burstBytes)
  }

  /** A batch that did not wait for credit adds no debt, which would stop producers later. */
  charge(bytes: number): void {
    this.#creditBytes = Math.max(this.#creditBytes, Math.min(bytes, this.#burstBytes)) - bytes
    this.#urgentBytes = Math.min(this.#urgentBytes, urgencyFactor * this.#burstBytes)
    this.#urgentBytes += urgencyFactor * bytes
  }

  onCopied(bytes: number, nowMs: number): void {
    const earned = bytes * creditPerCopiedByte
    this.#earnedBytes = this.speed(nowMs) * this.#memoryMs + earned
    this.#earnedMs = nowMs
    this.#creditBytes = Math.min(this.#creditBytes + earned, this.#burstBytes + this.#earnedBytes)
    this.#urgentBytes = Math.max(0, this.#urgentBytes - bytes)
  }
}
