/**
 * The timing of a capped volume. Reads and writes share a bandwidth and an IOPS budget, and are
 * served in arrival order. Each method queues a request, and returns its duration in ms.
 */
import type { Clock } from '@naru/base'
import type { SimulatedFile } from './simulated-file.ts'

export interface DeviceLimits {
  readonly bytesPerSecond: number
  readonly iops: number
  /** How far the kernel reads beyond a read that misses the page cache. Default: 0. */
  readonly readaheadBytes?: number
  /** A delay that each request has without occupying the device, like a network's. Default: 0. */
  readonly latencyMs?: number
}

/** A file stays in the page cache for this long after its last write. Reads are not retained. */
const cachedMs = 10_000

export class SimulatedDevice {
  limits: DeviceLimits
  readonly #clock: Pick<Clock, 'now'>
  readonly #readahead = new WeakMap<SimulatedFile, { from: number; to: number; readyMs: number }>()
  #idleAtMs = 0

  constructor(clock: Pick<Clock, 'now'>, limits: DeviceLimits) {
    this.#clock = clock
    this.limits = limits
  }

  transfer(bytes: number): number {
    const { bytesPerSecond, iops, latencyMs = 0 } = this.limits
    const nowMs = this.#clock.now()
    const serviceMs = 1_000 * Math.max(bytes / bytesPerSecond, 1 / iops)
    this.#idleAtMs = Math.max(this.#idleAtMs, nowMs) + serviceMs
    return this.#idleAtMs - nowMs + latencyMs
  }

  read(file: SimulatedFile, position: number, bytes: number): number {
    const nowMs = this.#clock.now()
    if (nowMs - file.modifiedMs < cachedMs) return 0
    const end = Math.min(position + bytes, file.sizeBytes)
    const ahead = this.#readahead.get(file)
    const isAhead = ahead !== undefined && ahead.from <= position && position < ahead.to
    if (isAhead && end <= ahead.to) return Math.max(0, ahead.readyMs - nowMs)
    const delayMs = this.transfer(end - (isAhead ? ahead.to : position))
    const to = Math.min(end + (this.limits.readaheadBytes ?? 0), file.sizeBytes)
    const readyMs = to > end ? nowMs + this.transfer(to - end) : nowMs
    this.#readahead.set(file, { from: end, to, readyMs })
    return delayMs
  }
}
