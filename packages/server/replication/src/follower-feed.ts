/**
 * Decides which batches a leader sends next to one follower of a partition.
 *
 * Unlike in Kafka, followers do not poll. A follower subscribes once, and the leader pushes batches
 * to it. The feed signals `ready` when it has something to send. serving-stream.ts then has it
 * `load` some consecutive batches, and `take`s them in one message or in several fragments. Recent
 * batches come from memory, even before the leader has written them, and older ones from the log.
 */

import { assert } from '@naru/base'
import { LogDirectoryError } from '@naru/log'
import { type KafkaError, kafkaErrors, type TopicId } from '@naru/model'
import type { FollowerProgress } from '@naru/partition'
import { endOffsetOf, fillerBatch, readBatchHeader } from '@naru/records'
import { takeFragment } from '@naru/rpc/flow'
import type { Acknowledgement, OutgoingBatches } from '@naru/rpc/replication'
import { maxUnacknowledgedBytes, type QueuedFeed, type TrafficClass } from './feed-queue.ts'
import type { Feed, LeaderReplica } from './leader-replica.ts'

/** A larger batch counts as this many bytes, so that it cannot fill its class alone. */
const maxChargedBytes = maxUnacknowledgedBytes / 2

export interface FeedEvents {
  /** `load` may now find batches. */
  ready(feed: FollowerFeed): void
  /** The high watermark or log start offset changed and should be sent to the follower soon. */
  onOffsetsChanged(feed: FollowerFeed): void
  /** The feed has closed. An error must be reported to the follower. */
  onClose(feed: FollowerFeed, error: KafkaError | undefined): void
}

interface Chunk {
  readonly batches: Buffer[]
  readonly nextOffset: bigint
}

interface UnacknowledgedChunk {
  readonly endOffset: bigint
  readonly trafficClass: TrafficClass
  readonly chargedBytes: number
}

export class FollowerFeed implements Feed, QueuedFeed {
  readonly id: number
  readonly leaderReplica: LeaderReplica
  readonly progress: FollowerProgress
  readonly #events: FeedEvents
  #nextOffset: bigint
  #sentHighWatermark: bigint
  #sentStartOffset: bigint
  /** Oldest first. */
  readonly #unacknowledged: UnacknowledgedChunk[] = []
  readonly #unacknowledgedBytes: Record<TrafficClass, number>
  /** What remains to be sent of the latest chunk. */
  #unsent: Buffer[] = []
  #isReading = false
  #bufferedRead: Chunk | undefined

  constructor(options: {
    id: number
    leaderReplica: LeaderReplica
    progress: FollowerProgress
    /** The follower's log end offset. */
    nextOffset: bigint
    /** The totals of the stream, to which this feed adds its own bytes. */
    unacknowledgedBytes: Record<TrafficClass, number>
    events: FeedEvents
  }) {
    const { leaderReplica } = options
    this.id = options.id
    this.leaderReplica = leaderReplica
    this.progress = options.progress
    this.#events = options.events
    this.#unacknowledgedBytes = options.unacknowledgedBytes
    this.#nextOffset = options.nextOffset
    this.#sentHighWatermark = leaderReplica.core.highWatermark
    this.#sentStartOffset = leaderReplica.core.logStartOffset
  }

  get nextOffset(): bigint {
    return this.#nextOffset
  }

  get topicId(): TopicId {
    return this.leaderReplica.topicId
  }

  get trafficClass(): TrafficClass {
    return this.isAwaited ? 'live' : 'catchUp'
  }

  get hasFragments(): boolean {
    return this.#unsent.length > 0
  }

  /** Whether the high watermark depends on this follower. */
  get isAwaited(): boolean {
    return this.leaderReplica.core.isAwaited(this.progress)
  }

