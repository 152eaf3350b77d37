// KIP-848. Version 1: regex subscriptions and client-generated member ids (KIP-1082).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

const topicPartitions = s.struct({ topicId: s.uuid, partitions: s.array(s.int32) })

export const consumerGroupHeartbeatApi = defineApi({
  key: 68,
  name: 'ConsumerGroupHeartbeat',
  versions: [0, 1],
  flexibleSince: 0,
  request: s.struct({
    groupId: s.string,
    memberId: s.string,
    /** 0 to join, -1 to leave, -2 for a static member that will rejoin. */
    memberEpoch: s.int32,
    /** In this and the following fields, null or -1 means unchanged since the last heartbeat. */
    instanceId: s.nullableString,
    rackId: s.nullableString,
    rebalanceTimeoutMs: s.int32,
    subscribedTopicNames: s.nullableArray(s.string),
    subscribedTopicRegex: s.since(1, s.nullableString, null),
    serverAssignor: s.nullableString,
    /** The partitions that the member owns. */
    topicPartitions: s.nullableArray(topicPartitions),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.int16,
    errorMessage: s.errorMessage,
    memberId: s.nullableString,
    memberEpoch: s.int32,
    heartbeatIntervalMs: s.int32,
    /** Null if unchanged. */
    assignment: s.nullableStruct(s.struct({ topicPartitions: s.array(topicPartitions) })),
  }),
})
