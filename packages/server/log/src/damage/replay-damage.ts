/**
 * Checks the batches that a replay is about to read. A batch's CRC does not cover its leader epoch,
 * so that needs a check of its own.
 */
import type { DerivedState } from '../derived-state.ts'
import { segmentOf } from '../log-view.ts'
import type { ReadableLog } from '../readable-log.ts'
import type { DamagedRange } from './log-damage.ts'
import { surveySegment } from './survey.ts'

/**
 * Records the damage that a replay from `offset` would meet. `restored` is the state at `offset`.
 *
 * No epoch cache covers these batches yet, but leader epochs never fall. The epochs 4, 5, 4 may
 * have been 4, 4, 4 or 4, 5, 5, so the batches on both sides of a fall count as damaged.
 * Returns their base offsets, because the list of damage omits those below the log start offset.
 *
 * Such a deleted batch is never repaired. If the fall remains after its successor has been fetched
 * again, the deleted batch is the wrong one. Suspecting both again would repeat the repair forever.
 */
export async function findReplayDamage(
  log: ReadableLog,
  restored: DerivedState,
  offset: bigint,
): Promise<ReadonlySet<bigint>> {
  const suspects = new Set<bigint>()
  const suspect = (range: DamagedRange) => {
    suspects.add(range.baseOffset)
    log.damage.add(range)
  }
  const first = log.segments.indexOf(segmentOf(log, offset))
  let confirmedEpoch = restored.epochOf(offset - 1n) ?? -1
  let previous: { range: DamagedRange; leaderEpoch: number } | undefined
  for (const segment of log.segments.slice(first)) {
    const { damaged } = await surveySegment(log, segment, {
      epochOf: (baseOffset) => (baseOffset < offset ? restored.epochOf(baseOffset) : undefined),
      visit: ({ baseOffset, lastOffset, leaderEpoch, sizeBytes }, from) => {
        if (baseOffset < offset || log.damage.at(baseOffset) !== undefined) return true
        const range = { baseOffset, endOffset: lastOffset + 1n, from, to: from + sizeBytes }
        if (leaderEpoch < confirmedEpoch) suspect(range)
        else if (previous !== undefined && leaderEpoch < previous.leaderEpoch) {
          suspect(previous.range)
          const isRepaired = log.damage.isSkipped(baseOffset)
          if (!isRepaired || previous.range.endOffset > log.logStartOffset) suspect(range)
          previous = undefined
        } else {
          confirmedEpoch = previous?.leaderEpoch ?? confirmedEpoch
          previous = { range, leaderEpoch }
        }
        return true
      },
    })
    for (const range of damaged) log.damage.add(range)
  }
  return suspects
}
