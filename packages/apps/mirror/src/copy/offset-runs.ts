/**
 * Translates a consumer group's offsets for a mirror that produces records again instead of
 * preserving their offsets. Transaction markers, aborted records and compaction shift the two logs
 * against each other, so the map is a list of runs. Some are dropped to bound its size.
 */

/** `count` records with consecutive offsets in both logs. */
export type Run = [source: number, target: number, count: number]

export const maxRuns = 32

/** Adds a copied record, in place. Offsets must increase. Drops a run beyond `limit`. */
export function addRecord(runs: Run[], source: number, target: number, limit = maxRuns): void {
  const last = runs.at(-1)
  if (last !== undefined && source === last[0] + last[2] && target === last[1] + last[2]) last[2]++
  else if (runs.push([source, target, 1]) > limit) runs.splice(leastUseful(runs), 1)
}

/** The target offset after the last copied record, or else `start`. */
export function targetEndOf(runs: readonly Run[], start = 0): number {
  const [, target = start, count = 0] = runs.at(-1) ?? []
  return target + count
}

/**
 * The target offset from which a consumer receives every record from `source` on. Exact unless the
 * run of that record was dropped; the consumer then also receives some earlier records.
 */
export function translate(runs: readonly Run[], source: number): number {
  const run = runs.findLast(([first]) => first <= source)
  if (run === undefined) return runs[0]?.[1] ?? 0
  return run[1] + Math.min(source - run[0], run[2])
}

/**
 * Chooses the run to drop, so that recent runs stay dense and old ones become sparse. What a
 * consumer must read again is then a fraction of its lag.
 */
function leastUseful(runs: readonly Run[]): number {
  const targetAt = (index: number) => (runs[index] as Run)[1]
  const end = targetAt(runs.length - 1) + 1
  const costOf = (i: number) => (targetAt(i + 1) - targetAt(i - 1)) / (end - targetAt(i + 1))
  let best = 1
  for (let index = 2; index < runs.length - 1; index++)
    if (costOf(index) < costOf(best)) best = index
  return best
}
