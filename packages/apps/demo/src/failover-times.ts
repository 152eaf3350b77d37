/** Derives write stalls from producer acknowledgements. */
import type { Acknowledgement } from './numbered-load.ts'

export interface Stall {
  /** Time of the acknowledgement that ended the stall. */
  readonly endMs: number
  readonly durationMs: number
}

/**
 * Returns the longest write stall around a kill at `atMs`. Undefined until a record sent after the
 * kill is acknowledged, which proves that a live broker accepted it.
 */
export function stallAfter(
  atMs: number,
  acknowledged: readonly Acknowledgement[],
): Stall | undefined {
  const last = acknowledged.findIndex(({ sentMs }) => sentMs > atMs)
  if (last < 0) return undefined
  const before = acknowledged.findLastIndex((ack, index) => index < last && ack.atMs <= atMs)
  return longestStall(acknowledged.slice(Math.max(0, before), last + 1))
}

/** Returns the longest gap between consecutive acknowledgements. */
export function longestStall(acknowledged: readonly Acknowledgement[]): Stall {
  let stall: Stall = { endMs: 0, durationMs: 0 }
  for (const [index, { atMs: endMs }] of acknowledged.entries()) {
    const durationMs = endMs - (acknowledged[index - 1]?.atMs ?? endMs)
    if (durationMs > stall.durationMs || index === 0) stall = { endMs, durationMs }
  }
  return stall
}

/** Returns the durations of stalls above `thresholdMs`. The last may be ongoing at `endMs`. */
export function stallsUntil(
  endMs: number,
  acknowledged: readonly Acknowledgement[],
  thresholdMs: number,
): number[] {
  const times = [...acknowledged.map(({ atMs }) => atMs), endMs]
  return times
    .slice(1)
    .map((atMs, index) => atMs - (times[index] as number))
    .filter((durationMs) => durationMs > thresholdMs)
}
