/**
 * Limits the memory that coordinators spend on idle state, such as groups without members.
 *
 * A shard *shrinks* by dropping idle state that its checkpoint on disk already has. An open
 * transaction or a full disk can stall the checkpoint, and the idle state written since is then
 * *pinned* in memory. See rule K6 in docs/internals/decisions/0014-checkpoint-coordinator-state.md.
 */
import type { Clock } from '@naru/base'

/** The part of a coordinator that the cache controls. */
export interface CachedShard {
  /** Estimated memory. */
  readonly sizeBytes: number
  /**
   * Moves idle state to disk until `targetBytes` remain, or nothing idle. If that fails, resolves
   * with the idle bytes that a stalled checkpoint pins, and otherwise with 0. Never rejects.
   */
  shrink(targetBytes: number): Promise<number>
}

export interface StateCacheOptions {
  /** Idle state leaves memory once the shards together hold more than this. */
  readonly capacityBytes: number
  /** The idle state that stalled checkpoints may pin before their shards stop admitting ids. */
  readonly maxPinnedBytes: number
  shards(): readonly CachedShard[]
  readonly clock: Clock
}

const shrinkDelayMs = 250
/** Shrinking stops below the capacity, so that it is not needed again at once. */
const retainedShare = 0.9
/** Above this multiple of the capacity, requests that bring state into memory must wait. */
const throttledShare = 1.25

/** Divides the memory for idle state among a broker's coordinators of one type. */
export class StateCache {
  readonly #options: StateCacheOptions
  #shrinking: Promise<void> | undefined
  #isScheduled = false
  /** What the last shrinking left: state in use, or state that the store could not take. */
  #residueBytes = 0
  /** The shards that pinned too much at the last shrinking. */
  #blocked: readonly CachedShard[] = []

  constructor(options: StateCacheOptions) {
    this.#options = options
  }

  get sizeBytes(): number {
    return this.#options.shards().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  }

  /** Whether `throttle` would return a wait. */
  get isThrottling(): boolean {
    const { capacityBytes } = this.#options
    const maxBytes =
      Math.max(capacityBytes, this.#residueBytes) + capacityBytes * (throttledShare - 1)
    return this.sizeBytes > maxBytes
  }

  /** Whether a shard can take idle state in advance of a request, without evicting its own. */
  hasRoom(shard: CachedShard): boolean {
    const { capacityBytes, shards } = this.#options
    const targetBytes = capacityBytes * retainedShare
    return this.sizeBytes < targetBytes || shard.sizeBytes < targetBytes / shards().length
  }

  /**
   * Whether a shard may bring another id into memory (rule K6). Pinned state would otherwise grow
   * to the limit, and lock out the clients of all shards.
   */
  admits(shard: CachedShard): boolean {
    if (!this.#blocked.includes(shard)) return true
    // The shard's checkpoint may be able to advance by now.
    this.onUsed()
    return false
  }

  /** Called when a shard may have grown. */
  onUsed(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#options.clock.setTimer(shrinkDelayMs, () => {
      this.#isScheduled = false
      const isFull = this.sizeBytes > this.#options.capacityBytes
      if (isFull || this.#blocked.length > 0) void this.#shrink()
      else this.#residueBytes = 0
    })
  }

  /**
   * Returns a wait if state is arriving faster than it leaves. Without this backpressure, a burst
   * of idle state would reach the limit, at which requests fail.
   */
  throttle(): Promise<void> | undefined {
    return this.isThrottling ? this.#shrink() : undefined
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
    const pinned = new Map<CachedShard, number>()
    this.#residueBytes = 0
    for (const [index, shard] of shards.entries()) {
      pinned.set(shard, await shard.shrink(Math.max(0, roomBytes) / (shards.length - index)))
      roomBytes -= shard.sizeBytes
      this.#residueBytes += shard.sizeBytes
    }
    this.#blocked = shardsOverShare(pinned, this.#options.maxPinnedBytes)
  }
}

/** A shard may exceed its equal share of `maxBytes` as long as the total stays within it. */
function shardsOverShare(
  bytesByShard: ReadonlyMap<CachedShard, number>,
  maxBytes: number,
): CachedShard[] {
  if (bytesByShard.values().reduce((sum, bytes) => sum + bytes, 0) <= maxBytes) return []
  const shareBytes = maxBytes / bytesByShard.size
  return [...bytesByShard].flatMap(([shard, bytes]) => (bytes > shareBytes ? shard : []))
}
