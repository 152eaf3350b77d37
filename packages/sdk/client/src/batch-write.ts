/** Writes one encoded batch, with its own producer id and sequence. */

import { apis } from '@naru/protocol'
import type { Cluster } from './cluster.ts'
import type { EncodedBatch, LocalAppend, WriteResult } from './encoded-batch.ts'
import { checkErrorCode } from './errors.ts'
import { formatPartition, type TopicPartition } from './partition-views.ts'

/** Writes a batch, retrying across leader changes. Resolves with the base offset. */
export function writeBatch(
  cluster: Cluster,
  target: TopicPartition,
  { records, acks = 'all' }: EncodedBatch,
): Promise<bigint> {
  const batch = { records, acks, timeoutMs: cluster.brokerTimeoutMs }
  return cluster.retry(async (retries) => {
    const { errorCode, errorMessage, baseOffset, address } =
      (await cluster.appendLocal?.(target, batch)) ??
      (await writeToLeader(cluster, target, batch, { forceRefresh: retries > 0 }))
    const operation = `write to ${formatPartition(target)}`
    checkErrorCode(errorCode, operation, { message: errorMessage, ...(address && { address }) })
    return baseOffset
  })
}

async function writeToLeader(
  cluster: Cluster,
  { topic, partition }: TopicPartition,
  { records, acks, timeoutMs }: Parameters<LocalAppend>[1],
  { forceRefresh }: { readonly forceRefresh: boolean },
): Promise<WriteResult> {
  const connection = await cluster.leader(topic, partition, { forceRefresh })
  const { topicId } = await cluster.topic(topic)
  const request = {
    transactionalId: null,
    acks: acks === 'leader' ? 1 : -1,
    timeoutMs,
    topicData: [{ name: topic, topicId, partitionData: [{ index: partition, records }] }],
  }
  // Unordered, so that other partitions are not blocked while this one replicates.
  const response = await connection.request(apis.produce, request, { isUnordered: true })
  const {
    errorCode = -1,
    errorMessage = null,
    baseOffset = -1n,
  } = response.responses[0]?.partitionResponses[0] ?? {}
  return { errorCode, errorMessage, baseOffset, address: connection.address }
}

export interface ProducerIdentity {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** Allocates a producer id (KIP-98). */
export function initProducerId(cluster: Cluster): Promise<ProducerIdentity> {
  return cluster.retry(async () => {
    const response = await cluster.sendToAnyBroker(apis.initProducerId, {
      transactionalId: null,
      transactionTimeoutMs: 60_000,
      producerId: -1n,
      producerEpoch: -1,
    })
    checkErrorCode(response.errorCode, 'get a producer id')
    const { producerId, producerEpoch } = response
    return { producerId, producerEpoch }
  })
}
