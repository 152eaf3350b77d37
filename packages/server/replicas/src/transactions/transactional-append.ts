import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import type { BatchHeader } from '@naru/records'
import { type AppendInfo, appendFromClient } from '../partitions/leader-append.ts'
import type { LocalReplica } from '../partitions/local-replica.ts'
import type { PreparedBatch } from '../partitions/produced-batch.ts'
import { type TransactionContext, withVerification } from './verification.ts'

type Batch = Exclude<PreparedBatch, KafkaError>

/** By producer id, the last append that waits for a verification. */
const lastPending = new WeakMap<LocalReplica, Map<bigint, Promise<unknown>>>()

/**
 * Appends a transactional batch once its transaction is verified. The batches of a producer keep
 * their order, and do not delay other producers. `onAppend` runs in the same step as the append.
 */
export async function appendTransactional(
  replica: LocalReplica,
  batch: Batch,
  context: TransactionContext,
  onAppend: (outcome: Result<AppendInfo>) => void,
): Promise<KafkaError | undefined> {
  const { header } = batch
  const append = async () =>
    checkFirstBatch(replica, header, context) ??
    withVerification<undefined>(replica, header, context, (validate) => {
      const error = validate()
      if (error === undefined) onAppend(appendFromClient(replica, batch, -1))
      return error
    })
  const queues = lastPending.get(replica) ?? new Map<bigint, Promise<unknown>>()
  const pending = queues.get(header.producerId)?.then(append) ?? append()
  lastPending.set(replica, queues.set(header.producerId, pending))
  const error = await pending
  if (queues.get(header.producerId) === pending) queues.delete(header.producerId)
  return error && toProduceError(error, context)
}

function checkFirstBatch(
  replica: LocalReplica,
  header: BatchHeader,
  { verifyOnly }: TransactionContext,
): KafkaError | undefined {
  const { producerId, baseSequence } = header
  if (replica.leaderReplica === undefined || replica.state.producers.has(producerId))
    return undefined
  if (verifyOnly) return replica.verifications.checkFirstBatch(header)
  // In version 2, every transaction has its own epoch.
  if (baseSequence === 0) return undefined
  return kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER.withMessage(
    `The transaction of producer ${producerId} must start at sequence 0, got ${baseSequence}`,
  )
}

/** Producers treat coordinator errors as fatal, but retry NOT_ENOUGH_REPLICAS. */
function toProduceError(error: KafkaError, { verifyOnly }: TransactionContext): KafkaError {
  const isUnknownToClient =
    isError(error, kafkaErrors.COORDINATOR_NOT_AVAILABLE) ||
    (verifyOnly && isError(error, kafkaErrors.CONCURRENT_TRANSACTIONS))
  return isUnknownToClient ? kafkaErrors.NOT_ENOUGH_REPLICAS.withMessage(error.message) : error
}
