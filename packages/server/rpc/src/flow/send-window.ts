/**
 * Limits the bytes between two brokers to what keeps their link busy. Anything more
 * would wait in socket buffers, where an urgent batch or a heartbeat cannot overtake it.
 *
 * Some frames ask for a *receipt*, in which the receiver reports when they arrived. The difference
 * from the time of sending is the frame's *delay*. It includes the unknown offset between the two
 * clocks, which cancels out against the *base delay*: that of a frame with none of this stream's
 * bytes ahead of it. The remainder is time in a queue. The window grows while that is below a
 * target, and shrinks while it is above, as in LEDBAT (RFC 6817). Round trips would not do, because
 * producers congest the way back to the leader, which is no reason to send less.
 *
 * Example: at 12.5 MB/s and a round trip of 2 ms, the target is 21 ms and the window 290 KB. A new
 * batch therefore waits for about 25 ms, however large a copy runs beside it.
 */

const minWindowBytes = 32 << 10
/** A window that starts smaller doubles in each round trip, up to this size or the first queue. */
const initialWindowBytes = 256 << 10
const maxWindowBytes = 16 << 20
/** A long link divides its window into more frames, so that each is a burst of about `burstMs`. */
const minFramesPerWindow = 4
const maxFramesPerWindow = 12
const burstMs = 10
/** A longer round trip is probably a pause of a process, which must not delay later frames. */
const maxPacedMs = 300
/** A receipt costs CPU time. Within its target, the window grows until they are this far apart. */
const receiptIntervalMs = 50
/** The target is half a round trip plus this time, so that jitter does not leave the link idle. */
const jitterMs = 20
/** The largest factor by which the window grows in one round trip. */
const maxGrowth = 3
/**
 * The weight of a window's receipts together. It shrinks more slowly, to ride out a lost packet.
 */
const growthWeight = 1
const shrinkWeight = 0.4
/**
 * A receipt that is this far above the target has the full weight. Receipts become rare when a link
 * slows down: at the usual weight, a window of 1 MB would block 1 Mbit/s for over a minute.
 */
const fullWeightExcessMs = 1_000
/** A measurement may idle the link for a round trip. These intervals keep that cost below 5%. */
const minMeasurementIntervalMs = 500
const roundTripsPerMeasurement = 20
/** After this many intervals, even a link whose window has not collapsed is measured. */
const maxIntervals = 5

interface PendingReceipt {
  readonly sentMs: number
  /** The bytes since the previous request for a receipt. 0 for a measurement. */
  readonly bytes: number
  readonly windowBytes: number
  /** Whether a larger window would have sent more, or needed fewer receipts. */
  readonly wasLimited: boolean
}

export class SendWindow {
  readonly #minBytes: number
  #windowBytes: number
  /** The largest window since the latest measurement. */
  #peakBytes: number
  #isStarting = true
  /** Oldest first. */
  readonly #pending: PendingReceipt[] = []
  #pendingBytes = 0
  /** When a frame last asked for a receipt, and the bytes sent since. */
  #requestedMs = Number.NEGATIVE_INFINITY
  #uncoveredBytes = 0
  #baseDelayMs = 0
  /** The shortest round trip since the latest measurement. */
  #roundTripMs = 0
  #measuredMs = Number.NEGATIVE_INFINITY
  /** When the frames so far would have been sent, at one window per round trip. */
  #pacedUntilMs = Number.NEGATIVE_INFINITY

  constructor({ minBytes = minWindowBytes, initialBytes = initialWindowBytes } = {}) {
    this.#minBytes = minBytes
    this.#windowBytes = initialBytes
    this.#peakBytes = initialBytes
  }

  /** When the next receipt was requested. */
  get oldestRequestMs(): number | undefined {
    return this.#pending[0]?.sentMs
  }

