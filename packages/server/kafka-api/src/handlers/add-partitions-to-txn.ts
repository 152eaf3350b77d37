import { kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf } from '@naru/protocol'
import type { Ports } from '../ports.ts'
import { transactionErrorCode } from '../transaction-errors.ts'

type Entry = RequestOf<typeof apis.addPartitionsToTxn>['transactions'][number]

/** Versions 4 and later are meant for brokers, and carry several transactions. */
export function addPartitionsToTxn({
  transactions,
  executor,
}: Pick<Ports, 'transactions' | 'executor'>) {
  return defineHandler(apis.addPartitionsToTxn, async (request, { apiVersion }) => {
    const errorCode = kafkaErrors.NONE.code
    if (apiVersion >= 4) {
      const resultsByTransaction = await executor.mutate(request.transactions, async (entry) => ({
        transactionalId: entry.transactionalId,
        topicResults: await add(transactions, entry, apiVersion),
      }))
      return { errorCode, resultsByTransaction, resultsByTopicV3AndBelow: [] }
    }
    const entry = {
      transactionalId: request.v3AndBelowTransactionalId,
      producerId: request.v3AndBelowProducerId,
      producerEpoch: request.v3AndBelowProducerEpoch,
      topics: request.v3AndBelowTopics,
      verifyOnly: false,
    }
    const resultsByTopicV3AndBelow = await add(transactions, entry, apiVersion)
    return { errorCode, resultsByTransaction: [], resultsByTopicV3AndBelow }
  })
}

async function add(
  transactions: Ports['transactions'],
  { topics, ...producer }: Entry,
  apiVersion: number,
) {
  const requested = topics.flatMap(({ name, partitions }) =>
    partitions.map((partition) => ({ topic: name, partition })),
  )
  const errors = await transactions.addPartitions({
    ...producer,
    partitions: requested,
    transactionVersion: apiVersion >= 4 ? 2 : 0,
  })
  let next = 0
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partitionIndex) => ({
      partitionIndex,
      partitionErrorCode: transactionErrorCode(errors[next++], apiVersion >= 2),
    })),
  }))
}
