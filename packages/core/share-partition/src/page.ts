import { assert, firstIndexWhere } from '@naru/base'
import type { KeyOrder } from './key-order.ts'
import { canMerge, type Range, restoredRange, storedRange } from './range.ts'
import { type EncodedPage, sizeOf } from './snapshot.ts'
import { decodePage, encodePage } from './state/snapshot-codec.ts'

/** An error text adds 1 to a page's `size` per this many characters, so `size` bounds bytes. */
const charactersPerRange = 16

/**
 * A part of a share-partition's unfinished records that is stored as one unit, as sorted, disjoint
 * ranges (see `unfinished-records.ts`). An *open* page has its ranges as objects. A *closed* page
 * keeps only their encoding, which takes a twentieth of the memory, and the summary fields below,
 * which let most queries skip the page without decoding it.
 */
export class Page {
  /** Identifies the stored page. Its ranges lie between this offset and that of the next page. */
  offset: bigint
  /** Undefined until the page is stored. */
  encoded: EncodedPage | undefined
  /** Whether the ranges may differ from `encoded`. */
  isDirty = false
  /** The first unfinished offset. This and the following fields are as of `summarize`. */
  startOffset: bigint | undefined
  size = 0
  unfinishedCount = 0
  acquiredCount = 0
  archivingCount = 0
  /** The wall-clock time from which a record is available, whatever its key. */
  dueAtMs = Number.POSITIVE_INFINITY
  lockDeadlineMs = Number.POSITIVE_INFINITY
  #ranges: Range[] | undefined

  constructor(offset: bigint, ranges: Range[]) {
    this.offset = offset
    this.#ranges = ranges
  }

  /** A closed page returns a decoded copy, so call `open` in order to change the ranges. */
  get ranges(): Range[] {
    return this.#ranges ?? decodePage(this.encoded as EncodedPage, this.offset).map(restoredRange)
  }

  /** Returns the ranges, to be changed. */
  open(): Range[] {
    this.#ranges = this.ranges
    this.isDirty = true
    return this.#ranges
  }

  /** The encoding lacks the deadlines of locks, so a page that has any must stay open. */
  close(): void {
    assert(!this.isDirty && this.acquiredCount === 0, 'A page with changes or locks must be open')
    this.#ranges = undefined
  }

  /** Brings `encoded` up to date, and returns whether it has changed. */
  encode(): boolean {
    const previous = this.encoded
    if (this.isDirty) this.encoded = encodePage(this.ranges.map(storedRange), this.offset)
    this.isDirty = false
    return this.encoded !== previous
  }

  /** Makes `offset` the first of its range. The existing object keeps the earlier offsets. */
  splitAt(offset: bigint): void {
    const ranges = this.open()
    const index = indexReaching(ranges, offset)
    const range = ranges[index]
    if (range === undefined || range.firstOffset >= offset) return
    ranges.splice(index + 1, 0, { ...range, firstOffset: offset })
    range.lastOffset = offset - 1n
  }

  /** Removes the finished ranges, and merges neighbors that are in the same state. */
  compact(onFinished: (range: Range) => void): void {
    const ranges = this.open()
    let length = 0
    let previous: Range | undefined
    for (const range of ranges) {
      if (range.state === 'finished') onFinished(range)
      else if (previous !== undefined && canMerge(previous, range))
        previous.lastOffset = range.lastOffset
      else {
        ranges[length++] = range
        previous = range
      }
    }
    ranges.length = length
  }

  /** If the page is larger than twice `size`, keeps about `size` and returns the rest as pages. */
  split(size: number): Page[] {
    const ranges = this.open()
    let remaining = ranges.reduce((sum, range) => sum + weightOf(range), 0)
    const starts: number[] = []
    let taken = 0
    for (const [index, range] of ranges.entries()) {
      if (remaining <= 2 * size) break
      if (taken >= size) {
        starts.push(index)
        remaining -= taken
        taken = 0
      }
      taken += weightOf(range)
    }
    return starts
      .reverse()
      .map((index) => new Page((ranges[index] as Range).firstOffset, ranges.splice(index)))
      .reverse()
  }

  /**
   * Recomputes the summary fields. Returns the earliest wall-clock time at which a record can be
   * delivered, not counting those that wait for an earlier record of their key in `order`.
   */
  summarize(order: KeyOrder | undefined): number {
    const { ranges } = this
    let readyAtMs = Number.POSITIVE_INFINITY
    this.startOffset = ranges[0]?.firstOffset
    this.size = this.unfinishedCount = this.acquiredCount = this.archivingCount = 0
    this.dueAtMs = this.lockDeadlineMs = Number.POSITIVE_INFINITY
    for (const range of ranges) {
      const { lock, notBeforeMs } = range
      const count = sizeOf(range)
      this.size += weightOf(range)
      this.unfinishedCount += count
      if (lock !== undefined) {
        this.acquiredCount += count
        this.lockDeadlineMs = Math.min(this.lockDeadlineMs, lock.deadlineMs)
      } else if (range.state === 'archiving') this.archivingCount += count
      else {
        this.dueAtMs = Math.min(this.dueAtMs, notBeforeMs)
        if (notBeforeMs < readyAtMs && (order?.isFirst(range) ?? true)) readyAtMs = notBeforeMs
      }
    }
    return readyAtMs
  }
}

/** The index of the first range that does not end before `offset`. */
export function indexReaching(ranges: readonly Range[], offset: bigint): number {
  return firstIndexWhere(ranges.length, (index) => (ranges[index] as Range).lastOffset >= offset)
}

function weightOf({ error }: Range): number {
  return error === undefined ? 1 : 1 + Math.floor(error.length / charactersPerRange)
}
