/** Aligns the target's group offsets before a promotion makes the mirrored topics writable. */
import { mapConcurrently } from '@naru/async'
import { messageOf } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { applyAlignment } from '../sync/group-alignment.ts'
import type { PromotionPlan } from './check.ts'

const concurrency = 64

/** Applies the alignments of a plan, and returns the errors by group. */
export async function setGroupOffsets(
  mirror: Mirror,
  { alignments }: PromotionPlan,
): Promise<Map<string, string>> {
  const failures = new Map<string, string>()
  await mapConcurrently(alignments, concurrency, (alignment) =>
    applyAlignment(mirror, alignment).catch((error: unknown) =>
      failures.set(alignment.groupId, messageOf(error)),
    ),
  )
  return failures
}
