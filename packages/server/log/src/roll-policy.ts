import type { Clock } from '@naru/base'
import type { BatchHeader } from '@naru/records'
import type { Segment } from './segment.ts'

export interface RollPolicy {
  readonly segmentBytes: number
  readonly segmentMs: number
  readonly segmentIndexBytes: number
}

/** Bounds the segments that a log creates because of record timestamps, which clients choose. */
const maxTimestampRollsPerSecond = 32

/** Whether the batch has to start a new segment after the last of `segments`. */
export function shouldRoll(
  segments: readonly Segment[],
  header: BatchHeader,
  policy: RollPolicy,
  clock: Clock,
): boolean {
  const { segmentBytes, segmentMs, segmentIndexBytes } = policy
  const active = segments.at(-1) as Segment
  return (
    active.sizeBytes + header.sizeBytes > segmentBytes ||
    !active.canHold(header.lastOffset, header.sizeBytes) ||
    (active.indexes?.offset.entries ?? 0) * 8 >= segmentIndexBytes ||
    ageMs(segments, header, clock.now()) > segmentMs
  )
}

/**
 * As in Kafka, `segment.ms` is measured in record timestamps, or each old record of a mirror would
 * get its own segment. The wall clock is the fallback for records without a timestamp (-1), and
 * for a log that is rolling too fast.
 */
function ageMs(segments: readonly Segment[], { maxTimestamp }: BatchHeader, nowMs: number): number {
  const { firstTimestamp = -1n, firstAppendMs = nowMs } = segments.at(-1) as Segment
  const burstStartMs = segments.at(-maxTimestampRollsPerSecond)?.firstAppendMs ?? -Infinity
  const usesTimestamps = firstTimestamp >= 0n && maxTimestamp >= 0n && nowMs - burstStartMs >= 1000
  return usesTimestamps ? Number(maxTimestamp - firstTimestamp) : nowMs - firstAppendMs
}
