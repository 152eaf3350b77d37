import type { Position } from '../offsets.ts'

/**
 * Where a reader starts in a partition in which it has no position. `initialPartitionCount` is the
 * number of partitions that the topic had when the reader first started: 0 if it did not exist.
 *
 * The start position `from` applies only to those partitions. A reader finds a later one with a
 * delay, so `latest` would skip its first records. It starts there at offset 0 rather than at
 * `earliest`, so that records which were deleted meanwhile are reported as a gap.
 */
export function startOf<From = Position>(
  partition: number,
  initialPartitionCount: number,
  from: From,
): From | 0n {
  return partition < initialPartitionCount ? from : 0n
}
