/**
 * Connects a leader's state machine (`core`, a `PartitionLeader`) to its log, its followers and its
 * waiting producers, for one leader epoch.
 *
 * `onAppend` offers a new batch to the followers. `onLogConfirmed` reports that the local log has
 * written it, and `onAcknowledgement` that a follower has. Either may let `core` raise the high
 * watermark, and `#afterUpdate` then completes the requests that wait in `whenCommitted`. The
 * numbered rules are those of docs/internals/REPLICATION.md.
 */
import { assert, type Clock, min } from '@naru/base'
import type { Log, ReadRequest } from '@naru/log'
import { kafkaErrors, type NodeId, type Result, type TopicId } from '@naru/model'
import {
  type ClusterContact,
  type FollowerProgress,
  LeaderAcks,
  type LeaderEpochs,
  type PartitionLeader,
  type PartitionRegistration,
  type ReplicaOffsets,
  type Reservation,
  type SubscriptionRequest,
  type SubscriptionResult,
} from '@naru/partition'
import type { BatchHeader } from '@naru/records'
import type { AppendAdmission } from './append-admission.ts'
import { OffsetWaiters, type WaitCallback } from './offset-waiters.ts'
import { type BatchCacheBudget, RecentBatches } from './recent-batches.ts'

/** A follower that receives the appended batches. */
export interface Feed {
  /** The next offset to send. */
  readonly nextOffset: bigint
  readonly progress: FollowerProgress
  /** Called when unsent batches may be available. */
  onAppend(): void
  /** Called when the high watermark or log start offset changes. */
  onOffsetsChanged(): void
  onLeadershipEnd(): void
}

export interface LeaderReplicaOptions {
  readonly core: PartitionLeader
  readonly contact?: ClusterContact | undefined
  readonly log: Log
  readonly epochs: LeaderEpochs
  readonly clock: Clock
  /** The batch cache budget, shared by all leaders on this broker. */
  readonly recentBytes: BatchCacheBudget
  readonly admission: AppendAdmission
  /** Called when the high watermark advances. */
  readonly onMoved: () => void
  /** `core.takeProposal` has a proposal for the controller. */
  readonly onProposalDue: () => void
}

export class LeaderReplica {
  readonly topicId: TopicId
  readonly core: PartitionLeader
  readonly log: Log
  readonly recent: RecentBatches
  /**
   * Whether followers that catch up are throttled here (`leader.replication.throttled.replicas`).
   */
  isThrottled = false
  readonly #options: LeaderReplicaOptions
  readonly #feeds = new Set<Feed>()
  readonly #commitWaiters: OffsetWaiters
  readonly #writeWaiters: OffsetWaiters
  readonly #deletionWaiters: OffsetWaiters
  readonly #acks: LeaderAcks
  /** The durable log start offset after the latest deletion. */
  #deletedOffset = 0n
  #isClosed = false

