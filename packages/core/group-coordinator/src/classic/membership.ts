/** Heartbeat handling, LeaveGroup and member expiration. */
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import type { GroupContext } from '../context.ts'
import type { ClassicGroup } from './classic-group.ts'
import { memberDeadline } from './classic-member.ts'
import { onJoinTimeout, rebalance, removeMember } from './rebalance.ts'

export interface MemberIdentity {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly generationId: number
}

/** REBALANCE_IN_PROGRESS signals the member to rejoin. */
export function heartbeat(
  group: ClassicGroup,
  { memberId, groupInstanceId, generationId }: MemberIdentity,
  { nowMs }: GroupContext,
): KafkaError | undefined {
  const member = group.validateMember(memberId, groupInstanceId)
  if (isError(member)) return member
  if (generationId !== group.generationId) return kafkaErrors.ILLEGAL_GENERATION
  group.renewSession(member, nowMs)
  const isJoining = group.state === 'PreparingRebalance'
  return isJoining ? kafkaErrors.REBALANCE_IN_PROGRESS : undefined
}

/**
 * Accepts commits from members of the current generation, and from non-members while the group is
 * empty.
 */
export function validateOffsetCommit(
  group: ClassicGroup,
  identity: MemberIdentity,
  context: GroupContext,
): KafkaError | undefined {
  const { memberId, groupInstanceId, generationId } = identity
  if (generationId < 0 && group.state === 'Empty') return undefined
  if (generationId < 0 && memberId === '' && groupInstanceId === null) {
    return kafkaErrors.UNKNOWN_MEMBER_ID
  }
  const error = heartbeat(group, identity, context)
  // Members may commit until the join phase completes. After that, their partitions may have been
  // reassigned.
  if (!isError(error, kafkaErrors.REBALANCE_IN_PROGRESS)) {
    return (
      error ??
      (group.state === 'CompletingRebalance' ? kafkaErrors.REBALANCE_IN_PROGRESS : undefined)
    )
  }
  return undefined
}

/** Admin clients identify a static member by instance id alone. */
export function leaveGroup(
  group: ClassicGroup,
  { memberId, groupInstanceId }: Pick<MemberIdentity, 'memberId' | 'groupInstanceId'>,
  context: GroupContext,
): KafkaError | undefined {
  if (group.pendingMembers.delete(memberId)) {
    if (group.state === 'PreparingRebalance') rebalance(group, context)
    return undefined
  }
  const byInstanceId = groupInstanceId !== null && memberId === ''
  const member = byInstanceId
    ? (group.staticMember(groupInstanceId) ?? kafkaErrors.UNKNOWN_MEMBER_ID)
    : group.validateMember(memberId, groupInstanceId)
  if (isError(member)) return member
  removeMember(group, member, context)
  return undefined
}

/** A lower bound on the time at which `expire` must next be called. */
export function nextDeadlineOf(group: ClassicGroup): number {
  const joinDeadlineMs = group.joinPhase?.deadlineMs ?? Number.POSITIVE_INFINITY
  return Math.min(joinDeadlineMs, syncDeadlineOf(group), group.earliestDeadline.boundMs)
}

export function expire(group: ClassicGroup, context: GroupContext): void {
  const { nowMs } = context
  for (const [memberId, deadlineMs] of group.pendingMembers) {
    if (deadlineMs <= nowMs) leaveGroup(group, { memberId, groupInstanceId: null }, context)
  }
  for (const member of [...group.members.values()]) {
    if (memberDeadline(member) <= nowMs) removeMember(group, member, context)
  }
  if (syncDeadlineOf(group) <= nowMs) {
    // Remove members that did not send SyncGroup within the rebalance timeout.
    for (const memberId of [...group.pendingSync]) {
      const member = group.members.get(memberId)
      if (member !== undefined) removeMember(group, member, context)
    }
  }
  if (group.joinPhase !== undefined && group.joinPhase.deadlineMs <= nowMs)
    onJoinTimeout(group, context)
  group.earliestDeadline.reset()
}

function syncDeadlineOf({ pendingSync, syncDeadlineMs }: ClassicGroup): number {
  return pendingSync.size === 0 ? Number.POSITIVE_INFINITY : syncDeadlineMs
}
