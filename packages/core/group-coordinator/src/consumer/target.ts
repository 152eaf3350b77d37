/** Computes the target assignment of a group when it is due. */
import { crc32c } from '@naru/base'
import { type TopicId, zeroTopicId } from '@naru/model'
import type { GroupContext } from '../context.ts'
import { groupTimeouts } from '../settings.ts'
import type { AssignorMember } from './assignor.ts'
import { type AssignorName, assignors, isAssignor } from './assignors.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember, MemberSubscription } from './consumer-member.ts'
import type { GroupTopics } from './group-topics.ts'
import { noPartitions, partitionsEqual } from './partitions.ts'
import { simple } from './simple-assignor.ts'

/** Keeps a share group's record below 300 KB, whatever its members subscribe to. */
const maxInitialTopics = 1_000

interface Subscriber extends Pick<ConsumerMember, 'visibleMatches'> {
  readonly subscription: Pick<MemberSubscription, 'topicNames' | 'topicPattern'>
}

/** Names of the topics that a member subscribes to; some may not exist. */
export function subscribedTopicNames(
  { subscription: { topicNames, topicPattern }, visibleMatches }: Subscriber,
  topics: GroupTopics,
): ReadonlySet<string> {
  const matches = topicPattern === '' ? [] : (visibleMatches ?? topics.matching(topicPattern))
  return new Set([...topicNames, ...matches])
}

/** Ids of the subscribed topics that exist. */
export function subscribedTopicIds(member: Subscriber, topics: GroupTopics): ReadonlySet<TopicId> {
  const ids = new Set<TopicId>()
  for (const name of subscribedTopicNames(member, topics)) {
    const topic = topics.get(name)
    if (topic !== undefined) ids.add(topic.topicId)
  }
  return ids
}

export function groupTopicNames(group: ConsumerGroup, topics: GroupTopics): ReadonlySet<string> {
  const names = new Set<string>()
  for (const member of group.members.values()) {
    for (const name of subscribedTopicNames(member, topics)) names.add(name)
  }
  return names
}

/** Called when members, subscriptions or topics change. */
export function bumpGroupEpoch(group: ConsumerGroup, context: GroupContext): void {
  const metadataHash = computeMetadataHash(groupTopicNames(group, context.topics), context.topics)
  group.topicsVersion = context.topics.version
  appendNextEpoch(group, metadataHash, context)
}

/** Bumps the group epoch if the metadata of the subscribed topics has changed. */
export function refreshTopicMetadata(group: ConsumerGroup, context: GroupContext): void {
  const { topics } = context
  if (group.topicsVersion === topics.version) return
  group.topicsVersion = topics.version
  const metadataHash = computeMetadataHash(groupTopicNames(group, topics), topics)
  // An earlier version did not store the initial topics.
  const isIncomplete = group.kind === 'share' && group.initialTopicIds === undefined
  if (metadataHash !== group.metadataHash || isIncomplete)
    appendNextEpoch(group, metadataHash, context)
}

/** Recomputes a stale target assignment at most once per interval, to coalesce bursts of joins. */
export function maybeUpdateTargetAssignment(group: ConsumerGroup, context: GroupContext): void {
  const { nowMs, timestampMs, settings } = context
  if (group.epoch === group.targetEpoch) return
  const { assignmentIntervalMs } = groupTimeouts(group, settings)
  if (nowMs - group.lastAssignmentMs < assignmentIntervalMs) return
  group.lastAssignmentMs = nowMs
  const { groupId, epoch } = group
  for (const [memberId, partitions] of computeTargets(group, context)) {
    if (partitionsEqual(partitions, group.members.get(memberId)?.target ?? noPartitions)) continue
    group.append({ type: 'consumerMemberTarget', groupId, memberId, value: partitions }, context)
  }
  const value = { epoch, timestamp: BigInt(timestampMs) }
  group.append({ type: 'consumerTarget', groupId, value }, context)
}

/** The assignor that most members prefer, or the broker default. */
export function selectAssignor(group: ConsumerGroup, context: GroupContext): AssignorName {
  const votes = new Map<AssignorName, number>()
  for (const { subscription } of group.members.values()) {
    const { assignor } = subscription
    if (assignor === null || !isAssignor(assignor)) continue
    votes.set(assignor, (votes.get(assignor) ?? 0) + 1)
  }
  const [first] = [...votes].sort(([, a], [, b]) => b - a)
  return first?.[0] ?? (context.settings.consumer.assignors[0] as AssignorName)
}

function computeTargets(group: ConsumerGroup, context: GroupContext) {
  const { topics } = context
  const members = [...group.members.values()].map((member): AssignorMember => {
    const { memberId, subscription, target } = member
    const { instanceId } = subscription
    return { memberId, instanceId, topics: subscribedTopicIds(member, topics), target }
  })
  const counts = new Map<TopicId, number>()
  for (const name of groupTopicNames(group, topics)) {
    const topic = topics.get(name)
    if (topic !== undefined) counts.set(topic.topicId, topic.partitions.length)
  }
  const assignor = group.kind === 'share' ? simple : assignors[selectAssignor(group, context)]
  return assignor(members, counts)
}

function appendNextEpoch(group: ConsumerGroup, metadataHash: bigint, context: GroupContext): void {
  const { groupId, epoch } = group
  const initial = group.kind === 'share' && { initialTopicIds: initialTopicIdsOf(group, context) }
  const value = { epoch: epoch + 1, metadataHash, ...initial }
  group.append({ type: 'consumerGroup', groupId, value }, context)
}

function initialTopicIdsOf(group: ConsumerGroup, { topics }: GroupContext) {
  const previous = group.initialTopicIds
  // A topic may be created while all members restart.
  if (group.members.size === 0) return previous
  const names = groupTopicNames(group, topics).values().take(maxInitialTopics)
  const idOf = (name: string) => previous?.get(name) ?? topics.get(name)?.topicId ?? zeroTopicId
  return new Map(names.map((name) => [name, idOf(name)]))
}

/** Hashes topic ids and partition counts. A CRC detects any change of a single count. */
function computeMetadataHash(names: ReadonlySet<string>, topics: GroupTopics): bigint {
  const lines = [...names].sort().map((name) => {
    const topic = topics.get(name)
    return topic === undefined ? '' : `${topic.topicId} ${topic.partitions.length}\n`
  })
  return BigInt(crc32c(Buffer.from(lines.join(''))))
}
