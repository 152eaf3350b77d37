/**
 * Supports brokers of the previous version during a rolling upgrade. To keep the delayed records of
 * share groups, they request a *retention lease*, which raises a topic's retention until a given
 * time. They deliver nothing while the controller rejects one, so it still grants them. Newer
 * brokers ignore leases, and `naru.version` 15 removes them.
 */
import { max } from '@naru/base'
import type { RetentionLease } from '../image.ts'

/** The smallest lease that covers both. One that has lapsed counts as absent. */
export function raiseRetentionLease(
  current: RetentionLease | undefined,
  { topicId, retentionMs, untilMs }: RetentionLease,
  nowMs: number,
): RetentionLease {
  if (current === undefined || nowMs >= current.untilMs) return { topicId, retentionMs, untilMs }
  return {
    topicId,
    retentionMs: max(current.retentionMs, retentionMs),
    untilMs: max(current.untilMs, untilMs),
  }
}
