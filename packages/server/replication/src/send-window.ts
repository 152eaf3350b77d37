/**
 * Limits the bytes between a leader and a follower to what keeps their link busy. Anything more
 * would wait in socket buffers, where an urgent batch cannot overtake it.
 *
 * Some frames ask for a *receipt*, which the follower returns as soon as they arrive. The window
 * grows while receipts take less than a target time, and shrinks while they take more. It thus
 * settles at what the link carries in that time, as in TCP Vegas. The target is a little more than
 * the *base round trip*: that of a frame with none of this stream's bytes ahead of it.
 *
 * Example: at 12.5 MB/s and a base round trip of 4 ms, the target is 30 ms and the window 375 KB.
 * A new batch therefore waits for about 30 ms, however large a copy runs beside it.
 */

const minWindowBytes = 64 << 10
const initialWindowBytes = 256 << 10
const maxWindowBytes = 16 << 20
const receiptsPerWindow = 4
/** The target is `roundTripGain` base round trips plus `queueMs`. The surplus absorbs jitter. */
const roundTripGain = 1.25
const queueMs = 25
/** The largest factor by which the window grows in one round trip. */
const maxGrowth = 3
/** A measurement idles the link for a round trip. These intervals keep that cost below 2%. */
const minMeasurementIntervalMs = 1_000
const roundTripsPerMeasurement = 50

interface PendingReceipt {
  readonly sentMs: number
  /** The bytes since the previous request for a receipt. 0 for a measurement. */
  readonly bytes: number
  /** Whether a larger window would have been used. */
  readonly wasLimited: boolean
}

export class SendWindow {
  #windowBytes = initialWindowBytes
  /** Oldest first. */
  readonly #pending: PendingReceipt[] = []
  #pendingBytes = 0
  /** Sent since the last frame that asked for a receipt. */
  #uncoveredBytes = 0
  #baseRoundTripMs = 0
  #measuredMs = Number.NEGATIVE_INFINITY

  /** The most record bytes that one partition may put in a frame. */
  get fragmentBytes(): number {
    return Math.ceil(this.#windowBytes / receiptsPerWindow)
  }

  /** Whether a frame with records may be sent. If not, a receipt is on its way. */
  hasRoom(nowMs: number): boolean {
    if (this.#pending.length === 0) return true
    return this.#pendingBytes < this.#windowBytes && !this.#isMeasurementDue(nowMs)
  }

  /** Whether the next frame, with `bytes` of records, asks for a receipt. */
  wantsReceipt(bytes: number): boolean {
    return bytes > 0 && this.#uncoveredBytes + bytes >= this.fragmentBytes
  }

  /**
   * Returns true if the caller must send an empty frame that asks for a receipt.
   *
   * The base round trip changes with other traffic. If consumers fill a router's queue with 100 ms
   * of packets, for example, an outdated target is out of reach, and the window would stay at its
   * minimum. `hasRoom` therefore lets the link drain now and then, like ProbeRTT in BBR.
   */
  startMeasurement(nowMs: number): boolean {
    if (this.#pending.length > 0 || !this.#isMeasurementDue(nowMs)) return false
    this.#measuredMs = nowMs
    this.#pending.push({ sentMs: nowMs, bytes: 0, wasLimited: false })
    return true
  }

  /** Records a frame with `bytes` of records. `hasMore`: whether others were ready to be sent. */
  onSent(bytes: number, hasMore: boolean, nowMs: number): void {
    const wantsReceipt = this.wantsReceipt(bytes)
    this.#uncoveredBytes += bytes
    if (!wantsReceipt) return
    this.#pending.push({ sentMs: nowMs, bytes: this.#uncoveredBytes, wasLimited: hasMore })
    this.#pendingBytes += this.#uncoveredBytes
    this.#uncoveredBytes = 0
  }

  /** Returns the bytes that the receipt confirms, or undefined if none was requested. */
  onReceipt(nowMs: number): number | undefined {
    const receipt = this.#pending.shift()
    if (receipt === undefined) return undefined
    const { sentMs, bytes, wasLimited } = receipt
    const roundTripMs = nowMs - sentMs
    if (bytes === 0 || roundTripMs < this.#baseRoundTripMs) this.#baseRoundTripMs = roundTripMs
    const targetMs = this.#baseRoundTripMs * roundTripGain + queueMs
    // Each receipt scales its own part of the window. An unused window does not grow (RFC 7661).
    const factor = Math.min(targetMs / roundTripMs, wasLimited ? maxGrowth : 1)
    const windowBytes = this.#windowBytes + bytes * (factor - 1)
    this.#windowBytes = Math.min(Math.max(windowBytes, minWindowBytes), maxWindowBytes)
    this.#pendingBytes -= bytes
    return bytes
  }

  #isMeasurementDue(nowMs: number): boolean {
    const intervalMs = this.#baseRoundTripMs * roundTripsPerMeasurement
    return nowMs - this.#measuredMs >= Math.max(minMeasurementIntervalMs, intervalMs)
  }
}
