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

export class CatchUp {
  /** When a batch last had to wait for credit. */
  lastWaitMs = Number.NEGATIVE_INFINITY
  readonly #burstBytes: number
  readonly #memoryMs: number
  #creditBytes: number
  /** As of `#updatedMs`. The sums decay exponentially over `#memoryMs`. */
  #earnedBytes = 0
  #spentBytes = 0
  #updatedMs = 0

  constructor(burstBytes: number, memoryMs: number) {
    this.#burstBytes = burstBytes
    this.#creditBytes = burstBytes
    this.#memoryMs = memoryMs
  }

  /** The bytes per millisecond that the copy allows producers. */
  speed(nowMs: number): number {
    this.#decay(nowMs)
    return this.#earnedBytes / this.#memoryMs
  }

  /** Whether producers use a third of their credit, so that the copy needs more of its link. */
  get isUrgent(): boolean {
    return !this.allows() || 3 * this.#spentBytes > this.#earnedBytes
  }

  /** Whether the credit suffices for a batch. One above `burstBytes` leaves a debt. */
  allows(bytes = this.#burstBytes): boolean {
    return this.#creditBytes >= Math.min(bytes, this.#burstBytes)
  }

  /** A batch that did not wait for credit adds no debt, which would stop producers later. */
  charge(bytes: number, nowMs: number): void {
    this.#decay(nowMs)
    this.#spentBytes += bytes
    this.#creditBytes = Math.max(this.#creditBytes, Math.min(bytes, this.#burstBytes)) - bytes
  }

  onCopied(bytes: number, nowMs: number): void {
    this.#decay(nowMs)
    const earned = bytes * creditPerCopiedByte
    this.#earnedBytes += earned
    this.#creditBytes = Math.min(this.#creditBytes + earned, this.#burstBytes + this.#earnedBytes)
  }

  #decay(nowMs: number): void {
    const weight = Math.exp((this.#updatedMs - nowMs) / this.#memoryMs)
    this.#updatedMs = nowMs
    this.#earnedBytes *= weight
    this.#spentBytes *= weight
  }
}
