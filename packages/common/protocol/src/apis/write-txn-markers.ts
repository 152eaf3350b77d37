// Versions: 2 transaction version (KIP-1228).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const writeTxnMarkersApi = defineApi({
  key: 27,
  name: 'WriteTxnMarkers',
  versions: [1, 2],
  flexibleSince: 1,
  request: s.struct({
    markers: s.array(
      s.struct({
        producerId: s.int64,
        producerEpoch: s.int16,
        /** True to commit, false to abort. */
        transactionResult: s.boolean,
        topics: s.array(s.struct({ name: s.string, partitionIndexes: s.array(s.int32) })),
        coordinatorEpoch: s.int32,
        transactionVersion: s.since(2, s.int8, 0),
      }),
    ),
  }),
  response: s.struct({
    markers: s.array(
      s.struct({
        producerId: s.int64,
        topics: s.array(
          s.struct({
            name: s.string,
            partitions: s.array(s.struct({ partitionIndex: s.int32, errorCode: s.int16 })),
          }),
        ),
      }),
    ),
  }),
})
