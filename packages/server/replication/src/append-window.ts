/**
 * Flow control between producers and followers (rule D18).
 *
 * Produce requests are pipelined, so waiting for acks=all does not pace a producer: one connection
 * can put the leader further ahead than slow followers replicate in `replica.lag.time.max.ms`. The
 * window limits uncommitted bytes to what was committed in a fraction of that time. A stuck
 * follower is still behind by a window, and leaves the ISR as usual.
 *
 * Rule D18 is in docs/internals/REPLICATION.md.
 */
import { assert, type Clock } from '@naru/base'

const minWindowBytes = 1 << 20
/** Bounds the backlog if followers suddenly slow down. Twice what a follower may have in flight. */
const maxWindowBytes = 8 << 20
/** Lag is sampled, and reads up to twice the replication delay. The rest is margin. */
const lagShare = 1 / 8
/** Small batches are tracked together, up to this size. */
const rangeBytes = 64 << 10

export class AppendWindow {
  readonly #clock: Clock
  readonly #targetDelayMs: number
  /** Oldest first. */
  readonly #uncommitted: { endOffset: bigint; bytes: number }[] = []
  #uncommittedBytes = 0
  /**
   * An exponentially decaying sum: the commit rate times the target delay, as of `#committedMs`.
   */
  #committedBytes = 0
  #committedMs = 0
  #wake: (() => void) | undefined

  /** `maxLagMs`: `replica.lag.time.max.ms`. */
  constructor(clock: Clock, maxLagMs: number) {
    this.#clock = clock
    this.#targetDelayMs = maxLagMs * lagShare
  }

  get isFull(): boolean {
    if (this.#uncommittedBytes < minWindowBytes) return false
    return this.#uncommittedBytes >= Math.min(this.#recentlyCommittedBytes, maxWindowBytes)
  }

  /** Resolves when the window has capacity again, at the timeout, or on `wake`. */
  async wait(timeoutMs: number): Promise<void> {
    assert(this.#wake === undefined, 'Appends to a partition must wait one at a time')
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#clock.setTimer(timeoutMs, resolve)
    this.#wake = resolve
    await promise
    this.#wake = undefined
    timer.cancel()
  }

  /** Ends the current wait even if the window is still full. */
  wake(): void {
    this.#wake?.()
  }

  onAppend(endOffset: bigint, bytes: number): void {
    this.#uncommittedBytes += bytes
    const last = this.#uncommitted.at(-1)
    if (last === undefined || last.bytes >= rangeBytes) this.#uncommitted.push({ endOffset, bytes })
    else {
      last.endOffset = endOffset
      last.bytes += bytes
    }
  }

  onCommit(highWatermark: bigint): void {
    this.#committedBytes = this.#recentlyCommittedBytes
    this.#committedMs = this.#clock.monotonic()
    let count = 0
    for (const { endOffset, bytes } of this.#uncommitted) {
      if (endOffset > highWatermark) break
      this.#uncommittedBytes -= bytes
      this.#committedBytes += bytes
      count++
    }
    this.#uncommitted.splice(0, count)
    if (!this.isFull) this.wake()
  }

  get #recentlyCommittedBytes(): number {
    const ageMs = this.#clock.monotonic() - this.#committedMs
    return this.#committedBytes * Math.exp(-ageMs / this.#targetDelayMs)
  }
}
