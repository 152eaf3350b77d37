/** A token bucket for bytes. It may be overdrawn, since batches cannot be split. */

/** Unused quota accumulates for at most this long. */
const burstMs = 1_000
/** Tokens are withheld until this much has accrued, limiting wakeups to ten per second. */
const quantumMs = 100
/** Caps the debt from an oversized batch. Matches Kafka's default quota window. */
const windowMs = 11_000

export class ByteQuota {
  /** Bytes per second, or Infinity if unlimited. */
  #rate = Number.POSITIVE_INFINITY
  /** The remaining allowance in bytes. Negative when overdrawn. */
  #tokens = 0
  #refilledAtMs = 0

  setRate(rate: number, nowMs: number): void {
    const wasLimited = this.#isLimited
    this.#refill(nowMs)
    // At rate 0 a replica would never catch up.
    this.#rate = Math.max(1, rate)
    this.#refilledAtMs = nowMs
    if (!this.#isLimited) return
    if (!wasLimited) this.#tokens = this.#bytesIn(burstMs)
    this.#tokens = this.#clamp(this.#tokens)
  }

  available(nowMs: number): number {
    if (!this.#isLimited) return Number.POSITIVE_INFINITY
    this.#refill(nowMs)
    return this.#tokens >= this.#bytesIn(quantumMs) ? Math.max(1, Math.floor(this.#tokens)) : 0
  }

  get quantumBytes(): number {
    return Math.floor(this.#bytesIn(quantumMs))
  }

  /** The delay until tokens are available. */
  waitMs(nowMs: number): number {
    if (!this.#isLimited) return 0
    this.#refill(nowMs)
    const missing = this.#bytesIn(quantumMs) - this.#tokens
    return missing <= 0 ? 0 : Math.ceil((missing / this.#rate) * 1_000)
  }

  /** Consumes tokens. A negative value refunds them. */
  spend(bytes: number, nowMs: number): void {
    if (!this.#isLimited) return
    this.#refill(nowMs)
    this.#tokens = this.#clamp(this.#tokens - bytes)
  }

  get #isLimited(): boolean {
    return this.#rate !== Number.POSITIVE_INFINITY
  }

  #refill(nowMs: number): void {
    if (this.#isLimited)
      this.#tokens = this.#clamp(this.#tokens + this.#bytesIn(nowMs - this.#refilledAtMs))
    this.#refilledAtMs = nowMs
  }

  #clamp(tokens: number): number {
    return Math.min(this.#bytesIn(burstMs), Math.max(-this.#bytesIn(windowMs), tokens))
  }

  #bytesIn(ms: number): number {
    return (this.#rate * ms) / 1_000
  }
}
