/**
 * Members with the classic protocol in a consumer group (KIP-848, online upgrade). To them another member seems to lead the group. Each
 * step to a new target is a generation, which they join when a heartbeat says so.
 */
import { type KafkaError, kafkaErrors } from '@naru/model'
import { consumerAssignment, consumerSubscription } from '@naru/protocol'
import type {
  JoinedGroup,
  JoinRequest,
  MemberClaim,
  SyncedGroup,
  SyncRequest,
} from '../classic/index.ts'
import type { GroupContext } from '../context.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember } from './consumer-member.ts'
import type { GroupTopics } from './group-topics.ts'
import { claimedMember, proceed, removeMembers, replaceMember } from './membership.ts'
import { type Partitions, partitionsOf, without } from './partitions.ts'
import { newNames, subscribe } from './subscribe.ts'
import { topicsOf } from './target.ts'

/** Answered at once: nobody waits for others. */
export function joinAsClassic(
  group: ConsumerGroup,
  request: JoinRequest,
  context: GroupContext,
): JoinedGroup | KafkaError {
  const { clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols } = request
  const isAllowed = context.settings.consumer.migrationPolicy !== 'disabled'
  const wanted = isAllowed && isCommon(group, request) ? wantedIn(request) : undefined
  if (wanted === undefined) return kafkaErrors.INCONSISTENT_GROUP_PROTOCOL
  const member = joiningMember(group, request, context)
  if ('code' in member) return member
  const { instanceId, rackId, topicNames } = member.subscription
  const subscription = {
    instanceId: request.groupInstanceId ?? instanceId,
    ...{ rackId, clientId, clientHost, rebalanceTimeoutMs },
    ...{ topicNames: newNames(wanted.topics, topicNames), topicPattern: '', assignor: null },
    classic: { sessionTimeoutMs, protocols },
  }
  const isResubscribed = subscribe(group, member, subscription, context)
  const owned = partitionsIn(wanted.ownedPartitions, context.topics)
  proceed(group, member, { owned, isResubscribed }, context)
  member.sessionDeadlineMs = context.nowMs + sessionTimeoutMs
  // To ask for its assignment.
  member.taskDeadlineMs = context.nowMs + rebalanceTimeoutMs
  return {
    memberId: member.memberId,
    generationId: member.assignment.memberEpoch,
    protocolType: group.protocolType,
    protocolName: protocols[0]?.name ?? null,
    ...{ leaderId: '', skipsAssignment: false, members: [] },
  }
}

export function syncAsClassic(
  group: ConsumerGroup,
  request: SyncRequest,
  context: GroupContext,
): SyncedGroup | KafkaError {
  const { protocolType, protocolName } = request
  const member = currentMember(group, request)
  if ('code' in member) return member
  const { subscription, assignment } = member
  const names = subscription.classic?.protocols.map(({ name }) => name) ?? []
  const isOther =
    (protocolType !== null && protocolType !== group.protocolType) ||
    (protocolName !== null && !names.includes(protocolName))
  if (isOther) return kafkaErrors.INCONSISTENT_GROUP_PROTOCOL
  hear(member, context)
  // The assignment tells it what to give up.
  if (assignment.state !== 'unrevoked' && assignment.memberEpoch < group.epoch) {
    return kafkaErrors.REBALANCE_IN_PROGRESS
  }
  member.taskDeadlineMs = Number.POSITIVE_INFINITY
  return {
    protocolType: group.protocolType,
    protocolName: protocolName ?? names[0] ?? null,
    assignment: assignmentFor(member, context.topics),
  }
}

/** REBALANCE_IN_PROGRESS asks the member to join again. */
export function heartbeatAsClassic(
  group: ConsumerGroup,
  claim: MemberClaim,
  context: GroupContext,
): KafkaError | undefined {
  const member = currentMember(group, claim)
  if ('code' in member) return member
  hear(member, context)
  if (!hasToJoin(group, member)) return undefined
  const deadlineMs = context.nowMs + member.subscription.rebalanceTimeoutMs
  member.taskDeadlineMs = Math.min(member.taskDeadlineMs, deadlineMs)
  return kafkaErrors.REBALANCE_IN_PROGRESS
}

