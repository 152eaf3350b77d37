/**
 * Lets clients of the classic protocol (JoinGroup and SyncGroup) be members of a KIP-848 consumer
 * group, so that a group can change its protocol while it runs.
 *
 * In a classic group, one member is the leader and assigns the partitions. Here the coordinator
 * assigns them, so no member is ever named the leader.
 *
 * A member reaches its target assignment in steps: it first gives up partitions, and then gains
 * those that other members have released (reconcile.ts). A classic client receives an assignment
 * only after a join, so its heartbeat returns REBALANCE_IN_PROGRESS whenever a step is due. The
 * member epoch serves as the generation id, and can stay the same from one step to the next.
 */
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { consumerAssignment, consumerSubscription } from '@naru/protocol'
import type {
  JoinedGroup,
  JoinRequest,
  MemberIdentity,
  SyncedGroup,
  SyncRequest,
} from '../classic/index.ts'
import type { GroupContext } from '../context.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember } from './consumer-member.ts'
import type { GroupTopics } from './group-topics.ts'
import { advanceMember, removeMembers, replaceMember, validateMember } from './membership.ts'
import { difference, type Partitions, partitionsOf } from './partitions.ts'
import { subscribe } from './subscribe.ts'
import { toTopicList } from './topic-lists.ts'

/** Responds immediately: consumer groups have no group-wide join barrier. */
export function joinAsClassic(
  group: ConsumerGroup,
  request: JoinRequest,
  context: GroupContext,
): Result<JoinedGroup> {
  const { clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols } = request
  const isAllowed = context.settings.consumer.migrationPolicy !== 'disabled'
  const requested =
    isAllowed && supportsProtocols(group, request) ? decodeSubscription(request) : undefined
  if (requested === undefined) return kafkaErrors.INCONSISTENT_GROUP_PROTOCOL
  const member = resolveJoiningMember(group, request, context)
  if (isError(member)) return member
  const { instanceId, rackId, topicNames } = member.subscription
  const subscription = {
    instanceId: request.groupInstanceId ?? instanceId,
    rackId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    topicNames: toTopicList(requested.topics, topicNames),
    topicPattern: '',
    assignor: null,
    classic: { sessionTimeoutMs, protocols },
  }
  const isResubscribed = subscribe(group, member, subscription, context)
  const owned = resolvePartitions(requested.ownedPartitions, context.topics)
  advanceMember(group, member, { owned, isResubscribed }, context)
  renewSession(group, member, context)
  // Deadline for SyncGroup.
  group.setRebalanceDeadline(member, context.nowMs + rebalanceTimeoutMs)
  return {
    memberId: member.memberId,
    generationId: member.assignment.memberEpoch,
    protocolType: group.protocolType,
    protocolName: protocols[0]?.name ?? null,
    leaderId: '',
    skipsAssignment: false,
    members: [],
  }
}

export function syncAsClassic(
  group: ConsumerGroup,
  request: SyncRequest,
  context: GroupContext,
): Result<SyncedGroup> {
  const { protocolType, protocolName } = request
  const member = validateClassicMember(group, request)
  if (isError(member)) return member
  const { subscription, assignment } = member
  const names = subscription.classic?.protocols.map(({ name }) => name) ?? []
  const isInconsistent =
    (protocolType !== null && protocolType !== group.protocolType) ||
    (protocolName !== null && !names.includes(protocolName))
  if (isInconsistent) return kafkaErrors.INCONSISTENT_GROUP_PROTOCOL
  renewSession(group, member, context)
  // A member with unrevoked partitions needs this assignment to learn which ones to revoke.
  if (assignment.state !== 'unrevoked' && assignment.memberEpoch < group.epoch) {
    return kafkaErrors.REBALANCE_IN_PROGRESS
  }
  group.setRebalanceDeadline(member, Number.POSITIVE_INFINITY)
  return {
    protocolType: group.protocolType,
    protocolName: protocolName ?? names[0] ?? null,
    assignment: encodeAssignment(member, context.topics),
  }
}

/** REBALANCE_IN_PROGRESS signals the member to rejoin. */
export function heartbeatAsClassic(
  group: ConsumerGroup,
  identity: MemberIdentity,
  context: GroupContext,
): KafkaError | undefined {
  const member = validateClassicMember(group, identity)
  if (isError(member)) return member
  renewSession(group, member, context)
  if (!mustRejoin(group, member)) return undefined
  const deadlineMs = context.nowMs + member.subscription.rebalanceTimeoutMs
  group.setRebalanceDeadline(member, Math.min(member.rebalanceDeadlineMs, deadlineMs))
  return kafkaErrors.REBALANCE_IN_PROGRESS
}