  /** The most bytes of one message in a frame. */
  get fragmentBytes(): number {
    return Math.ceil(this.#windowBytes / this.#framesPerWindow)
  }

  /** Whether a frame with records may be sent. If not, a receipt is on its way. */
  hasRoom(nowMs: number): boolean {
    if (this.#pending.length === 0) return true
    const hasCollapsed = this.#windowBytes <= Math.max(this.#peakBytes / 2, this.#minBytes)
    if (this.#intervalsSinceMeasurement(nowMs) >= (hasCollapsed ? 1 : maxIntervals)) return false
    return this.#pendingBytes < this.#windowBytes
  }

  /**
   * How long the next frame with records must wait, so that a window is spread over a round trip.
   *
   * After a lost packet or a measurement, the whole window becomes free at once. TCP would send it
   * in one burst, overflow a router whose queue is shorter than the round trip, and slow down.
   */
  pauseMs(nowMs: number): number {
    return Math.max(0, Math.ceil(this.#pacedUntilMs - burstMs - nowMs))
  }

  /** Whether the next frame, with `bytes` of records, asks for a receipt. */
  wantsReceipt(bytes: number): boolean {
    return bytes > 0 && this.#uncoveredBytes + bytes >= this.fragmentBytes
  }

  /**
   * Returns true if the caller must send a minimal frame that asks for a receipt.
   *
   * The base delay changes with other traffic. If consumers fill a router's queue with 100 ms
   * of packets, for example, an outdated target is out of reach, and the window would stay at its
   * minimum. `hasRoom` therefore lets the link drain after the window has collapsed. Otherwise it
   * does so rarely.
   */
  startMeasurement(nowMs: number): boolean {
    if (this.#pending.length > 0 || this.#intervalsSinceMeasurement(nowMs) < 1) return false
    this.#measuredMs = nowMs
    this.#peakBytes = this.#windowBytes
    this.#pending.push({ sentMs: nowMs, bytes: 0, windowBytes: 0, wasLimited: false })
    return true
  }

  /** Records a frame with `bytes` of records. `hasMore`: whether others were ready to be sent. */
  onSent(bytes: number, hasMore: boolean, nowMs: number): void {
    const wantsReceipt = this.wantsReceipt(bytes)
    const durationMs = (Math.min(this.#roundTripMs, maxPacedMs) * bytes) / this.#windowBytes
    this.#pacedUntilMs = Math.max(this.#pacedUntilMs, nowMs) + durationMs
    this.#uncoveredBytes += bytes
    if (!wantsReceipt) return
    const wasLimited = hasMore || nowMs - this.#requestedMs < receiptIntervalMs
    const sizes = { bytes: this.#uncoveredBytes, windowBytes: this.#windowBytes }
    this.#pending.push({ sentMs: nowMs, ...sizes, wasLimited })
    this.#requestedMs = nowMs
    this.#pendingBytes += this.#uncoveredBytes
    this.#uncoveredBytes = 0
  }

  /**
   * Returns the bytes that a receipt confirms, or undefined if none was requested. `arrivalMs` is
   * the receiver's monotonic time as a 32-bit integer, which wraps around.
   */
  onReceipt(arrivalMs: number, nowMs: number): number | undefined {
    const receipt = this.#pending.shift()
    if (receipt === undefined) return undefined
    const { sentMs, bytes, windowBytes, wasLimited } = receipt
    const roundTripMs = nowMs - sentMs
    const delayMs = (arrivalMs - sentMs) | 0
    if (bytes === 0 || ((delayMs - this.#baseDelayMs) | 0) < 0) this.#baseDelayMs = delayMs
    if (bytes === 0 || roundTripMs < this.#roundTripMs) this.#roundTripMs = roundTripMs
    const queuedMs = (delayMs - this.#baseDelayMs) | 0
    const unqueuedMs = Math.max(0, roundTripMs - queuedMs)
    const targetMs = unqueuedMs / 2 + jitterMs
    const factor = Math.min((unqueuedMs + targetMs) / roundTripMs, maxGrowth)
    this.#isStarting &&= queuedMs < jitterMs && this.#windowBytes < initialWindowBytes
    if (this.#isStarting) this.#windowBytes += bytes
    // An unused window does not grow (RFC 7661). The factor applies to the window that caused the
    // delay. Applied to the current one, it would repeat earlier corrections, and oscillate.
    else if (wasLimited || factor < 1) this.#moveToward(windowBytes * factor, queuedMs - targetMs)
    this.#pendingBytes -= bytes
    return bytes
  }

  get #framesPerWindow(): number {
    return Math.min(Math.max(this.#roundTripMs / burstMs, minFramesPerWindow), maxFramesPerWindow)
  }

  #moveToward(idealBytes: number, excessMs: number): void {
    const usualWeight =
      (idealBytes > this.#windowBytes ? growthWeight : shrinkWeight) / this.#framesPerWindow
    const weight = Math.min(Math.max(usualWeight, excessMs / fullWeightExcessMs), 1)
    const bytes = this.#windowBytes + weight * (idealBytes - this.#windowBytes)
    this.#windowBytes = Math.min(Math.max(bytes, this.#minBytes), maxWindowBytes)
    this.#peakBytes = Math.max(this.#peakBytes, this.#windowBytes)
  }

  #intervalsSinceMeasurement(nowMs: number): number {
    const intervalMs = this.#roundTripMs * roundTripsPerMeasurement
    return (nowMs - this.#measuredMs) / Math.max(minMeasurementIntervalMs, intervalMs)
  }
}
