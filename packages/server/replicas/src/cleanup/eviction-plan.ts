/** Decides which uploaded segments leave a disk that is short of space. */
import type { RetainedSegment } from '@naru/log'

export interface EvictableLog {
  /** In order. The last is the active one. */
  readonly segments: readonly RetainedSegment[]
  readonly endOffset: bigint
  /** The records below this offset are in the store, and may leave the disks. */
  readonly uploadedEndOffset: bigint
}

export interface EvictionPlan<T> {
  /** The new start offsets of the logs that lose segments. */
  readonly startOffsets: ReadonlyMap<T, bigint>
  readonly freedBytes: number
}

/** Frees `neededBytes`, or as much as possible, with the oldest uploaded segments of `logs`. */
export function planEviction<T extends EvictableLog>(
  logs: readonly T[],
  neededBytes: number,
): EvictionPlan<T> {
  const candidates = logs.flatMap((log) => [...uploadedSegments(log)])
  // The sort is stable, so the segments of a log stay in order.
  candidates.sort((a, b) => a.timestampMs - b.timestampMs)
  const startOffsets = new Map<T, bigint>()
  let freedBytes = 0
  for (const { log, endOffset, sizeBytes } of candidates) {
    if (freedBytes >= neededBytes) break
    startOffsets.set(log, endOffset)
    freedBytes += sizeBytes
  }
  return { startOffsets, freedBytes }
}

/** A log loses only its first segments, so none counts as older than an earlier one. */
function* uploadedSegments<T extends EvictableLog>(log: T) {
  let timestampMs = 0
  for (const [index, { sizeBytes, largestTimestampMs = 0 }] of log.segments.entries()) {
    const endOffset = log.segments[index + 1]?.baseOffset ?? log.endOffset
    if (endOffset > log.uploadedEndOffset) return
    timestampMs = Math.max(timestampMs, largestTimestampMs)
    if (sizeBytes > 0) yield { log, endOffset, sizeBytes, timestampMs }
  }
}
