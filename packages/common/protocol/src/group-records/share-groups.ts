// KIP-932. Each record holds one part of the state of a share group or its member.
import * as s from '../schema.ts'
import * as consumer from './consumer-groups.ts'

const { key, value, groupKey, memberKey } = consumer
const partitions = s.array(s.struct({ topicId: s.uuid, partitions: s.array(s.int32) }))

export const memberMetadataKey = key('ShareGroupMemberMetadataKey', 10, memberKey)
export const memberMetadataValue = value(
  'ShareGroupMemberMetadataValue',
  s.struct({
    rackId: s.nullableString,
    clientId: s.string,
    clientHost: s.string,
    subscribedTopicNames: s.array(s.string),
  }),
)

export const metadataKey = key('ShareGroupMetadataKey', 11, groupKey)
export const metadataValue = value(
  'ShareGroupMetadataValue',
  s.struct({
    epoch: s.int32,
    metadataHash: s.int64,
    /** Naru's own, with a tag far beyond Kafka's: each topic's id when it was subscribed to. */
    initialTopics: s.taggedOptional(10_000, 0, s.array(s.struct({ name: s.string, id: s.uuid }))),
  }),
)

export const targetMetadataKey = key('ShareGroupTargetAssignmentMetadataKey', 12, groupKey)
export const targetMetadataValue = value(
  'ShareGroupTargetAssignmentMetadataValue',
  s.struct({
    assignmentEpoch: s.int32,
    /** Milliseconds since the epoch. */
    assignmentTimestamp: s.tagged(0, 0, s.int64, 0n),
  }),
)

export const targetMemberKey = key('ShareGroupTargetAssignmentMemberKey', 13, memberKey)
export const targetMemberValue = value(
  'ShareGroupTargetAssignmentMemberValue',
  s.struct({ topicPartitions: partitions }),
)

export const currentAssignmentKey = key('ShareGroupCurrentMemberAssignmentKey', 14, memberKey)
export const currentAssignmentValue = value(
  'ShareGroupCurrentMemberAssignmentValue',
  s.struct({
    memberEpoch: s.int32,
    previousMemberEpoch: s.int32,
    /** Always 0, stable: the members of a share group revoke nothing. */
    state: s.int8,
    assignedPartitions: partitions,
  }),
)
