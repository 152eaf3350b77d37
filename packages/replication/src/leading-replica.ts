/**
 * A replica that leads its partition, for one leader epoch. Tells the core what the log and the followers have confirmed, and wakes waiting
 * requests.
 */
import type { Clock } from '@naru/base'
import type { Log } from '@naru/log'
import { kafkaErrors } from '@naru/model'
import type {
  FollowerProgress,
  LeaderEpochs,
  PartitionLeader,
  PartitionRegistration,
  ReplicaOffsets,
  SubscriptionAnswer,
  SubscriptionRequest,
} from '@naru/partition'
import type { BatchHeader } from '@naru/records'
import { AppendWindow } from './append-window.ts'
import { OffsetWaiters, type WaitOver } from './offset-waiters.ts'
import { RecentBatches, type RecentBytes } from './recent-batches.ts'

/** A follower that receives the appended batches. */
export interface Feed {
  /** What comes next. */
  readonly nextOffset: bigint
  /** There are batches that it has not been sent. */
  appended(): void
  /** The high watermark or the start of the log moved. */
  offsetsMoved(): void
  /** The leadership is over. */
  ended(): void
}

export interface LeadingReplicaOptions {
  readonly core: PartitionLeader
  readonly log: Log
  readonly epochs: LeaderEpochs
  readonly clock: Clock
  /** Of all that lead on this broker. */
  readonly recentBytes: RecentBytes
  /** The high watermark moved. */
  readonly onMoved: () => void
  /** `core.takeProposal` has a proposal for the controller. */
  readonly onProposalDue: () => void
}

export class LeadingReplica {
  readonly core: PartitionLeader
  readonly log: Log
  readonly recent: RecentBatches
  readonly window: AppendWindow
  /** Whether followers that catch up are throttled here (`leader.replication.throttled.replicas`). */
  isThrottled = false
  readonly #options: LeadingReplicaOptions
  readonly #feeds = new Set<Feed>()
  readonly #committed: OffsetWaiters
  readonly #written: OffsetWaiters
  #isOver = false

