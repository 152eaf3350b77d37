/**
 * The rebalance of a classic group: all members join again, and the leader assigns the partitions.
 */
import { assert } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import type { GroupContext } from '../context.ts'
import type { ClassicGroup } from './classic-group.ts'
import {
  type ClassicMember,
  emptyBuffer,
  type JoinedGroup,
  memberMetadata,
} from './classic-member.ts'
import { toGroupRecord } from './classic-record.ts'

/** Starts a rebalance after a membership change, or tries to complete the one in progress. */
export function rebalance(group: ClassicGroup, context: GroupContext): void {
  if (group.state === 'PreparingRebalance') maybeCompleteJoin(group, context)
  else prepareRebalance(group, context)
}

/** Removes a member, fails its pending requests, and triggers a rebalance. */
export function removeMember(
  group: ClassicGroup,
  member: ClassicMember,
  context: GroupContext,
): void {
  failPendingRequests(member, kafkaErrors.UNKNOWN_MEMBER_ID, context)
  group.remove(member)
  rebalance(group, context)
}

/** Fails the member's pending JoinGroup and SyncGroup requests. */
export function failPendingRequests(
  member: ClassicMember,
  error: KafkaError,
  { outbox }: GroupContext,
): void {
  outbox.respond(member.awaitingJoin, error)
  outbox.respond(member.awaitingSync, error)
  member.awaitingJoin = undefined
  member.awaitingSync = undefined
}

/** Completes the join phase, or extends the initial delay if new members have joined. */
export function onJoinTimeout(group: ClassicGroup, context: GroupContext): void {
  const { nowMs, settings } = context
  const { initial } = group.joinPhase ?? {}
  if (initial === undefined || !initial.hasNewMember || initial.remainingMs <= 0) {
    completeJoin(group, context)
    return
  }
  const delayMs = Math.min(settings.initialRebalanceDelayMs, initial.remainingMs)
  const remainingMs = initial.remainingMs - delayMs
  group.joinPhase = { deadlineMs: nowMs + delayMs, initial: { remainingMs, hasNewMember: false } }
}

/** Builds the JoinGroup result. Only the leader needs the member list. */
export function joinResult(
  group: ClassicGroup,
  { memberId }: ClassicMember,
  { withMembers, skipsAssignment = false }: { withMembers: boolean; skipsAssignment?: boolean },
): JoinedGroup {
  const { generationId, protocolType, protocolName, leaderId } = group
  const members = [...(withMembers ? group.members.values() : [])].map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    metadata: memberMetadata(member, protocolName),
  }))
  const generation = { generationId, protocolType, protocolName, leaderId: leaderId ?? '' }
  return { memberId, ...generation, skipsAssignment, members }
}

function prepareRebalance(group: ClassicGroup, context: GroupContext): void {
  const { nowMs, timestampMs, settings, outbox } = context
  for (const member of group.members.values()) {
    outbox.respond(member.awaitingSync, kafkaErrors.REBALANCE_IN_PROGRESS)
    member.awaitingSync = undefined
  }
  group.pendingSync.clear()
  group.syncDeadlineMs = Number.POSITIVE_INFINITY
  const { rebalanceTimeoutMs, state } = group
  group.transitionTo('PreparingRebalance', timestampMs)
  if (state !== 'Empty') {
    group.joinPhase = { deadlineMs: nowMs + rebalanceTimeoutMs }
    maybeCompleteJoin(group, context)
    return
  }
  const delayMs = Math.min(settings.initialRebalanceDelayMs, rebalanceTimeoutMs)
  const remainingMs = rebalanceTimeoutMs - delayMs
  group.joinPhase = { deadlineMs: nowMs + delayMs, initial: { remainingMs, hasNewMember: false } }
  if (delayMs === 0) completeJoin(group, context)
}

function maybeCompleteJoin(group: ClassicGroup, context: GroupContext): void {
  if (group.joinPhase?.initial !== undefined && group.members.size > 0) return
  const isComplete = group.joinedMembers.size === group.members.size
  if (isComplete && group.pendingMembers.size === 0) completeJoin(group, context)
}

/**
 * Starts the next generation with the members that have joined. Absent static members stay until
 * their sessions expire.
 */
function completeJoin(group: ClassicGroup, context: GroupContext): void {
  const { nowMs, timestampMs, outbox } = context
  for (const member of [...group.members.values()]) {
    if (member.awaitingJoin === undefined && member.groupInstanceId === null) group.remove(member)
  }
  const members = [...group.members.values()]
  const joinedMembers = members.filter(({ awaitingJoin }) => awaitingJoin !== undefined)
  if (members.length > 0 && joinedMembers.length === 0) {
    // No joined member can become leader: extend the join phase.
    group.joinPhase = { deadlineMs: nowMs + Math.max(group.rebalanceTimeoutMs, 1_000) }
    return
  }
  group.joinPhase = undefined
  group.generationId++
  if (members.length === 0) {
    group.protocolName = null
    group.transitionTo('Empty', timestampMs)
    outbox.write(toGroupRecord(group))
    return
  }
  if (!joinedMembers.some(({ memberId }) => memberId === group.leaderId)) {
    group.leaderId = (joinedMembers[0] as ClassicMember).memberId
  }
  group.protocolName = group.selectProtocol()
  group.transitionTo('CompletingRebalance', timestampMs)
  group.syncDeadlineMs = nowMs + group.rebalanceTimeoutMs
  group.joinedMembers.clear()
  for (const member of members) completeMemberJoin(group, member, context)
}

function completeMemberJoin(
  group: ClassicGroup,
  member: ClassicMember,
  { nowMs, outbox }: GroupContext,
): void {
  assert(
    member.awaitingSync === undefined,
    `Member ${member.memberId} has a pending SyncGroup from the previous generation`,
  )
  const isLeader = member.memberId === group.leaderId
  outbox.respond(member.awaitingJoin, joinResult(group, member, { withMembers: isLeader }))
  member.awaitingJoin = undefined
  member.isNew = false
  group.reservedBytes += member.assignment.length
  member.assignment = emptyBuffer
  group.renewSession(member, nowMs)
  group.pendingSync.add(member.memberId)
}
