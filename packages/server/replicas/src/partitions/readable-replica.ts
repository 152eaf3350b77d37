/**
 * The consumer-visible view of a replica, and validation of fetch positions against it.
 *
 * The older records of a tiered partition are in the object store. Their offsets and leader epochs
 * are listed in the manifest, which only the leader reads.
 */
import { clamp, min } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import type { PartitionLeader, ProducerState } from '@naru/partition'
import type { FollowerReplica } from '@naru/replication'
import {
  type EpochEnd,
  endOfLeaderEpoch,
  logStartOffsetOf,
  predatesLocalLog,
  type ReplicaTiers,
} from './tiered-offsets.ts'

export interface ReadableReplica {
  readonly isLeader: boolean
  /**
   * If the partition is tiered, this may precede the local log, and is -1 if the replica would need
   * the manifest to know it but has not read it.
   */
  readonly logStartOffset: bigint
  /** Exclusive upper bound of the offsets visible to consumers. */
  readonly highWatermark: bigint
  /** Exclusive end for read_committed. */
  readonly lastStableOffset: bigint
  readonly logEndOffset: bigint
  /** False for a follower whose log has not been reconciled with the leader's. */
  readonly isReconciled: boolean
  /** Returns an error if the client's leader epoch differs (KIP-320). -1 skips the check. */
  checkEpoch(currentLeaderEpoch: number): KafkaError | undefined
  /**
   * The largest epoch at or below `leaderEpoch` and its consumer-visible end offset. The epoch is
   * -1 if unknown.
   */
  endOfEpoch(leaderEpoch: number): Result<EpochEnd>
  /**
   * On a follower of a tiered partition, rejects a position that only the manifest could validate,
   * because its offset or epoch precedes the local log.
   */
  checkPosition?(position: ReadPosition): KafkaError | undefined
}

type EndOfEpoch = (leaderEpoch: number) => EpochEnd

export function readableLeader(
  core: PartitionLeader,
  { unstable }: ProducerState,
  endOfEpoch: EndOfEpoch,
): ReadableReplica {
  return {
    isLeader: true,
    isReconciled: true,
    logStartOffset: core.logStartOffset,
    highWatermark: core.highWatermark,
    lastStableOffset: unstable.advance(core.logStartOffset, core.highWatermark),
    logEndOffset: core.logEndOffset,
    checkEpoch: (epoch) => core.checkEpoch(epoch),
    endOfEpoch,
  }
}

/**
 * `readableEnd` is undefined while the follower must not serve reads, as when its log may diverge
 * from the leader's. The log then appears empty.
 */
export function readableFollower(
  { core, isReconciled, readableEnd, logStartOffset, logEndOffset }: FollowerReplica,
  { unstable }: ProducerState,
  endOfEpoch: EndOfEpoch,
): ReadableReplica {
  const highWatermark = clamp(readableEnd ?? logStartOffset, logStartOffset, logEndOffset)
  return {
    isLeader: false,
    isReconciled,
    logStartOffset,
    highWatermark,
    lastStableOffset: unstable.advance(logStartOffset, highWatermark),
    logEndOffset,
    checkEpoch: (epoch) => core.checkEpoch(epoch),
    endOfEpoch: (leaderEpoch) => {
      const { epoch, endOffset } = endOfEpoch(leaderEpoch)
      return { epoch, endOffset: min(endOffset, highWatermark) }
    },
  }
}

/** Extends the view of a tiered replica's local log to the whole partition. */
export function clientView(replica: ReplicaTiers, local: ReadableReplica): ReadableReplica {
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

export interface ReadPosition {
  readonly fetchOffset: bigint
  readonly currentLeaderEpoch: number
  /** Leader epoch of the last record that the client fetched (KIP-320). -1 skips the check. */
  readonly lastFetchedEpoch: number
}

/** The client has fetched records that are not in this log. The two agree up to `endOffset`. */
export interface Divergence {
  readonly epoch: number
  readonly endOffset: bigint
}

/** Returns undefined if this replica can serve the fetch position. */
export function validatePosition(
  replica: ReadableReplica,
  position: ReadPosition,
): Result<Divergence> | undefined {
  const { fetchOffset, lastFetchedEpoch } = position
  const fenced = replica.checkEpoch(Math.max(-1, position.currentLeaderEpoch))
  if (fenced !== undefined) return fenced
  const rejection = replica.checkPosition?.(position)
  if (rejection !== undefined) return rejection
  if (fetchOffset < 0n) return outOfRange(replica)
  if (fetchOffset < replica.logStartOffset) return outOfRange(replica)
  // A follower's high watermark may lag behind the leader's (KIP-392).
  if (!replica.isLeader && fetchOffset > replica.highWatermark) {
    return kafkaErrors.OFFSET_NOT_AVAILABLE
  }
  if (lastFetchedEpoch >= 0) {
    const end = replica.endOfEpoch(lastFetchedEpoch)
    if (isError(end)) return end
    if (end.epoch < 0) return outOfRange(replica)
    const isDiverging = end.epoch < lastFetchedEpoch || end.endOffset < fetchOffset
    if (isDiverging) return end
  }
  return fetchOffset > replica.logEndOffset ? outOfRange(replica) : undefined
}

/**
 * OFFSET_OUT_OF_RANGE makes clients reset their position, so only a reconciled replica returns it.
 */
function outOfRange({ isReconciled }: ReadableReplica): KafkaError {
  return isReconciled ? kafkaErrors.OFFSET_OUT_OF_RANGE : kafkaErrors.OFFSET_NOT_AVAILABLE
}
