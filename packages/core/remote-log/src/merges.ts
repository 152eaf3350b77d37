/**
 * Merges adjacent small segments of a remote log. A quiet partition uploads many of them, and each
 * costs its readers a request. See rule T12 in docs/internals/TIERED-STORAGE.md.
 */
import { DecodeError } from '@naru/base'
import { baseOffsetAt, batchesOf, lastOffsetAt, type TransactionRange } from '@naru/records'
import { type Extent, isPage, sizeOf } from './manifest.ts'

export interface MergePolicy {
  /** The fewest segments that are worth a merge. */
  readonly fanIn: number
  /** The largest size of a merged segment's batches. */
  readonly maxBytes: number
  /** The longest time by which a merge may postpone the retention of a record. */
  readonly maxSpanMs: number
  /** The time from which retention counts for a segment. */
  readonly retainedSinceMs: (extent: Extent) => number
  /** Segments that begin below this offset are left to retention. */
  readonly minOffset: bigint
  /** Offsets at which a segment must keep its boundary. */
  readonly barriers: Pick<ReadonlySet<bigint>, 'has'>
}

/**
 * The first run of segments in `extents` that is due for a merge: one that is as long as the limits
 * permit, and whose first segment is no larger than the others together.
 *
 * The second condition keeps a large segment from being rewritten for every few small ones. Where
 * no merge is due, sizes fall geometrically, so `maxBytes` are spread over at most `fanIn +
 * log2(maxBytes)` segments.
 *
 * An extent records only its latest timestamp, so the time span of a run is measured from that of
 * the extent before it. The first extent has no predecessor, and is therefore never merged.
 */
export function planMerge(extents: readonly Extent[], policy: MergePolicy): Extent[] | undefined {
  for (let first = 1; first + policy.fanIn <= extents.length; first++) {
    const run = longestRun(extents, first, policy)
    if (run.length >= policy.fanIn && 2n * (run[0] as Extent).sizeBytes <= sizeOf(run)) return run
  }
  return undefined
}

function longestRun(extents: readonly Extent[], first: number, policy: MergePolicy): Extent[] {
  let earliestMs = policy.retainedSinceMs(extents[first - 1] as Extent)
  let latestMs = Number.NEGATIVE_INFINITY
  let sizeBytes = 0n
  let end = first
  for (; end < extents.length; end++) {
    const extent = extents[end] as Extent
    const { baseOffset } = extent
    if (isPage(extent) || baseOffset < policy.minOffset) break
    if (end > first && policy.barriers.has(baseOffset)) break
    sizeBytes += extent.sizeBytes
    const sinceMs = policy.retainedSinceMs(extent)
    earliestMs = Math.min(earliestMs, sinceMs)
    latestMs = Math.max(latestMs, sinceMs)
    if (sizeBytes > policy.maxBytes || latestMs - earliestMs > policy.maxSpanMs) break
  }
  return extents.slice(first, end)
}

/** What a segment contributes to its remote log. */
export interface SegmentContents {
  /** Whole batches, which end at the end of the extent. */
  readonly chunks: readonly Buffer[]
  /** In marker order. */
  readonly aborted: readonly TransactionRange[]
}

/**
 * Drops what the object of `extent` has beyond its offsets, as after a truncation. Undefined if a
 * batch straddles one of its ends. Throws DecodeError.
 */
export function clipContents(
  { baseOffset, endOffset }: Extent,
  stored: SegmentContents,
): SegmentContents | undefined {
  const aborted = stored.aborted.filter(
    ({ firstOffset, lastOffset }) => firstOffset < endOffset && lastOffset >= baseOffset,
  )
  const chunks: Buffer[] = []
  let next = baseOffset
  for (const chunk of stored.chunks) {
    let sizeBytes = 0
    for (const batch of batchesOf(chunk)) {
      if (baseOffsetAt(batch, 0) < next || lastOffsetAt(batch, 0) < next) return undefined
      next = lastOffsetAt(batch, 0) + 1n
      sizeBytes += batch.length
      if (next >= endOffset) break
    }
    chunks.push(chunk.subarray(0, sizeBytes))
    if (next >= endOffset) return next === endOffset ? { chunks, aborted } : undefined
  }
  throw new DecodeError(`Its batches must reach offset ${endOffset}, got ${next}`)
}

/**
 * Whether two segments agree on the aborted transactions that span `offset`, where they meet. They
 * may not if a truncation or a repair has removed an abort marker. A consumer that got both sides
 * in one fetch would never see that transaction end, and would discard the producer's next one too.
 */
export function canJoin(before: SegmentContents, offset: bigint, after: SegmentContents): boolean {
  const spanning = ({ aborted }: SegmentContents) =>
    aborted
      .filter(({ firstOffset, lastOffset }) => firstOffset < offset && lastOffset >= offset)
      .map(
        ({ producerId, firstOffset, lastOffset }) => `${producerId}:${firstOffset}-${lastOffset}`,
      )
      .join()
  return spanning(before) === spanning(after)
}

/** The contents of consecutive segments, all of which {@link canJoin}. */
export function joinContents(sources: readonly SegmentContents[]): SegmentContents {
  return { chunks: sources.flatMap(({ chunks }) => chunks), aborted: joinAborted(sources) }
}

/** Each aborted transaction of `sources` once, in marker order. */
export function joinAborted(
  sources: readonly Pick<SegmentContents, 'aborted'>[],
): TransactionRange[] {
  // A marker has an offset of its own, which thus identifies its transaction.
  const byMarker = new Map(sources.flatMap((it) => it.aborted).map((it) => [it.lastOffset, it]))
  return [...byMarker.values()].sort((a, b) => Number(a.lastOffset - b.lastOffset))
}
