/** The records of `__transaction_state`, byte-compatible with Apache Kafka and its tools. */
import * as s from './schema.ts'
import { VersionedMessage } from './versioned-message.ts'

export const transactionLogKey = new VersionedMessage({
  name: 'TransactionLogKey',
  versions: [0, 0],
  type: s.struct({ transactionalId: s.string }),
})

export const transactionLogValue = new VersionedMessage({
  name: 'TransactionLogValue',
  versions: [0, 1],
  flexibleSince: 1,
  type: s.struct({
    producerId: s.int64,
    previousProducerId: s.tagged(0, 1, s.int64, -1n),
    nextProducerId: s.tagged(1, 1, s.int64, -1n),
    producerEpoch: s.int16,
    nextProducerEpoch: s.tagged(3, 1, s.int16, -1),
    transactionTimeoutMs: s.int32,
    transactionStatus: s.int8,
    transactionPartitions: s.nullableArray(
      s.struct({ topic: s.string, partitionIds: s.array(s.int32) }),
    ),
    transactionLastUpdateTimestampMs: s.int64,
    transactionStartTimestampMs: s.int64,
    clientTransactionVersion: s.tagged(2, 1, s.int16, 0),
    /** An extension that Kafka skips: lets the next coordinator recognize a retried epoch bump. */
    lastProducerEpoch: s.tagged(0x6e62, 1, s.int16, -1),
  }),
})
