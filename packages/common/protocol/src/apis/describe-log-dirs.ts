// Versions: 2 flexible; 3 top-level error; 4 total and usable bytes (KIP-827);
// 5 cordons (KIP-1066).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

const damagedLogsTag = 10_000

/** The array of a response that grows with the cluster. */
export const logDirTopics = s.incrementalArray(
  s.struct({
    name: s.string,
    partitions: s.array(
      s.struct({
        partitionIndex: s.int32,
        partitionSize: s.int64,
        /** Lag behind the high watermark or, for a future replica, behind the current log. */
        offsetLag: s.int64,
        /** True for a future replica, created by a move between log directories. */
        isFutureKey: s.boolean,
      }),
    ),
  }),
)

export const describeLogDirsApi = defineApi({
  key: 35,
  name: 'DescribeLogDirs',
  versions: [1, 5],
  flexibleSince: 2,
  request: s.struct({
    /** Null for all. */
    topics: s.nullableArray(s.struct({ topic: s.string, partitions: s.array(s.int32) })),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.since(3, s.int16, 0),
    results: s.array(
      s.struct({
        errorCode: s.int16,
        logDir: s.string,
        topics: logDirTopics,
        /** Size of the volume, or -1 if unknown. */
        totalBytes: s.since(4, s.int64, -1n),
        usableBytes: s.since(4, s.int64, -1n),
        isCordoned: s.since(5, s.boolean, false),
      }),
    ),
    /** A Naru extension: the names of all logs with known damage, in any topic. */
    damagedLogs: s.tagged(damagedLogsTag, 2, s.array(s.string), []),
  }),
})
