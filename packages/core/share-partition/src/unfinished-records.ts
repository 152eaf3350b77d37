import { assert, firstIndexWhere, max } from '@naru/base'
import { KeyOrder } from './key-order.ts'
import { MinimumTree } from './minimum-tree.ts'
import { indexReaching, Page } from './page.ts'
import { format, type Range, storedRange } from './range.ts'
import {
  type EncodedPage,
  type OffsetRange,
  type StoredPage,
  sizeOf,
  type UnfinishedRange,
} from './snapshot.ts'

/** How many full pages may be open (decoded), which bounds the memory and the size of a write. */
const maxOpenPages = 1_024
/**
 * How many pages may be removed between two writes. Each removal shifts all later pages in the
 * array, so deleting a large backlog in one step would block the event loop.
 */
const maxRemovedPages = 256
/** How many ranges one operation adds to the `KeyOrder`. */
const maxIndexedRanges = 4_096

/**
 * The unfinished records of a share-partition, as ranges in pages. Finished records take no space:
 * they are the gaps between ranges. An operation decodes, changes and stores only the pages that it
 * concerns, which keeps it cheap even if many records wait. Some operations also scan or shift the
 * list of all pages, but do not decode the other pages.
 *
 * The last page, the tail, takes the new records. It is always open, and is stored in the snapshot
 * itself, so a queue without waiting records has no other page.
 *
 * With `naru.share.ordering=key`, only the oldest unfinished record of each key can be delivered. A
 * `KeyOrder` tracks those records. That index is not stored, so `orderKeys` builds it in steps
 * after the share-partition is loaded or ordering is turned on.
 *
 * The caller changes the ranges that `isolate` returns, and then calls `settle`.
 */
export class UnfinishedRecords {
  unfinishedCount = 0
  acquiredCount = 0
  archivingCount = 0
  readonly #pages = [new Page(0n, [])]
  /** For each page, the wall-clock time from which it has a deliverable record. */
  readonly #readyAtMs = new MinimumTree()
  /** The pages that have locks, or changes that are not taken yet. */
  readonly #open = new Set(this.#pages)
  readonly #unsettled = new Set<Page>()
  /** The stored pages that no longer exist. */
  #removed: bigint[] = []
  #order: KeyOrder | undefined
  #pageSize = Number.POSITIVE_INFINITY

  constructor() {
    this.#readyAtMs.insert(0)
  }

  /** The target number of ranges per page. Infinite if all ranges stay in the tail. */
  get pageSize(): number {
    return this.#pageSize
  }

  set pageSize(size: number) {
    this.#pageSize = size
    this.#edit(this.#tail)
  }

  get startOffset(): bigint | undefined {
    return this.#pages[0]?.startOffset
  }

  /** The wall-clock time from which a record can be delivered. May be infinite. */
  get readyAtMs(): number {
    return this.#readyAtMs.minimum
  }

