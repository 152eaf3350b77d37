// KIP-932. Version 1: lag (KIP-1226).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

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
            partitions: s.array(
              s.struct({
                partitionIndex: s.int32,
                startOffset: s.int64,
                leaderEpoch: s.int32,
                lag: s.since(1, s.int64, -1n),
                errorCode: s.int16,
                errorMessage: s.errorMessage,
                /** Naru's extension: the offsets that were deleted unfinished, if any. */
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
