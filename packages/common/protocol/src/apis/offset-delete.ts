// KIP-496.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const offsetDeleteApi = defineApi({
  key: 47,
  name: 'OffsetDelete',
  versions: [0, 0],
  request: s.struct({
    groupId: s.string,
    topics: s.array(
      s.struct({ name: s.string, partitions: s.array(s.struct({ partitionIndex: s.int32 })) }),
    ),
  }),
  response: s.struct({
    errorCode: s.int16,
    throttleTimeMs: s.int32,
    topics: s.array(
      s.struct({
        name: s.string,
        partitions: s.array(s.struct({ partitionIndex: s.int32, errorCode: s.int16 })),
      }),
    ),
  }),
})
