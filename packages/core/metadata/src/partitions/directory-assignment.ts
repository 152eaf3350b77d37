/**
 * Records which log directory of a broker holds its replica (KIP-858). Rule D14 is in
 * docs/internals/REPLICATION.md.
 */
import { isError, kafkaErrors, type Result, type TopicId } from '@naru/model'
import { type BrokerKey, currentBroker } from '../brokers/brokers.ts'
import { rejectCommand } from '../commands/command-definition.ts'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import { partitionRecords } from '../records/partition-records.ts'
import { applyPartitionChange } from './partition-change.ts'
import { changeContext, directoryOf, isDirectoryOnline } from './replicas.ts'

interface DirectoryAssignment extends BrokerKey {
  readonly topicId: TopicId
  readonly partition: number
  /** The epoch that the broker has seen. Any other is rejected. */
  readonly partitionEpoch: number
  readonly directoryId: string
}

/**
 * Commits a move between log directories, or abandons it by naming the current directory. Either
 * way the partition epoch is bumped, which fences delayed copies of earlier requests. A leader
 * also gets a new leader epoch, because it has discarded its state (rule D14).
 */
export function decideDirectoryAssignment(
  image: MetadataImage,
  request: DirectoryAssignment,
  context: DecideContext,
): Decision<Result<object>> {
  const { nodeId, directoryId } = request
  const broker = currentBroker(image, request)
  if (isError(broker)) return rejectCommand(broker)
  const topic = image.topicsById.get(request.topicId)
  const before = topic?.partitions[request.partition]
  if (topic === undefined || before?.replicas.includes(nodeId) !== true)
    return rejectCommand(kafkaErrors.REPLICA_NOT_AVAILABLE)
  if (before.partitionEpoch !== request.partitionEpoch)
    return rejectCommand(kafkaErrors.INVALID_UPDATE_VERSION)
  const assignment = {
    ...before,
    directories: before.directories.with(before.replicas.indexOf(nodeId), directoryId),
  }
  if (directoryId !== directoryOf(before, nodeId) && !isDirectoryOnline(broker, assignment))
    return rejectCommand(kafkaErrors.KAFKA_STORAGE_ERROR)
  const change = { assignment, bump: true, isWiped: before.leader === nodeId }
  const after = applyPartitionChange(before, change, changeContext(image, topic.name, context))
  return { records: partitionRecords([{ before, after }]), response: {} }
}
