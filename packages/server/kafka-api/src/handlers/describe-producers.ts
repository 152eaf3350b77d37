import { runSliced } from '@naru/async'
import { isError, type KafkaError, kafkaErrors, type Result, validateTopicName } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { type LocalReplica, storageError } from '@naru/replicas'
import { mapPartitions } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'

type Topics = ResponseOf<typeof apis.describeProducers>['topics']
type PartitionResult = Topics[number]['partitions'][number]

/** A partition can have millions of producers, and a response is encoded in one step. */
const maxProducers = { partition: 10_000, response: 50_000 }

export function describeProducers({
  executor,
  partitions,
}: Pick<Ports, 'executor' | 'partitions'>) {
  return defineHandler(apis.describeProducers, async (request) => {
    const requested = request.topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes,
    }))
    const count = requested.reduce((sum, topic) => sum + topic.partitions.length, 0)
    const limit = Math.min(maxProducers.partition, Math.floor(maxProducers.response / count))
    const topics = await mapPartitions(executor.query, requested, (name, partitionIndex) => {
      const replica = partitions.getLeader(name, partitionIndex)
      return isError(replica) && validateTopicName(name) !== undefined
        ? errorResult(partitionIndex, kafkaErrors.INVALID_TOPIC_EXCEPTION)
        : describe(replica, partitionIndex, limit)
    })
    return { topics }
  })
}

async function describe(
  replica: Result<LocalReplica>,
  partitionIndex: number,
  limit: number,
): Promise<PartitionResult> {
  if (isError(replica)) return errorResult(partitionIndex, replica)
  try {
    const producers = await replica.producers()
    const { size } = producers
    const entries = await runSliced(producers.latest(limit), replica.deps.slicer)
    const activeProducers = entries.map((entry) => ({
      producerId: entry.producerId,
      producerEpoch: entry.epoch,
      lastSequence: entry.batches.at(-1)?.lastSequence ?? -1,
      lastTimestamp: entry.lastTimestamp,
      coordinatorEpoch: entry.coordinatorEpoch,
      currentTxnStartOffset: entry.transactionFirstOffset ?? -1n,
    }))
    const errorMessage =
      size > entries.length ? `Listed ${entries.length} of ${size} producers` : null
    return { partitionIndex, errorCode: kafkaErrors.NONE.code, errorMessage, activeProducers }
  } catch (error) {
    return errorResult(partitionIndex, storageError(error))
  }
}

function errorResult(partitionIndex: number, error: KafkaError): PartitionResult {
  const { code: errorCode, message: errorMessage } = error
  return { partitionIndex, errorCode, errorMessage, activeProducers: [] }
}
