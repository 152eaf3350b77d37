/** Records of share groups in Apache Kafka's formats. */
import { instanceIdOfShareMember } from '@naru/model'
import type { StoredGroupRecord } from '@naru/protocol'
import {
  type ConsumerRecord,
  emptySubscription,
  fromStoredConsumerRecord,
  type GroupEpoch,
  partitionsOf,
  stableAssignment,
  toStoredConsumerRecord,
} from '../consumer/index.ts'

/** Except for the initial topics, a share group stores a subset of a consumer group's fields. */
export function toStoredShareRecord(record: ConsumerRecord): StoredGroupRecord {
  if (record.type === 'consumerGroup') {
    const value = record.value && storedEpoch(record.value)
    return { type: 'shareGroupMetadata', key: { groupId: record.groupId }, value }
  }
  const stored = toStoredConsumerRecord(record)
  switch (stored.type) {
    case 'consumerGroupMemberMetadata':
      return { ...stored, type: 'shareGroupMemberMetadata' }
    case 'consumerGroupTargetAssignmentMetadata':
      return { ...stored, type: 'shareGroupTargetAssignmentMetadata' }
    case 'consumerGroupTargetAssignmentMember':
      return { ...stored, type: 'shareGroupTargetAssignmentMember' }
    case 'consumerGroupCurrentMemberAssignment':
      return { ...stored, type: 'shareGroupCurrentMemberAssignment' }
    default:
      throw new Error(`Share groups have no record like ${stored.type}`)
  }
}

function storedEpoch({ initialTopicIds, ...fields }: GroupEpoch) {
  const initialTopics = initialTopicIds && [...initialTopicIds].map(([name, id]) => ({ name, id }))
  return { ...fields, initialTopics: initialTopics ?? null }
}

/** Returns undefined for the records of other group types. */
export function fromStoredShareRecord(stored: StoredGroupRecord): ConsumerRecord | undefined {
  const record = toConsumerRecord(stored)
  return record && { ...record, isShareGroup: true }
}

function toConsumerRecord(stored: StoredGroupRecord): ConsumerRecord | undefined {
  switch (stored.type) {
    case 'shareGroupMetadata': {
      if (stored.value === null) return { type: 'consumerGroup', ...stored.key, value: null }
      const { initialTopics, ...fields } = stored.value
      const ids = initialTopics && new Map(initialTopics.map(({ name, id }) => [name, id]))
      const value = ids === null ? fields : { ...fields, initialTopicIds: ids }
      return { type: 'consumerGroup', ...stored.key, value }
    }
    case 'shareGroupTargetAssignmentMetadata':
      return fromStoredConsumerRecord({ ...stored, type: 'consumerGroupTargetAssignmentMetadata' })
    case 'shareGroupTargetAssignmentMember':
      return fromStoredConsumerRecord({ ...stored, type: 'consumerGroupTargetAssignmentMember' })
    case 'shareGroupMemberMetadata': {
      if (stored.value === null) return { type: 'consumerMember', ...stored.key, value: null }
      const { subscribedTopicNames: topicNames, ...client } = stored.value
      const instanceId = instanceIdOfShareMember(stored.key.memberId)
      const value = { ...emptySubscription, ...client, instanceId, topicNames }
      return { type: 'consumerMember', ...stored.key, value }
    }
    case 'shareGroupCurrentMemberAssignment': {
      const value = stored.value && {
        ...stableAssignment(
          stored.value.memberEpoch,
          partitionsOf(stored.value.assignedPartitions),
        ),
        previousEpoch: stored.value.previousMemberEpoch,
      }
      return { type: 'consumerMemberAssignment', ...stored.key, value }
    }
    default:
      return undefined
  }
}
