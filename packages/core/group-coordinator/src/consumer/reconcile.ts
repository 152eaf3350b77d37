/**
 * Moves a member toward its target assignment: the member first revokes partitions, then acquires
 * those that other members have released (KIP-848, Reconciliation).
 */
import type { TopicId } from '@naru/model'
import type { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember, MemberAssignment } from './consumer-member.ts'
import {
  countPartitions,
  difference,
  filter,
  intersection,
  noPartitions,
  type Partitions,
  partitionsEqual,
} from './partitions.ts'

export interface ReconcileInput {
  /** The partitions that the member owns, or null if not reported. */
  readonly owned: Partitions | null
  /**
   * Set if the subscription changed. Unsubscribed topics are revoked without waiting for a new
   * target.
   */
  readonly topics: ReadonlySet<TopicId> | undefined
}

/** The next assignment of the member. The same object if nothing changes. */
export function reconcile(
  group: ConsumerGroup,
  member: ConsumerMember,
  { owned, topics }: ReconcileInput,
): MemberAssignment {
  const { assignment } = member
  const { state, memberEpoch, assigned, revoking } = assignment
  if (state === 'stable' && memberEpoch === group.targetEpoch && topics === undefined) {
    return assignment
  }
  if (state === 'unrevoked' && ownsAny(owned, revoking)) return assignment
  const target =
    topics === undefined ? member.target : filter(member.target, (id) => topics.has(id))
  const toRevoke = difference(assigned, target)
  if (countPartitions(toRevoke) > 0 && ownsAny(owned, toRevoke)) {
    const epochs = { memberEpoch, previousEpoch: memberEpoch }
    return {
      ...epochs,
      state: 'unrevoked',
      assigned: intersection(assigned, target),
      revoking: toRevoke,
    }
  }
  const free = filter(target, (id, partition) => group.isFree(id, partition, member))
  const next: MemberAssignment = {
    memberEpoch: group.targetEpoch,
    previousEpoch: memberEpoch,
    state: countPartitions(free) === countPartitions(target) ? 'stable' : 'unreleased',
    assigned: free,
    revoking: noPartitions,
  }
  const isUnchanged =
    state === next.state &&
    memberEpoch === next.memberEpoch &&
    partitionsEqual(assigned, next.assigned)
  return isUnchanged ? assignment : next
}

/** A member that does not report its partitions is assumed to still own them. */
function ownsAny(owned: Partitions | null, partitions: Partitions): boolean {
  return owned === null || intersection(owned, partitions).size > 0
}
