/** Has the leader of a tiered partition repair its remote log. */
import type { MetadataImage } from '@naru/metadata'
import {
  isError,
  kafkaErrorByCode,
  kafkaErrors,
  type Result,
  type TopicPartition,
} from '@naru/model'
import { array, boolean, int16, int32, int64, string, struct } from '@naru/protocol'
import type { Partitions } from '@naru/replicas'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import { LeaderRemoteLog, type Repair, type RepairRequest } from '@naru/tiering'

export type PartitionRepairRequest = TopicPartition & RepairRequest

const ranges = array(struct({ startOffset: int64, endOffset: int64 }))

const repairOperation = defineOperation({
  name: 'repairRemoteLog',
  request: struct({ topic: string, partition: int32, skip: ranges, validateOnly: boolean }),
  response: struct({
    errorCode: int16,
    errorMessage: string,
    objectCount: int32,
    reuploaded: ranges,
    skipped: ranges,
  }),
  timeoutMs: 600_000,
})

export function serveRepairs(
  operations: Pick<BrokerOperations, 'register'>,
  partitions: Pick<Partitions, 'get'>,
): void {
  operations.register(repairOperation, async ({ topic, partition, ...request }) => {
    const remoteLog = partitions.get(topic, partition)?.remoteLog
    const result =
      remoteLog instanceof LeaderRemoteLog
        ? await remoteLog.repair(request)
        : kafkaErrors.NOT_LEADER_OR_FOLLOWER
    if (!isError(result)) return { ...result, errorCode: 0, errorMessage: '' }
    const none = { objectCount: 0, reuploaded: [], skipped: [] }
    return { ...none, errorCode: result.code, errorMessage: result.message }
  })
}

export async function repairPartition(
  operations: Pick<BrokerOperations, 'call'>,
  image: MetadataImage,
  request: PartitionRepairRequest,
): Promise<Result<Repair>> {
  const { topic, partition, skip } = request
  const leader = image.topics.get(topic)?.partitions[partition]?.leader
  if (leader === undefined) {
    const message = `Topic ${topic} has no partition ${partition}`
    return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(message)
  }
  if (leader < 0) return kafkaErrors.LEADER_NOT_AVAILABLE
  const response = await operations.call(leader, repairOperation, { ...request, skip: [...skip] })
  if (response === undefined)
    return kafkaErrors.REQUEST_TIMED_OUT.withMessage(`Leader ${leader} has not responded`)
  const { errorCode, errorMessage, ...repair } = response
  return errorCode === 0 ? repair : kafkaErrorByCode(errorCode).withMessage(errorMessage)
}
