/**
 * The leader's end of a replication stream, which carries all partitions that one other broker
 * follows. That broker *subscribes* to each partition, which creates a *feed* (follower-feed.ts).
 * This class collects the batches of the feeds into messages (*frames*), and passes the follower's
 * acknowledgements back to them.
 */
import { type Clock, type MessageStream, type Timer, TransientSet } from '@naru/base'
import { isError, type KafkaError, type TopicId } from '@naru/model'
import type {
  Acknowledgement,
  Credit,
  FollowerFrame,
  Handshake,
  LeaderFrame,
  LinkProbe,
  OutgoingBatches,
  Subscription,
} from '@naru/rpc/replication'
import { DeferredSubscriptions, type PartitionId } from './deferred-subscriptions.ts'
import { FeedLimits } from './feed-limits.ts'
import { type FeedEvents, FollowerFeed } from './follower-feed.ts'
import type { LeaderReplica } from './leader-replica.ts'
import type { StreamProgress } from './link-probes.ts'
import { ReadScheduler } from './read-scheduler.ts'
import type { Throttle } from './throttle.ts'

export type BrokerIdentity = Omit<Handshake, 'expectedNodeId'>

export interface LeaderLookup {
  /** Undefined when this broker does not lead the partition, or not yet. */
  leaderReplica(topicId: TopicId, partition: number): LeaderReplica | undefined
}

/** Record bytes per frame. Kept small to limit head-of-line blocking between partitions. */
const frameBytes = 1 << 20
/** Per-stream limit on unacknowledged bytes, which the follower may have to buffer. */
const maxUnacknowledgedBytes = 32 << 20
/**
 * Replicas that are catching up write at a low priority and acknowledge late. They get a lower
 * limit, so that they leave room for the in-sync ones.
 */
const maxCatchUpBytes = 24 << 20
/** Maximum number of concurrent disk reads. */
const maxReads = 8
/** How long a high watermark update waits to piggyback on records. Affects follower reads only. */
const watermarkLingerMs = 10
/** How long a disconnected follower has to reconnect before the leader shrinks the ISR. */
const reconnectGraceMs = 500
/**
 * A stream sends a batch at once only after this many frames with a single batch each. If batches
 * arrive in bursts, sending the first at once would cost the follower a second frame and a second
 * disk write, so they wait for the end of the event-loop tick.
 */
const minSingleBatchFrames = 8

export interface ServingStreamOptions {
  readonly stream: MessageStream
  readonly clock: Clock
  readonly self: () => BrokerIdentity
  readonly replicas: LeaderLookup
  readonly throttle: Throttle
  /** Called after a valid handshake, and after each probe. */
  readonly onHandshake: (stream: ServingStream) => void
  readonly onClosed: (stream: ServingStream) => void
  /** Called when the peer violates the protocol. */
  readonly onViolation: (reason: string) => void
}

interface Outbox {
  accepted: LeaderFrame['accepted'][number][]
  diverging: LeaderFrame['diverging'][number][]
  rejected: LeaderFrame['rejected'][number][]
}

