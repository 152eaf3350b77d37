/**
 * Brokers of the baseline keep delayed records with timed leases, and deliver nothing while the
 * controller rejects one. The controller therefore grants leases during a rolling upgrade. Later
 * brokers ignore them, and `naru.version` 15 removes them.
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
