import type { CommitRequest, GroupCaller, Outcomes } from '@naru/group-coordinator'
import { isError, kafkaErrors, offsetsTopic, type Result } from '@naru/model'
import type { ProducerIdAndEpoch } from '@naru/records'
import { type Partitions, type TransactionContext, withVerification } from '@naru/replicas'
import type { GroupCoordinators } from '../groups/group-coordinators.ts'

interface Ports {
  readonly partitions: Pick<Partitions, 'getLeader'>
  readonly groups: Pick<GroupCoordinators, 'partitionOf' | 'runtimeOf'>
}

/** Writes offsets that take effect if the producer's transaction commits. */
export async function commitTransactionalOffsets(
  { partitions, groups }: Ports,
  request: CommitRequest & GroupCaller & ProducerIdAndEpoch,
  context: TransactionContext,
): Promise<Result<Outcomes>> {
  const { groupId, producerId, producerEpoch } = request
  if (groupId === '') return kafkaErrors.INVALID_GROUP_ID
  const partition = groups.partitionOf(groupId)
  const runtime = await groups.runtimeOf(partition)
  const replica = partitions.getLeader(offsetsTopic, partition)
  if (runtime === undefined || isError(replica)) return kafkaErrors.NOT_COORDINATOR
  if (replica.directory.reserve?.isExhausted) return kafkaErrors.COORDINATOR_NOT_AVAILABLE
  const result = await withVerification<Outcomes>(replica, request, context, (validate) =>
    runtime.executeTransactional<Outcomes>(
      groupId,
      { producerId, producerEpoch, validate },
      (core, respond, time) => core.commitOffsets(request, respond, time),
    ),
  )
  if (isError(result, kafkaErrors.NOT_LEADER_OR_FOLLOWER)) return kafkaErrors.NOT_COORDINATOR
  // Older clients do not expect this error here.
  const isUnknownToClient =
    context.verifyOnly && isError(result, kafkaErrors.CONCURRENT_TRANSACTIONS)
  return isUnknownToClient ? kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS : result
}
