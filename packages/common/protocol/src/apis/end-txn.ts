// Versions: 2 PRODUCER_FENCED; 3 flexible; 4 abortable errors; 5 epoch bump (KIP-890).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const endTxnApi = defineApi({
  key: 26,
  name: 'EndTxn',
  versions: [0, 5],
  flexibleSince: 3,
  request: s.struct({
    transactionalId: s.string,
    producerId: s.int64,
    producerEpoch: s.int16,
    committed: s.boolean,
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.int16,
    /** The id and epoch for the next transaction. */
    producerId: s.since(5, s.int64, -1n),
    producerEpoch: s.since(5, s.int16, -1),
  }),
})
