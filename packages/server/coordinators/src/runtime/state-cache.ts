import type { Clock } from '@naru/base'

/** The part of a coordinator that the cache controls. */
export interface CachedShard {
  /** Estimated memory. */
  readonly sizeBytes: number
  /** Moves idle state to disk until `targetBytes` remain, or nothing idle. Never rejects. */
  shrink(targetBytes: number): Promise<void>
}

export interface StateCacheOptions {
  /** Idle state leaves memory once the shards together hold more than this. */
  readonly capacityBytes: number
  shards(): readonly CachedShard[]
  readonly clock: Clock
}

const shrinkDelayMs = 250
/** Shrinking stops below the capacity, so that it is not needed again at once. */
const retainedShare = 0.9
/** From here on, requests that bring state into memory wait for the checkpoints. */
const throttledShare = 1.25

/** Divides the memory for idle state among a broker's coordinators of one type. */
export class StateCache {
  readonly #options: StateCacheOptions
  #shrinking: Promise<void> | undefined
  #isScheduled = false
  /** What the last shrinking left: state in use, or state that the store could not take. */
  #residueBytes = 0

  constructor(options: StateCacheOptions) {
    this.#options = options
  }

  get sizeBytes(): number {
    return this.#options.shards().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  }

  /** Whether a shard can take idle state in advance of a request, without evicting its own. */
  hasRoom(shard: CachedShard): boolean {
    const { capacityBytes, shards } = this.#options
    const targetBytes = capacityBytes * retainedShare
    return this.sizeBytes < targetBytes || shard.sizeBytes < targetBytes / shards().length
  }

  /** Called when a shard may have grown. */
  onUsed(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#options.clock.setTimer(shrinkDelayMs, () => {
      this.#isScheduled = false
      if (this.sizeBytes > this.#options.capacityBytes) void this.#shrink()
      else this.#residueBytes = 0
    })
  }

  /**
   * Returns a wait if state is arriving faster than it leaves. Without this backpressure, a burst
   * of idle state would reach the limit, at which requests fail.
   */
  throttle(): Promise<void> | undefined {
    const { capacityBytes } = this.#options
    const maxBytes =
      Math.max(capacityBytes, this.#residueBytes) + capacityBytes * (throttledShare - 1)
    return this.sizeBytes > maxBytes ? this.#shrink() : undefined
  }

  #shrink(): Promise<void> {
    this.#shrinking ??= this.#shrinkShards().finally(() => {
      this.#shrinking = undefined
    })
    return this.#shrinking
  }

  /** Begins with the smallest shards, so that the others get the room that those leave. */
  async #shrinkShards(): Promise<void> {
    const shards = this.#options.shards().toSorted((a, b) => a.sizeBytes - b.sizeBytes)
    let roomBytes = this.#options.capacityBytes * retainedShare
    this.#residueBytes = 0
    for (const [index, shard] of shards.entries()) {
      await shard.shrink(Math.max(0, roomBytes) / (shards.length - index))
      roomBytes -= shard.sizeBytes
      this.#residueBytes += shard.sizeBytes
    }
  }
}
