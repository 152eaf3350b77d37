import type { SeededRandom } from '@naru/fakes'

/** Options of a partition simulation. Different combinations find different bugs. */
export interface PartitionOptions {
  readonly steps: number
  readonly brokers: number
  readonly isFlushed: boolean
  readonly minIsr: number
  readonly maxLagMs: number
  readonly changesMinIsr: boolean
  readonly changesFlush: boolean
  /** Probability that a follower flushes immediately after appending. */
  readonly flushRate: number
  readonly reassigns: boolean
  readonly losesDisks: boolean
  readonly electsUncleanly: boolean
  readonly deletesRecords: boolean
  /** Whether streams are FIFO. Otherwise messages may be reordered, lost or duplicated. */
  readonly isOrdered: boolean
  /** Whether ISR proposals are delayed on the way to the controller. */
  readonly delaysProposals: boolean
}

export function randomPartitionOptions(random: SeededRandom): PartitionOptions {
  const reassigns = random.chance(0.3)
  return {
    steps: 400,
    brokers: reassigns ? 4 + random.below(2) : 3,
    isFlushed: random.chance(0.5),
    minIsr: random.chance(0.8) ? 2 : 1,
    maxLagMs: random.pick([60, 400, 5_000]),
    changesMinIsr: random.chance(0.4),
    changesFlush: random.chance(0.3),
    flushRate: random.pick([0.1, 0.5, 0.5]),
    reassigns,
    losesDisks: random.chance(0.3),
    electsUncleanly: random.chance(0.15),
    deletesRecords: random.chance(0.25),
    isOrdered: random.chance(0.5),
    delaysProposals: random.chance(0.3),
  }
}