  constructor(options: LeadingReplicaOptions) {
    this.core = options.core
    this.log = options.log
    this.#options = options
    this.recent = new RecentBatches(options.recentBytes)
    this.window = new AppendWindow(options.clock, options.core.maxLagMs)
    this.#committed = new OffsetWaiters(options.clock)
    this.#written = new OffsetWaiters(options.clock)
    // Rule D1: the epoch begins at the end of the log, even if nothing is written in it.
    options.epochs.assign(this.core.leaderEpoch, this.core.logEndOffset)
    this.confirmed()
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** Whether an acks=all append has to wait in `window` (rule D18). */
  get isBacklogged(): boolean {
    return this.window.isFull && this.core.hasEnoughInSync
  }

  /** A batch was given to the log. */
  appended(bytes: Buffer, header: BatchHeader): void {
    const nextOffset = header.lastOffset + 1n
    this.core.appended(nextOffset)
    if (this.core.isReplicated) this.window.appended(nextOffset, bytes.length)
    if (this.#feeds.size > 0) {
      this.recent.appended({ baseOffset: header.baseOffset, nextOffset, bytes })
      for (const feed of this.#feeds) feed.appended()
    }
    this.#propose()
  }

  confirmed(): void {
    const { confirmedOffset } = this.log
    this.sent()
    this.#written.reached(confirmedOffset)
    this.#settle(this.core.confirmed(offsetsOf(this.log)))
    for (const feed of this.#feeds) feed.appended()
  }

  /** Calls `done` when everything below `endOffset` is in all in-sync replicas, or with the error that prevents it. */
  whenCommitted(endOffset: bigint, timeoutMs: number, done: WaitOver): void {
    if (this.core.highWatermark >= endOffset) done(undefined)
    else if (this.#isOver) done(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    else this.#committed.wait(endOffset, timeoutMs, done)
  }

  /** As `whenCommitted`, for the leader's own log. */
  whenWritten(endOffset: bigint, timeoutMs: number, done: WaitOver): void {
    if (this.log.confirmedOffset >= endOffset) done(undefined)
    else this.#written.wait(endOffset, timeoutMs, done)
  }

  subscribe(request: SubscriptionRequest): SubscriptionAnswer {
    const { highWatermark } = this.core
    const answer = this.core.subscribe(request, this.#options.epochs, this.#nowMs())
    this.#settle(this.core.highWatermark > highWatermark)
    return answer
  }

  feed(feed: Feed): void {
    this.#feeds.add(feed)
  }

  unfeed(feed: Feed, progress: FollowerProgress): void {
    this.#feeds.delete(feed)
    this.core.unsubscribed(progress)
    // Without followers nothing is added, so the old batches would leave a gap.
    if (this.#feeds.size === 0) this.recent.clear()
    else this.sent()
  }

  /** Drops batches that no follower needs any more. */
  sent(): void {
    const { startOffset } = this.recent
    if (startOffset === undefined) return
    let wantedOffset = this.log.logEndOffset
    for (const { nextOffset } of this.#feeds) {
      // A follower that is further behind reads from the log.
      const isHere = nextOffset >= startOffset
      if (isHere && nextOffset < wantedOffset) wantedOffset = nextOffset
    }
    this.recent.drop(this.log.confirmedOffset, wantedOffset)
  }

  acknowledged(progress: FollowerProgress, offsets: ReplicaOffsets): void {
    this.#settle(this.core.acknowledged(progress, offsets, this.#nowMs()))
  }

  missing(progress: FollowerProgress): void {
    if (this.core.followers.get(progress.nodeId) !== progress) return
    this.core.missing(progress.nodeId)
    this.#propose()
  }

  adopt(registration: PartitionRegistration): void {
    const hasMoved = this.core.adopt(registration, this.#nowMs())
    if (!this.core.hasEnoughInSync) {
      this.#committed.fail(kafkaErrors.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
      // Nothing will be committed. Waiting acks=all appends get NOT_ENOUGH_REPLICAS.
      this.window.wake()
    }
    this.#settle(hasMoved)
  }

  tick(): void {
    this.#settle(this.core.tick(this.#nowMs()))
  }

  brokersChanged(): void {
    this.#settle(this.core.brokersChanged(this.#nowMs()))
  }

  wantFlushed(isWanted: boolean): void {
    if (isWanted) this.core.wantFlushed()
    else this.core.wantUnflushed()
    this.#propose()
  }

  startMoved(offset: bigint): void {
    this.core.startMoved(offset)
    for (const feed of this.#feeds) feed.offsetsMoved()
  }

  /** Fails all waiting requests, as the leadership is over or the log is lost. */
  end(error: Parameters<OffsetWaiters['fail']>[0]): void {
    this.#isOver = true
    this.#committed.fail(error)
    this.#written.fail(error)
    this.window.wake()
    for (const feed of [...this.#feeds]) feed.ended()
    this.#feeds.clear()
    this.recent.clear()
  }

  #settle(hasMoved: boolean): void {
    if (hasMoved) {
      this.#committed.reached(this.core.highWatermark)
      this.window.committed(this.core.highWatermark)
      for (const feed of this.#feeds) feed.offsetsMoved()
      this.#options.onMoved()
    }
    this.#propose()
  }

  #propose(): void {
    if (this.core.isProposalDue && !this.#isOver) this.#options.onProposalDue()
  }

  #nowMs(): number {
    return this.#options.clock.monotonic()
  }
}

/** The end of what is written, and of what the log's flush mode has confirmed. */
export function offsetsOf(log: Log): ReplicaOffsets {
  const { confirmedOffset } = log
  const flushedOffset = log.flushMode === 'ack' ? confirmedOffset : 0n
  return { logEndOffset: confirmedOffset, flushedOffset }
}
