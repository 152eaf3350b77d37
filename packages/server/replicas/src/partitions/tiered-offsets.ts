/**
 * The offsets and leader epochs of a partition as clients see them. A tiered partition begins
 * before its local log, in a remote log (see remote-log.ts). A client that was given the start of
 * the local log would skip the older records. The true start is in the remote log's manifest, so it
 * may be unknown on a follower, and on a leader that has yet to read the manifest.
 */
import { max, min } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import type { RemoteLog, TieredReplica } from './remote-log.ts'

export interface EpochEnd {
  readonly epoch: number
  readonly endOffset: bigint
}

/** The part of a `LocalReplica` that has the offsets of both tiers. */
export interface ReplicaTiers extends Pick<TieredReplica, 'log' | 'state' | 'leader' | 'epochOf'> {
  readonly isTiered: boolean
  readonly remoteLog: RemoteLog | undefined
  endOfEpoch(leaderEpoch: number): EpochEnd
}

/** Stands for a log start offset that cannot be known without the manifest. */
export const unknownOffset = -1n

/** The error for a request that cannot be served without the manifest. */
export function manifestUnknown({ remoteLog }: ReplicaTiers): KafkaError {
  const error = remoteLog?.reader.manifestError ?? kafkaErrors.NOT_LEADER_OR_FOLLOWER
  // Clients retry these two errors. CORRUPT_MESSAGE, for a lost manifest, is only for reads.
  return isError(error, kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    ? error
    : kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(error.message)
}

/** The partition's log start offset, or {@link unknownOffset}. */
export function logStartOffsetOf(replica: ReplicaTiers): bigint {
  const localStartOffset = replica.leader?.logStartOffset ?? replica.log.logStartOffset
  if (!replica.isTiered) return localStartOffset
  const { range, recordedStartOffset = 0n } = replica.remoteLog ?? {}
  // The recorded offset is a deletion that is stored in the metadata instead of the manifest. It
  // applies even if a new leader has not deleted its local records below it yet.
  if (recordedStartOffset >= localStartOffset)
    return min(recordedStartOffset, replica.leader?.highWatermark ?? localStartOffset)
  return range === undefined ? unknownOffset : min(range.startOffset, localStartOffset)
}

/** Whether a read at `offset` must go to the remote log. */
export function isRemoteOffset(replica: ReplicaTiers, offset: bigint): boolean {
  return replica.isTiered && offset < replica.log.logStartOffset
}

/** The leader epoch of `offset`, or -1 if unknown. */
export function leaderEpochOf(replica: ReplicaTiers, offset: bigint): number {
  if (!isRemoteOffset(replica, offset)) return replica.epochOf(offset)
  const epochs = replica.remoteLog?.range?.epochs
  return epochs?.findLast(({ startOffset }) => startOffset <= offset)?.epoch ?? -1
}

/** Leader only: where the largest epoch at or below `leaderEpoch` ends (KIP-320). */
export function endOfLeaderEpoch(replica: ReplicaTiers, leaderEpoch: number): Result<EpochEnd> {
  const local = replica.endOfEpoch(leaderEpoch)
  if (!predatesLocalLog(replica, leaderEpoch)) return local
  const range = replica.remoteLog?.range
  if (range === undefined) return manifestUnknown(replica)
  const index = range.epochs.findLastIndex(({ epoch }) => epoch <= leaderEpoch)
  const endOffset = range.epochs[index + 1]?.startOffset ?? local.endOffset
  return {
    epoch: range.epochs[index]?.epoch ?? leaderEpoch,
    endOffset: min(max(endOffset, range.startOffset), local.endOffset),
  }
}

/** Whether the epoch is older than all local ones, so that only the manifest knows its end. */
export function predatesLocalLog({ isTiered, state }: ReplicaTiers, leaderEpoch: number): boolean {
  const [first] = state.epochs.entries
  if (!isTiered || first === undefined || first.startOffset === 0n) return false
  return leaderEpoch >= 0 && leaderEpoch < first.epoch
}
