/** Advances the log start offset of a partition that this broker leads. */

import { crashOnAssertion } from '@naru/base'
import type { Log, LogDirectory } from '@naru/log'
import { isError, isInternalTopic, kafkaErrors, type Result, type TopicConfig } from '@naru/model'
import type { PartitionLeader } from '@naru/partition'
import type { LeaderReplica } from '@naru/replication'
import type { PartitionState } from './partition-state.ts'

interface Replica {
  readonly topic: string
  readonly config: TopicConfig
  readonly log: Log
  readonly directory: LogDirectory
  readonly state: PartitionState
  readonly leaderReplica: LeaderReplica | undefined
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
  await advanceStartOffset(replica, target)
  return leader.logStartOffset
}

/** Leader only: followers adopt the leader's log start offset. */
export async function advanceStartOffset(replica: Replica, offset: bigint): Promise<void> {
  const leaderReplica = replica.leaderReplica
  if (leaderReplica === undefined) return
  try {
    // Needed even if the log already starts there: an earlier call may not be durable yet.
    await replica.directory.advanceStartOffset(replica.log, offset)
    leaderReplica.onStartOffsetChanged(offset)
    replica.state.epochs.truncateStart(offset)
  } catch (error) {
    crashOnAssertion(error)
    throw error
  }
}
