/**
 * The leader's end of a replication stream, which carries all partitions that one other broker
 * follows. That broker subscribes to each partition, which creates a feed (follower-feed.ts). This
 * class collects the batches of the feeds into messages (*frames*), and passes the follower's
 * acknowledgements back to them. `SendWindow` decides when a frame is sent, and feed-queue.ts
 * whose batches it carries.
 */
import { type Clock, type MessageStream, type Timer, TransientSet } from '@naru/base'
import { isError, type KafkaError, type TopicId } from '@naru/model'
import type { FollowerLinks } from '@naru/partition'
import { SendWindow } from '@naru/rpc/flow'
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
import { FeedQueue, type TrafficClass } from './feed-queue.ts'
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

/** A frame takes no further batches above this size. Larger ones would save no CPU time. */
const maxFrameBytes = 1 << 20
/** Large enough to bypass the follower's journal: see docs/internals/JOURNAL.md. */
const readBytes = 1 << 20
/** Maximum number of concurrent disk reads per traffic class. */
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
  readonly links: FollowerLinks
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
  /** Counts the receipts, and the acknowledgements of records. */
  #progress = 0
  readonly #feeds = new Map<number, FollowerFeed>()
  readonly #deferred = new DeferredSubscriptions()
  readonly #ready = new FeedQueue<FollowerFeed>()
  /** Undefined for an older follower, which returns no receipts and needs whole batches. */
  #window: SendWindow | undefined
  readonly #offsetUpdates = new TransientSet<FollowerFeed>()
  readonly #limits: FeedLimits
  readonly #reads: Record<TrafficClass, ReadScheduler>
  #outbox = emptyOutbox()
  /** The number of consecutive frames, up to the latest with records, that had only one batch. */
  #singleBatchFrames = minSingleBatchFrames
  #isScheduled = false
  #isBlocked = false
  /** The follower sent a ping. Any frame serves as the response. */
  #isPingPending = false
  #isClosed = false
  #lingerTimer: Timer | undefined
  #pauseTimer: Timer | undefined
  #areOffsetsDue = false
  readonly #feedEvents: FeedEvents = {
    ready: (feed) => this.#markReady(feed),
    onOffsetsChanged: (feed) => this.#onOffsetsChanged(feed),
    onClose: (feed, error) => this.#closeFeed(feed, error),
  }

  constructor(options: ServingStreamOptions) {
    this.#options = options
    this.#limits = new FeedLimits(options.throttle, (feed) => this.#markReady(feed))
    const reads = () => new ReadScheduler(maxReads, options.clock, (feed) => this.#markReady(feed))
    this.#reads = { live: reads(), catchUp: reads() }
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
    return this.#progress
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

  get #unacknowledgedBytes(): number {
    const { live, catchUp } = this.#ready.unacknowledgedBytes
    return live + catchUp
  }

  #receive(frame: FollowerFrame): void {
    if (this.#isClosed) return
    if (frame.probe !== undefined) {
      this.#echo(frame.probe)
      return
    }
    if (this.#peer === undefined && !this.#handshake(frame)) return
    const { cancelled, subscriptions, acknowledgements, credits, receipts } = frame
    const sections = [cancelled, subscriptions, acknowledgements, credits, receipts]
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
    for (const arrivalMs of receipts) if (!this.#handleReceipt(arrivalMs)) return
    if (this.#ready.hasNext) this.#schedule()
  }

  /** Closes the stream and returns false if no receipt was requested. */
  #handleReceipt(arrivalMs: number): boolean {
    const { clock, links, onViolation } = this.#options
    const nowMs = clock.monotonic()
    const requestedMs = this.#window?.oldestRequestMs ?? nowMs
    const bytes = this.#window?.onReceipt(arrivalMs, nowMs)
    if (bytes === undefined) {
      onViolation(`Node ${this.nodeId} sent more receipts than were requested`)
      this.reset()
      return false
    }
    links.to(this.peer).onReceipt(bytes, requestedMs, nowMs)
    this.#progress++
    return true
  }

  #echo({ nodeId, padding }: LinkProbe): void {
    const { stream, onHandshake } = this.#options
    this.#proberId = nodeId
    onHandshake(this)
    // A prober awaits each echo, so one that does not read must not fill the send buffer.
    if (!stream.send({ probe: { nodeId, padding: [padding] } })) stream.reset()
  }

  #handshake({ handshake, supportsReceipts }: FollowerFrame): boolean {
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
    if (supportsReceipts) this.#window = new SendWindow()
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
        unacknowledgedBytes: this.#ready.unacknowledgedBytes,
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
    const before = this.#unacknowledgedBytes
    feed.onAcknowledgement(acknowledgement)
    if (this.#unacknowledgedBytes < before) this.#progress++
    return true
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
    this.#reads.live.drop(feed)
    this.#reads.catchUp.drop(feed)
    feed.close()
    if (this.#ready.hasNext) this.#schedule()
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
      this.#areOffsetsDue = true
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
    const nowMs = this.#options.clock.monotonic()
    const { batches, bytes } = this.#takeBatches(nowMs)
    if (batches.length > 0 || this.#areOffsetsDue) this.#addOffsetUpdates(batches)
    const { accepted, diverging, rejected } = this.#outbox
    const isEmpty = accepted.length + diverging.length + rejected.length + batches.length === 0
    if (isEmpty && !this.#isPingPending) return
    this.#isPingPending = false
    this.#outbox = emptyOutbox()
    const { stream } = this.#options
    const window = this.#window
    const wantsReceipt = window?.wantsReceipt(bytes) ?? false
    if (wantsReceipt && window?.startMeasurement(nowMs))
      stream.send({ ...emptyFrame, wantsReceipt })
    if (window === undefined && bytes > maxFrameBytes)
      stream.send({ ...emptyFrame, nextFrameBytes: bytes })
    this.#isBlocked = !stream.send({ accepted, diverging, rejected, batches, wantsReceipt })
    const { hasNext } = this.#ready
    window?.onSent(bytes, hasNext, nowMs)
    if (hasNext) this.#schedule()
  }

  /** If not, a receipt or a timer flushes again. */
  #maySendRecords(nowMs: number): boolean {
    if (this.#window === undefined) return true
    if (!this.#window.hasRoom(nowMs)) return false
    const pauseMs = this.#window.pauseMs(nowMs)
    if (pauseMs === 0) return true
    this.#pauseTimer ??= this.#options.clock.setTimer(pauseMs, () => {
      this.#pauseTimer = undefined
      this.#flush()
    })
    return false
  }

  /** Fills a frame, if the send window has room. */
  #takeBatches(nowMs: number): { batches: OutgoingBatches[]; bytes: number } {
    const batches: OutgoingBatches[] = []
    let bytes = 0
    if (!this.#maySendRecords(nowMs)) return { batches, bytes }
    const fragmentBytes = this.#window?.fragmentBytes ?? Number.POSITIVE_INFINITY
    const frameBytes = Math.min(fragmentBytes, maxFrameBytes)
    const { links } = this.#options
    this.#ready.isCatchUpUrgent = links.to(this.peer).catchUp.isUrgent
    let copiedBytes = 0
    while (bytes < frameBytes) {
      const feed = this.#ready.next()
      if (feed === undefined) break
      if (!feed.hasFragments) this.#load(feed, frameBytes - bytes)
      const message = feed.take(fragmentBytes)
      const before = bytes
      for (const buffer of message?.records ?? []) bytes += buffer.length
      this.#ready.endTurn(feed, bytes - before, bytes > before && feed.hasMore)
      if (message === undefined) continue
      if (feed.leaderReplica.core.isCatchingUp(feed.progress)) copiedBytes += bytes - before
      this.#offsetUpdates.delete(feed)
      batches.push(message)
    }
    if (copiedBytes > 0) links.onCopied(this.peer, copiedBytes, nowMs)
    const batchCount = batches.reduce((count, { records }) => count + records.length, 0)
    if (batchCount > 0) this.#singleBatchFrames = batchCount === 1 ? this.#singleBatchFrames + 1 : 0
    return { batches, bytes }
  }

  /** Loads a feed's next batches, as far as its throttles and the limit on disk reads allow. */
  #load(feed: FollowerFeed, cachedBytes: number): void {
    const isAcquired = this.#reads[feed.trafficClass].tryAcquire(feed)
    const maxBytes = feed.mustRead ? readBytes : cachedBytes
    const bytes = feed.load(isAcquired ? this.#limits.allowedBytes(feed, maxBytes) : 0)
    // The feed may have changed its class during a read.
    this.#reads.live.maybeRelease(feed, bytes)
    this.#reads.catchUp.maybeRelease(feed, bytes)
    this.#limits.onSent(feed, bytes)
  }

  /** Adds the pending offset updates, which do not wait for the send window. */
  #addOffsetUpdates(batches: OutgoingBatches[]): void {
    this.#areOffsetsDue = false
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
    this.#pauseTimer?.cancel()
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
