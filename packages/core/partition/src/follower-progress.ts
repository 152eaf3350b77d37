import type { NodeId } from '@naru/model'

/** A replica's log end offset and durable offset. */
export interface ReplicaOffsets {
  readonly logEndOffset: bigint
  readonly flushedOffset: bigint
}

/** The end of the leader's log. */
export interface LeaderEnd {
  readonly offset: bigint
  /** Whether followers must flush up to the offset to count as caught up. */
  readonly isFlushed: boolean
}

/**
 * A follower's progress within one subscription, during which its log is a prefix of the leader's.
 * Offsets from earlier subscriptions are ignored.
 */
export class FollowerProgress {
  readonly nodeId: NodeId
  /** Broker epoch of the subscribing incarnation (KIP-903). */
  readonly brokerEpoch: bigint
  /** The follower's log start offset when it subscribed. Undefined if it serves no consumers. */
  readonly logStartOffset: bigint | undefined
  /** The last acknowledged log start offset. Undefined for an older broker, which reports none. */
  durableStartOffset: bigint | undefined = 0n
  /** The end of the batches that have been sent completely. */
  sentOffset = 0n
  /** Whether a replication throttle of the leader or the follower applies. */
  isThrottled = false
  #logEndOffset: bigint
  #flushedOffset: bigint
  /** The last time the follower was caught up with the leader's log end offset. */
  #caughtUpMs: number
  /** A sampled leader end offset that the follower has yet to reach. */
  #sample: { readonly offset: bigint; readonly atMs: number }
  #hasEnded = false

  constructor(options: {
    nodeId: NodeId
    brokerEpoch: bigint
    logStartOffset: bigint | undefined
    offsets: ReplicaOffsets
    caughtUpMs: number
    leaderEnd: LeaderEnd
    nowMs: number
  }) {
    this.nodeId = options.nodeId
    this.brokerEpoch = options.brokerEpoch
    this.logStartOffset = options.logStartOffset
    this.#logEndOffset = options.offsets.logEndOffset
    this.#flushedOffset = options.offsets.flushedOffset
    this.#caughtUpMs = options.caughtUpMs
    this.#sample = { offset: options.leaderEnd.offset, atMs: options.nowMs }
    this.#updateCaughtUp(options.leaderEnd, options.nowMs)
  }

  get caughtUpMs(): number {
    return this.#caughtUpMs
  }

  /** Whether the stream has closed. Offsets already acknowledged remain valid. */
  get hasEnded(): boolean {
    return this.#hasEnded
  }

  get logEndOffset(): bigint {
    return this.#logEndOffset
  }

  get flushedOffset(): bigint {
    return this.#flushedOffset
  }

  /** The offset that counts toward the high watermark. */
  offset(isFlushed: boolean): bigint {
    return isFlushed ? this.#flushedOffset : this.#logEndOffset
  }

  markEnded(): void {
    this.#hasEnded = true
  }

  update(offsets: ReplicaOffsets, leaderEnd: LeaderEnd, nowMs: number): void {
    this.#logEndOffset = offsets.logEndOffset
    this.#flushedOffset = offsets.flushedOffset
    this.#updateCaughtUp(leaderEnd, nowMs)
  }

  /**
   * A caught-up follower sends no acknowledgements, so lag is measured from when it is first
   * observed.
   */
  observe(leaderEnd: LeaderEnd, nowMs: number): void {
    if (this.offset(leaderEnd.isFlushed) < this.#sample.offset) return
    this.#caughtUpMs = nowMs
    this.#sample = { offset: leaderEnd.offset, atMs: nowMs }
  }

  /** Whether the follower has been behind for longer than `replica.lag.time.max.ms`. */
  isLagging(leaderEnd: LeaderEnd, nowMs: number, maxLagMs: number): boolean {
    const isBehind = this.offset(leaderEnd.isFlushed) < leaderEnd.offset
    return isBehind && nowMs - this.#caughtUpMs > maxLagMs
  }

  #updateCaughtUp(leaderEnd: LeaderEnd, nowMs: number): void {
    const offset = this.offset(leaderEnd.isFlushed)
    if (offset >= leaderEnd.offset) this.#caughtUpMs = nowMs
    if (offset < this.#sample.offset) return
    if (this.#sample.atMs > this.#caughtUpMs) this.#caughtUpMs = this.#sample.atMs
    this.#sample = { offset: leaderEnd.offset, atMs: nowMs }
  }
}