/** Admin clients identify a static member by instance id alone. */
export function leaveAsClassic(
  group: ConsumerGroup,
  { memberId, groupInstanceId: instanceId }: Pick<MemberIdentity, 'memberId' | 'groupInstanceId'>,
  context: GroupContext,
): KafkaError | undefined {
  const byInstanceId = instanceId !== null && memberId === ''
  const member = byInstanceId
    ? (group.staticMember(instanceId) ?? kafkaErrors.UNKNOWN_MEMBER_ID)
    : validateMember(group, { memberId, instanceId })
  if (isError(member)) return member
  removeMembers(group, [member], context)
  return undefined
}

function resolveJoiningMember(
  group: ConsumerGroup,
  { memberId, newMemberId, groupInstanceId, requireKnownMemberId }: JoinRequest,
  context: GroupContext,
): Result<ConsumerMember> {
  const hasMemberId = memberId !== ''
  if (groupInstanceId !== null) {
    const existing = group.staticMember(groupInstanceId)
    if (existing !== undefined && !hasMemberId)
      return replaceMember(group, existing, newMemberId, context)
    if (hasMemberId) return validateMember(group, { memberId, instanceId: groupInstanceId })
  } else if (!hasMemberId && requireKnownMemberId) {
    return kafkaErrors.MEMBER_ID_REQUIRED
  }
  const id = hasMemberId ? memberId : newMemberId
  const isFull = group.members.size >= context.settings.consumer.maxMembers
  return isFull && !group.members.has(id)
    ? kafkaErrors.GROUP_MAX_SIZE_REACHED
    : group.getOrCreateMember(id)
}

function validateClassicMember(
  group: ConsumerGroup,
  { memberId, groupInstanceId: instanceId, generationId }: MemberIdentity,
): Result<ConsumerMember> {
  const member = validateMember(group, { memberId, instanceId })
  if (isError(member)) return member
  if (member.subscription.classic === null) return kafkaErrors.UNKNOWN_MEMBER_ID
  const isCurrent = generationId === member.assignment.memberEpoch
  return isCurrent ? member : kafkaErrors.ILLEGAL_GENERATION
}

function renewSession(group: ConsumerGroup, member: ConsumerMember, { nowMs }: GroupContext): void {
  group.setSessionDeadline(member, nowMs + (member.subscription.classic?.sessionTimeoutMs ?? 0))
}

/**
 * A member must rejoin to revoke partitions, to reach a newer epoch, or to acquire released
 * partitions.
 */
function mustRejoin(group: ConsumerGroup, member: ConsumerMember): boolean {
  const { state, memberEpoch, assigned } = member.assignment
  if (state === 'unrevoked' || memberEpoch < group.epoch) return true
  const missing = [...difference(member.target, assigned)]
  return missing.some(([topicId, partitions]) =>
    [...partitions].some((partition) => group.isFree(topicId, partition, member)),
  )
}

/** Classic members must share a protocol, in case the group is downgraded. */
function supportsProtocols(
  group: ConsumerGroup,
  { memberId, protocolType, protocols }: JoinRequest,
) {
  const previous = group.members.get(memberId)?.subscription.classic?.protocols
  const common = group.subscriptions.classic.findCommonProtocol(protocols, previous)
  return protocolType === group.protocolType && common !== undefined
}

function decodeSubscription({ protocols }: JoinRequest) {
  return consumerSubscription.tryDecode(protocols[0]?.metadata ?? Buffer.alloc(0))
}

type TopicPartitionList = readonly {
  readonly topic: string
  readonly partitions: readonly number[]
}[]

export function resolvePartitions(list: TopicPartitionList, topics: GroupTopics): Partitions {
  return partitionsOf(
    list.flatMap(({ topic, partitions }) => {
      const topicId = topics.get(topic)?.topicId
      return topicId === undefined ? [] : [{ topicId, partitions }]
    }),
  )
}

function encodeAssignment(
  { subscription, assignment }: ConsumerMember,
  topics: GroupTopics,
): Buffer {
  const assignedPartitions = subscription.topicNames.flatMap((topic) => {
    const partitions = assignment.assigned.get(topics.get(topic)?.topicId ?? '')
    return partitions === undefined ? [] : [{ topic, partitions: [...partitions] }]
  })
  // Every client can decode version 0.
  return consumerAssignment.encode(0, { assignedPartitions, userData: null })
}