export class ServingStream implements StreamProgress {
  readonly #options: ServingStreamOptions
  #peer: Handshake | undefined
  #proberId: number | undefined
  #acknowledgements = 0
  readonly #feeds = new Map<number, FollowerFeed>()
  readonly #deferred = new DeferredSubscriptions()
  readonly #ready = new TransientSet<FollowerFeed>()
  /** Feeds that are catching up, and wait for the stream to fall below `maxCatchUpBytes`. */
  readonly #postponed = new TransientSet<FollowerFeed>()
  readonly #offsetUpdates = new TransientSet<FollowerFeed>()
  readonly #limits: FeedLimits
  readonly #reads: ReadScheduler
  #outbox = emptyOutbox()
  #unacknowledgedBytes = 0
  /** The number of consecutive frames, up to the latest with records, that had only one batch. */
  #singleBatchFrames = minSingleBatchFrames
  #isScheduled = false
  #isBlocked = false
  /** The follower sent a ping. Any frame serves as the response. */
  #isPingPending = false
  #isClosed = false
  #lingerTimer: Timer | undefined
  readonly #feedEvents: FeedEvents = {
    ready: (feed) => this.#markReady(feed),
    onOffsetsChanged: (feed) => this.#onOffsetsChanged(feed),
    onClose: (feed, error) => this.#closeFeed(feed, error),
  }

  constructor(options: ServingStreamOptions) {
    this.#options = options
    this.#limits = new FeedLimits(options.throttle, (feed) => this.#markReady(feed))
    this.#reads = new ReadScheduler(maxReads, options.clock, (feed) => this.#markReady(feed))
    options.stream.handle({
      message: (message) => this.#receive(message as FollowerFrame),
      drain: () => {
        this.#isBlocked = false
        this.#flush()
      },
      close: () => this.#close(),
    })
  }

  /** Node id of the follower's broker, once it is known. */
  get nodeId(): number | undefined {
    return this.#peer?.nodeId
  }

  /** Node id of the broker that uses this stream for link probes, if it is used for that. */
  get proberId(): number | undefined {
    return this.#proberId
  }

  get peer(): number {
    return this.nodeId ?? -1
  }

  get isWaiting(): boolean {
    return this.#unacknowledgedBytes > 0
  }

  get progress(): number {
    return this.#acknowledgements
  }

  reset(): void {
    this.#options.stream.reset()
  }

  /** Retries the deferred subscriptions to partitions whose leaders are new or have changed. */
  retryDeferred(partitions: readonly PartitionId[]): void {
    for (const partition of partitions) {
      const subscription = this.#deferred.take(partition)
      if (subscription !== undefined) this.#subscribe(subscription)
    }
  }

  #receive(frame: FollowerFrame): void {
    if (this.#isClosed) return
    if (frame.probe !== undefined) {
      this.#echo(frame.probe)
      return
    }
    if (this.#peer === undefined && !this.#handshake(frame.handshake)) return
    const { cancelled, subscriptions, acknowledgements, credits } = frame
    const sections = [cancelled, subscriptions, acknowledgements, credits]
    if (sections.every(({ length }) => length === 0)) {
      this.#isPingPending = true
      this.#schedule()
    }
    for (const id of cancelled) this.#cancel(id)
    for (const subscription of subscriptions) this.#subscribe(subscription)
    for (const credit of credits) this.#credit(credit)
    for (const acknowledgement of acknowledgements) {
      if (!this.#acknowledge(acknowledgement)) return
    }
  }

  #echo({ nodeId, padding }: LinkProbe): void {
    const { stream, onHandshake } = this.#options
    this.#proberId = nodeId
    onHandshake(this)
    // A prober awaits each echo, so one that does not read must not fill the send buffer.
    if (!stream.send({ probe: { nodeId, padding: [padding] } })) stream.reset()
  }

  #handshake(handshake: Handshake | undefined): boolean {
    const { self, stream, onHandshake, onViolation } = this.#options
    const { clusterId, nodeId, brokerEpoch, incarnationId } = self()
    const isForThisNode = handshake?.clusterId === clusterId && handshake.expectedNodeId === nodeId
    if (handshake === undefined || !isForThisNode) {
      onViolation(
        `Replication handshake targets node ${handshake?.expectedNodeId} of cluster ${handshake?.clusterId}, expected node ${nodeId} of cluster ${clusterId}`,
      )
      stream.reset()
      return false
    }
    this.#peer = handshake
    onHandshake(this)
    const identity = { clusterId, nodeId, brokerEpoch, incarnationId }
    stream.send({ handshake: { ...identity, expectedNodeId: handshake.nodeId }, ...emptyFrame })
    return true
  }

  #subscribe(subscription: Subscription): void {
    const { nodeId, brokerEpoch } = this.#peer as Handshake
    const { id, topicId, partition } = subscription
    const leaderReplica = this.#options.replicas.leaderReplica(topicId, partition)
    const response = leaderReplica?.subscribe({ ...subscription, nodeId, brokerEpoch })
    if (
      leaderReplica === undefined ||
      response === undefined ||
      (!isError(response) && response.kind === 'early')
    ) {
      this.#deferred.add(subscription)
      return
    }
    const { logStartOffset, highWatermark } = leaderReplica.core
    if (isError(response)) {
      this.#outbox.rejected.push({ id, errorCode: response.code, logStartOffset })
    } else if (response.kind === 'diverging') {
      const { epoch, endOffset } = response
      this.#outbox.diverging.push({ id, epoch, endOffset })
    } else {
      const { progress } = response
      const nextOffset = subscription.logEndOffset
      const feed = new FollowerFeed({
        id,
        leaderReplica,
        progress,
        nextOffset,
        events: this.#feedEvents,
      })
      this.#feeds.set(id, feed)
      leaderReplica.addFeed(feed)
      this.#outbox.accepted.push({ id, logStartOffset, highWatermark })
      feed.onAppend()
    }
    this.#schedule()
  }

  /** Closes the stream and returns false if the offset is beyond the leader's log end. */
  #acknowledge(acknowledgement: Acknowledgement): boolean {
    const feed = this.#feeds.get(acknowledgement.id)
    if (feed === undefined) return true
    if (acknowledgement.logEndOffset > feed.leaderReplica.core.logEndOffset) {
      this.#options.onViolation(
        `Node ${this.nodeId} acknowledged offset ${acknowledgement.logEndOffset}, beyond the log end offset ${feed.leaderReplica.core.logEndOffset}`,
      )
      this.reset()
      return false
    }
    const isFull = this.#unacknowledgedBytes >= maxUnacknowledgedBytes
    const before = feed.unacknowledgedBytes
    feed.onAcknowledgement(acknowledgement)
    this.#unacknowledgedBytes -= before - feed.unacknowledgedBytes
    if (feed.unacknowledgedBytes < before) this.#acknowledgements++
    if (isFull && this.#unacknowledgedBytes < maxUnacknowledgedBytes) this.#schedule()
    this.#resumePostponed()
    return true
  }

  #resumePostponed(): void {
    if (this.#postponed.size === 0 || this.#unacknowledgedBytes >= maxCatchUpBytes) return
    for (const feed of this.#postponed) this.#markReady(feed)
    this.#postponed.clear()
  }

  #credit({ id, bytes }: Credit): void {
    const feed = this.#feeds.get(id)
    if (feed === undefined && !this.#deferred.has(id)) return
    this.#limits.setCredit(id, bytes)
    if (feed !== undefined) this.#markReady(feed)
  }

  #cancel(id: number): void {
    this.#deferred.delete(id)
    this.#limits.drop(id)
    const feed = this.#feeds.get(id)
    if (feed !== undefined) this.#drop(feed)
  }

  #drop(feed: FollowerFeed): void {
    this.#feeds.delete(feed.id)
    this.#ready.delete(feed)
    this.#offsetUpdates.delete(feed)
    this.#limits.drop(feed.id, feed)
    this.#reads.drop(feed)
    this.#unacknowledgedBytes -= feed.unacknowledgedBytes
    feed.leaderReplica.removeFeed(feed, feed.progress)
    this.#postponed.delete(feed)
    this.#resumePostponed()
  }

  #markReady(feed: FollowerFeed): void {
    // A read can complete after its subscription has closed.
    if (this.#isClosed || this.#feeds.get(feed.id) !== feed) return
    this.#ready.add(feed)
    const isSparse = this.#singleBatchFrames >= minSingleBatchFrames
    this.#schedule({ isUrgent: isSparse && this.#unacknowledgedBytes === 0 })
  }

  #onOffsetsChanged(feed: FollowerFeed): void {
    if (this.#isClosed) return
    this.#offsetUpdates.add(feed)
    this.#lingerTimer ??= this.#options.clock.setTimer(watermarkLingerMs, () => {
      this.#lingerTimer = undefined
      for (const updated of this.#offsetUpdates) this.#ready.add(updated)
      this.#offsetUpdates.clear()
      this.#flush()
    })
  }

  #closeFeed(feed: FollowerFeed, error: KafkaError | undefined): void {
    if (this.#feeds.get(feed.id) !== feed) return
    this.#drop(feed)
    if (error === undefined) return
    // Use the log's start offset. The state machine sees a new one only once it is durable, but the
    // log stops serving lower offsets immediately.
    const { logStartOffset } = feed.leaderReplica.log
    this.#outbox.rejected.push({ id: feed.id, errorCode: error.code, logStartOffset })
    this.#schedule()
  }

  /**
   * A busy stream collects the appends of an event-loop tick in one frame. An idle one sends at
   * once, ahead of the local journal write, because the followers take longer to acknowledge.
   */
  #schedule({ isUrgent = false } = {}): void {
    if (this.#isScheduled || this.#isBlocked || this.#isClosed) return
    this.#isScheduled = true
    const flush = () => {
      this.#isScheduled = false
      this.#flush()
    }
    if (isUrgent) queueMicrotask(flush)
    else this.#options.clock.setImmediate(flush)
  }

  #flush(): void {
    if (this.#isClosed || this.#isBlocked) return
    const { batches, bytes } = this.#takeBatches()
    const { accepted, diverging, rejected } = this.#outbox
    const isEmpty = accepted.length + diverging.length + rejected.length + batches.length === 0
    if (isEmpty && !this.#isPingPending) return
    this.#isPingPending = false
    this.#outbox = emptyOutbox()
    if (bytes > 2 * frameBytes) this.#options.stream.send({ ...emptyFrame, nextFrameBytes: bytes })
    this.#isBlocked = !this.#options.stream.send({ accepted, diverging, rejected, batches })
    if (this.#ready.size > 0) this.#schedule()
  }

  #takeBatches(): { batches: OutgoingBatches[]; bytes: number } {
    const batches: OutgoingBatches[] = []
    let bytes = 0
    for (const feed of this.#ready) {
      if (bytes >= frameBytes || this.#unacknowledgedBytes >= maxUnacknowledgedBytes) break
      this.#ready.delete(feed)
      if (this.#unacknowledgedBytes >= maxCatchUpBytes && !feed.isAwaited) {
        this.#postponed.add(feed)
        continue
      }
      const isAcquired = this.#reads.tryAcquire(feed)
      const message = feed.take(
        isAcquired ? this.#limits.allowedBytes(feed, frameBytes - bytes) : 0,
      )
      const before = bytes
      for (const buffer of message?.records ?? []) bytes += buffer.length
      this.#reads.maybeRelease(feed, bytes - before)
      this.#limits.onSent(feed, bytes - before)
      if (message === undefined) continue
      this.#offsetUpdates.delete(feed)
      batches.push(message)
      this.#unacknowledgedBytes += bytes - before
      if (bytes > before && feed.hasMore) this.#ready.add(feed)
    }
    const batchCount = batches.reduce((count, { records }) => count + records.length, 0)
    if (batchCount > 0) this.#singleBatchFrames = batchCount === 1 ? this.#singleBatchFrames + 1 : 0
    if (batches.length > 0) this.#addOffsetUpdates(batches)
    return { batches, bytes }
  }

  /** Piggybacks pending offset updates that would otherwise need their own frame. */
  #addOffsetUpdates(batches: OutgoingBatches[]): void {
    for (const feed of this.#offsetUpdates) {
      const offsets = feed.take(0)
      if (offsets !== undefined) batches.push(offsets)
    }
    this.#offsetUpdates.clear()
    // Otherwise the next update would linger only for the remainder of the time.
    this.#lingerTimer?.cancel()
    this.#lingerTimer = undefined
  }

  #close(): void {
    this.#isClosed = true
    this.#lingerTimer?.cancel()
    this.#deferred.clear()
    const feeds = [...this.#feeds.values()]
    for (const feed of feeds) this.#drop(feed)
    this.#options.clock.setTimer(reconnectGraceMs, () => {
      for (const { leaderReplica, progress } of feeds)
        leaderReplica.onFollowerDisconnected(progress)
    })
    this.#options.onClosed(this)
  }
}

const emptyFrame = { accepted: [], diverging: [], rejected: [], batches: [] }

function emptyOutbox(): Outbox {
  return { accepted: [], diverging: [], rejected: [] }
}
