// KIP-966.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

const cursor = s.struct({ topicName: s.string, partitionIndex: s.int32 })

export const describeTopicPartitionsApi = defineApi({
  key: 75,
  name: 'DescribeTopicPartitions',
  versions: [0, 0],
  flexibleSince: 0,
  request: s.struct({
    topics: s.array(s.struct({ name: s.string })),
    responsePartitionLimit: s.int32,
    /** The `nextCursor` of the previous response. */
    cursor: s.nullableStruct(cursor),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    topics: s.array(
      s.struct({
        errorCode: s.int16,
        name: s.nullableString,
        topicId: s.uuid,
        isInternal: s.boolean,
        partitions: s.array(
          s.struct({
            errorCode: s.int16,
            partitionIndex: s.int32,
            leaderId: s.int32,
            leaderEpoch: s.int32,
            replicaNodes: s.array(s.int32),
            isrNodes: s.array(s.int32),
            /** Replicas outside the ISR that have all committed records. */
            eligibleLeaderReplicas: s.nullableArray(s.int32),
            /** Former ELR members that shut down uncleanly. */
            lastKnownElr: s.nullableArray(s.int32),
            offlineReplicas: s.array(s.int32),
          }),
        ),
        topicAuthorizedOperations: s.int32,
      }),
    ),
    nextCursor: s.nullableStruct(cursor),
  }),
})
