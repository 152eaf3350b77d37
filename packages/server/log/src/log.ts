/**
 * The log of one partition: an ordered list of segments in one log directory.
 *
 * Appends are queued in memory, and written together with those of other logs in the next round
 * (journal/group-commit.ts). That advances `confirmedOffset`, below which records may be
 * acknowledged. A log takes appends only once it is *loaded*: its derived state has been rebuilt
 * from a snapshot and the later batches.
 */

import { assert, copyBytes, min } from '@naru/base'
import type { BatchHeader } from '@naru/records'
import type { SkippedBatch } from './compaction/compactor.ts'
import { LogDamage } from './damage/log-damage.ts'
import type { DerivedState } from './derived-state.ts'
import type { FlushMode, LogEnd } from './journal/checkpoint.ts'
import type { LogConfig } from './log-config.ts'
import type { LogOptions } from './log-options.ts'
import { type ReadRequest, readBatches } from './log-reader.ts'
import { readableRange, segmentOf, unwrittenBytes } from './log-view.ts'
import { type LogRun, PendingRuns } from './pending-runs.ts'
import { shouldRoll } from './roll-policy.ts'
import { Segment } from './segment.ts'

export class Log {
  readonly name: string
  readonly path: string
  /** The id of the log in another log directory of which this one began as a copy. */
  readonly movedFrom: Buffer | undefined
  readonly storage: LogOptions['storage']
  readonly pending = new PendingRuns()
  readonly damage: LogDamage = new LogDamage(this)
  /** The monotonic times of the rolls whose files are not stored yet, oldest first. */
  readonly pendingRollsMs: number[] = []
  config: LogConfig
  flushMode: FlushMode
  /** Whether the tail may have been lost. Stays set until the loss is reported. */
  isCorrupt: boolean
  readonly #onPending: (log: Log) => void
  #logId: Buffer
  #segments: Segment[]
  #logStartOffset: bigint
  #durableStartOffset: bigint
  #logEndOffset: bigint
  #written: LogEnd
  #derived: DerivedState | undefined
  #truncationsInFlight = 0
  #truncationCount = 0
  #replacementCount = 0
  /** The first dirty offset. The log is fully compacted below it, except for skipped batches. */
  cleanOffset: bigint
  /** The first batch that compaction has skipped in this process, and `cleanOffset` then. */
  skippedBatch: (SkippedBatch & { readonly cleanOffset: bigint }) | undefined
  /**
   * Compaction may have removed records below this offset. Truncating below it could drop the only
   * record of a key.
   */
  compactedOffset: bigint
  /** While this is positive, no compaction begins. */
  compactionPauses = 0
  /** While this is set, compaction stays below it. */
  compactionLimit: bigint | undefined
  /** Another replica needs this log compacted up to here, to repair its own from it. */
  compactionTarget = 0n
  /** The offset of the latest snapshot of derived state. */
  derivedOffset = -1n
  /** The size of the latest producer snapshot. */
  snapshotBytes = 0
  /** Set by the owner. Called when `confirmedOffset` changes. */
  onConfirmed: (() => void) | undefined
  /** Set by the owner. Called when a deletion of records has durably advanced `logStartOffset`. */
  onRecordsDeleted: (() => void) | undefined
  /** Group commit skips the log during a flush mode change or deletion. */
  isPaused = false

