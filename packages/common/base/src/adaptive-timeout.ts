/** Observations expire after this long, so the timeout returns to its minimum after a load peak. */
const windowMs = 60_000
/** One or two delays are incidents. Only this many within the window raise the timeout. */
const minDelays = 3
/** The timeout is this multiple of the recurring delay. */
const headroom = 2

/**
 * The timeout of a failure detector, raised while a live peer is repeatedly late (Chandra and
 * Toueg, "Unreliable Failure Detectors for Reliable Distributed Systems", §9.1). A peer that has
 * died sends nothing more, so real failures do not raise it.
 */
export class AdaptiveTimeout {
  readonly #minMs: number
  readonly #maxMs: number
  /** Each is longer than `minMs / headroom`, which bounds their number. */
  #delays: { readonly durationMs: number; readonly atMs: number }[] = []
  #timeoutMs: number

  constructor({ minMs, maxMs }: { readonly minMs: number; readonly maxMs: number }) {
    this.#minMs = minMs
    this.#maxMs = maxMs
    this.#timeoutMs = minMs
  }

  /** The timeout as of the last heartbeat. */
  get timeoutMs(): number {
    return this.#timeoutMs
  }

  /**
   * Records a heartbeat that arrived `intervalMs` after the previous one. An interval above the
   * maximum is an outage that no timeout would have covered, and is ignored.
   */
  recordHeartbeat(intervalMs: number, nowMs: number): void {
    const isDelay = headroom * intervalMs > this.#minMs && intervalMs <= this.#maxMs
    if (isDelay) this.#delays.push({ durationMs: intervalMs, atMs: nowMs })
    if (this.#delays.length === 0) return
    this.#delays = this.#delays.filter(({ atMs }) => nowMs - atMs < windowMs)
    const longestFirst = this.#delays.map(({ durationMs }) => durationMs).sort((a, b) => b - a)
    const wantedMs = Math.ceil(headroom * (longestFirst[minDelays - 1] ?? 0))
    this.#timeoutMs = Math.min(this.#maxMs, Math.max(this.#minMs, wantedMs))
  }
}