  get distance(): number {
    return this.isAwaited ? 0 : Number(this.leaderReplica.core.logEndOffset - this.#nextOffset)
  }

  /** Whether a disk read is in flight. `ready` is called when it completes. */
  get isReading(): boolean {
    return this.#isReading
  }

  /** Whether the next batches must be read from disk. */
  get mustRead(): boolean {
    if (this.#bufferedRead !== undefined || !this.hasMore) return false
    const { startOffset } = this.leaderReplica.recent
    return startOffset === undefined || this.#nextOffset < startOffset
  }

  /** Whether a read is in flight or its result is buffered. */
  get hasOutstandingRead(): boolean {
    return this.#isReading || this.#bufferedRead !== undefined
  }

  /** Selects about `maxBytes` of batches for `take`, or starts to read them. Returns their size. */
  load(maxBytes: number): number {
    const { log, core } = this.leaderReplica
    assert(!this.hasFragments, () => `Cannot load batches of ${log.name} between two fragments`)
    const chunk = maxBytes > 0 ? this.#nextChunk(maxBytes) : undefined
    if (chunk === undefined) return 0
    const { batches, nextOffset } = chunk
    assert(
      nextOffset <= core.logEndOffset,
      () => `Batches sent from ${log.name} must end by ${core.logEndOffset}, got ${nextOffset}`,
    )
    let bytes = 0
    for (const batch of batches) bytes += batch.length
    const { trafficClass } = this
    const chargedBytes = Math.min(bytes, maxChargedBytes)
    this.#unsent = batches
    this.#nextOffset = nextOffset
    this.#unacknowledged.push({ endOffset: nextOffset, trafficClass, chargedBytes })
    this.#unacknowledgedBytes[trafficClass] += chargedBytes
    this.leaderReplica.evictSentBatches()
    return bytes
  }

  /** Returns a message with up to `maxBytes` of the loaded batches, unless nothing is new. */
  take(maxBytes: number): OutgoingBatches | undefined {
    const records = takeFragment(this.#unsent, maxBytes)
    if (!this.hasFragments) this.progress.sentOffset = this.#nextOffset
    const { highWatermark, logStartOffset } = this.leaderReplica.core
    const hasNewOffsets =
      highWatermark !== this.#sentHighWatermark || logStartOffset !== this.#sentStartOffset
    if (records.length === 0 && !hasNewOffsets) return undefined
    this.#sentHighWatermark = highWatermark
    this.#sentStartOffset = logStartOffset
    return { id: this.id, highWatermark, logStartOffset, records, isFragment: this.hasFragments }
  }

  /** Whether the leader has batches that have not been loaded. */
  get hasMore(): boolean {
    return this.#nextOffset < this.leaderReplica.core.logEndOffset
  }

  onAppend(): void {
    if (this.hasMore || this.hasFragments) this.#events.ready(this)
  }

  onOffsetsChanged(): void {
    this.#events.onOffsetsChanged(this)
  }

  onLeadershipEnd(): void {
    this.#events.onClose(this, undefined)
  }

  onAcknowledgement({ logEndOffset, flushedOffset, durableStartOffset }: Acknowledgement): void {
    this.progress.durableStartOffset = durableStartOffset
    this.#releaseUpTo(logEndOffset)
    this.leaderReplica.onAcknowledgement(this.progress, { logEndOffset, flushedOffset })
    // The follower may now be about to join the ISR, which changes its class and ends its throttle.
    this.onAppend()
  }

  close(): void {
    this.#releaseUpTo(this.#nextOffset)
    this.#unsent = []
    this.leaderReplica.removeFeed(this)
  }

  #releaseUpTo(offset: bigint): void {
    let count = 0
    for (const { endOffset, trafficClass, chargedBytes } of this.#unacknowledged) {
      if (endOffset > offset) break
      this.#unacknowledgedBytes[trafficClass] -= chargedBytes
      count++
    }
    this.#unacknowledged.splice(0, count)
  }

  #nextChunk(maxBytes: number): Chunk | undefined {
    if (this.#bufferedRead !== undefined) {
      const read = this.#bufferedRead
      this.#bufferedRead = undefined
      return read
    }
    if (this.#isReading || !this.hasMore) return undefined
    const recent = this.leaderReplica.recent.from(this.#nextOffset, maxBytes)
    if (recent === undefined) void this.#readNext(maxBytes)
    return recent
  }

  /** The error for an empty read: out of range if the records were deleted, else retriable. */
  get #emptyReadError(): KafkaError {
    const isDeleted = this.#nextOffset < this.leaderReplica.log.logStartOffset
    return isDeleted ? kafkaErrors.OFFSET_OUT_OF_RANGE : kafkaErrors.KAFKA_STORAGE_ERROR
  }

  /** Reads only what the leader's log has finished writing. Later batches wait for their write. */
  async #readNext(maxBytes: number): Promise<void> {
    const { log } = this.leaderReplica
    const upTo = log.confirmedOffset
    if (this.#nextOffset >= upTo) return
    this.#isReading = true
    const request = { offset: this.#nextOffset, maxBytes, upTo }
    try {
      const bytes = await log.read({ ...request, minOneBatch: true })
      if (bytes.length === 0) this.#events.onClose(this, this.#emptyReadError)
      else {
        const batches = batchesFrom(bytes, request.offset)
        this.#bufferedRead = { batches, nextOffset: endOffsetOf(bytes) as bigint }
      }
    } catch (error) {
      if (!(error instanceof LogDirectoryError)) throw error
      this.#events.onClose(this, kafkaErrors.KAFKA_STORAGE_ERROR)
    } finally {
      this.#isReading = false
    }
    if (this.#bufferedRead !== undefined) this.#events.ready(this)
  }
}

/** If `offset` is inside a filler batch left by compaction, trims the filler to start there. */
function batchesFrom(bytes: Buffer, offset: bigint): Buffer[] {
  const { baseOffset, lastOffset, leaderEpoch, recordCount, sizeBytes } = readBatchHeader(bytes)
  if (baseOffset >= offset || recordCount > 0) return [bytes]
  const lastOffsetDelta = Number(lastOffset - offset)
  return [
    fillerBatch({ baseOffset: offset, lastOffsetDelta, leaderEpoch }),
    bytes.subarray(sizeBytes),
  ]
}
