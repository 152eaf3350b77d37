/**
 * Brokers of the baseline keep delayed records with timed holds, and deliver nothing while the
 * controller rejects one. The controller therefore grants holds during a rolling upgrade. Later
 * brokers ignore them, and `naru.version` 15 removes them.
 */
import { max } from '@naru/base'
import type { RetentionHold } from '../image.ts'

/** The smallest hold that covers both. One that has lapsed counts as absent. */
export function raiseRetentionHold(
  current: RetentionHold | undefined,
  { topicId, retentionMs, untilMs }: RetentionHold,
  nowMs: number,
): RetentionHold {
  if (current === undefined || nowMs >= current.untilMs) return { topicId, retentionMs, untilMs }
  return {
    topicId,
    retentionMs: max(current.retentionMs, retentionMs),
    untilMs: max(current.untilMs, untilMs),
  }
}
