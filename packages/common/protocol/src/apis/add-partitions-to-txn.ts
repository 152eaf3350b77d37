// Versions: 2 PRODUCER_FENCED; 3 flexible; 4 several transactions and verification, sent only by
// brokers (KIP-890); 5 abortable errors.
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

const topics = s.array(s.struct({ name: s.string, partitions: s.array(s.int32) }))
const topicResults = s.array(
  s.struct({
    name: s.string,
    resultsByPartition: s.array(s.struct({ partitionIndex: s.int32, partitionErrorCode: s.int16 })),
  }),
)

export const addPartitionsToTxnApi = defineApi({
  key: 24,
  name: 'AddPartitionsToTxn',
  versions: [0, 5],
  flexibleSince: 3,
  request: s.struct({
    transactions: s.since(
      4,
      s.array(
        s.struct({
          transactionalId: s.string,
          producerId: s.int64,
          producerEpoch: s.int16,
          verifyOnly: s.boolean,
          topics,
        }),
      ),
      [],
    ),
    v3AndBelowTransactionalId: s.until(3, s.string, ''),
    v3AndBelowProducerId: s.until(3, s.int64, -1n),
    v3AndBelowProducerEpoch: s.until(3, s.int16, -1),
    v3AndBelowTopics: s.until(3, topics, []),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.since(4, s.int16, 0),
    resultsByTransaction: s.since(
      4,
      s.array(s.struct({ transactionalId: s.string, topicResults })),
      [],
    ),
    resultsByTopicV3AndBelow: s.until(3, topicResults, []),
  }),
})
