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
  // Rule T4: the remote log goes first, or the records below the local log would reappear.
  if (remoteLog !== undefined) {
    const error = await remoteLog.deleteRecords(target)
    if (error !== undefined) return error
    if (replica.remoteLog !== remoteLog) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  }
  // Only a leader deletes, so a former one must not report `target`.
  if (replica.leader !== leader) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
  // Without the manifest, only a lower bound is known.
  const remoteStartOffset =
    remoteLog && max(remoteLog.range?.startOffset ?? remoteLog.recordedStartOffset, target)
  await advanceStartOffset(replica, target)
  replica.deps.queues?.()?.review(replica).catch(crashOnAssertion)
  // If its epoch has ended meanwhile, `leader` has the previous offset.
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
