const measureIntervalMs = 1_000
/** Larger growth may use only part of the quota, which leaves room for ordinary groups. */
const ordinaryBytes = 256 << 10
const largeShare = 3 / 4

/**
 * Bounds the group state of a broker (`naru.group.state.max.bytes`). Admitted growth is added up
 * between measurements, so that the many ways in which state shrinks need no accounting.
 */
export class StateQuota {
  readonly #maxBytes: number
  readonly #measure: () => number
  readonly #onExceeded: (usedBytes: number) => void
  #measuredBytes = 0
  #measuredAtMs = Number.NEGATIVE_INFINITY
  #admittedBytes = 0
  #isReported = false

  /** `onExceeded` is called at most once per measurement. */
  constructor(maxBytes: number, measure: () => number, onExceeded: (usedBytes: number) => void) {
    this.#maxBytes = maxBytes
    this.#measure = measure
    this.#onExceeded = onExceeded
  }

  /** Whether the state may grow by `bytes`. A request that adds nothing is always admitted. */
  admit(bytes: number, nowMs: number): boolean {
    if (bytes <= 0) return true
    if (
      nowMs >= this.#measuredAtMs + measureIntervalMs ||
      this.#admittedBytes > this.#maxBytes / 8
    ) {
      this.#measuredBytes = this.#measure()
      this.#measuredAtMs = nowMs
      this.#admittedBytes = 0
      this.#isReported = false
    }
    const usedBytes = this.#measuredBytes + this.#admittedBytes
    if (usedBytes + bytes <= this.#maxBytes * (bytes > ordinaryBytes ? largeShare : 1)) {
      this.#admittedBytes += bytes
      return true
    }
    if (!this.#isReported) this.#onExceeded(usedBytes)
    this.#isReported = true
    return false
  }
}
