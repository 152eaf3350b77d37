/** Member lifecycle in consumer groups: updates, static replacement and removal. */
import { isError, type KafkaError, kafkaErrors, type Result, topicPartitionKey } from '@naru/model'
import type { MemberIdentity } from '../classic/index.ts'
import type { GroupContext } from '../context.ts'
import type { CommitRequest, OffsetToCommit } from '../offsets/index.ts'
import { groupTimeouts } from '../settings.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import {
  type ConsumerMember,
  joinEpoch,
  memberDeadline,
  stableAssignment,
  staticLeaveEpoch,
} from './consumer-member.ts'
import type { ConsumerRecord } from './consumer-records.ts'
import type { Partitions } from './partitions.ts'
import { subscribedTopicIds } from './pending-target.ts'
import { reconcile } from './reconcile.ts'
import { bumpGroupEpoch, maybeUpdateTargetAssignment, refreshTopicMetadata } from './target.ts'

export interface MemberKey {
  readonly memberId: string
  /** Null unless the member is static. */
  readonly instanceId: string | null
}

/** Returns the member, or UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID. */
export function validateMember(
  group: ConsumerGroup,
  { memberId, instanceId }: MemberKey,
): Result<ConsumerMember> {
  if (instanceId === null) return group.members.get(memberId) ?? kafkaErrors.UNKNOWN_MEMBER_ID
  const existing = group.staticMember(instanceId)
  if (existing !== undefined && existing.memberId !== memberId)
    return kafkaErrors.FENCED_INSTANCE_ID
  return existing ?? kafkaErrors.UNKNOWN_MEMBER_ID
}

/** State reported by the member's latest request. */
export interface MemberUpdate {
  /** The partitions that the member owns, or null if not reported. */
  readonly owned: Partitions | null
  readonly isResubscribed: boolean
}

/** Updates the target assignment if needed, and runs one reconciliation step for the member. */
export function advanceMember(
  group: ConsumerGroup,
  member: ConsumerMember,
  { owned, isResubscribed }: MemberUpdate,
  context: GroupContext,
): void {
  const { nowMs, topics } = context
  if (isResubscribed) bumpGroupEpoch(group, context)
  else refreshTopicMetadata(group, context)
  maybeUpdateTargetAssignment(group, context)
  const { memberId, subscription } = member
  const matches = isResubscribed ? group.subscriptions.matchesOf(member) : undefined
  const subscribedIds = matches && subscribedTopicIds(member, matches, topics)
  const value = reconcile(group, member, { owned, topics: subscribedIds, cluster: topics })
  if (value === member.assignment) return
  const { groupId } = group
  group.append({ type: 'consumerMemberAssignment', groupId, memberId, value }, context)
  const timeoutMs =
    value.state === 'unrevoked' ? subscription.rebalanceTimeoutMs : Number.POSITIVE_INFINITY
  group.setRebalanceDeadline(member, nowMs + timeoutMs)
}

/** Replaces a static member that was restarted: it has a new id and its old partitions. */
export function replaceMember(
  group: ConsumerGroup,
  oldMember: ConsumerMember,
  memberId: string,
  context: GroupContext,
): ConsumerMember {
  const { subscription, target, assignment } = oldMember
  deleteMember(group, oldMember, context)
  // If the new id is in use, the target of that member would be overwritten and never reassigned.
  const displaced = group.members.get(memberId)
  if (displaced !== undefined) removeMembers(group, [displaced], context)
  const member = { groupId: group.groupId, memberId }
  const value = stableAssignment(joinEpoch, assignment.assigned)
  group.append({ type: 'consumerMember', ...member, value: subscription }, context)
  group.append({ type: 'consumerMemberTarget', ...member, value: target }, context)
  group.append({ type: 'consumerMemberAssignment', ...member, value }, context)
  const successor = group.getOrCreateMember(memberId)
  group.pendingTarget?.onReplaced(oldMember, successor)
  return successor
}

/** Removes members and bumps the group epoch so that their partitions are reassigned. */
export function removeMembers(
  group: ConsumerGroup,
  members: readonly ConsumerMember[],
  context: GroupContext,
): void {
  for (const member of members) deleteMember(group, member, context)
  if (members.length > 0) bumpGroupEpoch(group, context)
  if (group.members.size > 0) return
  group.stateTimestampMs = context.timestampMs
  if (members.length === 0) return
  // No heartbeat will compute the target of an empty group (KAFKA-20442).
  const value = { epoch: group.epoch, timestamp: BigInt(context.timestampMs) }
  group.append({ type: 'consumerTarget', groupId: group.groupId, value }, context)
}

