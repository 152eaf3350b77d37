import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { type LocalReplica, storageError } from '@naru/replicas'
import { mapPartitions } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'

type Topics = ResponseOf<typeof apis.deleteRecords>['topics']
type PartitionResult = Topics[number]['partitions'][number]

export function deleteRecords(ports: Pick<Ports, 'clock' | 'executor' | 'partitions'>) {
  const { clock, executor, partitions } = ports
  return defineHandler(apis.deleteRecords, async (request) => {
    const deadlineMs = clock.monotonic() + request.timeoutMs
    const remainingMs = () => deadlineMs - clock.monotonic()
    const topics = await mapPartitions(executor.mutate, request.topics, async (name, requested) => {
      const { partitionIndex, offset } = requested
      return {
        partitionIndex,
        ...(await remove(partitions.getLeader(name, partitionIndex), offset, remainingMs)),
      }
    })
    return { topics }
  })
}

async function remove(
  replica: Result<LocalReplica>,
  offset: bigint,
  remainingMs: () => number,
): Promise<Omit<PartitionResult, 'partitionIndex'>> {
  if (isError(replica)) return errorResult(replica)
  try {
    const start = await replica.deleteRecords(offset)
    if (isError(start)) return errorResult(start)
    const error = await waitForFollowers(replica, start, remainingMs())
    return error ? errorResult(error) : { lowWatermark: start, errorCode: kafkaErrors.NONE.code }
  } catch (error) {
    return errorResult(storageError(error))
  }
}

/**
 * Waits until the in-sync followers have deleted the records too (KIP-107). Otherwise the leader
 * could crash just after its response, and its successor would serve the records again. A tiered
 * partition need not wait, because a successor gets its start offset from the remote log.
 */
async function waitForFollowers(
  { leaderReplica, remoteLog }: LocalReplica,
  startOffset: bigint,
  timeoutMs: number,
): Promise<KafkaError | undefined> {
  if (remoteLog !== undefined) return undefined
  if (leaderReplica === undefined) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  return new Promise((resolve) => leaderReplica.whenDeleted(startOffset, timeoutMs, resolve))
}

function errorResult({ code }: { code: number }): Omit<PartitionResult, 'partitionIndex'> {
  return { lowWatermark: -1n, errorCode: code }
}
