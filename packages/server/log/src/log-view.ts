/** The segment layout of a log, and lookups in it. */
import { min } from '@naru/base'
import type { LogDamage } from './damage/log-damage.ts'
import type { LogEnd } from './journal/checkpoint.ts'
import type { LogConfig } from './log-config.ts'
import type { Segment } from './segment.ts'
import type { ScanRange } from './verified-scan.ts'

/** The state of a `Log` that its storage and readers depend on. */
export interface LogView {
  readonly name: string
  readonly path: string
  readonly config: LogConfig
  readonly segments: readonly Segment[]
  readonly activeSegment: Segment
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  readonly confirmedOffset: bigint
  readonly writtenEnd: LogEnd
  readonly isTruncating: boolean
  readonly damage: LogDamage
  derivedOffset: bigint
  snapshotBytes: number
}

/** The segment that holds `offset`: the last one that begins at or below it. */
export function segmentOf(log: LogView, offset: bigint): Segment {
  let low = 0
  let high = log.segments.length - 1
  while (low < high) {
    const middle = (low + high + 1) >>> 1
    if ((log.segments[middle] as Segment).baseOffset <= offset) low = middle
    else high = middle - 1
  }
  return log.segments[low] as Segment
}

export function nextSegment(log: LogView, segment: Segment): Segment | undefined {
  return log.segments[log.segments.indexOf(segment) + 1]
}

/** Bytes of `segment` that are written and may be read. */
export function readableBytes(log: LogView, segment: Segment): number {
  const { segmentBaseOffset, position } = log.writtenEnd
  if (segment.baseOffset < segmentBaseOffset) return segment.sizeBytes
  return segment.baseOffset === segmentBaseOffset ? position : 0
}

/** The positions and offsets of `segment` that are written and may be read. */
export function readableRange(log: LogView, segment: Segment): ScanRange {
  const { confirmedOffset } = log
  const endOffset = min(nextSegment(log, segment)?.baseOffset ?? confirmedOffset, confirmedOffset)
  return { from: 0, to: readableBytes(log, segment), baseOffset: segment.baseOffset, endOffset }
}

/** Appended bytes that have yet to reach the segment files. */
export function unwrittenBytes(log: LogView): number {
  const { segmentBaseOffset } = log.writtenEnd
  const first = log.segments.findLastIndex(({ baseOffset }) => baseOffset < segmentBaseOffset) + 1
  return log.segments
    .slice(first)
    .reduce((sum, segment) => sum + segment.sizeBytes - readableBytes(log, segment), 0)
}
