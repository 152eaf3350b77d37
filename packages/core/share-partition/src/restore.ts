/**
 * Rebuilds the unfinished records of a share-partition from their stored form (`snapshot.ts`), and
 * cuts that form short if the log no longer has its last records. The stored form has pages of
 * older ranges, followed by the *tail*: the newest ranges, which the snapshot itself contains.
 *
 * A stored lock becomes an *inherited* one. The previous leader may have failed before it sent the
 * records, so the member must renew the lock with the new leader. Otherwise the lock expires, and
 * the records are delivered again.
 */
import { DecodeError, min } from '@naru/base'
import { beginAttempt, type Range, restoredRange } from './range.ts'
import {
  countOf,
  type EncodedPage,
  type PageChanges,
  type ShareSnapshot,
  type StoredPage,
  totalsOf,
  type UnfinishedRange,
} from './snapshot.ts'
import { checkCount, decodePage, encodePage } from './state/snapshot-codec.ts'
import type { UnfinishedRecords } from './unfinished-records.ts'

export interface StoredState {
  readonly snapshot: ShareSnapshot
  /** In offset order. */
  readonly pages: readonly StoredPage[]
}

/**
 * Adds the stored records below `endOffset` to the empty `records`, and yields after each page.
 * Throws DecodeError.
 */
export function* restoreRecords(
  records: UnfinishedRecords,
  { snapshot, pages }: StoredState,
  { endOffset, lockDeadlineMs }: { endOffset: bigint; lockDeadlineMs: number },
): Generator<void> {
  const restore = (stored: UnfinishedRange): Range | [] => {
    if (stored.firstOffset >= endOffset) return []
    const range = restoredRange(stored)
    range.lastOffset = min(range.lastOffset, endOffset - 1n)
    const { holder: memberId } = stored
    if (memberId === undefined) return range
    const lock = { memberId, deadlineMs: lockDeadlineMs, isDurable: true }
    beginAttempt(range, { ...lock, origin: 'inherited' })
    return range
  }
  let count = countOf(snapshot.ranges)
  const tailOffset = snapshot.ranges[0]?.firstOffset ?? snapshot.endOffset
  for (const [index, page] of pages.entries()) {
    const ranges = decodePage(page.encoded, page.offset, pages[index + 1]?.offset ?? tailOffset)
    const last = ranges.at(-1)
    if (last === undefined) throw new DecodeError(`The share page at ${page.offset} is empty`)
    count += countOf(ranges)
    const isTruncated = last.lastOffset >= endOffset
    records.restore(page, ranges.flatMap(restore), isTruncated)
    yield
  }
  checkCount(count, totalsOf(snapshot))
  for (const range of snapshot.ranges.flatMap(restore)) records.append(range)
}

/** Returns the changes that forget the offsets from `endOffset` on. Throws DecodeError. */
export function truncateState(
  { snapshot, pages }: StoredState,
  endOffset: bigint,
): { snapshot: ShareSnapshot; pages: PageChanges } {
  const truncate = (all: readonly UnfinishedRange[]) =>
    all
      .filter(({ firstOffset }) => firstOffset < endOffset)
      .map((range) => ({ ...range, lastOffset: min(range.lastOffset, endOffset - 1n) }))
  const ranges = truncate(snapshot.ranges)
  const changes = new Map<bigint, EncodedPage | undefined>()
  const paged = pages.flatMap(({ offset, encoded }) => {
    const kept = truncate(decodePage(encoded, offset))
    const page = kept.length === 0 ? undefined : encodePage(kept, offset)
    if (page !== encoded) changes.set(offset, page)
    return kept
  })
  const totals = snapshot.totals && totalsOf({ endOffset, ranges: paged.concat(ranges) })
  return { snapshot: { endOffset, ranges, totals }, pages: changes }
}