  constructor(options: LeaderReplicaOptions) {
    this.topicId = options.core.backlog.topicId
    this.core = options.core
    this.log = options.log
    this.#options = options
    this.recent = new RecentBatches(options.recentBytes)
    this.#commitWaiters = new OffsetWaiters(options.clock)
    this.#writeWaiters = new OffsetWaiters(options.clock)
    this.#deletionWaiters = new OffsetWaiters(options.clock)
    this.#acks = new LeaderAcks(options.core, options.contact, () => this.#afterUpdate(false))
    assert(!this.log.isTruncating, () => `Cannot lead ${this.log.name} during a truncation`)
    // Rule D1: the epoch begins at the end of the log, even if nothing is written in it.
    options.epochs.assign(this.core.leaderEpoch, this.core.logEndOffset)
    this.onLogConfirmed()
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Reserves room on the links for an acks=all batch. See {@link AppendAdmission.admit}. */
  admit(bytes: number, maxWaitMs: number): Reservation | Promise<Result<Reservation>> {
    return this.#options.admission.admit(this.core.backlog, bytes, maxWaitMs)
  }

  /** Called after a batch is appended to the log. */
  onAppend(bytes: Buffer, header: BatchHeader): void {
    const nextOffset = header.lastOffset + 1n
    const { leaderEpoch, logEndOffset } = this.core
    assert(!this.#isClosed, () => `Append to ${this.log.name} after epoch ${leaderEpoch} ended`)
    assert(
      header.baseOffset === logEndOffset,
      () => `Append to ${this.log.name} must start at ${logEndOffset}, got ${header.baseOffset}`,
    )
    this.core.onAppend(nextOffset)
    this.core.observeFollowers(this.#nowMs())
    this.recent.append({ baseOffset: header.baseOffset, nextOffset, bytes })
    for (const feed of this.#feeds) feed.onAppend()
    this.#maybePropose()
  }

  /**
   * Like `Log.read`, but from memory if possible. The cache cannot be stale: a leader's log is not
   * truncated during its epoch, and compaction never rewrites the active segment.
   */
  read(request: ReadRequest): Promise<Buffer> {
    const { log } = this
    const { offset } = request
    const isUnchanged = offset >= log.activeSegment.baseOffset && offset >= log.logStartOffset
    const cached = isUnchanged ? this.recent.read(request) : undefined
    return cached === undefined ? log.read(request) : Promise.resolve(cached)
  }

  onLogConfirmed(): void {
    this.evictSentBatches()
    this.#afterUpdate(this.core.updateLocalOffsets(offsetsOf(this.log)))
    for (const feed of this.#feeds) feed.onAppend()
  }

  /** Calls `done` when the high watermark reaches `endOffset`, or with an error. */
  whenCommitted(endOffset: bigint, timeoutMs: number, done: WaitCallback): void {
    if (this.core.highWatermark >= endOffset) done(undefined)
    else if (this.#isClosed) done(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    else this.#commitWaiters.wait(endOffset, timeoutMs, done)
  }

  /**
   * Like `whenCommitted`, but for acks=1, which waits only for the leader's log. During a planned
   * change of leader it also waits for the successor, so that the change loses no records. A
   * leader that may be cut off from its cluster waits for contact.
   */
  whenWritten(endOffset: bigint, timeoutMs: number, done: WaitCallback): void {
    this.#acks.onRequest(endOffset)
    if (this.#acks.acknowledge(this.log.confirmedOffset) >= endOffset) done(undefined)
    else this.#writeWaiters.wait(endOffset, timeoutMs, done)
  }

  /** Calls `done` when the low watermark reaches `startOffset`, or with an error. */
  whenDeleted(startOffset: bigint, timeoutMs: number, done: WaitCallback): void {
    if (this.core.lowWatermark >= startOffset) done(undefined)
    else if (this.#isClosed) done(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    else this.#deletionWaiters.wait(startOffset, timeoutMs, done)
  }

  /** See {@link LeaderAcks.prepareHandover}. */
  prepareHandover(successor: NodeId): bigint {
    return this.#acks.prepareHandover(successor, this.#nowMs())
  }

  subscribe(request: SubscriptionRequest): Result<SubscriptionResult> {
    const { highWatermark } = this.core
    const response = this.core.subscribe(request, this.#options.epochs, this.#nowMs())
    this.#afterUpdate(this.core.highWatermark > highWatermark)
    return response
  }

  addFeed(feed: Feed): void {
    this.#feeds.add(feed)
  }

  removeFeed(feed: Feed): void {
    this.#feeds.delete(feed)
    this.core.onUnsubscribed(feed.progress)
    this.evictSentBatches()
  }

  /** Evicts cached batches that no follower or consumer needs. */
  evictSentBatches(): void {
    const { startOffset } = this.recent
    if (startOffset === undefined) return
    let minNeededOffset = this.log.logEndOffset
    for (const { nextOffset } of this.#feeds) {
      // A follower that is further behind reads from the log.
      const isCached = nextOffset >= startOffset
      if (isCached && nextOffset < minNeededOffset) minNeededOffset = nextOffset
    }
    this.recent.evict(this.log.confirmedOffset, minNeededOffset)
  }

  onAcknowledgement(progress: FollowerProgress, offsets: ReplicaOffsets): void {
    this.#afterUpdate(this.core.updateFollowerOffsets(progress, offsets, this.#nowMs()))
  }

  onFollowerDisconnected(progress: FollowerProgress): void {
    if (this.core.followers.get(progress.nodeId) !== progress) return
    this.core.markDisconnected(progress.nodeId, this.#nowMs())
    this.#maybePropose()
  }

  updateRegistration(registration: PartitionRegistration): void {
    const hasAdvanced = this.core.updateRegistration(registration, this.#nowMs())
    if (!this.core.hasMinIsr) this.#commitWaiters.fail(kafkaErrors.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
    this.#afterUpdate(hasAdvanced)
  }

  tick(): void {
    this.#acks.tick(this.#nowMs())
    this.#afterUpdate(this.core.tick(this.#nowMs()))
  }

  onBrokersChanged(): void {
    this.#afterUpdate(this.core.brokersChanged(this.#nowMs()))
  }

  setFlushOnAck(isEnabled: boolean): void {
    if (isEnabled) this.core.enableFlushOnAck()
    else this.core.disableFlushOnAck()
    this.#maybePropose()
  }

  onRecordsDeleted(): void {
    this.#deletedOffset = this.log.logStartOffset
    this.#advanceStartOffset()
    for (const feed of this.#feeds) feed.onOffsetsChanged()
  }

  /** Fails all delayed requests after the loss of leadership or of the log. */
  end(error: Parameters<OffsetWaiters['fail']>[0]): void {
    this.#isClosed = true
    this.#commitWaiters.fail(error)
    this.#writeWaiters.fail(error)
    this.#deletionWaiters.fail(error)
    this.core.backlog.close(this.#nowMs())
    for (const feed of [...this.#feeds]) feed.onLeadershipEnd()
    this.#feeds.clear()
    this.recent.clear()
  }

  /**
   * Passes a deletion on to `core`, but only up to the high watermark. A deletion that began before
   * this leader epoch may reach further, and the rest is applied as the high watermark rises.
   */
  #advanceStartOffset(): void {
    if (this.#deletedOffset > this.core.logStartOffset)
      this.core.advanceLogStartOffset(min(this.#deletedOffset, this.core.highWatermark))
  }

  #afterUpdate(hasAdvanced: boolean): void {
    this.#writeWaiters.completeUpTo(this.#acks.acknowledge(this.log.confirmedOffset))
    if (hasAdvanced) {
      // The leader must have written all committed records (rule D9). A former leader is exempt,
      // because its log may have been truncated since.
      assert(
        this.#isClosed || this.core.highWatermark <= this.log.confirmedOffset,
        () =>
          `High watermark of ${this.log.name} must be <= ${this.log.confirmedOffset}, got ${this.core.highWatermark}`,
      )
      this.#advanceStartOffset()
      this.#commitWaiters.completeUpTo(this.core.highWatermark)
      for (const feed of this.#feeds) feed.onOffsetsChanged()
      this.#options.onMoved()
    }
    if (!this.#deletionWaiters.isEmpty) this.#deletionWaiters.completeUpTo(this.core.lowWatermark)
    this.#maybePropose()
  }

  #maybePropose(): void {
    if (this.core.isProposalDue && !this.#isClosed) this.#options.onProposalDue()
  }

  #nowMs(): number {
    return this.#options.clock.monotonic()
  }
}

/** The offsets to report for a log. The flushed offset is 0 unless the flush mode is `ack`. */
export function offsetsOf(log: Log): ReplicaOffsets {
  const { confirmedOffset } = log
  const flushedOffset = log.flushMode === 'ack' ? confirmedOffset : 0n
  return { logEndOffset: confirmedOffset, flushedOffset }
}
