// KIP-107. Version 2 is flexible.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const deleteRecordsApi = defineApi({
  key: 21,
  name: 'DeleteRecords',
  versions: [0, 2],
  flexibleSince: 2,
  request: s.struct({
    topics: s.array(
      s.struct({
        name: s.string,
        partitions: s.array(
          s.struct({
            partitionIndex: s.int32,
            /** -1 for the high watermark. */
            offset: s.int64,
            /**
             * Naru's extension, with `validateOnly`: the offset to check. `offset` is then 0, so
             * that a broker without the extensions deletes nothing.
             */
            proposedOffset: s.extension(s.int64),
          }),
        ),
      }),
    ),
    timeoutMs: s.int32,
    /**
     * Naru's extension. `force` deletes even the jobs that a queue has not finished, and
     * `validateOnly` only checks for such jobs.
     */
    options: s.extension(s.struct({ force: s.boolean, validateOnly: s.boolean })),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    topics: s.array(
      s.struct({
        name: s.string,
        partitions: s.array(
          s.struct({
            partitionIndex: s.int32,
            lowWatermark: s.int64,
            errorCode: s.int16,
            /** Naru's extension: why the queues prevent the deletion. */
            errorMessage: s.extension(s.string),
          }),
        ),
      }),
    ),
  }),
})
