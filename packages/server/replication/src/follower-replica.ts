/**
 * A follower of one partition, for one leader epoch. `core` decides, and this class does the I/O.
 *
 * The follower subscribes with the end offset and the last epoch of its log. If that log is a
 * prefix of the leader's, the leader accepts and pushes batches. `handleBatches` appends them, and
 * `onLogConfirmed` acknowledges them once they are written (by default, durably). Otherwise the
 * follower truncates its divergent records, or *resets* its log to the leader's log start offset,
 * and subscribes again. Each subscription has a new id, by which late messages are ignored.
 *
 * Rules D1… are in docs/internals/REPLICATION.md, and T1… in TIERED-STORAGE.md next to it.
 */

import { assert, type Clock } from '@naru/base'
import { type Log, type LogDirectory, LogDirectoryError } from '@naru/log'
import { kafkaErrors, type TopicId } from '@naru/model'
import { encodeLeaderEpochs, type LeaderEpochs, type PartitionFollower } from '@naru/partition'
import {
  type BatchHeader,
  batchesOf,
  batchHeaderBytes,
  isCrcValid,
  magicAt,
  readBatchHeader,
} from '@naru/records'
import type {
  Accepted,
  Acknowledgement,
  Batches,
  Divergence,
  Rejection,
  Subscription,
} from '@naru/rpc/replication'
import { offsetsOf } from './leader-replica.ts'
import type { FollowerQuota } from './throttle.ts'

/** How often a follower with a full disk resubscribes, to learn what the leader has deleted. */
const fullDiskBackoffMs = 3_000

/** The connection to the leader. */
export interface LeaderLink {
  /** Schedules an acknowledgement of the replica's new offsets. */
  acknowledge(replica: FollowerReplica): void
  /** Subscribes from the current log end offset. */
  subscribe(replica: FollowerReplica): void
  /** Subscribes after a backoff, following an error on the leader or the local disk. */
  subscribeLater(replica: FollowerReplica): void
  /** Called when the replica's throttled state changes. */
  throttleChanged(replica: FollowerReplica): void
}

/** What the leader of a tiered partition knows of the records below an offset. */
export interface StartState {
  readonly producers: Buffer
  /** The leader epoch of the last one, or -1 if unknown. */
  readonly lastEpoch: number
}

export interface FollowerReplicaOptions {
  readonly topicId: TopicId
  readonly partition: number
  readonly core: PartitionFollower
  readonly log: Log
  readonly directory: LogDirectory
  readonly derived: {
    readonly epochs: LeaderEpochs
    replay(header: BatchHeader, batch: Buffer): void
    restoreProducers(snapshot: Buffer): Promise<void>
  }
  readonly clock: Clock
  /** Called when the readable end offset changes. */
  readonly onMoved: () => void
  /**
   * Awaited before the records from `endOffset` on are discarded. If it rejects with
   * LogDirectoryError, the records stay, and the follower subscribes again later.
   */
  readonly beforeTruncation?: (endOffset: bigint) => Promise<void> | undefined
  /**
   * Rule T5: for a tiered partition, requests the leader's producer snapshot at an offset. The
   * promise resolves with undefined on failure.
   */
  readonly fetchProducers?: (offset: bigint) => Promise<StartState | undefined> | undefined
  readonly isTiered?: () => boolean
  /** Following would destroy committed records, so the replica stops. */
  readonly onFatal: (endOffset: bigint) => void
}

/** The leader sent a corrupt batch. */
export class CorruptBatchError extends Error {
  override readonly name = 'CorruptBatchError'
}

export class FollowerReplica {
  readonly topicId: TopicId
  readonly partition: number
  readonly core: PartitionFollower
  readonly #options: FollowerReplicaOptions
  readonly #log: Log
  #link: LeaderLink | undefined
  #id: number | undefined
  /** An in-flight truncation or reset of the log. */
  #pendingChange: Promise<void> | undefined
  #isAdvancingStartOffset = false
  /** The last log start offset received from the leader. */
  #leaderStartOffset = 0n
  #isClosed = false
  #quota: FollowerQuota | undefined
  #backoffEndMs = 0
  /** The leader's producer snapshot, from the last reset until the first append. */
  #startProducers: Buffer | undefined
  /** The readable end offset last reported to readers. */
  #notifiedEnd: bigint | undefined

