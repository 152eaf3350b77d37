/**
 * Decides where the leader of a partition begins to deliver to a share group. The leader continues
 * from the stored state, as far as that still matches its log. Without stored state, it applies
 * `share.auto.offset.reset`.
 */
import { type Clock, max } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { isError, kafkaErrors, type Result } from '@naru/model'
import {
  endOfLeaderEpoch,
  type LocalReplica,
  logStartOffsetOf,
  manifestUnknown,
  offsetForTimestamp,
  unknownOffset,
} from '@naru/replicas'
import {
  commonEndOffset,
  type LogLineage,
  lineageOf,
  SharePartition,
  type StoredSnapshot,
} from '@naru/share-partition'
import type { LoadedShareState, ShareGroupSettings } from '../ports.ts'

export interface LoadContext {
  readonly replica: LocalReplica
  readonly clock: Clock
  readonly metadata: Pick<MetadataRuntime, 'isCurrent'>
  readonly settings: () => ShareGroupSettings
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
  const { replica, clock, settings } = context
  const { snapshot, pages } = state
  // An unclean election may have given some offsets of the snapshot to other records. The state of
  // those offsets is dropped, so that the new records are delivered.
  const endOffset = snapshot ? commonEndOf(snapshot, replica) : await initialOffset(state, context)
  if (endOffset === undefined) return kafkaErrors.OFFSET_NOT_AVAILABLE
  if (isError(endOffset)) return endOffset
  const partition = new SharePartition(endOffset, settings())
  if (state.isPaged) partition.enablePages()
  if (snapshot === undefined) return partition
  const { slicer } = replica.deps
  const time = { nowMs: clock.monotonic(), timestampMs: clock.now() }
  for (const _ of partition.restore({ snapshot, pages }, time))
    if (slicer.shouldYield()) await slicer.yield()
  return partition
}

function commonEndOf({ endOffset, lineage }: StoredSnapshot, replica: LocalReplica) {
  return commonEndOffset(endOffset, lineage, (epoch) => {
    const end = endOfLeaderEpoch(replica, epoch)
    return isError(end) || end.endOffset >= 0n
      ? end
      : { ...end, endOffset: replica.log.logEndOffset }
  })
}

/** The latest leader epochs of the records below `endOffset`, which identify those records. */
export function lineageIn({ state, leader }: LocalReplica, endOffset: bigint): LogLineage {
  const leaderEpoch = leader?.leaderEpoch ?? -1
  return lineageOf(endOffset, { epochs: state.epochs.entries, leaderEpoch })
}

async function initialOffset(
  { isAddedPartition }: LoadedShareState,
  { replica, clock, metadata, settings, latestOffset }: LoadContext,
): Promise<Result<bigint> | undefined> {
  // A worker's first join makes the group a queue, which changes its reset policy. With stale
  // metadata, this broker would apply the old policy and skip the existing records for good.
  const maySkip = !isAddedPartition && settings().offsetReset !== 'earliest'
  if (maySkip && !(await metadata.isCurrent())) return undefined
  const { offsetReset } = settings()
  // The group must get all records of a partition that was added after it subscribed. Starting at 0
  // instead of the log start makes records that are already gone count as deleted unfinished.
  if (isAddedPartition) return 0n
  if (offsetReset === 'earliest') {
    const offset = logStartOffsetOf(replica)
    return offset === unknownOffset ? manifestUnknown(replica) : offset
  }
  if (offsetReset === 'latest' || latestOffset === undefined) return latestOffset
  const timestamp = max(0n, BigInt(Math.floor(clock.now() - offsetReset.byDurationMs)))
  const found = await offsetForTimestamp(replica, timestamp, latestOffset)
  if (isError(found)) return found
  return found.offset < 0n ? latestOffset : found.offset
}
