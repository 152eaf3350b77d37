/**
 * The log of one partition: an ordered list of segments in one log directory. Appends are noted in memory, and written by the next round of
 * the directory. `confirmedOffset` tells what may be acknowledged.
 */
import { assert, min } from '@naru/base'
import type { BatchHeader } from '@naru/records'
import type { DerivedState } from './derived-state.ts'
import { isCorruption, type LogDirectoryError } from './errors.ts'
import type { FlushMode, LogEnd } from './journal/checkpoint.ts'
import { type ReadRequest, readBatches } from './log-reader.ts'
import type { LogStorage } from './log-storage.ts'
import { type LogRun, PendingRuns } from './pending-runs.ts'
import { type RollPolicy, shouldRoll } from './roll-policy.ts'
import { Segment } from './segment.ts'
import type { ScanRange } from './verified-scan.ts'

export interface LogConfig extends RollPolicy {
  readonly indexIntervalBytes: number
  readonly retentionMs: number
  readonly retentionBytes: number
  readonly fileDeleteDelayMs: number
}

export interface LogOptions {
  readonly name: string
  readonly path: string
  /** 16 random bytes, which name this log in the journal. */
  readonly logId: Buffer
  readonly flushMode: FlushMode
  readonly config: LogConfig
  readonly logStartOffset: bigint
  readonly cleanOffset: bigint
  readonly compactedOffset: bigint
  readonly end: LogEnd
  /** Base offsets of all segments, ascending; the last one holds the end. */
  readonly segments: readonly { baseOffset: bigint; sizeBytes: number }[]
  readonly isDamaged: boolean
  readonly storage: LogStorage
  /** Called when a batch begins to wait for a round. */
  readonly onPending: (log: Log) => void
}

export class Log {
  readonly name: string
  readonly path: string
  readonly storage: LogStorage
  readonly pending = new PendingRuns()
  config: LogConfig
  flushMode: FlushMode
  /** Its end may have been lost. Stays set until that is reported. */
  isDamaged: boolean
  readonly #onPending: (log: Log) => void
  #logId: Buffer
  #segments: Segment[]
  #logStartOffset: bigint
  #logEndOffset: bigint
  #written: LogEnd
  #derived: DerivedState | undefined
  #truncationsUnderWay = 0
  #cuts = 0
  #replacements = 0
  #corruption: LogDirectoryError | undefined
  /** Below it the log is compacted. */
  cleanOffset: bigint
  /** Below it compaction has removed records. A truncation must not end there, as the log would lack them. */
  compactedOffset: bigint
  /** What the stored derived state stands for. */
  derivedOffset = -1n
  /** Set by the owner: the confirmed offset moved. */
  onConfirmed: (() => void) | undefined
  /** Set by the owner. Called when damage is found. */
  onCorrupt: (() => void) | undefined
  /** Rounds skip this log while its flush mode changes. */
  isHeld = false

