/** Simulation options, derived from the seed. Different combinations find different bugs. */
import type { LogLimits } from '@naru/consensus'
import { type NetworkFaults, randomNetworkFaults, type SeededRandom } from '@naru/fakes'
import type { LivenessTiming } from '@naru/metadata'

export interface DiskFaults {
  readonly delayMs: number
  readonly slowChance: number
  readonly slowMs: number
  /** Probability that an operation fails, which terminates the process. */
  readonly failChance: number
}

export const healthyDisk: DiskFaults = { delayMs: 0.5, slowChance: 0, slowMs: 0, failChance: 0 }

export interface ClusterOptions {
  readonly voters: number
  /** Number of non-voting brokers. */
  readonly observers: number
  readonly clients: number
  /** Fraction of brokers that start on the older software version. */
  readonly olderVersionFraction: number
  readonly faultPhaseMs: number
  readonly electionTimeoutMs: number
  /** Overrides of the production liveness timing. */
  readonly liveness?: Partial<LivenessTiming>
  readonly logLimits: LogLimits
  readonly network: NetworkFaults
  readonly disk: DiskFaults
  /** Maximum partition changes per controller batch. */
  readonly changesPerBatch: number
  /** Maximum wall-clock skew. */
  readonly skewMs: number
  /** Interval, in log indexes, between image comparisons. */
  readonly imageCheckInterval: number
}

export function randomClusterOptions(random: SeededRandom): ClusterOptions {
  const rate = (...choices: readonly number[]) => (random.chance(0.6) ? 0 : random.pick(choices))
  return {
    voters: random.pick([1, 2, 3, 3, 3, 3, 4, 5]),
    observers: random.pick([0, 0, 0, 1, 1, 2]),
    clients: random.pick([1, 2, 4]),
    olderVersionFraction: random.pick([0, 0.3, 1]),
    faultPhaseMs: random.pick([4_000, 8_000, 15_000]),
    electionTimeoutMs: random.pick([400, 1_000, 1_000]),
    logLimits: {
      snapshotEntries: random.pick([10, 25, 80, 1_000]),
      trailingEntries: random.pick([0, 3, 20]),
      chunkBytes: random.pick([200, 1_000, 10_000]),
    },
    network: random.chance(0.15)
      ? { ...randomNetworkFaults(random), delayMs: 0.1 }
      : randomNetworkFaults(random),
    disk: {
      delayMs: random.pick([0.3, 1, 5]),
      slowChance: rate(0.01, 0.1),
      slowMs: random.pick([100, 500, 2_000]),
      failChance: rate(0.001, 0.005),
    },
    changesPerBatch: random.pick([1, 2, 100]),
    skewMs: rate(1_000, 3_600_000),
    imageCheckInterval: random.pick([2, 3, 5]),
  }
}
