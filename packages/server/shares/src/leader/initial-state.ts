/** Where a leader begins to deliver, given the stored state and its own log. */
import { max } from '@naru/base'
import { isError, kafkaErrors, type Result } from '@naru/model'
import {
  endOfLeaderEpoch,
  type LocalReplica,
  logStartOffsetOf,
  manifestUnknown,
  offsetForTimestamp,
  unknownOffset,
} from '@naru/replicas'
import { commonEndOffset, type LogLineage, lineageOf, SharePartition } from '@naru/share-partition'
import type { LoadedShareState, ShareGroupSettings } from '../ports.ts'

export interface LoadContext {
  readonly replica: LocalReplica
  readonly settings: ShareGroupSettings
  readonly timestampMs: number
  /**
   * The high watermark when the group first fetched, so that `latest` does not skip what is
   * produced during the load. Undefined while a new leader does not know it (KIP-207).
   */
  readonly latestOffset: bigint | undefined
}

export async function restorePartition(
  state: LoadedShareState,
  context: LoadContext,
): Promise<Result<SharePartition>> {
  const { replica, settings } = context
  if (state.snapshot === undefined) {
    const endOffset = await initialOffset(state, context)
    if (endOffset === undefined) return kafkaErrors.OFFSET_NOT_AVAILABLE
    if (isError(endOffset)) return endOffset
    return new SharePartition({ endOffset, ranges: [] }, settings)
  }
  const partition = new SharePartition(state.snapshot, settings)
  const endOffset = commonEndOffset(partition.endOffset, state.snapshot.lineage, (epoch) => {
    const end = endOfLeaderEpoch(replica, epoch)
    return isError(end) || end.endOffset >= 0n
      ? end
      : { ...end, endOffset: replica.log.logEndOffset }
  })
  if (isError(endOffset)) return endOffset
  // After an unclean election, the offsets from there on belong to other records.
  partition.truncate(endOffset)
  return partition
}

/** The lineage of the records below `endOffset` in the local log of a leader. */
export function lineageIn({ state, leader }: LocalReplica, endOffset: bigint): LogLineage {
  const leaderEpoch = leader?.leaderEpoch ?? -1
  return lineageOf(endOffset, { epochs: state.epochs.entries, leaderEpoch })
}

async function initialOffset(
  { isAddedPartition }: LoadedShareState,
  { replica, settings: { offsetReset }, timestampMs, latestOffset }: LoadContext,
): Promise<Result<bigint> | undefined> {
  if (isAddedPartition || offsetReset === 'earliest') {
    const offset = logStartOffsetOf(replica)
    return offset === unknownOffset ? manifestUnknown : offset
  }
  if (offsetReset === 'latest' || latestOffset === undefined) return latestOffset
  const timestamp = max(0n, BigInt(Math.floor(timestampMs - offsetReset.byDurationMs)))
  const found = await offsetForTimestamp(replica, timestamp, latestOffset)
  if (isError(found)) return found
  return found.offset < 0n ? latestOffset : found.offset
}