  constructor(options: LogOptions) {
    this.name = options.name
    this.path = options.path
    this.#logId = options.logId
    this.storage = options.storage
    this.config = options.config
    this.flushMode = options.flushMode
    this.isDamaged = options.isDamaged
    this.#onPending = options.onPending
    this.#logStartOffset = options.logStartOffset
    this.cleanOffset = options.cleanOffset
    this.compactedOffset = options.compactedOffset
    this.#logEndOffset = options.end.endOffset
    this.#written = options.end
    this.#segments = options.segments.map(
      ({ baseOffset, sizeBytes }) =>
        new Segment({ directory: options.path, baseOffset, sizeBytes, isNew: false }),
    )
    // The last segment may be new, without a file.
    const { segmentBaseOffset } = options.end
    if (this.#segments.at(-1)?.baseOffset !== segmentBaseOffset) {
      this.#segments.push(this.#newSegment(segmentBaseOffset))
    }
  }

  /** Names the log in the journal. Changes when the log begins anew. */
  get logId(): Buffer {
    return this.#logId
  }

  /** The first damage that this process has found. */
  get corruption(): LogDirectoryError | undefined {
    return this.#corruption
  }

  /** Notes a failed read. Calls `onCorrupt` once if the files are damaged. */
  noteFailure(error: unknown): void {
    if (!isCorruption(error) || this.#corruption !== undefined) return
    this.#corruption = error
    this.onCorrupt?.()
  }

  /** During a truncation nothing is appended, and readers find nothing. */
  get isTruncating(): boolean {
    return this.#truncationsUnderWay > 0
  }

  /** How often the log was cut. A read is invalid if this has changed. */
  get cuts(): number {
    return this.#cuts
  }

  /** How often segments were replaced. Positions are invalid if this has changed. */
  get replacements(): number {
    return this.#replacements
  }

  /** First offset that may be read. */
  get logStartOffset(): bigint {
    return this.#logStartOffset
  }

  /** Offset of the next record to append. */
  get logEndOffset(): bigint {
    return this.#logEndOffset
  }

  /** End of what may be acknowledged: durable or written, by the log's flush mode. */
  get confirmedOffset(): bigint {
    return this.#written.endOffset
  }

  /** Where the written part ends on disk. */
  get writtenEnd(): LogEnd {
    return this.#written
  }

  get segments(): readonly Segment[] {
    return this.#segments
  }

  get sizeBytes(): number {
    let bytes = 0
    for (const segment of this.#segments) bytes += segment.sizeBytes
    return bytes
  }

  get isLoaded(): boolean {
    return this.#derived !== undefined
  }

  /** Attaches the loaded derived state. */
  attach(derived: DerivedState): void {
    this.#derived = derived
  }

  /** Drops the derived state, which no longer fits the log. */
  detach(): void {
    this.#derived = undefined
  }

  get derived(): DerivedState | undefined {
    return this.#derived
  }

  /** Appends one validated batch whose offsets continue the log. `batch` must not change until it is confirmed. */
  append(batch: Buffer, header: BatchHeader): void {
    assert(this.#derived !== undefined, `Log ${this.name} is not loaded`)
    assert(this.#truncationsUnderWay === 0, `Log ${this.name} is being truncated`)
    assert(
      header.baseOffset === this.#logEndOffset,
      `Batch at ${header.baseOffset} does not continue ${this.name} at ${this.#logEndOffset}`,
    )
    const segment = this.#segmentFor(header)
    segment.firstAppendMs ??= this.storage.clock.now()
    this.pending.addBatch(this.#logId, segment, batch, header)
    segment.append(header, this.config.indexIntervalBytes)
    this.#logEndOffset = header.lastOffset + 1n
    this.#onPending(this)
  }

  /** Batches from `offset` on; see {@link readBatches}. */
  read(request: ReadRequest): Promise<Buffer> {
    return readBatches(this, request)
  }

  /** The round of `run` is complete, and so are all before it. */
  confirm(run: LogRun): void {
    if (run.kind === 'truncate') {
      this.cut({ ...run, endOffset: run.nextOffset })
      return
    }
    assert(run.baseOffset === this.#written.endOffset, `Round of ${this.name} leaves a gap`)
    this.#written = {
      endOffset: run.nextOffset,
      segmentBaseOffset: run.segmentBaseOffset,
      position: run.position + run.lengthBytes,
    }
  }

  /** Bytes of `segment` that are written and may be read. */
  readableBytes(segment: Segment): number {
    const { segmentBaseOffset, position } = this.#written
    if (segment.baseOffset < segmentBaseOffset) return segment.sizeBytes
    return segment.baseOffset === segmentBaseOffset ? position : 0
  }

  /** Appended bytes that have yet to reach the segment files. */
  get unwrittenBytes(): number {
    if (this.storage.isForgotten(this)) return 0
    const { segmentBaseOffset } = this.#written
    const first =
      this.#segments.findLastIndex(({ baseOffset }) => baseOffset < segmentBaseOffset) + 1
    return this.#segments
      .slice(first)
      .reduce((sum, each) => sum + each.sizeBytes - this.readableBytes(each), 0)
  }

  /** The segment that holds `offset`: the last one that begins at or below it. */
  segmentOf(offset: bigint): Segment {
    let low = 0
    let high = this.#segments.length - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if ((this.#segments[middle] as Segment).baseOffset <= offset) low = middle
      else high = middle - 1
    }
    return this.#segments[low] as Segment
  }

  nextSegment(segment: Segment): Segment | undefined {
    return this.#segments[this.#segments.indexOf(segment) + 1]
  }

  /** The positions and offsets of `segment` that are written and may be read. */
  readableRange(segment: Segment): ScanRange {
    const { confirmedOffset } = this
    const endOffset = min(this.nextSegment(segment)?.baseOffset ?? confirmedOffset, confirmedOffset)
    return { from: 0, to: this.readableBytes(segment), baseOffset: segment.baseOffset, endOffset }
  }

  get activeSegment(): Segment {
    return this.#segments.at(-1) as Segment
  }

  /** Closes the active segment, so that retention may remove it. Does nothing if it is empty or is being cut. */
  roll(): void {
    const sealed = this.activeSegment
    if (sealed.sizeBytes === 0 || this.isTruncating) return
    assert(this.#derived !== undefined, `Log ${this.name} is not loaded`)
    sealed.seal()
    this.storage.persistDerived(this, sealed, this.#derived.capture())
    this.storage.unloadWhenStored(this, sealed)
    this.#segments.push(this.#newSegment(this.#logEndOffset))
    // Without pending writes the log now ends in the new segment, and the old one may be removed.
    if (this.#written.endOffset !== this.#logEndOffset) return
    const endOffset = this.#logEndOffset
    this.#written = { endOffset, segmentBaseOffset: endOffset, position: 0 }
  }

  /** Its first segment has nothing to read. A start keeps such ones when the checkpoint ends there. */
  get hasSegmentBelowStart(): boolean {
    const next = this.#segments[1]
    return next !== undefined && next.baseOffset <= this.#logStartOffset
  }

  /** Moves the start of the log up. The caller makes that durable with a checkpoint. */
  moveStart(offset: bigint): void {
    assert(offset <= this.#logEndOffset, `Log start ${offset} is beyond the end of ${this.name}`)
    if (offset > this.#logStartOffset) this.#logStartOffset = offset
  }

  /**
   * Drops the segments below the start of the log and below `checkpointedSegment`, the segment with the checkpointed end. The caller
   * removes their files.
   */
  dropSegmentsBelowStart(checkpointedSegment: bigint): Segment[] {
    let count = 0
    while (count + 1 < this.#segments.length) {
      const next = this.#segments[count + 1] as Segment
      if (next.baseOffset > this.#logStartOffset || next.baseOffset > checkpointedSegment) break
      count++
    }
    return this.#segments.splice(0, count)
  }

  /** Replaces neighbouring segments by their compacted one. */
  replace(old: readonly Segment[], by: Segment): void {
    const at = this.#segments.indexOf(old[0] as Segment)
    assert(at >= 0 && !old.includes(this.activeSegment), `${this.name} has no such segments`)
    this.#replacements++
    this.#segments = this.#segments.toSpliced(at, old.length, by)
  }

  beginTruncation(): void {
    this.#truncationsUnderWay++
  }

  endTruncation(): void {
    this.#truncationsUnderWay--
  }

  /** Adds a truncation to the next round. No append may be under way. */
  planTruncation(end: LogEnd): void {
    assert(this.pending.isEmpty, `Cannot truncate ${this.name} while appends are pending`)
    this.pending.addTruncation(this.#logId, this.segmentOf(end.segmentBaseOffset), end)
    this.#onPending(this)
  }

  /** Cuts the log in memory. The caller cuts its files. The last segment becomes a new object, so that notes about the old one are void. */
  cut(end: LogEnd): void {
    const { endOffset, segmentBaseOffset, position } = end
    assert(endOffset <= this.#logEndOffset, `${this.name} ends below ${endOffset}`)
    this.#cuts++
    this.#segments = this.#segments.filter((segment) => segment.baseOffset < segmentBaseOffset)
    const last = { directory: this.path, baseOffset: segmentBaseOffset, sizeBytes: position }
    this.#segments.push(new Segment({ ...last, isNew: false }))
    this.#written = { endOffset, segmentBaseOffset, position }
    this.#logEndOffset = endOffset
    if (this.#logStartOffset > endOffset) this.#logStartOffset = endOffset
    if (this.cleanOffset > endOffset) this.cleanOffset = endOffset
    if (this.compactedOffset > endOffset) this.compactedOffset = endOffset
  }

  /** Becomes an empty log that begins at `offset`, with a new id. Its files exist already. */
  beginAnew(logId: Buffer, offset: bigint): void {
    this.#cuts++
    this.#logId = logId
    this.#segments = [this.#newSegment(offset)]
    this.#written = { endOffset: offset, segmentBaseOffset: offset, position: 0 }
    this.#logEndOffset = offset
    this.#logStartOffset = offset
    this.cleanOffset = offset
    this.compactedOffset = offset
    this.derivedOffset = offset
    this.#corruption = undefined
    this.#derived?.reset()
  }

  #segmentFor(header: BatchHeader): Segment {
    const active = this.activeSegment
    if (active.sizeBytes === 0 && active.baseOffset === header.baseOffset) return active
    if (!shouldRoll(active, header, this.config, this.storage.clock)) return active
    this.roll()
    return this.activeSegment
  }

  #newSegment(baseOffset: bigint): Segment {
    return new Segment({ directory: this.path, baseOffset, sizeBytes: 0, isNew: true })
  }
}
