/**
 * Decides which feed of a stream sends next.
 *
 * A feed has one of two *traffic classes*: `live` if the high watermark waits for its follower, and
 * otherwise `catchUp`. Live feeds go first, but leave the others a fifth of the bytes. Live
 * topics take turns, so that one gains nothing by having many partitions. Of the catch-ups, the
 * one nearest to its end goes first.
 */
import type { TopicId } from '@naru/model'
import { type Distant, NearestFirst } from './nearest-first.ts'

export type TrafficClass = 'live' | 'catchUp'

/**
 * Bounds the memory of a follower whose disk is slower than its network. The limit is per class,
 * because a catch-up is written at a low priority and acknowledged late.
 */
export const maxUnacknowledgedBytes = 16 << 20
/** While both classes have records, the live class sends this many bytes for each of the other. */
const liveWeight = 4
/**
 * A feed keeps its place within its topic for this many bytes of fragments, so that ordinary
 * batches complete one after another. A larger batch must not make the other partitions lag.
 */
const maxConsecutiveBytes = 1 << 20

export interface QueuedFeed extends Distant {
  readonly topicId: TopicId
  readonly trafficClass: TrafficClass
  /** Whether the feed has sent some fragments of its records, but not the last. */
  readonly hasFragments: boolean
}

export class FeedQueue<Feed extends QueuedFeed> {
  /** Maintained by the feeds. */
  readonly unacknowledgedBytes: Record<TrafficClass, number> = { live: 0, catchUp: 0 }
  /** Whether the catch-ups race their producers, and so get half of the bytes. */
  isCatchUpUrgent = false
  readonly #classes = { live: new TopicRotation<Feed>(), catchUp: new NearestFirst<Feed>() }
  /** The feeds with fragments, and the bytes that each has sent from its current place. */
  readonly #fragmented = new Map<Feed, number>()
  /** While this is positive, the catch-up class goes first. */
  #owedBytes = 0

  /** Whether `next` would return a feed. */
  get hasNext(): boolean {
    return this.#maySend('live') || this.#maySend('catchUp')
  }

  /** Queues a feed. A queued one keeps its place, unless its class has changed. */
  add(feed: Feed): void {
    const { trafficClass } = feed
    this.#classes[trafficClass === 'live' ? 'catchUp' : 'live'].delete(feed)
    this.#classes[trafficClass].add(feed)
  }

  delete(feed: Feed): void {
    this.#classes.live.delete(feed)
    this.#classes.catchUp.delete(feed)
    this.#fragmented.delete(feed)
  }

  /** Starts the turn of a feed, which `endTurn` must follow. */
  next(): Feed | undefined {
    const isLive = this.#maySend('live') && !(this.#owedBytes > 0 && this.#maySend('catchUp'))
    const trafficClass = isLive ? 'live' : 'catchUp'
    if (this.#isFull(trafficClass)) return this.#fragmentedIn(trafficClass)
    return this.#classes[trafficClass].isEmpty ? undefined : this.#classes[trafficClass].next()
  }

  /** Records that a feed has sent `bytes`. It stays queued if it has fragments, or `isReady`. */
  endTurn(feed: Feed, bytes: number, isReady: boolean): void {
    const weight = this.isCatchUpUrgent ? 1 : liveWeight
    if (this.#maySend('live') && this.#maySend('catchUp'))
      this.#owedBytes += feed.trafficClass === 'live' ? bytes / weight : -bytes
    if (!feed.hasFragments && !isReady) return void this.delete(feed)
    const sentBytes = (this.#fragmented.get(feed) ?? 0) + bytes
    const keepsPlace = feed.hasFragments && sentBytes < maxConsecutiveBytes
    if (feed.hasFragments) this.#fragmented.set(feed, keepsPlace ? sentBytes : 0)
    else this.#fragmented.delete(feed)
    this.add(feed)
    if (!keepsPlace) this.#classes.live.moveToBack(feed)
  }

  #maySend(trafficClass: TrafficClass): boolean {
    return this.#isFull(trafficClass)
      ? this.#fragmentedIn(trafficClass) !== undefined
      : !this.#classes[trafficClass].isEmpty
  }

  #isFull(trafficClass: TrafficClass): boolean {
    return this.unacknowledgedBytes[trafficClass] >= maxUnacknowledgedBytes
  }

  /** A full class must still complete its fragments, or the follower could not acknowledge them. */
  #fragmentedIn(trafficClass: TrafficClass): Feed | undefined {
    for (const feed of this.#fragmented.keys())
      if (this.#classes[trafficClass].has(feed)) return feed
    return undefined
  }
}

/**
 * Round robin among topics, and arrival order within each. Every other turn goes to the topic that
 * has joined last, so a quiet topic does not wait for a whole round of hundreds of busy ones.
 */
class TopicRotation<Feed extends QueuedFeed> {
  /** In the order of their turns. No set is empty. */
  #topics = new Map<TopicId, Set<Feed>>()
  #newest: TopicId | undefined
  #isTurnOfNewest = false

  get isEmpty(): boolean {
    return this.#topics.size === 0
  }

  has(feed: Feed): boolean {
    return this.#topics.get(feed.topicId)?.has(feed) === true
  }

  add(feed: Feed): void {
    if (this.#topics.get(feed.topicId)?.add(feed)) return
    this.#topics.set(feed.topicId, new Set<Feed>().add(feed))
    this.#newest = feed.topicId
  }

  delete(feed: Feed): void {
    const feeds = this.#topics.get(feed.topicId)
    if (!feeds?.has(feed)) return
    if (feeds.size > 1) return void feeds.delete(feed)
    if (this.#newest === feed.topicId) this.#newest = undefined
    if (this.#topics.size > 1) this.#topics.delete(feed.topicId)
    // A new map, for the reason given in `TransientSet`.
    else this.#topics = new Map()
  }

  moveToBack(feed: Feed): void {
    const feeds = this.#topics.get(feed.topicId)
    if (feeds?.delete(feed)) feeds.add(feed)
  }

  /** The first feed of the topic whose turn it is. The rotation must not be empty. */
  next(): Feed {
    this.#isTurnOfNewest = !this.#isTurnOfNewest && this.#newest !== undefined
    const [oldest] = this.#topics.keys()
    const topicId = (this.#isTurnOfNewest ? this.#newest : oldest) as TopicId
    if (topicId === this.#newest) this.#newest = undefined
    const feeds = this.#topics.get(topicId) as Set<Feed>
    if (this.#topics.size > 1) {
      this.#topics.delete(topicId)
      this.#topics.set(topicId, feeds)
    }
    const [feed] = feeds
    return feed as Feed
  }
}
