import { isError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import type { Ports } from '../ports.ts'

const unknownState = {
  transactionState: '',
  transactionTimeoutMs: 0,
  transactionStartTimeMs: 0n,
  producerId: 0n,
  producerEpoch: 0,
  topics: [],
}

export function describeTransactions({
  transactions,
  executor,
  access,
}: Pick<Ports, 'transactions' | 'executor' | 'access'>) {
  return defineHandler(apis.describeTransactions, async ({ transactionalIds }, context) => ({
    transactionStates: await executor.query(transactionalIds, async (transactionalId) => {
      const result = await transactions.describe(transactionalId)
      if (isError(result)) return { errorCode: result.code, transactionalId, ...unknownState }
      return {
        errorCode: kafkaErrors.NONE.code,
        transactionalId,
        transactionState: result.state,
        transactionTimeoutMs: result.timeoutMs,
        transactionStartTimeMs: BigInt(result.startTimestampMs),
        producerId: result.producerId,
        producerEpoch: result.producerEpoch,
        topics: [...result.partitions]
          .filter(([topic]) => access?.mayDescribe(context, topic) ?? true)
          .map(([topic, ids]) => ({ topic, partitions: [...ids] })),
      }
    }),
  }))
}
