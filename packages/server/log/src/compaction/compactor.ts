/** The compactor interface. Requests and results are plain data, so they can cross threads. */
import type { TransactionRange } from '@naru/records'
import type { DiskTurns } from '../resources/background-queue.ts'

/** The file of a closed segment. */
export interface SegmentFile {
  readonly path: string
  readonly baseOffset: bigint
  /** The base offset of the next segment. */
  readonly endOffset: bigint
  readonly sizeBytes: number
}

export interface CompactionLimits {
  /** Dedupe buffer for one log: this thread's share of `log.cleaner.dedupe.buffer.size`. */
  readonly maxKeyBytes: number
  /** `log.cleaner.io.buffer.load.factor` */
  readonly loadFactor: number
  /**
   * `log.cleaner.io.buffer.size`, split evenly between reads and writes. A larger batch gets its
   * own buffer.
   */
  readonly bufferBytes: number
  /** The largest record, block or rewritten batch to hold. A batch that needs more is *skipped*. */
  readonly maxHeldBytes: number
  /** Combined read and write rate: `log.cleaner.io.max.bytes.per.second`. */
  readonly maxBytesPerSecond: number
}

export interface CompactionRequest {
  readonly limits: CompactionLimits
  /** Eight random bytes. */
  readonly seed: Uint8Array
  /** The segments that contain uncompacted records. */
  readonly dirty: readonly SegmentFile[]
  /** The first dirty offset. Keys below it are unique. */
  readonly cleanOffset: bigint
  /** Base offsets of batches that a producer may retry. They are retained even when empty. */
  readonly producerBatchOffsets: Iterable<bigint>
  /** Exclusive end of the records to compact. */
  readonly endOffset: bigint
  /** The aborted transactions that overlap the dirty records, in marker order. */
  readonly aborted: readonly TransactionRange[]
  /**
   * Pairs of a producer id and its current epoch, if only a marker records that. Such markers are
   * retained. A flat array is cheap to send to a worker, even with millions of producers.
   */
  readonly markerEpochs: BigInt64Array
  /**
   * If true, tombstones and markers are retained beyond their delete horizon, because a replica
   * that is out of sync may not have them yet. If it had a key's value and missed the tombstone,
   * the key would return once that replica leads. If it had the records of a transaction and missed
   * the marker, it would apply the outcome of the producer's next transaction to them.
   */
  readonly hasLaggingReplica: boolean
  /** If true, tombstones are retained, because a skipped batch may have values of their keys. */
  readonly hasSkippedBatch: boolean
  /**
   * Milliseconds since the Unix epoch. `-Infinity` while the clock is not confirmed: no delete
   * horizon is set then, and none has passed.
   */
  readonly nowMs: number
  /** `delete.retention.ms` */
  readonly deleteRetentionMs: number
  readonly indexIntervalBytes: number
}

/** An intact batch that compaction cannot decode or rewrite, and so retains unchanged. */
export interface SkippedBatch {
  readonly offset: bigint
  readonly reason: string
}

/** Size and indexes of the fsynced file that replaces a group of segments. */
export interface RewrittenSegment {
  readonly sizeBytes: number
  readonly offsetIndex: Uint8Array
  readonly timeIndex: Uint8Array
  /** The first one of this pass so far. */
  readonly skipped?: SkippedBatch | undefined
}

/** Compaction was aborted by broker shutdown. The source segments are unchanged. */
export class CompactorClosed extends Error {
  override readonly name = 'CompactorClosed'
}

/** Compacts one log at a time: `begin` discards the state of the previous log. */
export interface Compactor {
  /**
   * Builds the dedupe map from as many dirty records as fit. Returns the exclusive end offset
   * covered. Until the next call, each read and flush waits for a turn of `disk`.
   */
  begin(request: CompactionRequest, disk: DiskTurns): Promise<bigint>
  /**
   * Writes the retained records of consecutive segments to `target`. Fails with EFBIG if they
   * exceed one segment.
   */
  rewrite(sources: readonly SegmentFile[], target: string): Promise<RewrittenSegment>
  /** Fails in-flight and subsequent calls with CompactorClosed. */
  close(): Promise<void>
}
