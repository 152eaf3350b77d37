/** Keeps a write from opening a transaction that its coordinator will never end (KIP-890). */
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type Result,
  type TopicPartition,
} from '@naru/model'
import type { ProducerIdAndEpoch } from '@naru/records'
import { isKeyed } from '@naru/records'
import type { LocalReplica } from '../partitions/local-replica.ts'

export interface VerificationRequest extends ProducerIdAndEpoch {
  readonly transactionalId: string
  readonly partition: TopicPartition
  /** False in transaction version 2, where the first write adds the partition. */
  readonly verifyOnly: boolean
}

export interface TransactionVerifier {
  /** Succeeds if the partition belongs to the producer's ongoing transaction. Always settles. */
  verify(request: VerificationRequest): Promise<Result<undefined>>
}

/** The transaction that a request claims to belong to. */
export interface TransactionContext {
  readonly verifier: TransactionVerifier
  readonly transactionalId: string
  readonly verifyOnly: boolean
  /** Whether the client knows TRANSACTION_ABORTABLE. */
  readonly supportsAbortable: boolean
}

/**
 * Verifies the transaction, unless it is already open in the partition, and runs `write`. That must
 * call `validate` in the same synchronous step as it appends.
 */
export async function withVerification<T>(
  replica: LocalReplica,
  producer: ProducerIdAndEpoch,
  context: TransactionContext,
  write: (validate: () => KafkaError | undefined) => Result<T> | Promise<Result<T>>,
): Promise<Result<T>> {
  const { producers } = replica.state
  const { verifications, leaderReplica } = replica
  if (leaderReplica === undefined) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  // No marker could end a transaction of a reserved id, and verification may be disabled.
  if (producer.producerId < 0n || isKeyed(producer.producerId))
    return kafkaErrors.INVALID_PRODUCER_ID_MAPPING
  const fenced = producers.checkEpoch(producer)
  if (fenced !== undefined) return fenced
  let guard = verifications.begin(producer)
  try {
    if (!producers.hasOpenTransaction(producer)) {
      const error = await verify(replica, producer, context)
      if (error !== undefined) return error
    }
    // The marker may have been that of the previous transaction.
    if (!verifications.isValid(guard)) {
      guard = verifications.begin(producer)
      const error = await verify(replica, producer, context)
      if (error !== undefined) return error
    }
    return await write(() => {
      if (replica.leaderReplica !== leaderReplica) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
      const raced = verifications.isValid(guard) ? undefined : kafkaErrors.CONCURRENT_TRANSACTIONS
      return producers.checkEpoch(producer) ?? raced
    })
  } finally {
    verifications.end(guard)
  }
}

/** Reports every transient failure as CONCURRENT_TRANSACTIONS or COORDINATOR_NOT_AVAILABLE. */
async function verify(
  { topic, partition }: TopicPartition,
  { producerId, producerEpoch }: ProducerIdAndEpoch,
  { verifier, transactionalId, verifyOnly, supportsAbortable }: TransactionContext,
): Promise<KafkaError | undefined> {
  const error = await verifier.verify({
    transactionalId,
    producerId,
    producerEpoch,
    partition: { topic, partition },
    verifyOnly,
  })
  if (error === undefined || isError(error, kafkaErrors.CONCURRENT_TRANSACTIONS)) return error
  if (isError(error, kafkaErrors.PRODUCER_FENCED)) return kafkaErrors.INVALID_PRODUCER_EPOCH
  if (isError(error, kafkaErrors.TRANSACTION_ABORTABLE) && !supportsAbortable) {
    return kafkaErrors.INVALID_TXN_STATE.withMessage(
      `Partition ${topic}-${partition} was not added to the transaction`,
    )
  }
  if (!error.retriable) return error
  return kafkaErrors.COORDINATOR_NOT_AVAILABLE.withMessage(
    `Cannot verify that ${topic}-${partition} was added to the transaction: ${error.name}`,
  )
}
