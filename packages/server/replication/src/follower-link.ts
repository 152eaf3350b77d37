/**
 * Measures how fast one follower broker replicates from this broker, and derives how many more
 * bytes producers may append for it. The class performs no I/O.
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

/** The budget of a new or idle link. */
const minBudgetBytes = 1 << 20
/** Bounds the backlog of a fast link that suddenly slows down. */
const maxBudgetBytes = 32 << 20
/** The time for a smaller backlog shows a link's latency, and not its speed. */
const minBusyBytes = 64 << 10
/** A link with a backlog counts as carrying nothing after this long without progress. */
export const stallMs = 500
/** A link this many times slower than its peers is sick. Disks are compared by the same factor. */
const slownessFactor = 8

export class FollowerLink {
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
  }

  /** The last receipt or acknowledgement, or the start of the backlog if that is later. */
  get progressMs(): number {
    return this.#progressMs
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

  /** How long the link has had a backlog and made no progress. */
  silentMs(nowMs: number): number {
    return this.#backlogBytes === 0 ? 0 : nowMs - this.#progressMs
  }

  /**
   * Bytes per millisecond while the link is busy. Idle time is excluded, because all links of
   * a partition carry the same bytes per second, however fast they are.
   */
  speed(nowMs: number): number {
    if (this.silentMs(nowMs) > stallMs) return 0
    this.#decay(nowMs)
    const { acknowledgedBytes, receivedBytes, busyMs } = this.#recent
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
  onReceipt(bytes: number, nowMs: number): void {
    this.#decay(nowMs)
    if (this.#isBusy) this.#recent.receivedBytes += bytes
    this.#progressMs = nowMs
  }

  protected get backlogByTopic(): ReadonlyMap<TopicId, number> {
    return this.#backlogByTopic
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

/** How many of a partition's fastest followers the others are compared with. */
export function neededFollowers(minIsr: number): number {
  return Math.max(1, minIsr - 1)
}

/** The speed below which a link is far slower than those of `links` that `minIsr` needs, if any. */
export function minPacingSpeed(
  links: readonly FollowerLink[],
  minIsr: number,
  nowMs: number,
): number | undefined {
  const speeds = links.map((link) => link.speed(nowMs) / slownessFactor).sort((a, b) => b - a)
  return speeds[neededFollowers(minIsr) - 1]
}

/**
 * Selects the links that *pace* a partition's producers, from those to its in-sync followers.
 *
 * If every link did, a follower with a failing network card would hold producers to its own speed,
 * and so never fall behind. A link is therefore left out if it is far slower than the fastest ones
 * that suffice for `minIsr`, or has been silent for `maxLagMs`. Its follower then leaves the ISR.
 */
export function pacingLinks(
  links: readonly FollowerLink[],
  { minIsr, maxLagMs }: { readonly minIsr: number; readonly maxLagMs: number },
  nowMs: number,
): FollowerLink[] {
  const minSpeed = minPacingSpeed(links, minIsr, nowMs) ?? 0
  return links.filter((link) => link.speed(nowMs) >= minSpeed && link.silentMs(nowMs) <= maxLagMs)
}
