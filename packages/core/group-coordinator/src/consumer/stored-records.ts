/** Records of consumer groups in Apache Kafka's formats. */
import type { StoredGroupRecord } from '@naru/protocol'
import type {
  MemberAssignment,
  MemberSubscription,
  ReconciliationState,
} from './consumer-member.ts'
import type { ConsumerRecord } from './consumer-records.ts'
import { type Partitions, partitionsOf } from './partitions.ts'

/** Indexed by the persisted state code. */
const states: readonly ReconciliationState[] = ['stable', 'unrevoked', 'unreleased']

export function toStoredConsumerRecord(record: ConsumerRecord): StoredGroupRecord {
  const { groupId } = record
  switch (record.type) {
    case 'consumerGroup':
      return { type: 'consumerGroupMetadata', key: { groupId }, value: record.value }
    case 'consumerTarget': {
      const value = record.value && {
        assignmentEpoch: record.value.epoch,
        assignmentTimestamp: record.value.timestamp,
      }
      return { type: 'consumerGroupTargetAssignmentMetadata', key: { groupId }, value }
    }
    case 'consumerMember': {
      const key = { groupId, memberId: record.memberId }
      const value = record.value && storedSubscription(record.value)
      return { type: 'consumerGroupMemberMetadata', key, value }
    }
    case 'consumerMemberTarget': {
      const key = { groupId, memberId: record.memberId }
      const value = record.value && { topicPartitions: storedPartitions(record.value) }
      return { type: 'consumerGroupTargetAssignmentMember', key, value }
    }
    case 'consumerMemberAssignment': {
      const key = { groupId, memberId: record.memberId }
      const value = record.value && storedAssignment(record.value)
      return { type: 'consumerGroupCurrentMemberAssignment', key, value }
    }
  }
}

/**
 * Returns undefined for records derived from cluster metadata: resolved regexes and partition
 * counts.
 */
export function fromStoredConsumerRecord(stored: StoredGroupRecord): ConsumerRecord | undefined {
  switch (stored.type) {
    case 'consumerGroupMetadata':
      return { type: 'consumerGroup', ...stored.key, value: stored.value }
    case 'consumerGroupTargetAssignmentMetadata': {
      const value = stored.value && {
        epoch: stored.value.assignmentEpoch,
        timestamp: stored.value.assignmentTimestamp,
      }
      return { type: 'consumerTarget', ...stored.key, value }
    }
    case 'consumerGroupMemberMetadata': {
      const value = stored.value && subscriptionOf(stored.value)
      return { type: 'consumerMember', ...stored.key, value }
    }
    case 'consumerGroupTargetAssignmentMember': {
      const value = stored.value && partitionsOf(stored.value.topicPartitions)
      return { type: 'consumerMemberTarget', ...stored.key, value }
    }
    case 'consumerGroupCurrentMemberAssignment': {
      const value = stored.value && assignmentOf(stored.value)
      return { type: 'consumerMemberAssignment', ...stored.key, value }
    }
    default:
      return undefined
  }
}

type ValueOf<T extends StoredGroupRecord['type']> = NonNullable<
  Extract<StoredGroupRecord, { type: T }>['value']
>
type StoredSubscription = ValueOf<'consumerGroupMemberMetadata'>
type StoredAssignment = ValueOf<'consumerGroupCurrentMemberAssignment'>

function storedSubscription(subscription: MemberSubscription): StoredSubscription {
  const { topicNames, topicPattern, assignor, classic, ...rest } = subscription
  return {
    ...rest,
    subscribedTopicNames: [...topicNames],
    subscribedTopicRegex: topicPattern,
    serverAssignor: assignor,
    classicMemberMetadata: classic && {
      sessionTimeoutMs: classic.sessionTimeoutMs,
      supportedProtocols: [...classic.protocols],
    },
  }
}

function subscriptionOf(stored: StoredSubscription): MemberSubscription {
  const { subscribedTopicNames, subscribedTopicRegex, serverAssignor, ...rest } = stored
  const { classicMemberMetadata: classic, ...commonFields } = rest
  return {
    ...commonFields,
    topicNames: subscribedTopicNames,
    topicPattern: subscribedTopicRegex ?? '',
    assignor: serverAssignor,
    classic: classic && {
      sessionTimeoutMs: classic.sessionTimeoutMs,
      protocols: classic.supportedProtocols,
    },
  }
}

function storedAssignment(assignment: MemberAssignment): StoredAssignment {
  const withoutEpochs = (partitions: Partitions) =>
    storedPartitions(partitions).map((topic) => ({ ...topic, assignmentEpochs: null }))
  return {
    memberEpoch: assignment.memberEpoch,
    previousMemberEpoch: assignment.previousEpoch,
    state: states.indexOf(assignment.state),
    assignedPartitions: withoutEpochs(assignment.assigned),
    partitionsPendingRevocation: withoutEpochs(assignment.revoking),
  }
}

function assignmentOf(stored: StoredAssignment): MemberAssignment {
  return {
    memberEpoch: stored.memberEpoch,
    previousEpoch: stored.previousMemberEpoch,
    // An unknown state forces a new reconciliation.
    state: states[stored.state] ?? 'unreleased',
    assigned: partitionsOf(stored.assignedPartitions),
    revoking: partitionsOf(stored.partitionsPendingRevocation),
  }
}

function storedPartitions(partitions: Partitions) {
  return [...partitions].map(([topicId, numbers]) => ({ topicId, partitions: [...numbers] }))
}
