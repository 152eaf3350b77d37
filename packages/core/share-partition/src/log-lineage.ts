/**
 * Ties the offsets of a snapshot to their records. An unclean election gives offsets to other
 * records, which only their leader epochs reveal (KIP-101).
 */
import { min } from '@naru/base'
import { isError, type Result } from '@naru/model'

/** The records from `startOffset` on were written in leader epoch `epoch`. */
export interface EpochStart {
  readonly epoch: number
  readonly startOffset: bigint
}

/** The last leader epochs of the records below a snapshot's end offset, oldest first. */
export type LogLineage = readonly EpochStart[]

/** If a log lacks that many epochs, all its records are delivered again. */
const maxEpochs = 8

/**
 * `epochs` is the epoch cache of the leader of `leaderEpoch`. If its log has no record below
 * `endOffset`, the lineage is that epoch without records.
 */
export function lineageOf(
  endOffset: bigint,
  { epochs, leaderEpoch }: { epochs: readonly EpochStart[]; leaderEpoch: number },
): LogLineage {
  const count = epochs.findLastIndex(({ startOffset }) => startOffset < endOffset) + 1
  if (count === 0) return [{ epoch: leaderEpoch, startOffset: endOffset }]
  return epochs.slice(Math.max(0, count - maxEpochs), count)
}

/**
 * The offset, at most `endOffset`, up to which a log has the records of `lineage`. `endOfEpoch`
 * returns the log's largest epoch at or below the given one, and where it ends (KIP-279).
 */
export function commonEndOffset(
  endOffset: bigint,
  lineage: LogLineage,
  endOfEpoch: (epoch: number) => Result<{ readonly epoch: number; readonly endOffset: bigint }>,
): Result<bigint> {
  let limit = endOffset
  for (const { epoch, startOffset } of lineage.toReversed()) {
    const end = endOfEpoch(epoch)
    if (isError(end)) return end
    if (end.epoch === epoch || startOffset === limit) return min(limit, end.endOffset)
    limit = startOffset
  }
  return 0n
}
