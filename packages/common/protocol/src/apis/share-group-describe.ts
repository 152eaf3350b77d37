// KIP-932. Version 0 was the early access of Kafka 4.0 and has been removed.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'
import { subscribedTopicNames } from './consumer-group-describe.ts'

const assignment = s.struct({
  topicPartitions: s.array(
    s.struct({ topicId: s.uuid, topicName: s.string, partitions: s.array(s.int32) }),
  ),
})

export const shareGroupDescribeApi = defineApi({
  key: 77,
  name: 'ShareGroupDescribe',
  versions: [1, 1],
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
            rackId: s.nullableString,
            memberEpoch: s.int32,
            clientId: s.string,
            clientHost: s.string,
            subscribedTopicNames,
            assignment,
          }),
        ),
        authorizedOperations: s.int32,
      }),
    ),
  }),
})
