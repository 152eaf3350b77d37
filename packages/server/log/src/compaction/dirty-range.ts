/** Pure policy that selects the cleanable range of a log and decides whether compaction is due. */
import type { RetainedSegment } from '../retention.ts'

export interface CompactionPolicy {
  /** `min.compaction.lag.ms` */
  readonly minLagMs: number
  /** `max.compaction.lag.ms` */
  readonly maxLagMs: number
  /** `min.cleanable.dirty.ratio` */
  readonly minDirtyRatio: number
}

export interface DirtyRange {
  /** Exclusive; always a segment boundary. */
  readonly endOffset: bigint
  /** Fraction of the bytes below `endOffset` that were written since the last compaction. */
  readonly dirtyRatio: number
  readonly isDue: boolean
}

export interface CompactedLog {
  /** The first dirty offset. */
  readonly cleanOffset: bigint
  /** Exclusive. Later records may still be truncated or aborted. */
  readonly committedOffset: bigint
  /** Timestamp of the first uncompacted record, if known. */
  readonly oldestDirtyMs: number | undefined
  readonly nowMs: number
}

/**
 * Returns the cleanable range, or undefined if it is empty. `segments` must end with the active
 * segment.
 */
export function dirtyRange(
  segments: readonly RetainedSegment[],
  policy: CompactionPolicy,
  log: CompactedLog,
): DirtyRange | undefined {
  let cleanBytes = 0
  let dirtyBytes = 0
  let endOffset = log.cleanOffset
  for (const [index, segment] of segments.entries()) {
    const end = segments[index + 1]?.baseOffset
    if (end === undefined || end > log.committedOffset) break
    if (end <= log.cleanOffset) {
      cleanBytes += segment.sizeBytes
      continue
    }
    if (isWithinMinLag(segment, policy, log.nowMs)) break
    dirtyBytes += segment.sizeBytes
    endOffset = end
  }
  if (dirtyBytes === 0) return undefined
  const dirtyRatio = dirtyBytes / (cleanBytes + dirtyBytes)
  const isOverdue =
    log.oldestDirtyMs !== undefined && log.nowMs - log.oldestDirtyMs > policy.maxLagMs
  return { endOffset, dirtyRatio, isDue: isOverdue || dirtyRatio > policy.minDirtyRatio }
}

function isWithinMinLag(
  { largestTimestampMs }: RetainedSegment,
  { minLagMs }: CompactionPolicy,
  nowMs: number,
) {
  return minLagMs > 0 && largestTimestampMs !== undefined && nowMs - largestTimestampMs < minLagMs
}
