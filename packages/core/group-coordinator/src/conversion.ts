/**
 * Online group migration (KIP-848): upgrades when the first consumer-protocol member joins, and
 * downgrades when the last one leaves.
 */
import { DecodeError } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import { consumerAssignment, consumerSubscription } from '@naru/protocol'
import {
  ClassicGroup,
  type ClassicMember,
  emptyBuffer,
  failPendingRequests,
  rebalance,
  toGroupRecord,
} from './classic/index.ts'
import {
  ConsumerGroup,
  type ConsumerMember,
  resolvePartitions,
  stableAssignment,
  toTopicList,
} from './consumer/index.ts'
import type { GroupContext } from './context.ts'
import { groupTombstones } from './group.ts'

/** Undefined if the policy forbids it, or the members are not consumers. */
export function upgrade(classic: ClassicGroup, context: GroupContext): ConsumerGroup | undefined {
  const { migrationPolicy, maxMembers } = context.settings.consumer
  const isAllowed = migrationPolicy === 'bidirectional' || migrationPolicy === 'upgrade'
  const isFull = classic.members.size >= maxMembers
  if (!isAllowed || isFull || classic.protocolType !== 'consumer') return undefined
  // Members that have not completed their first join must rejoin.
  const members = [...classic.members.values()].filter(({ isNew }) => !isNew)
  try {
    const decoded = members.map((member) => [member, decodeMemberState(classic, member)] as const)
    for (const member of classic.members.values()) {
      failPendingRequests(member, kafkaErrors.REBALANCE_IN_PROGRESS, context)
    }
    return createUpgradedGroup(classic, decoded, context)
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

/**
 * Converts a group to the classic protocol. Undefined while it has members with the consumer
 * protocol, or if the policy forbids it.
 */
export function downgrade(group: ConsumerGroup, context: GroupContext): ClassicGroup | undefined {
  const { settings, timestampMs, outbox } = context
  const { migrationPolicy } = settings.consumer
  const isAllowed = migrationPolicy === 'bidirectional' || migrationPolicy === 'downgrade'
  const { memberCount } = group.subscriptions.classic
  if (!isAllowed || memberCount === 0 || memberCount < group.members.size) return undefined
  const members = [...group.members.values()].flatMap((member) => toClassicMember(member) ?? [])
  const classic = new ClassicGroup(group.groupId, timestampMs)
  classic.protocolType = group.protocolType
  // Use the member epoch rather than the group epoch, so that members can commit before rejoining.
  const epochs = [...group.members.values()].map(({ assignment }) => assignment.memberEpoch)
  classic.generationId = Math.max(...epochs)
  for (const member of members) classic.add(member)
  classic.protocolName = classic.selectProtocol()
  classic.transitionTo('Stable', timestampMs)
  for (const record of groupTombstones(group)) outbox.write(record)
  outbox.write(toGroupRecord(classic))
  rebalance(classic, context)
  return classic
}

/**
 * Stores the classic group at once, because the join that needs it may never complete. Offsets
 * without a group record would expire by their commit times.
 */
export function downgradeEmpty(group: ConsumerGroup, { outbox }: GroupContext): ClassicGroup {
  const classic = new ClassicGroup(group.groupId, group.stateTimestampMs)
  classic.protocolType = group.protocolType
  for (const record of groupTombstones(group)) outbox.write(record)
  outbox.write(toGroupRecord(classic))
  return classic
}

/** Decodes a member's subscribed topics and owned partitions. */
function decodeMemberState({ state }: ClassicGroup, member: ClassicMember) {
  const { protocols, awaitingJoin, assignment } = member
  const subscription = consumerSubscription.decode(protocols[0]?.metadata ?? emptyBuffer)
  const hasJoined = state === 'CompletingRebalance' || awaitingJoin !== undefined
  const assigned =
    hasJoined || assignment.length === 0
      ? []
      : consumerAssignment.decode(assignment).assignedPartitions
  return {
    topics: subscription.topics,
    owned: hasJoined ? subscription.ownedPartitions : assigned,
  }
}

function createUpgradedGroup(
  { groupId, generationId }: ClassicGroup,
  members: readonly (readonly [ClassicMember, ReturnType<typeof decodeMemberState>])[],
  context: GroupContext,
): ConsumerGroup {
  const { outbox, timestampMs, topics } = context
  const group = new ConsumerGroup(groupId)
  const epoch = Math.max(1, generationId)
  outbox.write({ type: 'classicGroup', groupId, value: null })
  group.append({ type: 'consumerGroup', groupId, value: { epoch, metadataHash: 0n } }, context)
  const target = { epoch, timestamp: BigInt(timestampMs) }
  group.append({ type: 'consumerTarget', groupId, value: target }, context)
  for (const [member, memberState] of members) {
    const { memberId, groupInstanceId, clientId, clientHost } = member
    const { rebalanceTimeoutMs, sessionTimeoutMs, protocols } = member
    const subscription = {
      instanceId: groupInstanceId,
      rackId: null,
      clientId,
      clientHost,
      rebalanceTimeoutMs,
      topicNames: toTopicList(memberState.topics),
      topicPattern: '',
      assignor: null,
      classic: { sessionTimeoutMs, protocols },
    }
    const assigned = resolvePartitions(memberState.owned, topics)
    const memberKey = { groupId, memberId }
    group.append({ type: 'consumerMember', ...memberKey, value: subscription }, context)
    group.append({ type: 'consumerMemberTarget', ...memberKey, value: assigned }, context)
    const value = stableAssignment(epoch, assigned)
    group.append({ type: 'consumerMemberAssignment', ...memberKey, value }, context)
    group.setSessionDeadline(group.getOrCreateMember(memberId), context.nowMs + sessionTimeoutMs)
  }
  return group
}

function toClassicMember({
  memberId,
  subscription,
  sessionDeadlineMs,
}: ConsumerMember): ClassicMember | undefined {
  const { instanceId, clientId, clientHost, rebalanceTimeoutMs, classic } = subscription
  if (classic === null) return undefined
  return {
    memberId,
    groupInstanceId: instanceId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    sessionTimeoutMs: classic.sessionTimeoutMs,
    protocols: classic.protocols,
    assignment: emptyBuffer,
    isNew: false,
    sessionDeadlineMs,
    awaitingJoin: undefined,
    awaitingSync: undefined,
  }
}
