import { type KafkaError, kafkaErrors } from '@naru/model'
import type { GroupContext } from '../context.ts'
import type { Answer } from '../outbox.ts'
import type { ClassicGroup } from './classic-group.ts'
import {
  areSameProtocols,
  type ClassicMember,
  type JoinedGroup,
  type MemberProtocol,
  noBytes,
} from './classic-member.ts'
import { recordOf } from './classic-record.ts'
import { joinedGroup, rebalance, release } from './rebalance.ts'

export interface JoinRequest {
  readonly groupId: string
  /** Empty for a member that has no id yet. */
  readonly memberId: string
  /** Id for a new member. Drawn by the caller, so that the decision is deterministic. */
  readonly newMemberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly protocolType: string
  readonly protocols: readonly MemberProtocol[]
  /** A new member gets an id and joins again with it, so that the group does not wait for lost clients (KIP-394). */
  readonly needsKnownMemberId: boolean
  /** The client understands `skipAssignment` (KIP-814). */
  readonly canSkipAssignment: boolean
}

type Joining = readonly [ClassicGroup, JoinRequest, Answer<JoinedGroup>, GroupContext]

/** How long the group waits for a member that was never in a generation. Its client may have gone. */
const newMemberMs = 5 * 60_000

export function joinGroup(...joining: Joining): void {
  const [group, request, answer, context] = joining
  const refused = refusalOf(group, request, context)
  if (refused !== undefined) context.outbox.answer(answer, refused)
  else if (request.memberId === '') joinFirst(joining)
  else joinAgain(joining)
}

function refusalOf(
  group: ClassicGroup,
  { memberId, protocolType, protocols }: JoinRequest,
  { settings }: GroupContext,
): KafkaError | undefined {
  if (!hasRoom(group, memberId, settings.membersMax)) return kafkaErrors.GROUP_MAX_SIZE_REACHED
  const isAccepted = group.accepts(protocolType, protocols)
  return isAccepted ? undefined : kafkaErrors.INCONSISTENT_GROUP_PROTOCOL
}

/** After the limit was lowered, the first members to join the next rebalance stay (KIP-389). */
function hasRoom(group: ClassicGroup, memberId: string, membersMax: number): boolean {
  const member = group.members.get(memberId)
  if (group.state !== 'PreparingRebalance') {
    return member !== undefined || group.members.size < membersMax
  }
  if (member?.awaitingJoin !== undefined) return true
  const present = [...group.members.values()].filter(({ awaitingJoin }) => awaitingJoin)
  return present.length < membersMax
}

function joinFirst(joining: Joining): void {
  const [group, request, answer, { nowMs, outbox }] = joining
  const { newMemberId, groupInstanceId, sessionTimeoutMs, needsKnownMemberId } = request
  const replaced = groupInstanceId === null ? undefined : group.memberOfInstance(groupInstanceId)
  if (replaced !== undefined) {
    replace(replaced, joining)
  } else if (groupInstanceId === null && needsKnownMemberId) {
    group.pendingMembers.set(newMemberId, nowMs + sessionTimeoutMs)
    outbox.answer(answer, kafkaErrors.MEMBER_ID_REQUIRED)
  } else {
    add(newMemberId, joining)
  }
}

function joinAgain(joining: Joining): void {
  const [group, request, answer, context] = joining
  const { memberId, groupInstanceId, protocols } = request
  // Only dynamic members are pending: the instance id may belong to another member.
  if (groupInstanceId === null && group.pendingMembers.has(memberId)) {
    add(memberId, joining)
    return
  }
  const member = group.member(memberId, groupInstanceId)
  if ('code' in member) {
    context.outbox.answer(answer, member)
    return
  }
  const isLeader = member.memberId === group.leaderId
  const isSame = areSameProtocols(member.protocols, protocols)
  // A leader that joins again wants a rebalance, for new partitions perhaps. Any other member has only missed its answer.
  const isRepeated =
    isSame && (group.state === 'CompletingRebalance' || (group.state === 'Stable' && !isLeader))
  if (isRepeated) {
    const withMembers = isLeader && group.state === 'CompletingRebalance'
    context.outbox.answer(answer, joinedGroup(group, member, { withMembers }))
    return
  }
  update(member, joining)
  wait(member, joining)
}

function add(memberId: string, joining: Joining): void {
  const [group, request, , { nowMs }] = joining
  const member: ClassicMember = {
    memberId,
    groupInstanceId: request.groupInstanceId,
    clientId: request.clientId,
    clientHost: request.clientHost,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs,
    sessionTimeoutMs: request.sessionTimeoutMs,
    protocols: request.protocols,
    assignment: noBytes,
    isNew: true,
    sessionDeadlineMs: nowMs + newMemberMs,
    awaitingJoin: undefined,
    awaitingSync: undefined,
  }
  group.protocolType = request.protocolType
  group.add(member)
  if (group.joining?.initial !== undefined) group.joining.initial.hasNewMember = true
  wait(member, joining)
}

/** Lets the member wait for the next generation, which all others have to join too. */
function wait(member: ClassicMember, [group, , answer, context]: Joining): void {
  // The client has repeated its request, and does not read the first answer.
  context.outbox.answer(member.awaitingJoin, kafkaErrors.REBALANCE_IN_PROGRESS)
  member.awaitingJoin = answer
  rebalance(group, context)
}

function update(member: ClassicMember, [group, request]: Joining): void {
  member.clientId = request.clientId
  member.clientHost = request.clientHost
  member.rebalanceTimeoutMs = request.rebalanceTimeoutMs
  member.sessionTimeoutMs = request.sessionTimeoutMs
  group.setProtocols(member, request.protocols)
}

/**
 * Replaces a static member that was restarted: it gets a new id, and the old one is fenced. In a stable group it keeps its partitions
 * without a rebalance, unless the group would now choose another protocol (KIP-345).
 */
function replace(former: ClassicMember, joining: Joining): void {
  const [group, request, answer, context] = joining
  const { nowMs, outbox } = context
  const wasLeader = group.leaderId === former.memberId
  release(former, kafkaErrors.FENCED_INSTANCE_ID, context)
  group.remove(former)
  const member = { ...former, memberId: request.newMemberId, isNew: false }
  member.sessionDeadlineMs = nowMs + request.sessionTimeoutMs
  group.add(member)
  if (wasLeader) group.leaderId = member.memberId
  update(member, joining)
  if (group.state !== 'Stable' || group.preferredProtocol() !== group.protocolName) {
    wait(member, joining)
    return
  }
  outbox.write(recordOf(group))
  if (request.canSkipAssignment) {
    const told = { withMembers: wasLeader, skipsAssignment: wasLeader }
    outbox.answer(answer, joinedGroup(group, member, told))
  } else {
    // An older client would compute an assignment that nobody uses, so it is not told that it leads.
    const leaderId = wasLeader ? former.memberId : (group.leaderId ?? '')
    outbox.answer(answer, { ...joinedGroup(group, member, { withMembers: false }), leaderId })
  }
}
