import type { TopicId } from '@naru/model'
import { type Assignor, type AssignorMember, Budget } from '../consumer/assignor.ts'
import type { Partitions } from '../consumer/partitions.ts'

/** Runs an assignor to its end. Without a budget, it pauses wherever it can. */
export function runAssignor(
  assignor: Assignor,
  members: readonly AssignorMember[],
  counts: ReadonlyMap<TopicId, number>,
): ReadonlyMap<string, Partitions> {
  const steps = assignor(members, counts, new Budget())
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
  }
}
