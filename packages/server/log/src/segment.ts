import { assert } from '@naru/base'
import { type BatchHeader, noTimestamp } from '@naru/records'
import { segmentFileName } from './file-names.ts'
import { OffsetIndex } from './offset-index.ts'
import { join } from './paths.ts'
import { TimeIndex } from './time-index.ts'

/** The largest position that fits an index entry (int32). */
const segmentBytesLimit = 2 ** 31 - 1
const maxReadEnds = 16

export interface SegmentIndexes {
  readonly offset: OffsetIndex
  readonly time: TimeIndex
}

/**
 * How far the indexes of a segment, and hence its largest timestamp, can be trusted.
 * - `verified`: built from the batches, or read from files that match their checksums.
 * - `unverified`: read from files without checksums.
 * - `partial`: built around a corrupt batch, whose timestamp is unknown.
 */
export type IndexState = 'verified' | 'unverified' | 'partial'

/** One segment in memory, with its indexes when they are loaded. Does no I/O. */
export class Segment {
  readonly baseOffset: bigint
  /** Changes during a compaction swap. */
  path: string
  /** Position after the last appended batch. The file may still be shorter. */
  sizeBytes: number
  /** Undefined while not loaded: idle segments keep no index in memory. */
  indexes: SegmentIndexes | undefined
  indexState: IndexState = 'verified'
  maxTimestamp = noTimestamp
  /** Last offset of the batch that holds `maxTimestamp`. */
  maxTimestampOffset: bigint
  /** Timestamp of the first batch, the base time for `segment.ms`. */
  firstTimestamp: bigint | undefined
  /**
   * Wall-clock time of the first append, which dates records without timestamps. After a restart
   * it is the file's modification time.
   */
  firstAppendMs: number | undefined
  /** When the last record was appended. If undefined, the file's modification time tells. */
  appendedMs: number | undefined
  /** Whether that time is overridden, or is `stale` and has yet to be. See append-times.ts. */
  fileTime: 'natural' | 'overridden' | 'stale' = 'natural'
  /** Whether the stored time index was ever read, so that `maxTimestamp` is known. */
  wasLoaded = false
  #bytesSinceIndexEntry = 0
  /** End positions of recent reads, so that a sequential fetch needs no index lookup. */
  readonly #readEnds: { readonly nextOffset: bigint; readonly position: number }[] = []

  constructor(options: {
    directory: string
    baseOffset: bigint
    sizeBytes: number
    isNew: boolean
  }) {
    this.baseOffset = options.baseOffset
    this.path = join(options.directory, segmentFileName(options.baseOffset, '.log'))
    this.sizeBytes = options.sizeBytes
    this.maxTimestampOffset = options.baseOffset
    if (options.isNew) this.indexes = { offset: new OffsetIndex(), time: new TimeIndex() }
  }

  /** Whether the relative offset and position of another batch would still fit in int32. */
  canHold(lastOffset: bigint, bytes: number): boolean {
    return (
      lastOffset - this.baseOffset <= 0x7fffffffn && this.sizeBytes + bytes <= segmentBytesLimit
    )
  }

  /** Indexes a batch at position `sizeBytes`. The caller writes the bytes. */
  append(header: BatchHeader, indexIntervalBytes: number): void {
    const { indexes } = this
    assert(indexes !== undefined, () => `Segment ${this.path} has no indexes loaded`)
    // Compaction leaves batches without records.
    if (header.recordCount > 0) {
      this.firstTimestamp ??= header.maxTimestamp
      if (header.maxTimestamp > this.maxTimestamp) {
        this.maxTimestamp = header.maxTimestamp
        this.maxTimestampOffset = header.lastOffset
      }
    }
    if (this.#bytesSinceIndexEntry > indexIntervalBytes) {
      indexes.offset.append(Number(header.lastOffset - this.baseOffset), this.sizeBytes)
      this.#appendTime()
      this.#bytesSinceIndexEntry = 0
    }
    this.#bytesSinceIndexEntry += header.sizeBytes
    this.sizeBytes += header.sizeBytes
  }

  /** Installs stored indexes. */
  load(indexes: SegmentIndexes): void {
    this.indexes = indexes
    this.loadMaxTimestamp(indexes.time)
  }

  /** If true, the indexes reach `offset`, which is thus known without loading them. */
  hasMaxTimestampAt(offset: bigint): boolean {
    return this.maxTimestamp >= 0n && this.maxTimestampOffset === offset
  }

  /** Discards what earlier indexes have claimed. */
  forgetMaxTimestamp(): void {
    this.maxTimestamp = noTimestamp
    this.maxTimestampOffset = this.baseOffset
  }

  /** The last entry of a stored time index holds the largest timestamp. */
  loadMaxTimestamp({ last }: TimeIndex): void {
    this.wasLoaded = true
    if (last === undefined || last.timestamp <= this.maxTimestamp) return
    this.maxTimestamp = last.timestamp
    this.maxTimestampOffset = this.baseOffset + BigInt(last.relativeOffset)
  }

  /** Adds the largest timestamp as the last entry of the time index, where retention reads it. */
  seal(): void {
    if (this.maxTimestamp !== noTimestamp) this.#appendTime()
  }

  /** Returns the position of the batch at `offset`, if a recent read ended there. */
  cachedPosition(offset: bigint): number | undefined {
    return this.#readEnds.find(({ nextOffset }) => nextOffset === offset)?.position
  }

  cachePosition(nextOffset: bigint, position: number): void {
    if (this.cachedPosition(nextOffset) !== undefined) return
    this.#readEnds.push({ nextOffset, position })
    if (this.#readEnds.length > maxReadEnds) this.#readEnds.shift()
  }

  #appendTime(): void {
    this.indexes?.time.append(this.maxTimestamp, Number(this.maxTimestampOffset - this.baseOffset))
  }
}
