import { sizeOf, type UnfinishedRange } from '../snapshot.ts'

/** `count` is the same at all wall-clock times from `fromMs` up to `untilMs`, exclusive. */
export interface DelayedCount {
  readonly count: number
  readonly fromMs: number
  readonly untilMs: number
}

/** Counts the records whose delivery time or retry is after `timestampMs`. */
export function countDelayed(
  ranges: readonly UnfinishedRange[],
  timestampMs: number,
): DelayedCount {
  const delayed = { count: 0, fromMs: 0, untilMs: Number.POSITIVE_INFINITY }
  for (const range of ranges) {
    const { notBeforeMs } = range
    if (notBeforeMs <= timestampMs) delayed.fromMs = Math.max(delayed.fromMs, notBeforeMs)
    else {
      delayed.count += sizeOf(range)
      delayed.untilMs = Math.min(delayed.untilMs, notBeforeMs)
    }
  }
  return delayed
}
