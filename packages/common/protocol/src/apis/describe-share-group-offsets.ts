// KIP-932. Version 1: lag (KIP-1226).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

/**
 * The part of a partition's lag that is not due yet. `count` records are known to wait for a later
 * delivery time. The group has not yet read the `unreadCount` offsets from `unreadOffset` on, so
 * their records may be delayed too.
 */
const delayed = s.struct({
  partitionIndex: s.int32,
  count: s.int32,
  unreadOffset: s.int64,
  unreadCount: s.int64,
})

export const describeShareGroupOffsetsApi = defineApi({
  key: 90,
  name: 'DescribeShareGroupOffsets',
  versions: [0, 1],
  flexibleSince: 0,
  request: s.struct({
    groups: s.array(
      s.struct({
        groupId: s.string,
        /** Null for all topics. */
        topics: s.nullableArray(s.struct({ topicName: s.string, partitions: s.array(s.int32) })),
        /** Naru's extension: asks for `deletedCount`, and optionally for `delayed`. */
        details: s.extension(s.struct({ countsDelayed: s.boolean })),
      }),
    ),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    groups: s.array(
      s.struct({
        groupId: s.string,
        topics: s.array(
          s.struct({
            topicName: s.string,
            topicId: s.uuid,
            /** Naru's extension, with `countsDelayed`: the partitions that could be counted. */
            delayed: s.extension(s.array(delayed)),
            partitions: s.array(
              s.struct({
                partitionIndex: s.int32,
                startOffset: s.int64,
                leaderEpoch: s.int32,
                lag: s.since(1, s.int64, -1n),
                errorCode: s.int16,
                errorMessage: s.errorMessage,
                /**
                 * Naru's extension: how many offsets were deleted before the group finished them.
                 */
                deletedCount: s.extension(s.int64),
              }),
            ),
          }),
        ),
        errorCode: s.int16,
        errorMessage: s.errorMessage,
      }),
    ),
  }),
})
