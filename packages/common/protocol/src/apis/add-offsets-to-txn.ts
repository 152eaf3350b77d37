// Versions: 2 PRODUCER_FENCED; 3 flexible; 4 abortable errors (KIP-890).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

export const addOffsetsToTxnApi = defineApi({
  key: 25,
  name: 'AddOffsetsToTxn',
  versions: [0, 4],
  flexibleSince: 3,
  request: s.struct({
    transactionalId: s.string,
    producerId: s.int64,
    producerEpoch: s.int16,
    groupId: s.string,
  }),
  response: s.struct({ throttleTimeMs: s.int32, errorCode: s.int16 }),
})
