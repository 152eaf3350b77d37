// KIP-664. Versions: 1 duration filter (KIP-994); 2 id pattern (KIP-1152).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

/** The array of a response that grows with the transactional ids. */
export const listedTransactions = s.incrementalArray(
  s.struct({ transactionalId: s.string, producerId: s.int64, transactionState: s.string }),
)

export const listTransactionsApi = defineApi({
  key: 66,
  name: 'ListTransactions',
  versions: [0, 2],
  flexibleSince: 0,
  request: s.struct({
    stateFilters: s.array(s.string),
    producerIdFilters: s.array(s.int64),
    /** Milliseconds, or -1 for any duration. */
    durationFilter: s.since(1, s.int64, -1n),
    transactionalIdPattern: s.since(2, s.nullableString, null),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.int16,
    unknownStateFilters: s.array(s.string),
    transactionStates: listedTransactions,
  }),
})
