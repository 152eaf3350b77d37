/** Decides which segments expire. */
import { min } from '@naru/base'

export interface RetainedSegment {
  readonly baseOffset: bigint
  readonly sizeBytes: number
  /** Largest record timestamp, else the file's modification time. Undefined while empty. */
  readonly largestTimestampMs: number | undefined
  /** No record was appended later than this. Omitted if only the timestamps count. */
  readonly appendedMs?: number | undefined
}

export interface RetentionPolicy {
  /** -1 for no limit. */
  readonly retentionMs: number
  /** -1 for no limit. */
  readonly retentionBytes: number
  /**
   * Whether records must also have been appended `retentionMs` ago. An import keeps the timestamps
   * of old records, which would otherwise be deleted within minutes.
   */
  readonly countsFromAppend?: boolean
}

export interface RetentionContext {
  /** `ClusterTime.expiryTimeMs` */
  readonly nowMs: number
  readonly highWatermark: bigint
  /** The oldest record that a queue has not finished. Omitted if the topic has no queue. */
  readonly unfinishedOffset?: bigint | undefined
}

/**
 * Returns the end of the leading segments that breach retention, or 0 if none does: all their
 * records are older than `retentionMs`, or the remaining log still has `retentionBytes`. The active
 * segment never expires.
 *
 * Age does not expire a segment that has a record at or beyond `unfinishedOffset`. Otherwise a
 * queue that is paused for longer than `retentionMs` would lose its jobs. Size still does, so that
 * an abandoned queue cannot fill the disk.
 *
 * The result is at most the high watermark, even if that is inside a segment. Waiting for the rest
 * to be committed could take forever: a follower with a full disk needs the deletion to fetch it.
 */
export function expiredOffset(
  segments: readonly RetainedSegment[],
  policy: RetentionPolicy,
  { nowMs, highWatermark, unfinishedOffset }: RetentionContext,
): bigint {
  let totalBytes = 0
  for (const segment of segments) totalBytes += segment.sizeBytes
  let count = 0
  while (count + 1 < segments.length) {
    const segment = segments[count] as RetainedSegment
    const breachesSize =
      policy.retentionBytes >= 0 && totalBytes - segment.sizeBytes >= policy.retentionBytes
    const endOffset = min((segments[count + 1] as RetainedSegment).baseOffset, highWatermark)
    const isFinished = unfinishedOffset === undefined || endOffset <= unfinishedOffset
    if (!(isFinished && isTooOld(segment, policy, nowMs)) && !breachesSize) break
    totalBytes -= segment.sizeBytes
    count++
  }
  return count === 0 ? 0n : min((segments[count] as RetainedSegment).baseOffset, highWatermark)
}

/** Whether all records of the active segment have expired, so that the log must roll. */
export function isActiveSegmentExpired(
  segment: RetainedSegment,
  policy: RetentionPolicy,
  nowMs: number,
): boolean {
  return segment.sizeBytes > 0 && (policy.retentionBytes === 0 || isTooOld(segment, policy, nowMs))
}

/** Whether `after` may expire records that `before` retains. */
export function isRetentionLowered(before: RetentionPolicy, after: RetentionPolicy): boolean {
  const isLower = (limit: 'retentionMs' | 'retentionBytes') =>
    after[limit] >= 0 && (before[limit] < 0 || after[limit] < before[limit])
  return isLower('retentionMs') || isLower('retentionBytes')
}

/** The time from which `retentionMs` counts for a segment. Infinity while it is empty. */
export function retainedSinceMs(
  { largestTimestampMs = Infinity, appendedMs = -Infinity }: RetainedSegment,
  { countsFromAppend }: Pick<RetentionPolicy, 'countsFromAppend'>,
): number {
  return countsFromAppend ? Math.max(largestTimestampMs, appendedMs) : largestTimestampMs
}

function isTooOld(segment: RetainedSegment, policy: RetentionPolicy, nowMs: number): boolean {
  return policy.retentionMs >= 0 && nowMs - retainedSinceMs(segment, policy) > policy.retentionMs
}
