/** Turns the samples of all rounds into the rows of a comparison. */
import type { Pairing, PairingName } from './pairings.ts'
import { type Summary, summarize } from './statistics.ts'
import type { Metric, Sample } from './workloads.ts'

export interface Measurement<Side> extends Sample {
  /** The name of the workload. */
  readonly row: string
  readonly side: Side
}

export interface ComparisonRow extends Metric {
  /** The name of the workload. */
  readonly row: string
  readonly pairing: PairingName
  /** Undefined if the metric cannot be measured on that cluster. */
  readonly baseline: Summary | undefined
  readonly current: Summary | undefined
  /** Whether the baseline's figure may count data that never reached its disks. */
  readonly isBaselineUnsynced: boolean
}

/** Returns a row per metric and pairing, in the order of the first round. */
export function rowsOf<Side>(
  measurements: readonly Measurement<Side>[],
  pairings: readonly Pairing<Side>[],
): ComparisonRow[] {
  return [...Map.groupBy(measurements, ({ name }) => name).values()].flatMap((group) => {
    const { row, name, unit, better, isPaired } = group[0] as Measurement<Side>
    const samplesOf = (wanted: Side) => group.filter(({ side }) => side === wanted)
    const summaryOf = (side: Side) => summarize(samplesOf(side).flatMap(({ value }) => value ?? []))
    return pairings
      .filter((pairing) => isPaired || pairing.name === 'defaults')
      .map(({ name: pairing, baseline, current }) => ({
        row,
        name,
        unit,
        better,
        pairing,
        baseline: summaryOf(baseline),
        current: summaryOf(current),
        isBaselineUnsynced:
          pairing !== 'both flush' && samplesOf(baseline).some(({ isUnsynced }) => isUnsynced),
      }))
  })
}
