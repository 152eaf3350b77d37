/**
 * Decides which batches a leader sends next to one follower of a partition.
 *
 * Unlike in Kafka, followers do not poll. A follower *subscribes* once, and the leader pushes
 * batches to it. The *feed* is the leader's side of that subscription. It signals `ready` when it
 * has something to send, and serving-stream.ts then calls `take` and sends the result. Recent
 * batches come from memory, even before the leader has written them, and older ones from the log.
 * The feed pauses while the follower has too many unacknowledged bytes.
 */

import { assert } from '@naru/base'
import { LogDirectoryError } from '@naru/log'
import { type KafkaError, kafkaErrors } from '@naru/model'
import type { FollowerProgress } from '@naru/partition'
import { endOffsetOf, fillerBatch, readBatchHeader } from '@naru/records'
import type { Acknowledgement, OutgoingBatches } from '@naru/rpc/replication'
import type { Feed, LeaderReplica } from './leader-replica.ts'

/** Unacknowledged byte limit for a follower that the high watermark depends on. */
const maxInSyncBytes = 4 << 20
/**
 * The limit for a follower that is catching up. It is higher, because large appends bypass the
 * follower's journal and are written only once: see docs/internals/JOURNAL.md.
 */
const maxCatchUpBytes = 16 << 20
const readBytes = 1 << 20

export interface FeedEvents {
  /** `take` may now return a message. */
  ready(feed: FollowerFeed): void
  /** The high watermark or log start offset changed and should be sent to the follower soon. */
  onOffsetsChanged(feed: FollowerFeed): void
  /** The feed has closed. An error must be reported to the follower. */
  onClose(feed: FollowerFeed, error: KafkaError | undefined): void
}

interface Chunk {
  readonly batches: readonly Buffer[]
  readonly nextOffset: bigint
}

export class FollowerFeed implements Feed {
  readonly id: number
  readonly leaderReplica: LeaderReplica
  readonly progress: FollowerProgress
  readonly #events: FeedEvents
  #nextOffset: bigint
  #sentHighWatermark: bigint
  #sentStartOffset: bigint
  /** Oldest first. */
  readonly #unacknowledged: { readonly endOffset: bigint; readonly bytes: number }[] = []
  #unacknowledgedBytes = 0
  #isReading = false
  #bufferedRead: Chunk | undefined

  constructor(options: {
    id: number
    leaderReplica: LeaderReplica
    progress: FollowerProgress
    /** The follower's log end offset. */
    nextOffset: bigint
    events: FeedEvents
  }) {
    const { leaderReplica } = options
    this.id = options.id
    this.leaderReplica = leaderReplica
    this.progress = options.progress
    this.#events = options.events
    this.#nextOffset = options.nextOffset
    this.#sentHighWatermark = leaderReplica.core.highWatermark
    this.#sentStartOffset = leaderReplica.core.logStartOffset
  }

  get nextOffset(): bigint {
    return this.#nextOffset
  }

  get unacknowledgedBytes(): number {
    return this.#unacknowledgedBytes
  }

  /** Whether the high watermark depends on this follower. */
  get isAwaited(): boolean {
    return this.leaderReplica.core.isAwaited(this.progress)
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

  /** Returns the next message, with about `maxBytes` of records, or undefined if none is ready. */
  take(maxBytes: number): OutgoingBatches | undefined {
    const chunk = maxBytes > 0 ? this.#nextChunk(maxBytes) : undefined
    const { highWatermark, logStartOffset } = this.leaderReplica.core
    const hasNewOffsets =
      highWatermark !== this.#sentHighWatermark || logStartOffset !== this.#sentStartOffset
    if (chunk === undefined && !hasNewOffsets) return undefined
    this.#sentHighWatermark = highWatermark
    this.#sentStartOffset = logStartOffset
    if (chunk !== undefined) this.#recordSent(chunk)
    return { id: this.id, highWatermark, logStartOffset, records: chunk?.batches ?? [] }
  }

  /** Whether the leader has batches that have not been sent. */
  get hasMore(): boolean {
    return this.#nextOffset < this.leaderReplica.core.logEndOffset
  }

  onAppend(): void {
    if (this.hasMore) this.#events.ready(this)
  }

  onOffsetsChanged(): void {
    this.#events.onOffsetsChanged(this)
  }

  onLeadershipEnd(): void {
    this.#events.onClose(this, undefined)
  }

  onAcknowledgement({ logEndOffset, flushedOffset, durableStartOffset }: Acknowledgement): void {
    this.progress.durableStartOffset = durableStartOffset
    let count = 0
    for (const { endOffset, bytes } of this.#unacknowledged) {
      if (endOffset > logEndOffset) break
      this.#unacknowledgedBytes -= bytes
      count++
    }
    if (count > 0) {
      this.#unacknowledged.splice(0, count)
      // The in-flight window has capacity again.
      this.onAppend()
    }
    this.leaderReplica.onAcknowledgement(this.progress, { logEndOffset, flushedOffset })
  }

  get #isFull(): boolean {
    return this.#unacknowledgedBytes >= (this.isAwaited ? maxInSyncBytes : maxCatchUpBytes)
  }

  #nextChunk(maxBytes: number): Chunk | undefined {
    if (this.#bufferedRead !== undefined) {
      const read = this.#bufferedRead
      this.#bufferedRead = undefined
      return read
    }
    if (this.#isReading || this.#isFull || !this.hasMore) return undefined
    const recent = this.leaderReplica.recent.from(this.#nextOffset, maxBytes)
    if (recent === undefined) void this.#readNext(maxBytes)
    return recent
  }

  #recordSent({ batches, nextOffset }: Chunk): void {
    const { log, core } = this.leaderReplica
    assert(
      nextOffset <= core.logEndOffset,
      () => `Batches sent from ${log.name} must end by ${core.logEndOffset}, got ${nextOffset}`,
    )
    let bytes = 0
    for (const batch of batches) bytes += batch.length
    this.#nextOffset = nextOffset
    this.#unacknowledged.push({ endOffset: nextOffset, bytes })
    this.#unacknowledgedBytes += bytes
    this.leaderReplica.evictSentBatches()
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
    const request = { offset: this.#nextOffset, maxBytes: Math.min(maxBytes, readBytes), upTo }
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
