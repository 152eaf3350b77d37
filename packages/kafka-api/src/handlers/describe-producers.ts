import { invalidTopicName, type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { isKeyed } from '@naru/partition'
import { apis, type ResponseOf } from '@naru/protocol'
import { PartitionHost, storageError } from '@naru/services'
import { mapPartitions } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'

type Topics = ResponseOf<typeof apis.describeProducers>['topics']
type Answered = Topics[number]['partitions'][number]

export function describeProducers({
  executor,
  partitions,
}: Pick<Ports, 'executor' | 'partitions'>) {
  return defineHandler(apis.describeProducers, async (request) => {
    const wanted = request.topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes,
    }))
    const topics = await mapPartitions(executor.query, wanted, (name, partitionIndex) => {
      const host = partitions.leading(name, partitionIndex)
      return !(host instanceof PartitionHost) && invalidTopicName(name) !== undefined
        ? refused(partitionIndex, kafkaErrors.INVALID_TOPIC_EXCEPTION)
        : describe(host, partitionIndex)
    })
    return { throttleTimeMs: 0, topics }
  })
}

async function describe(
  host: PartitionHost | KafkaError,
  partitionIndex: number,
): Promise<Answered> {
  if (!(host instanceof PartitionHost)) return refused(partitionIndex, host)
  try {
    const producers = await host.producers()
    const counting = [...producers.entries()].filter(({ producerId }) => !isKeyed(producerId))
    const activeProducers = counting.map((entry) => ({
      producerId: entry.producerId,
      producerEpoch: entry.epoch,
      lastSequence: entry.batches.at(-1)?.lastSequence ?? -1,
      lastTimestamp: entry.lastTimestamp,
      coordinatorEpoch: -1,
      currentTxnStartOffset: -1n,
    }))
    return {
      partitionIndex,
      errorCode: kafkaErrors.NONE.code,
      errorMessage: null,
      activeProducers,
    }
  } catch (error) {
    return refused(partitionIndex, storageError(error))
  }
}

function refused(partitionIndex: number, error: KafkaError): Answered {
  const { code: errorCode, description: errorMessage } = error
  return { partitionIndex, errorCode, errorMessage, activeProducers: [] }
}
