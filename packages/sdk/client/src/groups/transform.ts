/** The exactly-once consume-transform-produce loop (KIP-447). */
import { isError, kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import type { ConsumedBatch } from '../consumer/consumed.ts'
import type { PollLimits } from '../consumer/reader.ts'
import { brokerError, NaruError } from '../errors.ts'
import type { Producer } from '../producer/producer.ts'
import type { Transaction } from '../producer/transaction.ts'
import { TransactionError } from '../producer/transaction-error.ts'
import { isFencedError } from './committed-offsets.ts'
import type { SubscribeOptions } from './group-record.ts'
import type { GroupSession } from './group-session.ts'

/** `maxRecords` and `maxBytes` limit the input of one transaction. */
export interface TransformOptions<OutK, OutV> extends SubscribeOptions, PollLimits {
  /** A producer whose `transactionalId` is unique among the running members. */
  readonly producer: Producer<OutK, OutV>
  /** Maximum consecutive aborts due to rebalances, outages or timeouts. Default: 10. */
  readonly maxRetries?: number
}

/**
 * Processes one batch, and sends its results through `transaction`. A returned promise is awaited.
 * The function is called again for the same records if the transaction aborts.
 */
export type Transformer<K, V, OutK, OutV> = (
  batch: ConsumedBatch<K, V>,
  transaction: Transaction<OutK, OutV>,
) => unknown

/** Besides fencing, the results of a rebalance, a transaction timeout or lost producer state. */
const transientErrors = [
  kafkaErrors.REBALANCE_IN_PROGRESS,
  kafkaErrors.STALE_MEMBER_EPOCH,
  kafkaErrors.INVALID_PRODUCER_EPOCH,
  kafkaErrors.INVALID_TXN_STATE,
  kafkaErrors.TRANSACTION_ABORTABLE,
  kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER,
]

export async function runTransform<K, V, OutK, OutV>(
  cluster: Cluster,
  session: GroupSession<K, V>,
  transform: Transformer<K, V, OutK, OutV>,
  { producer, maxRetries = 10, ...limits }: TransformOptions<OutK, OutV>,
): Promise<void> {
  const { owned } = session
  let retries = 0
  while (await session.next()) {
    // While the batches are in flight, a revocation waits for the transaction to end.
    const { batches, deliveries } = session.deliverAll(limits)
    let lossError: NaruError | undefined
    try {
      await producer.transaction(async (transaction) => {
        for (const batch of batches) await transform(batch, transaction)
        if (deliveries.every(({ cursor }) => cursor.isCurrent))
          return transaction.sendOffsets(batches.map(offsetAfter), owned.groupMetadata)
        lossError = brokerError(kafkaErrors.ILLEGAL_GENERATION, 'commit the transaction', {
          message: 'an input partition was lost or repositioned',
        })
        throw lossError
      })
      retries = 0
    } catch (error) {
      const canRetry = (lossError !== undefined && error === lossError) || isTransient(error)
      if (!canRetry || retries >= maxRetries) throw error
      cluster.logger.warn('client-transform-aborted', { retries, err: error })
      retries++
      for (const { cursor, offset, leaderEpoch } of deliveries)
        if (cursor.isCurrent) owned.assignment.set(cursor, offset, leaderEpoch)
    } finally {
      for (const delivery of deliveries) owned.end(delivery)
    }
    if (retries > 0) await cluster.backOff(retries)
  }
}

function offsetAfter({
  topic,
  partition,
  nextOffset,
  leaderEpoch,
}: ConsumedBatch<unknown, unknown>) {
  return { topic, partition, offset: nextOffset, leaderEpoch }
}

/** Whether nothing was committed, and the same input may succeed in a new transaction. */
function isTransient(error: unknown): boolean {
  if (!(error instanceof TransactionError) || error.kind !== 'abortable') return false
  const isOutage = NaruError.is(error.cause) && error.cause.isRetriable
  return (
    isOutage || isFencedError(error) || transientErrors.some((entry) => isError(error.kafka, entry))
  )
}
