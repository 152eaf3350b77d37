import type { FlushMode } from '../journal/checkpoint.ts'

/** Reference model of one log: the appended records and their durability guarantees. */
export class LogModel {
  firstOffset: number
  /** Hex-encoded. Undefined until the log is created. */
  logId: string | undefined
  state: 'creating' | 'live' | 'deleting' = 'creating'
  /** Exclusive end of the records that must survive a process crash. */
  acknowledged: number
  /** Exclusive end of the records that must survive a power loss. */
  durable: number
  /** The durable log start offset. */
  start: number
  /** The log start offset once in-flight advances complete. */
  maxStartOffset: number
  leaderEpoch = 0
  /** Whether a flush mode change is in flight. */
  isSwitching = false
  /** The target offset of an in-flight truncation. */
  truncationOffset: number | undefined
  /** The target offset of an in-flight reset, or of a truncation that may become one. */
  resetOffset: number | undefined
  /** Exclusive end of the records that compaction may have processed. */
  maxCompactedOffset = 0
  readonly #values: string[] = []
  readonly #keys: string[] = []
  /**
   * Truncated records as `offset value`. They may reappear if the truncation's journal entry is
   * corrupted.
   */
  readonly #truncatedRecords = new Set<string>()
  #maxEndOffset = 0
  /** Serial numbers of batches by base offset, in order. */
  readonly #serials = new Map<number, number>()

  constructor(firstOffset: number) {
    this.firstOffset = firstOffset
    this.acknowledged = firstOffset
    this.durable = firstOffset
    this.start = firstOffset
    this.maxStartOffset = firstOffset
  }

  get end(): number {
    return this.firstOffset + this.#values.length
  }

  /** Exclusive end of the records that must exist after recovery. */
  requiredEnd({ hasLostPower }: { hasLostPower: boolean }): number {
    const guaranteed = hasLostPower ? this.durable : this.acknowledged
    return Math.min(guaranteed, this.truncationOffset ?? guaranteed)
  }

  /** Returns the last batch boundary at or below `offset`. */
  boundaryAt(offset: number): number {
    if (offset >= this.end) return this.end
    return [...this.#serials.keys()].findLast((base) => base <= offset) ?? this.firstOffset
  }

  append(serial: number, records: readonly { key: string; value: string | null }[]): void {
    this.#serials.set(this.end, serial)
    this.#values.push(...records.map(({ value }) => String(value)))
    this.#keys.push(...records.map(({ key }) => key))
  }

  /**
   * Whether compaction may have removed the record: it is a tombstone, or is superseded below
   * `end`.
   */
  mayBeCompacted(offset: number, end = this.end): boolean {
    const compacted = Math.min(this.maxCompactedOffset, end)
    if (offset >= compacted) return false
    return (
      this.valueAt(offset) === 'null' || this.latestOffsetOf(this.keyAt(offset), compacted) > offset
    )
  }

  /** Returns the offset of the latest record for `key` below `end`. */
  latestOffsetOf(key: string, end: number): number {
    return this.#keys.lastIndexOf(key, end - this.firstOffset - 1) + this.firstOffset
  }

  keyAt(offset: number): string {
    return this.#keys[offset - this.firstOffset] as string
  }

  /** Records that the log confirmed all offsets below `offset`. */
  confirm(offset: number, mode: FlushMode): void {
    this.acknowledged = Math.max(this.acknowledged, offset)
    if (mode === 'ack') this.durable = Math.max(this.durable, offset)
  }

  beginAdvanceStart(offset: number): void {
    this.maxStartOffset = Math.max(this.maxStartOffset, offset)
  }

  completeAdvanceStart(offset: number): void {
    this.start = Math.max(this.start, offset)
    this.durable = Math.max(this.durable, offset)
  }

  valueAt(offset: number): string | undefined {
    return this.#values[offset - this.firstOffset]
  }

  /** The highest log end offset so far, including before truncations. */
  get maxEndOffset(): number {
    return Math.max(this.end, this.#maxEndOffset)
  }

  wasTruncated(offset: number, value: string | undefined): boolean {
    return this.#truncatedRecords.has(`${offset} ${value}`)
  }

  serialAt(baseOffset: number): number | undefined {
    return this.#serials.get(baseOffset)
  }

  get lastBatchOffset(): number | undefined {
    return [...this.#serials.keys()].at(-1)
  }

  beginTruncation(boundary: number): void {
    this.truncationOffset = boundary
    // No readable records would remain.
    if (boundary < this.maxStartOffset) this.beginReset(boundary)
  }

  /** A truncation that removed records also makes the remaining ones durable. */
  completeTruncation({ hasTruncated }: { hasTruncated: boolean }): void {
    const end = this.truncationOffset as number
    this.#maxEndOffset = this.maxEndOffset
    for (let offset = end; offset < this.end; offset++)
      this.#truncatedRecords.add(`${offset} ${this.valueAt(offset)}`)
    this.#dropFrom(end)
    this.acknowledged = end
    this.durable = hasTruncated ? end : Math.min(this.durable, end)
    this.truncationOffset = undefined
    this.resetOffset = undefined
  }

  beginReset(offset: number): void {
    this.resetOffset = offset
    this.truncationOffset = 0
    this.start = 0
  }

  /**
   * Whether a crash during a reset may have left the log end below the start offset or the
   * compacted range.
   */
  get mayBePartiallyReset(): boolean {
    const hasRemovedRecords =
      Math.max(this.maxStartOffset, this.maxCompactedOffset) > this.firstOffset
    return this.resetOffset !== undefined && hasRemovedRecords
  }

  /** Switches to the new, empty log after a reset. */
  completeReset(logId: string): void {
    const first = this.resetOffset as number
    this.logId = logId
    this.#values.length = 0
    this.#keys.length = 0
    this.maxCompactedOffset = 0
    this.#serials.clear()
    this.#truncatedRecords.clear()
    this.#maxEndOffset = 0
    this.firstOffset = first
    this.adopt({ start: first, end: first })
  }

  /**
   * Adopts the recovered range as the new baseline: readers can see it, so it must stay durable.
   */
  adopt({ start, end }: { start: number; end: number }): void {
    this.#dropFrom(end)
    this.acknowledged = end
    this.durable = end
    this.start = start
    this.maxStartOffset = start
    this.truncationOffset = undefined
    this.resetOffset = undefined
  }

  #dropFrom(end: number): void {
    this.#values.length = Math.max(0, end - this.firstOffset)
    this.#keys.length = this.#values.length
    this.maxCompactedOffset = Math.min(this.maxCompactedOffset, end)
    for (const baseOffset of [...this.#serials.keys()]) {
      if (baseOffset >= end) this.#serials.delete(baseOffset)
    }
  }
}
