import type { Clock } from '@naru/base'

/** Half of the default election timeout. */
const targetDelayMs = 300
/** About TCP's initial window, which an idle connection cannot exceed anyway (RFC 6928). */
const minBytes = 16 << 10
const maxBytes = 4 << 20

interface Sample {
  readonly atMs: number
  readonly deliveredBytes: number
}

/**
 * Limits the bytes that a link has sent without a receipt to those that it delivered in the last
 * `targetDelayMs`, plus `minBytes`. Bytes in a socket cannot be overtaken, so this is how long
 * a heartbeat waits, at any bandwidth. On a fast link, the window doubles with each round trip.
 *
 * Receipts that have waited behind a transfer in the other direction arrive in a burst, which would
 * pass for a fast link. The rate over the latest whole round trip therefore caps the window.
 */
export class TransferWindow {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #receipts: Sample[] = []
  /** The sends without a receipt. `endBytes` is `sentBytes` after each. */
  readonly #sends: (Sample & { readonly endBytes: number })[] = []
  #bytesPerMs = 0
  #sentBytes = 0
  #deliveredBytes = 0
  #settledBytes = 0

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  get sentBytes(): number {
    return this.#sentBytes
  }

  get deliveredBytes(): number {
    return this.#deliveredBytes
  }

  /** The bytes that were delivered more than `targetDelayMs` ago. */
  get settledBytes(): number {
    const cutoffMs = this.#clock.monotonic() - targetDelayMs
    while (this.#receipts[0] !== undefined && this.#receipts[0].atMs < cutoffMs) {
      this.#settledBytes = this.#receipts[0].deliveredBytes
      this.#receipts.shift()
    }
    return this.#settledBytes
  }

  get sizeBytes(): number {
    const recentBytes = this.#deliveredBytes - this.settledBytes
    return minBytes + Math.min(maxBytes, recentBytes, this.#bytesPerMs * targetDelayMs)
  }

  get hasRoom(): boolean {
    return this.#sentBytes - this.#deliveredBytes < this.sizeBytes
  }

  onSent(bytes: number): void {
    this.#sentBytes += bytes
    this.#sends.push({ ...this.#sample(), endBytes: this.#sentBytes })
  }

  onReceipt(bytes: number): void {
    if (this.#deliveredBytes === this.#sentBytes) return
    this.#deliveredBytes = Math.min(this.#sentBytes, this.#deliveredBytes + bytes)
    const now = this.#sample()
    this.#receipts.push(now)
    while (this.#sends[0] !== undefined && this.#sends[0].endBytes <= now.deliveredBytes) {
      const { atMs, deliveredBytes } = this.#sends[0]
      this.#bytesPerMs = (now.deliveredBytes - deliveredBytes) / Math.max(1, now.atMs - atMs)
      this.#sends.shift()
    }
  }

  #sample(): Sample {
    return { atMs: this.#clock.monotonic(), deliveredBytes: this.#deliveredBytes }
  }
}
