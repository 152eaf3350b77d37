/** Pure policy that decides which segments compaction merges. */

export interface SizedSegment {
  readonly baseOffset: bigint
  /** Exclusive. */
  readonly endOffset: bigint
  readonly sizeBytes: number
}

/** Groups adjacent segments whose combined size is at most `segmentBytes`. */
export function groupSegmentsBySize<T extends SizedSegment>(
  segments: readonly T[],
  segmentBytes: number,
): T[][] {
  const groups: T[][] = []
  let bytes = 0
  for (const segment of segments) {
    const group = groups.at(-1)
    const base = group?.[0]?.baseOffset ?? segment.baseOffset
    bytes += segment.sizeBytes
    // Indexes store relative offsets as int32.
    const fits = bytes <= segmentBytes && segment.endOffset - base <= 0x7fffffffn
    if (group !== undefined && fits) group.push(segment)
    else {
      groups.push([segment])
      bytes = segment.sizeBytes
    }
  }
  return groups
}
