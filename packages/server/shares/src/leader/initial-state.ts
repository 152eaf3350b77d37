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
import { SharePartition } from '@naru/share-partition'
import type { LoadedShareState, ShareGroupSettings } from '../ports.ts'

export interface LoadContext {
  readonly replica: LocalReplica
  readonly leaderEpoch: number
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
  const { replica, leaderEpoch, settings } = context
  if (state.snapshot === undefined) {
    const endOffset = await initialOffset(state, context)
    if (endOffset === undefined) return kafkaErrors.OFFSET_NOT_AVAILABLE
    if (isError(endOffset)) return endOffset
    return new SharePartition({ endOffset, ranges: [] }, settings)
  }
  const partition = new SharePartition(state.snapshot, settings)
  if (state.leaderEpoch >= 0 && state.leaderEpoch < leaderEpoch) {
    // After an unclean election, the offsets from there on belong to other records (KIP-101).
    const end = endOfLeaderEpoch(replica, state.leaderEpoch)
    if (isError(end)) return end
    partition.truncate(end.endOffset < 0n ? replica.log.logEndOffset : end.endOffset)
  }
  return partition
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
