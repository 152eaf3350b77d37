/** An idle client may use this much of its rate at once. */
const burstMs = 1_000
const sweepIntervalMs = 1_000

/**
 * Token buckets that can go into debt. A bucket is represented by the time at which it will be full
 * again (the generic cell rate algorithm), so a full one needs no state.
 */
export class TokenBuckets {
  readonly #maxBuckets: number
  readonly #buckets = new Map<string, { fullAtMs: number; rate: number }>()
  #nextSweepMs = 0

  constructor(maxBuckets: number) {
    this.#maxBuckets = maxBuckets
  }

  get size(): number {
    return this.#buckets.size
  }

  /** Whether the bucket exists or may be added. */
  hasRoomFor(key: string, nowMs: number): boolean {
    if (this.#buckets.size >= this.#maxBuckets && nowMs >= this.#nextSweepMs) this.#sweep(nowMs)
    return this.#buckets.size < this.#maxBuckets || this.#buckets.has(key)
  }

  /** Takes tokens from a bucket that refills at `rate` per second. Returns the ms of debt. */
  take(key: string, tokens: number, rate: number, nowMs: number): number {
    const bucket = this.#buckets.get(key) ?? { fullAtMs: nowMs, rate }
    // The missing tokens carry over when the rate changes.
    const missing = (Math.max(0, bucket.fullAtMs - nowMs) * bucket.rate) / 1_000 + tokens
    const refillMs = (missing * 1_000) / rate
    bucket.fullAtMs = nowMs + refillMs
    bucket.rate = rate
    this.#buckets.set(key, bucket)
    return Math.max(0, refillMs - burstMs)
  }

  #sweep(nowMs: number): void {
    this.#nextSweepMs = nowMs + sweepIntervalMs
    for (const [key, { fullAtMs }] of this.#buckets) {
      if (fullAtMs <= nowMs) this.#buckets.delete(key)
    }
  }
}
