import { assert } from '@naru/base'
import { type BatchHeader, noTimestamp } from '@naru/records'
import { segmentFileName } from './file-names.ts'
import { OffsetIndex } from './offset-index.ts'
import { join } from './paths.ts'
import { TimeIndex } from './time-index.ts'

/** The largest position that fits an index entry (int32). */
const segmentBytesLimit = 2 ** 31 - 1
const readEndsMax = 16

/** One segment in memory, with its indexes when they are loaded. Does no I/O. */
export class Segment {
  readonly baseOffset: bigint
  /** Changes while it takes the place of others. */
  path: string
  /** Position after the last appended batch. The file may still be shorter. */
  sizeBytes: number
  /** Undefined while not loaded: idle segments keep no index in memory. */
  indexes: { offset: OffsetIndex; time: TimeIndex } | undefined
  maxTimestamp = noTimestamp
  /** Last offset of the batch that holds `maxTimestamp`. */
  maxTimestampOffset: bigint
  /** Timestamp of the first batch: what `segment.ms` counts from. */
  firstTimestamp: bigint | undefined
  /**
   * Wall-clock time of the first append, which dates records without timestamps. After a restart
   * it is the file's modification time.
   */
  firstAppendMs: number | undefined
  /** Its stored indexes were read at least once, so `maxTimestamp` is known. */
  wasLoaded = false
  #bytesSinceIndexEntry = 0
  /** Where recent reads ended, so that the next fetch of a consumer needs no look-up. */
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

  /** Whether a batch that ends at `lastOffset` still fits the four bytes of a relative offset and position. */
  canHold(lastOffset: bigint, bytes: number): boolean {
    return (
      lastOffset - this.baseOffset <= 0x7fffffffn && this.sizeBytes + bytes <= segmentBytesLimit
    )
  }

  /** Notes a batch at position `sizeBytes`. The caller writes it there. */
  append(header: BatchHeader, indexIntervalBytes: number): void {
    const { indexes } = this
    assert(indexes !== undefined, `Segment ${this.path} has no indexes loaded`)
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

  /** Takes over stored indexes. The last entry of the time index has the largest timestamp. */
  load(indexes: { offset: OffsetIndex; time: TimeIndex }): void {
    this.indexes = indexes
    this.wasLoaded = true
    const { last } = indexes.time
    if (last === undefined || last.timestamp <= this.maxTimestamp) return
    this.maxTimestamp = last.timestamp
    this.maxTimestampOffset = this.baseOffset + BigInt(last.relativeOffset)
  }

  /** Adds the largest timestamp as the last entry of the time index, where retention reads it. */
  seal(): void {
    if (this.maxTimestamp !== noTimestamp) this.#appendTime()
  }

  /** The position of the batch that begins at `offset`, when a read ended there lately. */
  positionOfNext(offset: bigint): number | undefined {
    return this.#readEnds.find(({ nextOffset }) => nextOffset === offset)?.position
  }

  notePositionOfNext(nextOffset: bigint, position: number): void {
    if (this.positionOfNext(nextOffset) !== undefined) return
    this.#readEnds.push({ nextOffset, position })
    if (this.#readEnds.length > readEndsMax) this.#readEnds.shift()
  }

  #appendTime(): void {
    this.indexes?.time.append(this.maxTimestamp, Number(this.maxTimestampOffset - this.baseOffset))
  }
}