/** An administrator names a static member by its instance id only. */
export function leaveAsClassic(
  group: ConsumerGroup,
  { memberId, groupInstanceId: instanceId }: Pick<MemberClaim, 'memberId' | 'groupInstanceId'>,
  context: GroupContext,
): KafkaError | undefined {
  const isOfInstance = instanceId !== null && memberId === ''
  const member = isOfInstance
    ? (group.memberOfInstance(instanceId) ?? kafkaErrors.UNKNOWN_MEMBER_ID)
    : claimedMember(group, { memberId, instanceId })
  if ('code' in member) return member
  removeMembers(group, [member], context)
  return undefined
}

function joiningMember(
  group: ConsumerGroup,
  { memberId, newMemberId, groupInstanceId, needsKnownMemberId }: JoinRequest,
  context: GroupContext,
): ConsumerMember | KafkaError {
  const isNamed = memberId !== ''
  if (groupInstanceId !== null) {
    const known = group.memberOfInstance(groupInstanceId)
    if (known !== undefined && !isNamed) return replaceMember(group, known, newMemberId, context)
    if (isNamed) return claimedMember(group, { memberId, instanceId: groupInstanceId })
  } else if (!isNamed && needsKnownMemberId) {
    return kafkaErrors.MEMBER_ID_REQUIRED
  }
  const id = isNamed ? memberId : newMemberId
  const isFull = group.members.size >= context.settings.consumer.membersMax
  return isFull && !group.members.has(id) ? kafkaErrors.GROUP_MAX_SIZE_REACHED : group.member(id)
}

function currentMember(
  group: ConsumerGroup,
  { memberId, groupInstanceId: instanceId, generationId }: MemberClaim,
): ConsumerMember | KafkaError {
  const member = claimedMember(group, { memberId, instanceId })
  if ('code' in member) return member
  if (member.subscription.classic === null) return kafkaErrors.UNKNOWN_MEMBER_ID
  const isCurrent = generationId === member.assignment.memberEpoch
  return isCurrent ? member : kafkaErrors.ILLEGAL_GENERATION
}

function hear(member: ConsumerMember, { nowMs }: GroupContext): void {
  member.sessionDeadlineMs = nowMs + (member.subscription.classic?.sessionTimeoutMs ?? 0)
}

/** Whether it has to join again: to give up partitions, for a newer target, or since partitions have become free for it. */
function hasToJoin(group: ConsumerGroup, member: ConsumerMember): boolean {
  const { state, memberEpoch, assigned } = member.assignment
  if (state === 'unrevoked' || memberEpoch < group.epoch) return true
  const missing = [...without(member.target, assigned)]
  return missing.some(([topicId, partitions]) =>
    [...partitions].some((partition) => group.isFree(topicId, partition, member)),
  )
}

/** All classic members need a common protocol, in case only they remain. */
function isCommon(group: ConsumerGroup, { memberId, protocolType, protocols }: JoinRequest) {
  const others = [...group.members.values()].flatMap(({ memberId: id, subscription }) =>
    id === memberId || subscription.classic === null ? [] : [subscription.classic.protocols],
  )
  let common = new Set(protocols.map(({ name }) => name))
  for (const known of others)
    common = new Set(known.map(({ name }) => name).filter((name) => common.has(name)))
  return protocolType === group.protocolType && common.size > 0
}

function wantedIn({ protocols }: JoinRequest) {
  return consumerSubscription.tryDecode(protocols[0]?.metadata ?? Buffer.alloc(0))
}

type NamedPartitions = readonly { readonly topic: string; readonly partitions: readonly number[] }[]

export function partitionsIn(named: NamedPartitions, topics: GroupTopics): Partitions {
  return partitionsOf(
    named.flatMap(({ topic, partitions }) => {
      const topicId = topics.get(topic)?.topicId
      return topicId === undefined ? [] : [{ topicId, partitions }]
    }),
  )
}

function assignmentFor({ subscription, assignment }: ConsumerMember, topics: GroupTopics): Buffer {
  const assignedPartitions = [...topicsOf(subscription, topics)].flatMap((topic) => {
    const partitions = assignment.assigned.get(topics.get(topic)?.topicId ?? '')
    return partitions === undefined ? [] : [{ topic, partitions: [...partitions] }]
  })
  // All clients read the first version.
  return consumerAssignment.encode(0, { assignedPartitions, userData: null })
}
