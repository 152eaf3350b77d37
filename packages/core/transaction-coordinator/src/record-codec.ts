/** Encodes the records of `__transaction_state` in Kafka's format, which its tools can read. */
import { assert, ByteReader, DecodeError } from '@naru/base'
import { type KeyAndValue, transactionLogKey, transactionLogValue } from '@naru/protocol'
import { toStoredListing } from './listing.ts'
import { isOpen, noPartitions, type Transaction, transactionStates } from './transaction.ts'

export interface TransactionRecord {
  readonly transactionalId: string
  /** Null deletes the id. */
  readonly transaction: Transaction | null
}

export const transactionRecordCodec = {
  encode({ transactionalId, transaction }: TransactionRecord): KeyAndValue {
    const key = transactionLogKey.encode(0, { transactionalId })
    return { key, value: transaction && encodeValue(transaction) }
  },

  /** Returns undefined for an unknown record type. */
  decode(key: Buffer, value: Buffer | null): TransactionRecord | undefined {
    if (new ByteReader(key).int16() !== 0) return undefined
    const { transactionalId } = transactionLogKey.decode(key)
    return { transactionalId, transaction: value && decodeValue(transactionalId, value) }
  },

  idOf: ({ transactionalId }: TransactionRecord) => transactionalId,

  /** Describes an id by its only record. */
  summarize([record]: readonly TransactionRecord[]) {
    const transaction = record?.transaction ?? null
    assert(transaction !== null, () => 'A transactional id must have a record to be summarized')
    const idleSinceMs = isOpen(transaction) ? undefined : transaction.updateTimestampMs
    return { idleSinceMs, summary: toStoredListing(transaction) }
  },
}

function encodeValue(transaction: Transaction): Buffer {
  const { state, partitions } = transaction
  const topics = Array.from(partitions, ([topic, ids]) => ({ topic, partitionIds: [...ids] }))
  return transactionLogValue.encode(1, {
    producerId: transaction.producerId,
    previousProducerId: transaction.previousProducerId,
    nextProducerId: transaction.nextProducerId,
    producerEpoch: transaction.producerEpoch,
    lastProducerEpoch: transaction.lastProducerEpoch,
    nextProducerEpoch: -1,
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStatus: transactionStates.indexOf(state),
    transactionPartitions: state === 'Empty' ? null : topics,
    transactionLastUpdateTimestampMs: BigInt(transaction.updateTimestampMs),
    transactionStartTimestampMs: BigInt(transaction.startTimestampMs),
    clientTransactionVersion: transaction.transactionVersion,
  })
}

function decodeValue(transactionalId: string, bytes: Buffer): Transaction {
  const value = transactionLogValue.decode(bytes)
  const state = transactionStates[value.transactionStatus]
  if (state === undefined) {
    throw new DecodeError(
      `Transaction ${transactionalId} has unknown state ${value.transactionStatus}`,
    )
  }
  const topics = value.transactionPartitions ?? []
  return {
    transactionalId,
    producerId: value.producerId,
    producerEpoch: value.producerEpoch,
    state,
    partitions:
      topics.length === 0
        ? noPartitions
        : new Map(topics.map(({ topic, partitionIds }) => [topic, new Set(partitionIds)])),
    lastProducerEpoch: value.lastProducerEpoch,
    previousProducerId: value.previousProducerId,
    nextProducerId: value.nextProducerId,
    transactionVersion: value.clientTransactionVersion,
    timeoutMs: value.transactionTimeoutMs,
    startTimestampMs: Number(value.transactionStartTimestampMs),
    updateTimestampMs: Number(value.transactionLastUpdateTimestampMs),
  }
}
