/** Decides which segments expire. */

export interface RetainedSegment {
  readonly baseOffset: bigint
  readonly sizeBytes: number
  /** Largest record timestamp, else the file's modification time. Undefined while empty. */
  readonly largestTimestampMs: number | undefined
}

export interface RetentionPolicy {
  /** -1 for no limit. */
  readonly retentionMs: number
  /** -1 for no limit. */
  readonly retentionBytes: number
}

/**
 * Returns the number of leading segments that breach retention: all their records are older than
 * `retentionMs`, or the remaining log still has `retentionBytes`. The active segment and segments
 * that extend past the high watermark never expire.
 */
export function expiredSegments(
  segments: readonly RetainedSegment[],
  policy: RetentionPolicy,
  { nowMs, highWatermark }: { nowMs: number; highWatermark: bigint },
): number {
  let totalBytes = 0
  for (const segment of segments) totalBytes += segment.sizeBytes
  let count = 0
  while (count + 1 < segments.length) {
    const segment = segments[count] as RetainedSegment
    const next = segments[count + 1] as RetainedSegment
    if (next.baseOffset > highWatermark) break
    const breachesTime =
      policy.retentionMs >= 0 &&
      segment.largestTimestampMs !== undefined &&
      nowMs - segment.largestTimestampMs > policy.retentionMs
    const breachesSize =
      policy.retentionBytes >= 0 && totalBytes - segment.sizeBytes >= policy.retentionBytes
    if (!breachesTime && !breachesSize) break
    totalBytes -= segment.sizeBytes
    count++
  }
  return count
}

/** Whether all records of the active segment have expired, so that the log must roll. */
export function isActiveSegmentExpired(
  segment: RetainedSegment,
  policy: RetentionPolicy,
  nowMs: number,
): boolean {
  return (
    policy.retentionMs >= 0 &&
    segment.sizeBytes > 0 &&
    segment.largestTimestampMs !== undefined &&
    nowMs - segment.largestTimestampMs > policy.retentionMs
  )
}
