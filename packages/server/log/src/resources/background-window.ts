/**
 * Decides how much background work a disk may have in flight. The device serves requests in arrival
 * order, so a journal write waits for all of it. The window is therefore what the disk transfers in
 * a few milliseconds. See decision record 0016.
 */

const minBytes = 64 << 10
const maxBytes = 8 << 20
/** With a window of this size, a default fetch is not split. */
const keepsUpBytes = 1 << 20
const minTargetMs = 4
/** A disk with a high latency, or few IOPS, spends a third of the target on the fixed cost. */
const latenciesPerTarget = 3
/** The fastest of this many probes has probably waited for nothing else. */
const latencySamples = 60
/** The throughput is averaged over this many targets, because readahead makes reads uneven. */
const targetsPerAverage = 16
/** Guarantees the background a fifth of a disk that the foreground saturates. */
const minShareOfForeground = 1 / 4

export class BackgroundWindow {
  /** The bytes of the durable foreground writes in flight. */
  foregroundBytes = 0
  readonly #latenciesMs: number[] = []
  #targetMs = minTargetMs
  /** A moving average of the bytes that complete in `targetMs`. */
  #bytesPerTarget = minBytes
  #wasUsed = false

  /** False until the disk's latency is known. Recovery, which delays no writes, runs before. */
  get isEnabled(): boolean {
    return this.#latenciesMs.length > 0
  }

  get sizeBytes(): number {
    if (!this.isEnabled) return maxBytes
    const shareBytes = this.foregroundBytes * minShareOfForeground
    return Math.floor(Math.min(Math.max(minBytes, shareBytes, this.#bytesPerTarget), maxBytes))
  }

  /**
   * How long the next operation stands back. A durable write takes several trips to the device, and
   * would otherwise wait for a full window on each.
   */
  get yieldMs(): number {
    return this.foregroundBytes > 0 && this.#bytesPerTarget < keepsUpBytes ? this.#targetMs : 0
  }

  /**
   * Records the duration of a probe's durable write.
   *
   * A window that was unused since the previous probe starts small again, like TCP's after an idle
   * period (RFC 5681 §4.1), because reads from the page cache may have inflated it. Shrinking it
   * after the first cold read would be too late: Linux enlarges a file's readahead to the size of
   * that read, and then keeps megabytes in the device's queue however small the later reads are.
   */
  recordLatency(latencyMs: number): void {
    if (this.#latenciesMs.push(latencyMs) > latencySamples) this.#latenciesMs.shift()
    this.#targetMs = Math.max(minTargetMs, latenciesPerTarget * Math.min(...this.#latenciesMs))
    if (!this.#wasUsed) this.#bytesPerTarget = (minBytes * this.#targetMs) / minTargetMs
    this.#wasUsed = false
  }

  /** Records time in which background work was in flight. */
  recordBusy(durationMs: number): void {
    this.#bytesPerTarget *= Math.exp(-durationMs / (targetsPerAverage * this.#targetMs))
  }

  recordCompleted(bytes: number): void {
    this.#wasUsed = true
    this.#bytesPerTarget = Math.min(this.#bytesPerTarget + bytes / targetsPerAverage, maxBytes)
  }
}
