import { isError, kafkaErrors, type Result } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { type LocalReplica, storageError } from '@naru/replicas'
import { mapPartitions } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'

type Topics = ResponseOf<typeof apis.deleteRecords>['topics']
type PartitionResult = Topics[number]['partitions'][number]

export function deleteRecords({ executor, partitions }: Pick<Ports, 'executor' | 'partitions'>) {
  return defineHandler(apis.deleteRecords, async (request) => {
    const topics = await mapPartitions(executor.mutate, request.topics, async (name, requested) => {
      const { partitionIndex, offset } = requested
      return {
        partitionIndex,
        ...(await remove(partitions.getLeader(name, partitionIndex), offset)),
      }
    })
    return { topics }
  })
}

async function remove(
  replica: Result<LocalReplica>,
  offset: bigint,
): Promise<Omit<PartitionResult, 'partitionIndex'>> {
  if (isError(replica)) return errorResult(replica)
  try {
    const start = await replica.deleteRecords(offset)
    return !isError(start)
      ? { lowWatermark: start, errorCode: kafkaErrors.NONE.code }
      : errorResult(start)
  } catch (error) {
    return errorResult(storageError(error))
  }
}

function errorResult({ code }: { code: number }): Omit<PartitionResult, 'partitionIndex'> {
  return { lowWatermark: -1n, errorCode: code }
}
