/** The offsets and leader epochs that clients see, which reach below the local log (rule T8). */
import { max, min } from '@naru/base'
import { isError, kafkaErrors, type Result } from '@naru/model'
import type { LocalReplica } from './local-replica.ts'
import type { EpochEnd, ReadableReplica } from './readable-replica.ts'

/** In place of a log start offset that only the manifest has. */
export const unknownOffset = -1n

export const manifestUnknown = kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(
  'The leader has not read the manifest of the remote log yet',
)

/** The partition's log start offset, or {@link unknownOffset}. */
export function logStartOffsetOf(replica: LocalReplica): bigint {
  const localStartOffset = replica.leader?.logStartOffset ?? replica.log.logStartOffset
  if (!replica.isTiered || localStartOffset === 0n) return localStartOffset
  const range = replica.remoteLog?.range
  return range === undefined ? unknownOffset : min(range.startOffset, localStartOffset)
}

/** Whether a read at `offset` must go to the remote log. */
export function isRemoteOffset(replica: LocalReplica, offset: bigint): boolean {
  return replica.isTiered && offset < replica.log.logStartOffset
}

/** The leader epoch of `offset`, or -1 if unknown. */
export function leaderEpochOf(replica: LocalReplica, offset: bigint): number {
  if (!isRemoteOffset(replica, offset)) return replica.epochOf(offset)
  const epochs = replica.remoteLog?.range?.epochs
  return epochs?.findLast(({ startOffset }) => startOffset <= offset)?.epoch ?? -1
}

/** Leader only: where the largest epoch at or below `leaderEpoch` ends (KIP-320). */
export function endOfLeaderEpoch(replica: LocalReplica, leaderEpoch: number): Result<EpochEnd> {
  const local = replica.endOfEpoch(leaderEpoch)
  if (!predatesLocalLog(replica, leaderEpoch)) return local
  const range = replica.remoteLog?.range
  if (range === undefined) return manifestUnknown
  const index = range.epochs.findLastIndex(({ epoch }) => epoch <= leaderEpoch)
  const endOffset = range.epochs[index + 1]?.startOffset ?? local.endOffset
  return {
    epoch: range.epochs[index]?.epoch ?? leaderEpoch,
    endOffset: min(max(endOffset, range.startOffset), local.endOffset),
  }
}

/** Extends the view of a tiered replica's local log to the whole partition. */
export function clientView(replica: LocalReplica, local: ReadableReplica): ReadableReplica {
  if (!replica.isTiered) return local
  const logStartOffset = logStartOffsetOf(replica)
  if (local.isLeader)
    return { ...local, logStartOffset, endOfEpoch: (epoch) => endOfLeaderEpoch(replica, epoch) }
  return {
    ...local,
    logStartOffset,
    // Every client returns to the leader after NOT_LEADER_OR_FOLLOWER.
    checkPosition({ fetchOffset, lastFetchedEpoch }) {
      if (fetchOffset < local.logStartOffset) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
      if (lastFetchedEpoch < 0) return undefined
      const end = local.endOfEpoch(lastFetchedEpoch)
      // An empty local log has no epochs.
      if (isError(end) || end.epoch < 0) return kafkaErrors.OFFSET_NOT_AVAILABLE
      const hasDiverged = predatesLocalLog(replica, lastFetchedEpoch) && end.endOffset < fetchOffset
      return hasDiverged ? kafkaErrors.NOT_LEADER_OR_FOLLOWER : undefined
    },
  }
}

/** Whether the local log has only an upper bound for the end of an epoch. */
function predatesLocalLog({ isTiered, state }: LocalReplica, leaderEpoch: number): boolean {
  const [first] = state.epochs.entries
  if (!isTiered || first === undefined || first.startOffset === 0n) return false
  return leaderEpoch >= 0 && leaderEpoch < first.epoch
}