/**
 * Records the temporary leave of a static member, which keeps its partitions until its session
 * expires.
 */
export function leaveStaticMember(
  group: ConsumerGroup,
  member: ConsumerMember,
  context: GroupContext,
): void {
  const { memberId, assignment } = member
  const { groupId } = group
  const value = stableAssignment(staticLeaveEpoch, assignment.assigned)
  group.append({ type: 'consumerMemberAssignment', groupId, memberId, value }, context)
  group.setRebalanceDeadline(member, Number.POSITIVE_INFINITY)
}

/** Accepts members at their current epoch, and non-members while the group is empty. */
export function validateOffsetFetch(
  group: ConsumerGroup,
  { memberId, groupInstanceId, generationId }: MemberIdentity,
): KafkaError | undefined {
  if (generationId < 0 && group.members.size === 0) return undefined
  const member = validateMember(group, { memberId, instanceId: groupInstanceId })
  if (isError(member)) return member
  if (generationId === member.assignment.memberEpoch) return undefined
  const isClassic = member.subscription.classic !== null
  return isClassic ? kafkaErrors.ILLEGAL_GENERATION : kafkaErrors.STALE_MEMBER_EPOCH
}

/**
 * Like {@link validateOffsetFetch}, but also accepts a stale epoch if the member has owned all
 * committed partitions since that epoch (KIP-1251).
 */
export function validateOffsetCommit(
  group: ConsumerGroup,
  request: CommitRequest,
): KafkaError | undefined {
  const error = validateOffsetFetch(group, request)
  const member = group.members.get(request.memberId)
  if (!isError(error, kafkaErrors.STALE_MEMBER_EPOCH) || member === undefined) return error
  const { generationId, offsets } = request
  const isStale = generationId < member.assignment.memberEpoch
  const isOwnedSinceEpoch = ({ topicId, partition }: OffsetToCommit) =>
    (member.assignmentEpochs.get(topicPartitionKey(topicId, partition)) ?? Infinity) <= generationId
  return isStale && offsets.every(isOwnedSinceEpoch) ? undefined : error
}

/** Restarts all member timeouts after the coordinator has loaded. */
export function resume(group: ConsumerGroup, { nowMs, settings }: GroupContext): void {
  const { sessionTimeoutMs } = groupTimeouts(group, settings)
  for (const member of group.members.values()) {
    const { assignment, subscription } = member
    const timeoutMs = subscription.classic?.sessionTimeoutMs ?? sessionTimeoutMs
    group.setSessionDeadline(member, nowMs + timeoutMs)
    if (assignment.state !== 'unrevoked') continue
    group.setRebalanceDeadline(member, nowMs + subscription.rebalanceTimeoutMs)
  }
}

/** A lower bound on the time at which `expireMembers` must next be called. */
export function nextExpiryOf(group: ConsumerGroup): number {
  return group.earliestDeadline.boundMs
}

export function expireMembers(group: ConsumerGroup, context: GroupContext): void {
  const expired = [...group.members.values()].filter(
    (member) => memberDeadline(member) <= context.nowMs,
  )
  removeMembers(group, expired, context)
  group.earliestDeadline.reset()
}

function deleteMember(group: ConsumerGroup, member: ConsumerMember, context: GroupContext): void {
  for (const record of memberTombstones(group, member)) group.append(record, context)
}

function memberTombstones(
  { groupId }: ConsumerGroup,
  { memberId }: ConsumerMember,
): ConsumerRecord[] {
  const memberKey = { groupId, memberId, value: null }
  return [
    { type: 'consumerMemberAssignment', ...memberKey },
    { type: 'consumerMemberTarget', ...memberKey },
    { type: 'consumerMember', ...memberKey },
  ]
}

/** Returns the tombstones that delete the group and its members. */
export function tombstonesOf(group: ConsumerGroup): readonly ConsumerRecord[] {
  const { groupId } = group
  const records: ConsumerRecord[] = [
    ...[...group.members.values()].flatMap((member) => memberTombstones(group, member)),
    { type: 'consumerTarget', groupId, value: null },
    { type: 'consumerGroup', groupId, value: null },
  ]
  return records.map((record) => group.toRecord(record))
}
