// KIP-848. Version 1: member type (KIP-1099).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

const assignment = s.struct({
  topicPartitions: s.array(
    s.struct({ topicId: s.uuid, topicName: s.string, partitions: s.array(s.int32) }),
  ),
})

/** Members usually have the same subscription, which then needs to be encoded only once. */
export const subscribedTopicNames = s.incrementalArray(s.string)

export const consumerGroupDescribeApi = defineApi({
  key: 69,
  name: 'ConsumerGroupDescribe',
  versions: [0, 1],
  flexibleSince: 0,
  request: s.struct({
    groupIds: s.array(s.string),
    includeAuthorizedOperations: s.boolean,
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    groups: s.array(
      s.struct({
        errorCode: s.int16,
        errorMessage: s.errorMessage,
        groupId: s.string,
        groupState: s.string,
        groupEpoch: s.int32,
        assignmentEpoch: s.int32,
        assignorName: s.string,
        members: s.array(
          s.struct({
            memberId: s.string,
            instanceId: s.nullableString,
            rackId: s.nullableString,
            memberEpoch: s.int32,
            clientId: s.string,
            clientHost: s.string,
            subscribedTopicNames,
            subscribedTopicRegex: s.nullableString,
            assignment,
            targetAssignment: assignment,
            /** -1 unknown, 0 classic, 1 consumer. */
            memberType: s.since(1, s.int8, -1),
          }),
        ),
        authorizedOperations: s.int32,
      }),
    ),
  }),
})
