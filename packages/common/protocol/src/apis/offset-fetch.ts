// Versions: 2 null topics for all, top-level error; 3 throttle; 5 leader epoch (KIP-320); 6
// flexible; 7 only stable offsets (KIP-447); 8 several groups (KIP-709); 9 members of the consumer
// protocol (KIP-848); 10 topic ids instead of names.
import { zeroTopicId } from '@naru/model'
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const offsetFetchApi = defineApi({
  key: 9,
  name: 'OffsetFetch',
  versions: [1, 10],
  flexibleSince: 6,
  request: s.struct({
    groupId: s.until(7, s.string, ''),
    /** Null for every topic with an offset. */
    topics: s.until(
      7,
      s.nullableSince(
        2,
        s.nullableArray(s.struct({ name: s.string, partitionIndexes: s.array(s.int32) })),
      ),
      null,
    ),
    groups: s.since(
      8,
      s.array(
        s.struct({
          groupId: s.string,
          memberId: s.since(9, s.nullableString, null),
          memberEpoch: s.since(9, s.int32, -1),
          topics: s.nullableArray(
            s.struct({
              name: s.until(9, s.string, ''),
              topicId: s.since(10, s.uuid, zeroTopicId),
              partitionIndexes: s.array(s.int32),
            }),
          ),
        }),
      ),
      [],
    ),
    requireStable: s.since(7, s.boolean, false),
  }),
  response: s.struct({
    throttleTimeMs: s.since(3, s.int32, 0),
    topics: s.until(
      7,
      s.array(
        s.struct({
          name: s.string,
          partitions: s.array(
            s.struct({
              partitionIndex: s.int32,
              committedOffset: s.int64,
              committedLeaderEpoch: s.since(5, s.int32, -1),
              metadata: s.nullableString,
              errorCode: s.int16,
            }),
          ),
        }),
      ),
      [],
    ),
    errorCode: s.between(2, 7, s.int16, 0),
    groups: s.since(
      8,
      s.array(
        s.struct({
          groupId: s.string,
          topics: s.array(
            s.struct({
              name: s.until(9, s.string, ''),
              topicId: s.since(10, s.uuid, zeroTopicId),
              partitions: s.array(
                s.struct({
                  partitionIndex: s.int32,
                  /** -1 when there is none. */
                  committedOffset: s.int64,
                  committedLeaderEpoch: s.int32,
                  metadata: s.nullableString,
                  errorCode: s.int16,
                }),
              ),
            }),
          ),
          errorCode: s.int16,
        }),
      ),
      [],
    ),
  }),
})
