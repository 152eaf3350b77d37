/**
 * The stored form of a share-partition. A snapshot has an end offset, and lists the unfinished
 * records below it as ranges. A *paged* snapshot lists only the last ranges itself. The earlier
 * ones are in pages, which are stored separately and are rewritten only when they change.
 */
import type { LogLineage } from './log-lineage.ts'

/** Offsets from `firstOffset` to `lastOffset`, inclusive. */
export interface OffsetRange {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
}

/** Records that have all been delivered `deliveryCount` times. */
export interface DeliveredRange extends OffsetRange {
  readonly deliveryCount: number
}

/** The protocol's delivery count is an int16. Delivery limits are far lower. */
export const maxDeliveryCount = 0x7fff

export type DeadLetterCause = 'rejected' | 'deliveryCountExceeded' | 'delayRefused'

/** The optional fields are stored only by a paged snapshot and its pages. */
export interface UnfinishedRange extends DeliveredRange {
  /** The wall-clock time before which the records are not delivered, or 0. */
  readonly notBeforeMs: number
  /** Set if the records only await their dead letters. */
  readonly deadLetterCause: DeadLetterCause | undefined
  /** The reason for the dead letters. */
  readonly error?: string | undefined
  readonly wasAbandoned?: boolean | undefined
  readonly keyHash?: number | null | undefined
  /**
   * The member whose lock the next leader honors. Otherwise, as in Kafka, a new leader makes
   * acquired records available again. It does not count the interrupted attempt in either case.
   */
  readonly holder?: string | undefined
}

/** The bytes of a page as Latin-1. A `Buffer` would take more memory than its content. */
export type EncodedPage = string

export interface StoredPage {
  readonly offset: bigint
  readonly encoded: EncodedPage
}

export interface Totals {
  /** All records before this offset are finished. */
  readonly startOffset: bigint
  readonly unfinishedCount: number
  /** The unfinished records that await their dead letters. */
  readonly archivingCount: number
}

/** The durable state of a share-partition. */
export interface ShareSnapshot {
  /** Records from here on have never been delivered. Earlier ones are finished unless listed. */
  readonly endOffset: bigint
  /** Sorted and disjoint. */
  readonly ranges: readonly UnfinishedRange[]
  /** Set if the snapshot is paged: earlier ranges may be in pages, which the totals include. */
  readonly totals?: Totals | undefined
}

/** A snapshot with the leader epochs of its records, which reveal a later log truncation. */
export interface StoredSnapshot extends ShareSnapshot {
  readonly lineage: LogLineage
  /** The offsets that were deleted unfinished since the last reset. Needs `naru.version` 15. */
  readonly deletedCount?: bigint | undefined
}

/** The pages that a write replaces, by offset. Undefined deletes a page. */
export type PageChanges = ReadonlyMap<bigint, EncodedPage | undefined>

export function sizeOf({ firstOffset, lastOffset }: OffsetRange): number {
  return firstOffset === lastOffset ? 1 : Number(lastOffset - firstOffset) + 1
}

export function countOf(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((count, range) => count + sizeOf(range), 0)
}

export function totalsOf({ ranges, endOffset, totals }: ShareSnapshot): Totals {
  return (
    totals ?? {
      startOffset: ranges[0]?.firstOffset ?? endOffset,
      unfinishedCount: countOf(ranges),
      archivingCount: countOf(ranges.filter(({ deadLetterCause }) => deadLetterCause)),
    }
  )
}

export function isContinuedInPages({ ranges, totals }: ShareSnapshot): boolean {
  return totals !== undefined && totals.unfinishedCount > countOf(ranges)
}
