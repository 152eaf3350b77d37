/** What the leader has sent in one subscription, and what comes next. */
import { LogDirectoryError } from '@naru/log'
import { type KafkaError, kafkaErrors } from '@naru/model'
import type { FollowerProgress } from '@naru/partition'
import { endOffsetOf, fillerBatch, readBatchHeader } from '@naru/records'
import type { Acknowledgement, OutgoingBatches } from '@naru/rpc/replication'
import type { Feed, LeadingReplica } from './leading-replica.ts'

/** Limit of unacknowledged bytes, for a follower that acknowledgements wait for. */
const awaitedBytesMax = 4 << 20
/** The same for a follower that catches up. Large writes cost its disk the least: see docs/JOURNAL.md. */
const catchUpBytesMax = 16 << 20
const readBytes = 1 << 20

export interface FeedEvents {
  /** `take` may give something. */
  ready(feed: FollowerFeed): void
  /** The high watermark or the start moved. The follower should hear of it soon. */
  offsetsMoved(feed: FollowerFeed): void
  /** The feed has ended. With an error the follower has to act. */
  over(feed: FollowerFeed, error: KafkaError | undefined): void
}

interface Chunk {
  readonly batches: readonly Buffer[]
  readonly nextOffset: bigint
}

export class FollowerFeed implements Feed {
  readonly id: number
  readonly leading: LeadingReplica
  readonly progress: FollowerProgress
  readonly #events: FeedEvents
  #nextOffset: bigint
  #sentHighWatermark: bigint
  #sentStartOffset: bigint
  /** Oldest first. */
  readonly #unacknowledged: { readonly endOffset: bigint; readonly bytes: number }[] = []
  #unacknowledgedBytes = 0
  #isReading = false
  #read: Chunk | undefined

  constructor(options: {
    id: number
    leading: LeadingReplica
    progress: FollowerProgress
    /** Where the follower's log ends. */
    nextOffset: bigint
    events: FeedEvents
  }) {
    const { leading } = options
    this.id = options.id
    this.leading = leading
    this.progress = options.progress
    this.#events = options.events
    this.#nextOffset = options.nextOffset
    this.#sentHighWatermark = leading.core.highWatermark
    this.#sentStartOffset = leading.core.logStartOffset
  }

  get nextOffset(): bigint {
    return this.#nextOffset
  }

  /** Bytes that were sent and are not acknowledged. */
  get unacknowledgedBytes(): number {
    return this.#unacknowledgedBytes
  }

  /** Acknowledgements wait for this follower. */
  get isAwaited(): boolean {
    return this.leading.core.isAwaited(this.progress)
  }

  /** The next batches are being read from the disk. `ready` follows. */
  get isReading(): boolean {
    return this.#isReading
  }

  /** What comes next is not in memory. */
  get mustRead(): boolean {
    if (this.#read !== undefined || !this.hasMore) return false
    const { startOffset } = this.leading.recent
    return startOffset === undefined || this.#nextOffset < startOffset
  }

  /** Whether it keeps a read in memory, or is reading. */
  get holdsRead(): boolean {
    return this.#isReading || this.#read !== undefined
  }

  /** The next message, with about `bytesMax` of records. Undefined when there is nothing, or `ready` will follow. */
  take(bytesMax: number): OutgoingBatches | undefined {
    const chunk = bytesMax > 0 ? this.#nextChunk(bytesMax) : undefined
    const { highWatermark, logStartOffset } = this.leading.core
    const isNews =
      highWatermark !== this.#sentHighWatermark || logStartOffset !== this.#sentStartOffset
    if (chunk === undefined && !isNews) return undefined
    this.#sentHighWatermark = highWatermark
    this.#sentStartOffset = logStartOffset
    if (chunk !== undefined) this.#noteSent(chunk)
    return { id: this.id, highWatermark, logStartOffset, records: chunk?.batches ?? [] }
  }

  /** Whether `take` would give more batches at once. */
  get hasMore(): boolean {
    return this.#nextOffset < this.leading.core.logEndOffset
  }

  appended(): void {
    if (this.hasMore) this.#events.ready(this)
  }

  offsetsMoved(): void {
    this.#events.offsetsMoved(this)
  }

  ended(): void {
    this.#events.over(this, undefined)
  }

  acknowledged({ logEndOffset, flushedOffset }: Acknowledgement): void {
    let count = 0
    for (const { endOffset, bytes } of this.#unacknowledged) {
      if (endOffset > logEndOffset) break
      this.#unacknowledgedBytes -= bytes
      count++
    }
    if (count > 0) {
      this.#unacknowledged.splice(0, count)
      // The limit may have grown.
      this.appended()
    }
    this.leading.acknowledged(this.progress, { logEndOffset, flushedOffset })
  }

  get #isFull(): boolean {
    return this.#unacknowledgedBytes >= (this.isAwaited ? awaitedBytesMax : catchUpBytesMax)
  }

  #nextChunk(bytesMax: number): Chunk | undefined {
    if (this.#read !== undefined) {
      const read = this.#read
      this.#read = undefined
      return read
    }
    if (this.#isReading || this.#isFull || !this.hasMore) return undefined
    const recent = this.leading.recent.from(this.#nextOffset, bytesMax)
    if (recent === undefined) void this.#readNext(bytesMax)
    return recent
  }

  #noteSent({ batches, nextOffset }: Chunk): void {
    let bytes = 0
    for (const batch of batches) bytes += batch.length
    this.#nextOffset = nextOffset
    this.#unacknowledged.push({ endOffset: nextOffset, bytes })
    this.#unacknowledgedBytes += bytes
    this.leading.sent()
  }

  /** Deleted records are out of range. Others may come later. */
  get #whyEmpty(): KafkaError {
    const isDeleted = this.#nextOffset < this.leading.log.logStartOffset
    return isDeleted ? kafkaErrors.OFFSET_OUT_OF_RANGE : kafkaErrors.KAFKA_STORAGE_ERROR
  }

  /** Batches that are neither in memory nor written yet follow when they are written. */
  async #readNext(bytesMax: number): Promise<void> {
    const { log } = this.leading
    const upTo = log.confirmedOffset
    if (this.#nextOffset >= upTo) return
    this.#isReading = true
    const wanted = { offset: this.#nextOffset, maxBytes: Math.min(bytesMax, readBytes), upTo }
    try {
      const bytes = await log.read({ ...wanted, atLeastOne: true })
      if (bytes.length === 0) this.#events.over(this, this.#whyEmpty)
      else {
        const batches = batchesFrom(bytes, wanted.offset)
        this.#read = { batches, nextOffset: endOffsetOf(bytes) as bigint }
      }
    } catch (error) {
      if (!(error instanceof LogDirectoryError)) throw error
      this.#events.over(this, kafkaErrors.KAFKA_STORAGE_ERROR)
    } finally {
      this.#isReading = false
    }
    if (this.#read !== undefined) this.#events.ready(this)
  }
}

/** The follower's log may end within a gap that compaction has left here. It is sent the rest. */
function batchesFrom(bytes: Buffer, offset: bigint): Buffer[] {
  const { baseOffset, lastOffset, leaderEpoch, recordCount, sizeBytes } = readBatchHeader(bytes)
  if (baseOffset >= offset || recordCount > 0) return [bytes]
  const lastOffsetDelta = Number(lastOffset - offset)
  return [
    fillerBatch({ baseOffset: offset, lastOffsetDelta, leaderEpoch }),
    bytes.subarray(sizeBytes),
  ]
}
