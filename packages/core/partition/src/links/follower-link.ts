/**
 * Measures how fast one follower broker replicates from this broker, and derives how many more
 * bytes producers may append for it.
 *
 * The *backlog* is the `acks=all` bytes, over all partitions, that have been admitted and that the
 * follower has yet to acknowledge. The *budget* is what the follower has acknowledged in about the
 * last `targetDelayMs`. A backlog within the budget thus takes about that long to replicate, on any
 * network and disk. If it takes less, the budget grows.
 *
 * Example: the link carries 6 MB/s, so the budget is 6 MB. A bulk load fills it, and then waits
 * until 3 MB remain. Meanwhile a second topic may have a backlog of 1.5 MB, and does not wait.
 */
import { assert } from '@naru/base'
import type { TopicId } from '@naru/model'
import { CatchUp } from './catch-up.ts'

/** The budget of a new or idle link. */
const minBudgetBytes = 1 << 20
/** Bounds the backlog of a fast link that suddenly slows down. */
const maxBudgetBytes = 32 << 20
/** The time for a smaller backlog shows a link's latency, and not its speed. */
const minBusyBytes = 64 << 10
/** A link with a backlog is *stalled* after this long without a receipt or an acknowledgement. */
const stallMs = 500
/** A retransmission timeout of at least 200 ms, and the round trips through a full queue. */
const lateReceiptMs = 300

export class FollowerLink {
  readonly catchUp: CatchUp
  lastReceiptMs = Number.NEGATIVE_INFINITY
  /** When the last two late receipts arrived, oldest first. */
  lateReceiptsMs: readonly [number, number] = [this.lastReceiptMs, this.lastReceiptMs]
  readonly #targetDelayMs: number
  #backlogBytes = 0
  #backlogByTopic = new Map<TopicId, number>()
  /**
   * Set when the backlog reaches the budget, until half of that is free. Batches are thus admitted
   * in bursts, which lets the partition's faster links show their real speed.
   */
  #isFull = false
  /** As of `#updatedMs`, like `#recent`. The sum decays exponentially over `#targetDelayMs`. */
  #acknowledgedBytes = 0
  /**
   * These sums decay twice as fast, so that a slowdown shows within about a second, but only while
   * the link is busy. A fast link must not forget its speed while producers wait for a slow one.
   */
  readonly #recent = { acknowledgedBytes: 0, receivedBytes: 0, busyMs: 0 }
  #updatedMs = 0
  #progressMs = 0

  constructor(targetDelayMs: number) {
    this.#targetDelayMs = targetDelayMs
    this.catchUp = new CatchUp(minBudgetBytes, targetDelayMs / 2)
  }

  /** Whether the link has room for any batch. One batch may exceed the budget. */
  hasRoom(nowMs: number): boolean {
    if (this.#isFull && this.#backlogBytes <= this.#budgetBytes(nowMs) / 2) this.#isFull = false
    return !this.#isFull
  }

  /** Whether a batch fits in its topic's equal share of half the budget. */
  isWithinShare(topicId: TopicId, bytes: number, nowMs: number): boolean {
    const backlogBytes = this.#backlogByTopic.get(topicId)
    const topicCount = this.#backlogByTopic.size + (backlogBytes === undefined ? 1 : 0)
    return (backlogBytes ?? 0) + bytes <= this.#budgetBytes(nowMs) / 2 / topicCount
  }

  isStalled(nowMs: number): boolean {
    return this.#backlogBytes > 0 && nowMs - this.#progressMs > stallMs
  }

  /**
   * Bytes per millisecond while the link is busy, and infinite if it never was. Idle time is
   * excluded, because all links of a partition carry the same bytes, however fast they are.
   */
  speed(nowMs: number): number {
    this.#decay(nowMs)
    const { acknowledgedBytes, receivedBytes, busyMs } = this.#recent
    if (busyMs === 0) return Number.POSITIVE_INFINITY
    // Only receipts show progress within a large batch, but small frames get none.
    return Math.max(acknowledgedBytes, receivedBytes) / (busyMs + 1)
  }

  /** Adds an admitted batch to the backlog. */
  charge(topicId: TopicId, bytes: number, nowMs: number): void {
    this.#decay(nowMs)
    if (this.#backlogBytes === 0) this.#progressMs = nowMs
    this.#backlogBytes += bytes
    this.#backlogByTopic.set(topicId, (this.#backlogByTopic.get(topicId) ?? 0) + bytes)
    if (this.#backlogBytes >= this.#budgetBytes(nowMs)) this.#isFull = true
  }

  /** Removes bytes from the backlog that the follower need not acknowledge after all. */
  release(topicId: TopicId, bytes: number, nowMs: number): void {
    this.#decay(nowMs)
    const topicBytes = (this.#backlogByTopic.get(topicId) ?? 0) - bytes
    assert(topicBytes >= 0, () => `Backlog of topic ${topicId} must be >= 0, got ${topicBytes}`)
    this.#backlogBytes -= bytes
    if (topicBytes > 0) this.#backlogByTopic.set(topicId, topicBytes)
    else if (this.#backlogBytes > 0) this.#backlogByTopic.delete(topicId)
    // A new map, for the reason given in `TransientSet`.
    else this.#backlogByTopic = new Map()
  }

  onAcknowledged(topicId: TopicId, bytes: number, nowMs: number): void {
    this.#decay(nowMs)
    if (this.#isBusy) this.#recent.acknowledgedBytes += bytes
    this.release(topicId, bytes, nowMs)
    this.#acknowledgedBytes += bytes
    this.#progressMs = nowMs
  }

  /** Called when the follower confirms the arrival of records, whether in the backlog or not. */
  onReceipt(bytes: number, requestedMs: number, nowMs: number): void {
    this.#decay(nowMs)
    if (this.#isBusy) this.#recent.receivedBytes += bytes
    if (nowMs - Math.max(requestedMs, this.lastReceiptMs) > lateReceiptMs)
      this.lateReceiptsMs = [this.lateReceiptsMs[1], nowMs]
    this.lastReceiptMs = nowMs
    this.#progressMs = nowMs
  }

  get #isBusy(): boolean {
    return this.#backlogBytes >= minBusyBytes
  }

  #budgetBytes(nowMs: number): number {
    this.#decay(nowMs)
    return Math.min(Math.max(this.#acknowledgedBytes, minBudgetBytes), maxBudgetBytes)
  }

  #decay(nowMs: number): void {
    if (nowMs <= this.#updatedMs) return
    const weight = Math.exp((this.#updatedMs - nowMs) / this.#targetDelayMs)
    this.#updatedMs = nowMs
    this.#acknowledgedBytes *= weight
    if (!this.#isBusy) return
    const recent = this.#recent
    const recentWeight = weight * weight
    recent.acknowledgedBytes *= recentWeight
    recent.receivedBytes *= recentWeight
    recent.busyMs *= recentWeight
    recent.busyMs += ((1 - recentWeight) * this.#targetDelayMs) / 2
  }
}
