import { isError, kafkaErrors, offsetsTopic, type Result, type TopicPartition } from '@naru/model'
import type { TransactionMarker } from '@naru/records'
import { isKeyed, producerResetMarker } from '@naru/records'
import { appendMarker, appendPromotionMarkers, type Partitions, storageError } from '@naru/replicas'
import type { GroupCoordinators } from '../groups/group-coordinators.ts'

export interface MarkerPorts {
  readonly partitions: Pick<Partitions, 'getLeader'>
  readonly groups: Pick<GroupCoordinators, 'runtimeOf'>
}

const untilCommitted = { acks: -1, timeoutMs: 30_000 } as const

/**
 * Ends a transaction in a partition that this broker leads, and resolves once the marker is
 * committed. The special `producerResetMarker` ends all transactions of the partition. It is sent
 * when a mirror topic is promoted.
 */
export async function writeMarker(
  { partitions, groups }: MarkerPorts,
  { topic, partition }: TopicPartition,
  marker: TransactionMarker,
): Promise<Result<undefined>> {
  const { producerId, producerEpoch } = marker
  const isPromotion = producerId === producerResetMarker.producerId
  const isReserved = isKeyed(producerId) || (isPromotion && topic === offsetsTopic)
  if (producerId < 0n || isReserved || producerEpoch < 0) {
    return kafkaErrors.INVALID_REQUEST.withMessage(
      `Expected an allocated producer id and an epoch >= 0, got ${producerId} and ${producerEpoch}`,
    )
  }
  const replica = partitions.getLeader(topic, partition)
  if (isError(replica)) return replica
  if (topic === offsetsTopic) return completeOffsetCommits(groups, partition, marker)
  try {
    if (replica.leader === undefined) await replica.openAsLeader()
  } catch (error) {
    return storageError(error)
  }
  const appended = isPromotion ? appendPromotionMarkers(replica) : appendMarker(replica, marker)
  if (isError(appended)) return appended
  return new Promise((resolve) =>
    replica.whenAcknowledged(appended.endOffset, untilCommitted, resolve),
  )
}

async function completeOffsetCommits(
  groups: MarkerPorts['groups'],
  partition: number,
  marker: TransactionMarker,
): Promise<Result<undefined>> {
  const runtime = await groups.runtimeOf(partition)
  if (runtime === undefined) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  const error = await runtime.completeTransaction(marker)
  // The sender expects the errors of a partition leader, not those of a group coordinator.
  return error?.retriable ? kafkaErrors.NOT_LEADER_OR_FOLLOWER : error
}
