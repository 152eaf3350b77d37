/**
 * Applies retention to a whole tiered partition: first the segments in the object store, which its
 * manifest lists, and then the *local tail* of records that are not uploaded yet.
 */
import { max } from '@naru/base'
import {
  bytesFrom,
  describeSegments,
  expiredOffset,
  type RetainedSegment,
  type RetentionPolicy,
} from '@naru/log'
import type { Extent, Manifest } from '@naru/remote-log'
import type { TieredReplica } from '@naru/replicas'

/**
 * The log start offset that `retention.ms` and `retention.bytes` demand. Each record counts once:
 * in the remote log if the manifest has it, and otherwise in its local segment.
 */
export async function retainedStartOffset(
  replica: TieredReplica,
  manifest: Manifest,
): Promise<bigint> {
  const segments = [
    ...manifest.extents.map(describeExtent),
    ...(await localTail(replica, manifest)),
  ]
  return applyRetention(replica, segments, manifest.startOffset)
}

/**
 * A lower bound for a leader that has not read the manifest. The records from `deletedOffset` to
 * the local log may have any timestamps, so only the size of that log can prove them expired, and
 * no local record expires before them.
 */
export async function provenStartOffset(
  replica: TieredReplica,
  deletedOffset: bigint,
): Promise<bigint> {
  const { logStartOffset } = replica.log
  const remote = { baseOffset: deletedOffset, sizeBytes: 0, largestTimestampMs: undefined }
  const local = await localTail(replica, { endOffset: logStartOffset })
  const segments = deletedOffset < logStartOffset ? [remote, ...local] : local
  return applyRetention(replica, segments, deletedOffset)
}

/** Returns the new log start offset. Consults the topic's queues only if age would raise it. */
async function applyRetention(
  replica: TieredReplica,
  segments: readonly RetainedSegment[],
  startOffset: bigint,
): Promise<bigint> {
  const { leader, deps, topicId } = replica
  const nowMs = deps.clusterTime.expiryTimeMs()
  const context = { nowMs, highWatermark: leader?.highWatermark ?? 0n }
  const startFor = (unfinishedOffset?: bigint) =>
    max(startOffset, expiredOffset(segments, replica.config, { ...context, unfinishedOffset }))
  const expired = startFor()
  const queues = deps.queues?.()
  if (!queues?.mayHaveQueues(topicId) || startFor(0n) === expired) return expired
  return startFor(await queues.unfinishedOffset(replica, expired))
}

/**
 * Applies retention to the manifest alone. The result is a lower bound, because a page of segments
 * expires only as a whole here.
 */
export function retainedRemoteOffset(
  { extents, startOffset, endOffset }: Manifest,
  policy: RetentionPolicy,
  nowMs: number,
): bigint {
  const tail = { baseOffset: endOffset, sizeBytes: 0, largestTimestampMs: undefined }
  const segments = [...extents.map(describeExtent), tail]
  const offset = expiredOffset(segments, policy, { nowMs, highWatermark: endOffset })
  return max(startOffset, max(offset, (segments[0] as RetainedSegment).baseOffset))
}

export function describeExtent(extent: Extent): RetainedSegment {
  const { baseOffset, sizeBytes, retainedFromMs, uploadedMs } = extent
  return {
    baseOffset,
    sizeBytes: Number(sizeBytes),
    largestTimestampMs: Number(retainedFromMs),
    appendedMs: Number(uploadedMs),
  }
}

/** The local segments from the manifest's end offset on. The first may be partly uploaded. */
async function localTail(
  replica: TieredReplica,
  { endOffset }: Pick<Manifest, 'endOffset'>,
): Promise<RetainedSegment[]> {
  const { log } = replica
  // Measured first, so that an append in between makes the estimate smaller, which retains more.
  const tailBytes = (await bytesFrom(log, endOffset)) ?? 0
  const { retentionMs: removalAgeMs, countsFromAppend } = replica.config
  const segments = await describeSegments(log, { removalAgeMs, countsFromAppend })
  const index = segments.findLastIndex(({ baseOffset }) => baseOffset <= endOffset)
  const first = segments[index]
  if (first === undefined) return []
  const later = segments.slice(index + 1)
  const sizeBytes = Math.max(
    0,
    later.reduce((rest, next) => rest - next.sizeBytes, tailBytes),
  )
  return [{ ...first, baseOffset: endOffset, sizeBytes }, ...later]
}
