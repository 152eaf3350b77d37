/**
 * Decides the size of a disk's window for background work. The device serves requests in arrival
 * order, so a foreground write waits for all of them. The window is therefore what the disk
 * transfers in the *target* time: a few milliseconds, or more if its probes (disk-probe.ts) are
 * slow. See docs/internals/decisions/0016-background-io.md.
 */

const minBytes = 64 << 10
const maxBytes = 8 << 20
/** A disk with a window of this size serves a default fetch in one read, and need not yield. */
const keepsUpBytes = 1 << 20
const minTargetMs = 4
/**
 * The target is at least this many latencies, so that a slow disk spends most of it on transfers.
 */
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
   * How long the next background operation waits while a foreground write is in flight. Such a
   * write takes several trips to the device, and would otherwise wait for a full window on each.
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
