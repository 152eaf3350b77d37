/** Decides which segments expire. */

export interface RetainedSegment {
  readonly baseOffset: bigint
  readonly sizeBytes: number
  /** Largest record timestamp, else the file's modification time. Undefined while empty. */
  readonly newestMs: number | undefined
}

export interface RetentionPolicy {
  /** -1 for no limit. */
  readonly retentionMs: number
  /** -1 for no limit. */
  readonly retentionBytes: number
}

/**
 * How many of the first segments have expired. By time: all records are older than `retentionMs`. By size: the rest is still at least
 * `retentionBytes` large. Segments that reach the high watermark, and the last one, stay.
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
    const isOld =
      policy.retentionMs >= 0 &&
      segment.newestMs !== undefined &&
      nowMs - segment.newestMs > policy.retentionMs
    const isSurplus =
      policy.retentionBytes >= 0 && totalBytes - segment.sizeBytes >= policy.retentionBytes
    if (!isOld && !isSurplus) break
    totalBytes -= segment.sizeBytes
    count++
  }
  return count
}

/** Whether all records of the active segment have expired, so that it has to be closed. */
export function isActiveSegmentExpired(
  segment: RetainedSegment,
  policy: RetentionPolicy,
  nowMs: number,
): boolean {
  return (
    policy.retentionMs >= 0 &&
    segment.sizeBytes > 0 &&
    segment.newestMs !== undefined &&
    nowMs - segment.newestMs > policy.retentionMs
  )
}
