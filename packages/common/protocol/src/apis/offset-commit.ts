// Versions: 3 throttle; 5 no retention time (KIP-211); 6 leader epoch (KIP-320); 7 static members
// (KIP-345); 8 flexible; 9 members of the consumer protocol (KIP-848); 10 topic ids instead of
// names.
import { zeroTopicId } from '@naru/model'
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const offsetCommitApi = defineApi({
  key: 8,
  name: 'OffsetCommit',
  versions: [2, 10],
  flexibleSince: 8,
  request: s.struct({
    groupId: s.string,
    /** -1 for an admin client or a consumer with manual assignment. */
    generationIdOrMemberEpoch: s.int32,
    memberId: s.string,
    groupInstanceId: s.since(7, s.nullableString, null),
    /** -1 for the broker default. */
    retentionTimeMs: s.until(4, s.int64, -1n),
    topics: s.array(
      s.struct({
        name: s.until(9, s.string, ''),
        topicId: s.since(10, s.uuid, zeroTopicId),
        partitions: s.array(
          s.struct({
            partitionIndex: s.int32,
            committedOffset: s.int64,
            committedLeaderEpoch: s.since(6, s.int32, -1),
            committedMetadata: s.nullableString,
          }),
        ),
      }),
    ),
  }),
  response: s.struct({
    throttleTimeMs: s.since(3, s.int32, 0),
    topics: s.array(
      s.struct({
        name: s.until(9, s.string, ''),
        topicId: s.since(10, s.uuid, zeroTopicId),
        partitions: s.array(s.struct({ partitionIndex: s.int32, errorCode: s.int16 })),
      }),
    ),
  }),
})
