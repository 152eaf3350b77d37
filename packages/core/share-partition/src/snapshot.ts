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

export type DeadLetterCause = 'rejected' | 'deliveryCountExceeded'

export interface UnfinishedRange extends DeliveredRange {
  /** The wall-clock time before which the records are not delivered, or 0. */
  readonly notBeforeMs: number
  /** Set if the records only await their dead letters. */
  readonly deadLetterCause: DeadLetterCause | undefined
}

/**
 * The durable state of a share-partition. It has no locks: as in Kafka, a new leader makes acquired
 * records available again, and does not count the interrupted attempt.
 */
export interface ShareSnapshot {
  /** Records from here on have never been delivered. Earlier ones are finished unless listed. */
  readonly endOffset: bigint
  /** Sorted and disjoint. */
  readonly ranges: readonly UnfinishedRange[]
}

/** A snapshot with the identity of the records that it is about. */
export interface StoredSnapshot extends ShareSnapshot {
  readonly lineage: LogLineage
}

export function sizeOf({ firstOffset, lastOffset }: OffsetRange): number {
  return Number(lastOffset - firstOffset) + 1
}

export function countOf(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((count, range) => count + sizeOf(range), 0)
}

/** The share-partition start offset: all records before it are finished. */
export function startOffsetOf({ ranges, endOffset }: ShareSnapshot): bigint {
  return ranges[0]?.firstOffset ?? endOffset
}
