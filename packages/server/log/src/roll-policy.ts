import type { Clock } from '@naru/base'
import type { BatchHeader } from '@naru/records'
import type { Segment } from './segment.ts'

export interface RollPolicy {
  readonly segmentBytes: number
  readonly segmentMs: number
  readonly segmentIndexBytes: number
}

/** Whether the batch has to start a new segment. */
export function shouldRoll(
  active: Segment,
  header: BatchHeader,
  policy: RollPolicy,
  clock: Clock,
): boolean {
  const { segmentBytes, segmentMs, segmentIndexBytes } = policy
  return (
    active.sizeBytes + header.sizeBytes > segmentBytes ||
    !active.canHold(header.lastOffset, header.sizeBytes) ||
    (active.indexes?.offset.entries ?? 0) * 8 >= segmentIndexBytes ||
    ageMs(active, header, clock) > segmentMs
  )
}

/**
 * As in Kafka, `segment.ms` is measured in record timestamps, or each old record of a mirror would
 * get its own segment. The wall clock is the fallback for records without a timestamp (-1).
 */
function ageMs(active: Segment, { maxTimestamp }: BatchHeader, clock: Clock): number {
  const { firstTimestamp = -1n, firstAppendMs } = active
  if (firstTimestamp >= 0n && maxTimestamp >= 0n) return Number(maxTimestamp - firstTimestamp)
  return firstAppendMs === undefined ? 0 : clock.now() - firstAppendMs
}