  get lockDeadlineMs(): number {
    let deadlineMs = Number.POSITIVE_INFINITY
    for (const page of this.#open) deadlineMs = Math.min(deadlineMs, page.lockDeadlineMs)
    return deadlineMs
  }

  /**
   * The used fraction of the limits on open and removed pages. At 1 or more, the caller should open
   * no further page until a write or an acknowledgement has lowered it.
   */
  get saturation(): number {
    let size = 0
    for (const page of this.#open) size += page.size
    return size / (maxOpenPages * this.pageSize) + this.#removed.length / maxRemovedPages
  }

  /**
   * The first unfinished offset that the `KeyOrder` lacks. No record from there on can be delivered
   * yet. Undefined if the `KeyOrder` is complete, or if records are not ordered by key.
   */
  get unorderedOffset(): bigint | undefined {
    const from = this.#order?.endOffset
    if (from === undefined) return undefined
    const [range] = this.from(from)
    return range && max(range.firstOffset, from)
  }

  set isOrderedByKey(isOrdered: boolean) {
    if (isOrdered === (this.#order !== undefined)) return
    this.#order = isOrdered ? new KeyOrder() : undefined
    for (const [index, { dueAtMs }] of this.#pages.entries())
      this.#readyAtMs.set(index, isOrdered ? Number.POSITIVE_INFINITY : dueAtMs)
  }

  /** The only way to add offsets: splits and merges keep the ranges sorted and disjoint. */
  append(range: Range): void {
    const tail = this.#tail
    const ranges = this.#edit(tail)
    const previousOffset = ranges.at(-1)?.lastOffset ?? tail.offset - 1n
    assert(
      previousOffset < range.firstOffset && range.firstOffset <= range.lastOffset,
      () => `A range must have offsets, all > ${previousOffset}, got ${format(range)}`,
    )
    ranges.push(range)
  }

  /** Like `append`, for newly read records. The `KeyOrder` must have all earlier records. */
  admit(range: Range): void {
    this.append(range)
    this.#order?.add(range)
    // Count the range now, because the caller checks its limit on records before `settle` runs.
    const tail = this.#tail
    tail.startOffset ??= range.firstOffset
    tail.unfinishedCount += sizeOf(range)
    this.unfinishedCount += sizeOf(range)
  }

  /** Adds a stored page before the empty tail. `ranges` are what a truncation has left. */
  restore({ offset, encoded }: StoredPage, ranges: Range[], isTruncated: boolean): void {
    const last = ranges.at(-1)
    if (last === undefined) {
      this.#removed.push(offset)
      return
    }
    const page = new Page(offset, ranges)
    page.encoded = encoded
    page.isDirty = isTruncated
    this.#tail.offset = last.lastOffset + 1n
    this.#insert(this.#pages.length - 1, page)
    this.#closeIfUnused(page)
  }

  /** The ranges that do not end before `offset`. They must not be changed. */
  *from(offset: bigint): Generator<Range> {
    for (let index = this.#indexOf(offset); index < this.#pages.length; index++) {
      const { ranges } = this.#pages[index] as Page
      for (let at = indexReaching(ranges, offset); at < ranges.length; at++)
        yield ranges[at] as Range
    }
  }

  /** Like `from`, for the ranges that can be delivered at the given time. */
  *readyFrom(offset: bigint, timestampMs: number): Generator<Range> {
    const last = this.#pages.length - 1
    for (let index = this.#indexOf(offset); index <= last; index++) {
      // The tail may have ranges that are not settled yet.
      index = this.#readyAtMs.firstAtMost(timestampMs, index) ?? last
      const { ranges } = this.#pages[index] as Page
      for (let at = indexReaching(ranges, offset); at < ranges.length; at++) {
        const range = ranges[at] as Range
        if (this.isReady(range, timestampMs)) yield range
      }
    }
  }

  isReady(range: Range, timestampMs: number): boolean {
    if (range.state !== 'available' || range.notBeforeMs > timestampMs) return false
    return this.#order?.isFirst(range) ?? true
  }

  /** The acquired ranges, in no particular order. They must not be changed. */
  *acquired(): Generator<Range> {
    for (const page of this.#open) {
      if (page.acquiredCount > 0) yield* page.ranges.filter(({ lock }) => lock !== undefined)
    }
  }

  /** The ranges that await their dead letters, in offset order. */
  *archiving(): Generator<Range> {
    for (const page of this.#pages) {
      if (page.archivingCount > 0) yield* page.ranges.filter(({ state }) => state === 'archiving')
    }
  }

  /**
   * The available ranges that begin before `endOffset`, from the first page that has any. Returns
   * one page at a time, so that the caller can check `saturation` in between.
   */
  availableBefore(endOffset: bigint): Range[] {
    for (const page of this.#pages) {
      if (page.offset >= endOffset) break
      // An infinite `dueAtMs` means that the page has no available range.
      if (page.dueAtMs === Number.POSITIVE_INFINITY) continue
      return page.ranges.filter((range) => {
        return range.state === 'available' && range.firstOffset < endOffset
      })
    }
    return []
  }

  /** Returns the ranges within `bounds` for a change, and splits those that extend beyond. */
  isolate({ firstOffset, lastOffset }: OffsetRange): Range[] {
    const pages = this.#pages.slice(this.#indexOf(firstOffset), this.#indexOf(lastOffset) + 1)
    return pages.flatMap((page) => {
      const ranges = this.#edit(page)
      page.splitAt(firstOffset)
      page.splitAt(lastOffset + 1n)
      return ranges.slice(
        indexReaching(ranges, firstOffset),
        indexReaching(ranges, lastOffset + 1n),
      )
    })
  }

  /**
   * Adds the next ranges to the `KeyOrder`, and returns whether it added any. Stops at a range
   * whose key is unknown, as it can be if the range was admitted while ordering was off. The caller
   * must read that key from the log first.
   */
  orderKeys(): boolean {
    const order = this.#order
    if (order === undefined) return false
    const { endOffset } = order
    for (const range of this.from(endOffset).take(maxIndexedRanges)) {
      if (range.keyHash === undefined) break
      order.add(range)
    }
    if (order.endOffset === endOffset) return false
    const last = this.#indexOf(order.endOffset)
    for (let index = this.#indexOf(endOffset); index <= last; index++) this.#summarize(index)
    return true
  }

  /** Removes the finished ranges, and brings the pages and the counts up to date. */
  settle(): void {
    const unblocked: bigint[] = []
    const onFinished = (range: Range) => {
      const next = this.#order?.remove(range)
      if (next !== undefined) unblocked.push(next)
    }
    for (const page of this.#unsettled) page.compact(onFinished)
    for (const page of this.#unsettled) this.#split(page)
    for (const page of this.#unsettled) this.#shrink(page)
    this.#unsettled.clear()
    for (const index of new Set(unblocked.map((offset) => this.#indexOf(offset))))
      this.#summarize(index)
  }

  /** The ranges of the tail, and the other pages that have changed since the last call. */
  takeChanges(): { ranges: UnfinishedRange[]; pages: Map<bigint, EncodedPage | undefined> } {
    const pages = new Map<bigint, EncodedPage | undefined>()
    for (const offset of this.#removed) pages.set(offset, undefined)
    this.#removed = []
    for (const page of this.#open) {
      if (page === this.#tail) continue
      if (page.encode()) pages.set(page.offset, page.encoded)
      this.#closeIfUnused(page)
    }
    return { ranges: this.#tail.ranges.map(storedRange), pages }
  }

  get #tail(): Page {
    return this.#pages.at(-1) as Page
  }

  /** The index of the page that has `offset`, if any does. */
  #indexOf(offset: bigint): number {
    const pages = this.#pages
    if (offset >= this.#tail.offset) return pages.length - 1
    const isLater = (index: number) => (pages[index] as Page).offset > offset
    return Math.max(0, firstIndexWhere(pages.length, isLater) - 1)
  }

  #edit(page: Page): Range[] {
    this.#open.add(page)
    this.#unsettled.add(page)
    return page.open()
  }

  #closeIfUnused(page: Page): void {
    if (page.isDirty || page.acquiredCount > 0) return
    page.close()
    this.#open.delete(page)
  }

  #split(page: Page): void {
    let index = this.#indexOf(page.offset)
    const parts = page.split(this.pageSize)
    this.#summarize(index)
    for (const part of parts) {
      part.isDirty = true
      this.#insert(++index, part)
    }
  }

  /**
   * Removes an empty page, or merges a small one with a neighbor. Otherwise a few records with long
   * delays would each keep a whole page after the records around them have finished.
   */
  #shrink(page: Page): void {
    const index = this.#indexOf(page.offset)
    if (page === this.#tail) return
    if (page.size === 0) this.#remove(index)
    else if (!this.#merge(index - 1)) this.#merge(index)
  }

  /** Moves the ranges of the next page into this one, if both are small. */
  #merge(index: number): boolean {
    const page = this.#pages[index]
    const next = this.#pages[index + 1] as Page
    if (page === undefined || next === this.#tail) return false
    if (page.size + next.size > this.pageSize) return false
    this.#open.add(page)
    page.open().push(...next.open())
    this.#remove(index + 1)
    this.#summarize(index)
    return true
  }

  #insert(index: number, page: Page): void {
    this.#pages.splice(index, 0, page)
    this.#readyAtMs.insert(index)
    this.#open.add(page)
    this.#summarize(index)
  }

  #remove(index: number): void {
    const [page] = this.#pages.splice(index, 1) as [Page]
    this.#readyAtMs.delete(index)
    this.#open.delete(page)
    this.#unsettled.delete(page)
    this.#count(page, -1)
    if (page.encoded !== undefined) this.#removed.push(page.offset)
  }

  #summarize(index: number): void {
    const page = this.#pages[index] as Page
    this.#count(page, -1)
    this.#readyAtMs.set(index, page.summarize(this.#order))
    this.#count(page, 1)
  }

  #count(page: Page, sign: 1 | -1): void {
    this.unfinishedCount += sign * page.unfinishedCount
    this.acquiredCount += sign * page.acquiredCount
    this.archivingCount += sign * page.archivingCount
  }
}
