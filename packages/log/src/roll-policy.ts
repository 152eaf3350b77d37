import type { BatchHeader } from '@naru/records'
import type { Segment } from './segment.ts'

export interface RollPolicy {
  readonly segmentBytes: number
  readonly segmentMs: number
  readonly segmentIndexBytes: number
}

/**
 * `segment.ms` is measured in record timestamps, like in Kafka. By the clock, each old record of a mirror or an import would get a
 * segment of its own. Records without a timestamp (-1) do not count.
 */
export function shouldRoll(active: Segment, header: BatchHeader, policy: RollPolicy): boolean {
  const { segmentBytes, segmentMs, segmentIndexBytes } = policy
  const { firstTimestamp = -1n } = active
  const hasLasted = firstTimestamp >= 0n && Number(header.maxTimestamp - firstTimestamp) > segmentMs
  return (
    active.sizeBytes + header.sizeBytes > segmentBytes ||
    !active.canHold(header.lastOffset, header.sizeBytes) ||
    (active.indexes?.offset.entries ?? 0) * 8 >= segmentIndexBytes ||
    hasLasted
  )
}
