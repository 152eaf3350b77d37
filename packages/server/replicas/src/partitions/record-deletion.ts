/** Advances the log start offset of a partition that this broker leads. */

import { crashOnAssertion, max, min } from '@naru/base'
import { isError, isInternalTopic, kafkaErrors, type Result } from '@naru/model'
import type { PartitionLeader } from '@naru/partition'
import type { RemoteLog, TieredReplica } from './remote-log.ts'

interface Replica extends TieredReplica {
  readonly topic: string
  readonly remoteLog: RemoteLog | undefined
  open(): Promise<PartitionLeader | undefined>
}

/** Deletes records below `offset` (KIP-107). Resolves with the new log start offset. */
export async function deleteRecordsBefore(
  replica: Replica,
  offset: bigint,
): Promise<Result<bigint>> {
  if (isInternalTopic(replica.topic)) return kafkaErrors.INVALID_TOPIC_EXCEPTION
  if (!replica.config.isDeletable) return kafkaErrors.POLICY_VIOLATION
  const leader = await replica.open()
  if (leader === undefined) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  const target = leader.deletionTarget(offset)
  if (isError(target)) return target
  const { remoteLog } = replica
  // A tiered partition first deletes from its remote log, in the object store. If only the local
  // deletion took effect, the records would be served again from there.
  if (remoteLog !== undefined) {
    const error = await remoteLog.deleteRecords(target)
    if (error !== undefined) return error
    if (replica.remoteLog !== remoteLog) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  }
  // `advanceStartOffset` does nothing on a former leader, which must not report a success.
  if (replica.leader !== leader) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  // While the range of the remote log is unknown, the result is only a lower bound.
  const remoteStartOffset =
    remoteLog && max(remoteLog.range?.startOffset ?? remoteLog.recordedStartOffset, target)
  await advanceStartOffset(replica, target)
  replica.deps.queues?.()?.review(replica).catch(crashOnAssertion)
  // If the leadership has ended during the wait, `leader.logStartOffset` was not updated.
  const localStartOffset = max(target, leader.logStartOffset)
  return min(remoteStartOffset ?? localStartOffset, localStartOffset)
}

/** Leader only: followers adopt the leader's log start offset. */
export async function advanceStartOffset(replica: TieredReplica, offset: bigint): Promise<void> {
  if (replica.leaderReplica === undefined) return
  try {
    // Needed even if the log already starts there: an earlier call may not be durable yet.
    await replica.directory.advanceStartOffset(replica.log, offset)
    replica.state.epochs.truncateStart(offset, replica)
  } catch (error) {
    crashOnAssertion(error)
    throw error
  }
}
