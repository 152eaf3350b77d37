// KIP-664.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const describeTransactionsApi = defineApi({
  key: 65,
  name: 'DescribeTransactions',
  versions: [0, 0],
  flexibleSince: 0,
  request: s.struct({ transactionalIds: s.array(s.string) }),
  response: s.struct({
    throttleTimeMs: s.int32,
    transactionStates: s.array(
      s.struct({
        errorCode: s.int16,
        transactionalId: s.string,
        transactionState: s.string,
        transactionTimeoutMs: s.int32,
        transactionStartTimeMs: s.int64,
        producerId: s.int64,
        producerEpoch: s.int16,
        topics: s.array(s.struct({ topic: s.string, partitions: s.array(s.int32) })),
      }),
    ),
  }),
})