  constructor(options: FollowerReplicaOptions) {
    this.topicId = options.topicId
    this.partition = options.partition
    this.core = options.core
    this.#options = options
    this.#log = options.log
    // Drops epochs without records, which the leader may never have seen.
    options.derived.epochs.truncateEnd(options.log.logEndOffset)
    this.#notifiedEnd = this.readableEnd
  }

  get logName(): string {
    return this.#log.name
  }

  /** The current subscription id, if any. */
  get id(): number | undefined {
    return this.#id
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** The quota that throttles this replica, if any. */
  get quota(): FollowerQuota | undefined {
    return this.#quota
  }

  setQuota(quota: FollowerQuota | undefined): void {
    if (this.#quota === quota) return
    this.#quota = quota
    if (this.#id !== undefined) this.#link?.throttleChanged(this)
  }

  /** Exclusive upper bound for reads, or undefined if the replica cannot serve reads. */
  get readableEnd(): bigint | undefined {
    if (this.#pendingChange !== undefined || this.#isClosed) return undefined
    return this.core.readableEnd(this.#log.confirmedOffset)
  }

  /**
   * Whether the log is known to be a prefix of the leader's. Only then can the replica report an
   * offset as out of range.
   */
  get isReconciled(): boolean {
    return this.core.isAccepted && this.#pendingChange === undefined && !this.#isClosed
  }

  get logStartOffset(): bigint {
    return this.#log.logStartOffset
  }

  get logEndOffset(): bigint {
    return this.#log.logEndOffset
  }

  attach(link: LeaderLink): void {
    this.#link = link
  }

  get directory(): LogDirectory {
    return this.#options.directory
  }

  /**
   * A full disk does not count as stalled. Its replicas must keep subscribing, because they free
   * space by learning which records the leader has deleted.
   */
  get isDiskStalled(): boolean {
    const { disk, reserve } = this.#options.directory
    return disk.isStalled && reserve?.isFull !== true
  }

  /** Received bytes that the leader still counts as in flight. */
  get unwrittenBytes(): number {
    return this.#log.unwrittenBytes
  }

  /** Starts a subscription. Undefined during a truncation, or if the disk is full or stalled. */
  subscribe(id: number): Subscription | undefined {
    if (this.#pendingChange !== undefined || this.#isClosed) return undefined
    const { directory, clock } = this.#options
    const isFull = directory.reserve?.isFull && clock.monotonic() < this.#backoffEndMs
    if (isFull || this.isDiskStalled) {
      this.#link?.subscribeLater(this)
      return undefined
    }
    this.#id = id
    this.core.onSubscribed(id)
    const { topicId, partition, core } = this
    return {
      id,
      topicId,
      partition,
      leaderEpoch: core.leaderEpoch,
      logEndOffset: this.#log.logEndOffset,
      flushedOffset: offsetsOf(this.#log).flushedOffset,
      lastEpoch: this.#options.derived.epochs.latest ?? -1,
      logStartOffset: this.#log.logStartOffset,
    }
  }

  /** Ends the subscription, for example because the stream to the leader closed. */
  onDisconnect(): void {
    this.#id = undefined
    this.core.onUnsubscribed()
  }

  acknowledgement(): Acknowledgement | undefined {
    if (this.#id === undefined || !this.core.isAccepted) return undefined
    const { durableStartOffset } = this.#log
    return { id: this.#id, durableStartOffset, ...offsetsOf(this.#log) }
  }

  onRecordsDeleted(): void {
    if (this.core.isAccepted) this.#link?.acknowledge(this)
  }

  onLogConfirmed(): void {
    if (this.core.isAccepted) this.#link?.acknowledge(this)
    this.#notifyReaders()
  }

  handleAccepted(response: Accepted): void {
    if (!this.core.onAccepted(response.id)) return
    this.#updateLeaderOffsets(response)
    this.#link?.acknowledge(this)
  }

  handleDiverging(response: Divergence): void {
    const { epochs } = this.#options.derived
    const { logEndOffset } = this.#log
    const truncation = this.core.handleDivergence(response.id, response, { epochs, logEndOffset })
    if (truncation.kind === 'stale') return
    this.#id = undefined
    const { endOffset } = truncation
    if (truncation.kind === 'fatal') this.#options.onFatal(endOffset)
    else this.#discardFrom(endOffset, () => this.#options.directory.truncate(this.#log, endOffset))
  }

  handleRejected(response: Rejection): void {
    if (response.id !== this.#id) return
    if (response.errorCode === kafkaErrors.OFFSET_OUT_OF_RANGE.code) void this.#restart(response)
    else this.#resubscribeLater()
  }

  /**
   * Restarts the log at the leader's log start offset. The wait for the leader's producer snapshot
   * is not part of `pendingChange`, so it does not delay this replica if it is elected meanwhile.
   */
  async #restart(response: Rejection): Promise<void> {
    const { id, logStartOffset } = response
    const request = this.#options.fetchProducers?.(logStartOffset)
    const start = request && (await request)
    if (id !== this.#id) return
    this.#startProducers = start?.producers
    if (request !== undefined && start === undefined) this.#resubscribeLater()
    else this.#handleOutOfRange(response, start?.lastEpoch ?? -1)
  }

  #resubscribeLater(): void {
    this.onDisconnect()
    this.#link?.subscribeLater(this)
  }

  #handleOutOfRange({ id, logStartOffset }: Rejection, lastEpoch: number): void {
    const restart = this.core.handleOutOfRange(id, logStartOffset)
    this.#id = undefined
    if (restart.kind === 'stale') return
    const { endOffset: startOffset } = restart
    if (restart.kind === 'fatal') this.#options.onFatal(startOffset)
    else this.#discardFrom(startOffset, () => this.#resetTo(startOffset, lastEpoch))
  }

  /**
   * Resets the log to the leader's log start offset. A log that reaches that offset may be the last
   * copy of committed records, so only its start offset is advanced: a full reset could lose the
   * log end in a crash. The steps run as one change, so readers see no intermediate state.
   */
  async #resetTo(startOffset: bigint, lastEpoch: number): Promise<void> {
    const { directory, derived } = this.#options
    let { logEndOffset } = this.#log
    if (logEndOffset > startOffset) logEndOffset = await directory.truncate(this.#log, startOffset)
    if (logEndOffset < startOffset)
      await directory.truncateFullyAndStartAt(this.#log, startOffset, this.#startProducers)
    else {
      await this.#adoptProducers()
      await directory.advanceStartOffset(this.#log, startOffset)
      derived.epochs.truncateStart(startOffset)
      derived.epochs.truncateEnd(startOffset)
    }
    if (lastEpoch < 0) return
    derived.epochs.assign(lastEpoch, startOffset - 1n)
    // This epoch belongs to a record before the log, so a replay after a crash could not restore
    // it.
    const { storage } = this.#log
    storage.persistEpochs(this.#log, encodeLeaderEpochs(derived.epochs.entries))
    await storage.waitForIdle(this.#log)
  }

  /**
   * Replaces the producer state with the leader's (rule T5). The local state was derived from
   * records that may differ from the leader's.
   */
  async #adoptProducers(): Promise<void> {
    if (this.#startProducers === undefined) return
    await this.#options.derived.restoreProducers(this.#startProducers)
    // The snapshot at the start of a segment is kept, so the log rolls in order to store the new
    // state. `whileIdle` waits until that snapshot is durable.
    this.#log.roll()
    await this.#options.directory.whileIdle(this.#log, async () => {})
  }

  /** Claims disk space for batches. If there is none, the caller must end the subscription. */
  admit({ id, records }: Batches): boolean {
    const { directory, clock } = this.#options
    if (id !== this.#id || records.length === 0 || directory.admit(this.#log, records.length))
      return true
    this.#backoffEndMs = clock.monotonic() + fullDiskBackoffMs
    return false
  }

  /** Appends complete batches. Throws CorruptBatchError instead of appending a corrupt one. */
  handleBatches(batches: Batches): void {
    const { id, records } = batches
    // Ignore a stale message even if it has no batches: the log may have been truncated since.
    if (id !== this.#id) return
    for (const batch of batchesOf(records)) {
      const header = readValidatedHeader(batch)
      const range = { baseOffset: header.baseOffset, nextOffset: header.lastOffset + 1n }
      const validation = this.core.validateBatch(id, range, this.#log)
      if (validation === 'stale') return
      if (validation === 'duplicate') continue
      if (validation === 'within') {
        this.#resetToBatch(batch, header)
        return
      }
      if (validation === 'gap') {
        this.#link?.subscribe(this)
        return
      }
      // Rules D3 and D6.
      assert(this.isReconciled, () => `Append to ${this.#log.name} before epoch reconciliation`)
      this.#append(batch, header)
    }
    this.#updateLeaderOffsets(batches)
  }

  /** The in-flight truncation or reset of the log, if any. */
  get pendingChange(): Promise<void> | undefined {
    return this.#pendingChange
  }

  /** Stops following. */
  end(): void {
    this.#isClosed = true
    this.#log.pending.catchUpOffset = 0n
    this.onDisconnect()
  }

  #notifyReaders(): void {
    const { readableEnd } = this
    if (readableEnd === this.#notifiedEnd) return
    this.#notifiedEnd = readableEnd
    this.#options.onMoved()
  }

  #updateLeaderOffsets({ id, highWatermark, logStartOffset }: Accepted): void {
    this.core.updateHighWatermark(id, highWatermark, this.#log.logEndOffset)
    this.#notifyReaders()
    this.#log.pending.catchUpOffset = highWatermark
    this.#leaderStartOffset = logStartOffset
    void this.#advanceStartOffset()
  }

  /**
   * Resets the log to a batch that straddles the leader's log start offset. The local start offset
   * advances when the leader next reports its own.
   */
  #resetToBatch(batch: Buffer, header: BatchHeader): void {
    this.onDisconnect()
    this.#mutateLog(async () => {
      const { directory } = this.#options
      await directory.truncateFullyAndStartAt(this.#log, header.baseOffset, this.#startProducers)
      if (!this.#isClosed) this.#append(batch, header)
    })
  }

  #append(batch: Buffer, header: BatchHeader): void {
    this.#log.append(batch, header)
    this.#options.derived.replay(header, batch)
    this.#startProducers = undefined
  }

  #discardFrom(endOffset: bigint, discard: () => Promise<unknown>): void {
    this.#mutateLog(() => this.#options.beforeTruncation?.(endOffset)?.then(discard) ?? discard())
  }

  /** Rule D4: a truncation or reset must be durable before the follower resubscribes. */
  #mutateLog(work: () => Promise<unknown>): void {
    assert(
      this.#pendingChange === undefined && !this.core.isAccepted,
      () => `Cannot truncate ${this.#log.name} during a subscription or another truncation`,
    )
    const done = (succeeded: boolean) => {
      this.#pendingChange = undefined
      if (this.#isClosed) return
      this.#notifyReaders()
      if (succeeded) this.#link?.subscribe(this)
      else this.#link?.subscribeLater(this)
    }
    this.#pendingChange = work().then(
      () => done(true),
      (error: unknown) => {
        if (!(error instanceof LogDirectoryError)) throw error
        done(false)
      },
    )
  }

  /** The leader's log start offset, if it is ahead of ours and at most the high watermark. */
  get #pendingStartOffset(): bigint | undefined {
    const isDue =
      this.#leaderStartOffset > this.#log.logStartOffset && this.#pendingChange === undefined
    return isDue && this.#leaderStartOffset <= this.core.highWatermark
      ? this.#leaderStartOffset
      : undefined
  }

  /** Advances the log start offset to the leader's. A failure means the directory is offline. */
  async #advanceStartOffset(): Promise<void> {
    if (this.#isAdvancingStartOffset) return
    this.#isAdvancingStartOffset = true
    try {
      // The leader's start offset may advance again in the meantime.
      for (
        let offset = this.#pendingStartOffset;
        offset !== undefined;
        offset = this.#pendingStartOffset
      ) {
        await this.#options.directory.advanceStartOffset(this.#log, offset)
        const isTiered = this.#options.isTiered?.() ?? false
        this.#options.derived.epochs.truncateStart(offset, { isTiered })
        if (this.#log.logStartOffset < offset || this.#isClosed) return
      }
    } catch (error) {
      if (!(error instanceof LogDirectoryError)) throw error
    } finally {
      this.#isAdvancingStartOffset = false
    }
  }
}

function readValidatedHeader(batch: Buffer): BatchHeader {
  const isValid =
    batch.length >= batchHeaderBytes &&
    magicAt(batch, 0) === 2 &&
    isCrcValid(batch, 0, batch.length)
  if (!isValid)
    throw new CorruptBatchError(
      `Replicated batch of ${batch.length} bytes has an invalid size, magic or CRC`,
    )
  const header = readBatchHeader(batch)
  const { baseOffset, lastOffset } = header
  if (baseOffset < 0n || lastOffset < baseOffset)
    throw new CorruptBatchError(`Replicated batch has invalid offsets ${baseOffset}..${lastOffset}`)
  return header
}
