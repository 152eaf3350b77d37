/**
 * `naru storage repair`: has the leader of a partition give up the offsets that exist nowhere any
 * more. It begins with damage in the replicas' logs. Without such a loss, it repairs the remote log
 * of a tiered partition.
 */
import type { Logger } from '@naru/base'
import type { MetadataImage } from '@naru/metadata'
import {
  isError,
  type KafkaError,
  kafkaErrorByCode,
  kafkaErrors,
  type Result,
  type TopicPartition,
} from '@naru/model'
import { array, boolean, int16, int32, int64, string, struct, uuid } from '@naru/protocol'
import {
  type LocalReplica,
  mergeRanges,
  type Partitions,
  type ReplicaRepairs,
} from '@naru/replicas'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import { LeaderRemoteLog, type Repair, type RepairRequest, validateSkipped } from '@naru/tiering'

export type PartitionRepairRequest = TopicPartition & RepairRequest

export interface RepairOptions {
  readonly metadata: { readonly image: MetadataImage }
  readonly operations: Pick<BrokerOperations, 'call' | 'register'>
  readonly partitions: Pick<Partitions, 'get'>
  readonly repairs: Pick<ReplicaRepairs, 'planLosses' | 'giveUp'>
  readonly logger: Logger
}

const ranges = array(struct({ startOffset: int64, endOffset: int64 }))

/** The name dates from a release that repaired only remote logs. */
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

const logRanges = array(struct({ baseOffset: int64, endOffset: int64 }))

const giveUpOperation = defineOperation({
  name: 'giveUpLosses',
  request: struct({
    topic: string,
    topicId: uuid,
    partition: int32,
    losses: logRanges,
    abandoned: logRanges,
    markers: array(struct({ offset: int64, producerId: int64, isCommit: boolean })),
    sequenceEnds: array(
      struct({
        producerId: int64,
        producerEpoch: int16,
        lastSequence: int32,
        lastOffset: int64,
        timestamp: int64,
      }),
    ),
  }),
  response: struct({ errorCode: int16, errorMessage: string }),
  timeoutMs: 540_000,
})

type GiveUpRequest = ReturnType<typeof giveUpOperation.request.decode>

export function serveRepairs(options: RepairOptions): void {
  const { operations, partitions, repairs } = options
  operations.register(repairOperation, async ({ topic, partition, ...request }) => {
    const replica = partitions.get(topic, partition)
    const result = replica?.isLeading
      ? await repairAsLeader(options, replica, request)
      : kafkaErrors.NOT_LEADER_OR_FOLLOWER
    if (!isError(result)) return { ...result, errorCode: 0, errorMessage: '' }
    const none = { objectCount: 0, reuploaded: [], skipped: [] }
    return { ...none, errorCode: result.code, errorMessage: result.message }
  })
  operations.register(giveUpOperation, async ({ topic, topicId, partition, ...plan }) => {
    const replica = partitions.get(topic, partition)
    const error =
      replica?.topicId === topicId
        ? await repairs.giveUp(replica, plan)
        : kafkaErrors.REPLICA_NOT_AVAILABLE
    return { errorCode: error?.code ?? 0, errorMessage: error?.message ?? '' }
  })
}

async function repairAsLeader(
  options: RepairOptions,
  replica: LocalReplica,
  request: RepairRequest,
): Promise<Result<Repair>> {
  const { topic, topicId, partition, log, remoteLog } = replica
  // Fillers would hide what the object store has. If its range is unknown, it may have everything.
  const uploadedEnd = replica.isTiered ? (remoteLog?.range?.endOffset ?? log.logEndOffset) : 0n
  const plan = await options.repairs.planLosses(replica, uploadedEnd)
  if (isError(plan)) return plan
  const losses = mergeRanges([...plan.losses, ...plan.abandoned])
  if (losses.length === 0) {
    if (remoteLog instanceof LeaderRemoteLog) return remoteLog.repair(request)
    const message = `No records of ${topic}:${partition} are lost on every replica`
    return kafkaErrors.INVALID_REQUEST.withMessage(message)
  }
  const skipped = losses.map(({ baseOffset, endOffset }) => ({
    startOffset: baseOffset,
    endOffset,
  }))
  const repair = { objectCount: 0, reuploaded: [], skipped }
  if (request.validateOnly) return repair
  const rejection = validateSkipped(skipped, request.skip)
  if (rejection !== undefined) return rejection
  const offsets = losses.map((it) => `[${it.baseOffset}, ${it.endOffset})`).join(' ')
  options.logger.warn('log-records-given-up', { log: log.name, offsets })
  return (await giveUpEverywhere(options, { topic, topicId, partition, ...plan })) ?? repair
}

async function giveUpEverywhere(
  { metadata, operations }: RepairOptions,
  request: GiveUpRequest,
): Promise<KafkaError | undefined> {
  const state = metadata.image.topicsById.get(request.topicId)?.partitions[request.partition]
  if (state === undefined) return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
  const errors = state.replicas.map(async (nodeId) => {
    const response = await operations.call(nodeId, giveUpOperation, request)
    if (response?.errorCode === 0) return undefined
    const reason = response?.errorMessage ?? 'It has not responded'
    const message = `Broker ${nodeId} has not given up the offsets. ${reason}`
    return kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(message)
  })
  return (await Promise.all(errors)).find((error) => error !== undefined)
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
