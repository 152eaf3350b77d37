/**
 * Moves one member of a consumer group toward its target assignment, on each heartbeat (KIP-848).
 *
 * When members join or leave, the coordinator computes a *target* for each member, under a new
 * epoch. It cannot hand out the targets at once, because a partition's previous owner may still be
 * processing its records. Each member is therefore in one of three states:
 *
 * - `unrevoked`: the member must give up partitions, and keeps its old epoch until it has done so.
 * - `unreleased`: the member has the new epoch, but other members still own part of its target.
 * - `stable`: the member has its whole target.
 *
 * Invariant: a member gains a partition only if no other member owns it or is still revoking it.
 *
 * Example: A owns the partitions 0 and 1 at epoch 5. B joins, and the targets of epoch 6 are {0}
 * for A and {1} for B. B is `unreleased` and gets nothing yet. A becomes `unrevoked`, and is asked
 * to give up partition 1. When A reports that it owns only 0, it is `stable` at epoch 6, and B's
 * next heartbeat receives partition 1. A has been consuming partition 0 throughout.
 */
import { assert } from '@naru/base'
import type { TopicId } from '@naru/model'
import type { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember, MemberAssignment } from './consumer-member.ts'
import type { GroupTopics } from './group-topics.ts'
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
  readonly cluster: Pick<GroupTopics, 'has'>
}

/** The next assignment of the member. The same object if nothing changes. */
export function reconcile(
  group: ConsumerGroup,
  member: ConsumerMember,
  input: ReconcileInput,
): MemberAssignment {
  const next = nextAssignment(group, member, input)
  if (next === member.assignment) return next
  const gained = difference(next.assigned, member.assignment.assigned)
  const contested = filter(gained, (id, partition) => !group.isFree(id, partition, member))
  assert(
    countPartitions(contested) === 0,
    () => `Member ${member.memberId} of ${group.groupId} gained a partition of another member`,
  )
  return next
}

function nextAssignment(
  group: ConsumerGroup,
  member: ConsumerMember,
  { owned, topics, cluster }: ReconcileInput,
): MemberAssignment {
  const { assignment } = member
  const { state, memberEpoch, assigned, revoking } = assignment
  if (state === 'stable' && memberEpoch === group.targetEpoch && topics === undefined) {
    return assignment
  }
  if (state === 'unrevoked') {
    // librdkafka reports its partitions only when they change, so it never confirms the revocation
    // of a topic that was deleted before it could look up the name. No other member can get those.
    const isAwaited = owned !== null || revoking.keys().some((id) => cluster.has(id))
    if (isAwaited && ownsAny(owned, revoking)) return assignment
  }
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
