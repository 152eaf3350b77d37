// Versions: 2 flexible.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const alterReplicaLogDirsApi = defineApi({
  key: 34,
  name: 'AlterReplicaLogDirs',
  versions: [1, 2],
  flexibleSince: 2,
  request: s.struct({
    dirs: s.array(
      s.struct({
        /** An absolute path in the broker's `log.dirs`. */
        path: s.string,
        topics: s.array(s.struct({ name: s.string, partitions: s.array(s.int32) })),
      }),
    ),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    results: s.array(
      s.struct({
        topicName: s.string,
        partitions: s.array(s.struct({ partitionIndex: s.int32, errorCode: s.int16 })),
      }),
    ),
  }),
})