  /** `onPending` is called when a write is queued for the next round. */
  constructor(options: LogOptions, onPending: (log: Log) => void) {
    this.name = options.name
    this.path = options.path
    this.#logId = copyBytes(options.logId)
    this.movedFrom = options.movedFrom && copyBytes(options.movedFrom)
    this.storage = options.storage
    this.config = options.config
    this.flushMode = options.flushMode
    this.isCorrupt = options.isCorrupt
    this.#onPending = onPending
    this.#logStartOffset = options.logStartOffset
    this.#durableStartOffset = options.logStartOffset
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

  /** Identifies the log in the journal. Changes when the log is reset. */
  get logId(): Buffer {
    return this.#logId
  }

  /** During a truncation, appends are forbidden and reads return no data. */
  get isTruncating(): boolean {
    return this.#truncationsInFlight > 0
  }

  /** A read is invalid if this counter changed during it. */
  get truncationCount(): number {
    return this.#truncationCount
  }

  /** Counts segment swaps and repairs, each of which invalidates the reads in flight. */
  get replacementCount(): number {
    return this.#replacementCount
  }

  /** First offset that may be read. */
  /**
   * Keys below this offset are unique. It is stored as the clean offset, so that a restart compacts
   * a skipped batch against all later records, before any of their tombstones can expire.
   */
  get uniqueOffset(): bigint {
    return min(this.cleanOffset, this.skippedBatch?.cleanOffset ?? this.cleanOffset)
  }

  get logStartOffset(): bigint {
    return this.#logStartOffset
  }

  /** Lower than `logStartOffset` while a deletion of records waits for its checkpoint. */
  get durableStartOffset(): bigint {
    return this.#durableStartOffset
  }

  /** Offset of the next record to append. */
  get logEndOffset(): bigint {
    return this.#logEndOffset
  }

  /**
   * Exclusive end of the records that may be acknowledged: durable or written, depending on the
   * flush mode.
   */
  get confirmedOffset(): bigint {
    return this.#written.endOffset
  }

  /** The physical location of `confirmedOffset`. */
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

  attach(derived: DerivedState): void {
    this.#derived = derived
  }

  /** Drops derived state that no longer matches the log. */
  detach(): void {
    this.#derived = undefined
  }

  get derived(): DerivedState | undefined {
    return this.#derived
  }

  /**
   * Appends one validated batch whose offsets continue the log. `batch` must not change until it is
   * confirmed.
   */
  append(batch: Buffer, header: BatchHeader): void {
    assert(this.#derived !== undefined, () => `Log ${this.name} is not loaded`)
    assert(this.#truncationsInFlight === 0, () => `Log ${this.name} is being truncated`)
    assert(
      header.baseOffset === this.#logEndOffset,
      () =>
        `Non-contiguous append to ${this.name}: expected offset ${this.#logEndOffset}, got ${header.baseOffset}`,
    )
    const segment = this.#segmentFor(header)
    segment.firstAppendMs ??= this.storage.clock.now()
    this.pending.addBatch(this.#logId, segment, batch, header)
    segment.append(header, this.config.indexIntervalBytes)
    this.#logEndOffset = header.lastOffset + 1n
    this.#onPending(this)
  }

  /** See {@link readBatches}. */
  read(request: ReadRequest): Promise<Buffer> {
    return readBatches(this, request)
  }

  /** Applies `run` once its round and all earlier rounds are complete. */
  confirm(run: LogRun): void {
    if (run.kind === 'truncate') {
      this.truncateTo({ ...run, endOffset: run.nextOffset })
      return
    }
    assert(
      run.baseOffset === this.#written.endOffset,
      () => `Confirmed write to ${this.name} does not start at the confirmed offset`,
    )
    const { segmentBaseOffset, position } = this.#written
    assert(
      run.position === (run.segmentBaseOffset === segmentBaseOffset ? position : 0),
      () => `Confirmed write to ${this.name} at position ${run.position} is not contiguous`,
    )
    assert(
      run.nextOffset <= this.#logEndOffset,
      () =>
        `Confirmed offset of ${this.name} must be <= ${this.#logEndOffset}, got ${run.nextOffset}`,
    )
    this.#written = {
      endOffset: run.nextOffset,
      segmentBaseOffset: run.segmentBaseOffset,
      position: run.position + run.lengthBytes,
    }
  }

  /** Appended bytes that have yet to reach the segment files. */
  get unwrittenBytes(): number {
    return this.storage.isDetached(this) ? 0 : unwrittenBytes(this)
  }

  get activeSegment(): Segment {
    return this.#segments.at(-1) as Segment
  }

  /**
   * Rolls a new active segment. No-op if the current one is empty or the log is being truncated.
   */
  roll(): void {
    const sealed = this.activeSegment
    if (sealed.sizeBytes === 0 || this.isTruncating) return
    assert(this.#derived !== undefined, () => `Log ${this.name} is not loaded`)
    sealed.seal()
    this.storage.persistDerived(this, sealed, this.#derived.capture())
    this.storage.unloadWhenStored(this, sealed)
    this.pendingRollsMs.push(this.storage.clock.monotonic())
    void this.storage.waitForIdle(this).then(() => this.pendingRollsMs.shift())
    this.#segments.push(this.#newSegment(this.#logEndOffset))
    // Without pending writes the log now ends in the new segment, and the old one may be removed.
    if (this.#written.endOffset !== this.#logEndOffset) return
    const endOffset = this.#logEndOffset
    this.#written = { endOffset, segmentBaseOffset: endOffset, position: 0 }
  }

  /**
   * Whether the first segment is entirely below the log start offset. Recovery retains such a
   * segment if it holds the recovery point.
   */
  get hasSegmentBelowStart(): boolean {
    const next = this.#segments[1]
    return next !== undefined && next.baseOffset <= this.#logStartOffset
  }

  /** Advances the log start offset in memory. The caller persists it with a checkpoint. */
  advanceStartOffset(offset: bigint): void {
    assert(
      offset <= this.#logEndOffset,
      () => `Log start offset of ${this.name} must be <= ${this.#logEndOffset}, got ${offset}`,
    )
    if (offset > this.#logStartOffset) this.#logStartOffset = offset
  }

  /** Called when a checkpoint has persisted the log start offset. */
  confirmStartOffset(): void {
    this.#durableStartOffset = this.#logStartOffset
    this.derived?.aborted.truncateStart(this.#logStartOffset)
    this.onRecordsDeleted?.()
  }

  /**
   * Drops the segments below both the log start offset and `checkpointedSegment`, which holds the
   * recovery point. The caller deletes their files.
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

  /** Replaces adjacent segments with their compacted segment. */
  replaceSegments(oldSegments: readonly Segment[], replacement: Segment): void {
    const index = this.#segments.indexOf(oldSegments[0] as Segment)
    assert(
      index >= 0 && !oldSegments.includes(this.activeSegment),
      () =>
        `Cannot replace segments of ${this.name} from ${oldSegments[0]?.baseOffset}: not closed segments of the log`,
    )
    this.invalidateReads()
    this.#segments = this.#segments.toSpliced(index, oldSegments.length, replacement)
    this.damage.replace(readableRange(this, replacement))
  }

  /** Makes the reads in flight start again. */
  invalidateReads(): void {
    this.#replacementCount++
  }

  beginTruncation(): void {
    this.#truncationsInFlight++
  }

  endTruncation(): void {
    this.#truncationsInFlight--
  }

  /** Queues a truncation for the next round. No append may be in flight. */
  enqueueTruncation(end: LogEnd): void {
    assert(this.pending.isEmpty, () => `Cannot truncate ${this.name} while appends are pending`)
    this.pending.addTruncation(this.#logId, segmentOf(this, end.segmentBaseOffset), end)
    this.#onPending(this)
  }

  /**
   * Truncates the log in memory; the caller truncates the files. The active segment becomes a new
   * object, which invalidates state cached for the old one.
   */
  truncateTo(end: LogEnd): void {
    const { endOffset, segmentBaseOffset, position } = end
    assert(
      endOffset <= this.#logEndOffset,
      () => `Truncation offset of ${this.name} must be <= ${this.#logEndOffset}, got ${endOffset}`,
    )
    this.#truncationCount++
    const cut = this.#segments.find((segment) => segment.baseOffset === segmentBaseOffset)
    this.#segments = this.#segments.filter((segment) => segment.baseOffset < segmentBaseOffset)
    const last = { directory: this.path, baseOffset: segmentBaseOffset, sizeBytes: position }
    const active = new Segment({ ...last, isNew: false })
    active.appendedMs = cut?.appendedMs
    if (cut !== undefined && cut.fileTime !== 'natural') active.fileTime = 'stale'
    this.#segments.push(active)
    this.#written = { endOffset, segmentBaseOffset, position }
    this.#logEndOffset = endOffset
    this.damage.truncateEnd(endOffset)
    if (this.#logStartOffset > endOffset) this.#logStartOffset = endOffset
    if (this.#durableStartOffset > endOffset) this.#durableStartOffset = endOffset
    if (this.cleanOffset > endOffset) this.cleanOffset = endOffset
    if (this.compactedOffset > endOffset) this.compactedOffset = endOffset
  }

  /**
   * Resets the in-memory state to an empty log at `offset` with a new id. The files are already
   * reset.
   */
  reset(logId: Buffer, offset: bigint): void {
    this.#truncationCount++
    this.#logId = logId
    this.#segments = [this.#newSegment(offset)]
    this.#written = { endOffset: offset, segmentBaseOffset: offset, position: 0 }
    this.#logEndOffset = offset
    this.#logStartOffset = offset
    this.#durableStartOffset = offset
    this.cleanOffset = offset
    this.skippedBatch = undefined
    this.compactedOffset = offset
    this.derivedOffset = offset
    this.damage.truncateEnd(0n)
    this.#derived?.reset()
  }

  #segmentFor(header: BatchHeader): Segment {
    const active = this.activeSegment
    if (active.sizeBytes === 0 && active.baseOffset === header.baseOffset) return active
    if (!shouldRoll(this, header, this.config, this.storage.clock)) return active
    this.roll()
    return this.activeSegment
  }

  #newSegment(baseOffset: bigint): Segment {
    return new Segment({ directory: this.path, baseOffset, sizeBytes: 0, isNew: true })
  }
}
