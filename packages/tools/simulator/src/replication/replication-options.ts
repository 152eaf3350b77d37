/** Simulation options, derived from the seed. Different combinations find different bugs. */

import type { SeededRandom } from '@naru/fakes'
import type { ScrubPace } from '@naru/replicas'
import type { TieringSettings } from '@naru/tiering'
import { type ClusterOptions, randomClusterOptions } from '../cluster/cluster-options.ts'

export interface ReplicationOptions {
  /** Enables power losses and disk data loss. */
  readonly losesData: boolean
  /** Enables restores from backups. Has no effect with `hasUnflushed`. */
  readonly restoresStorage: boolean
  /** Log directories per broker. */
  readonly directories: number
  /** Whether the workload moves replicas between log directories (KIP-113). */
  readonly movesReplicas?: boolean
  /** Whether the voters are only controllers, and the observers only brokers. */
  readonly hasDedicatedControllers?: boolean
  readonly topics: number
  readonly producers: number
  readonly consumers: number
  /** `replica.lag.time.max.ms` */
  readonly maxLagMs: number
  /** Probability that a disk operation has extra latency. */
  readonly slowDiskChance: number
  readonly slowDiskMs: number
  /** Maximum one-way latency between a client and a broker. */
  readonly maxClientLatencyMs: number
  /** Probability that a client request or response is lost. */
  readonly lossChance: number
  readonly segmentBytes: number
  readonly journalBytes: number
  /** Enables DeleteRecords requests (KIP-107). */
  readonly deletesRecords: boolean
  /** Enables replication throttling (KIP-73). */
  readonly throttles: boolean
  /** Whether topics may acknowledge unflushed writes (`naru.flush`). */
  readonly hasUnflushed: boolean
  /** The number of hosts that share the brokers. By default, each broker is a host of its own. */
  readonly hosts?: number
  /** Gives the brokers an object store, with sizes below their configurable minimums. */
  readonly tiering?: Partial<TieringSettings>
  /** Whether committed records may be lost. Replicas are then not checked against them. */
  readonly revokesCommits?: boolean
  /** Replaces the memory for the idle state of coordinators, and enables faults of its store. */
  readonly coordinatorCacheBytes?: number | undefined
  /** By default, no run lasts until the first scrub. */
  readonly scrubPace?: ScrubPace
  /** Overrides of the broker configuration. */
  readonly brokerSettings?: Readonly<Record<string, number | boolean | string>>
}

/** Cluster options tuned for frequent failovers. The cluster simulation covers quorum faults. */
export function randomFailoverOptions(random: SeededRandom): ClusterOptions {
  const base = randomClusterOptions(random)
  const voters = random.pick([1, 3, 3, 3])
  return {
    ...base,
    voters,
    observers: voters === 1 ? 2 : random.pick([0, 0, 1]),
    faultPhaseMs: random.pick([2_000, 4_000, 7_000]),
    electionTimeoutMs: random.pick([300, 600]),
    liveness: { sessionTimeoutMs: random.pick([600, 1_000, 2_000]) },
    network: { ...base.network, delayMs: Math.min(base.network.delayMs, 10) },
    disk: { ...base.disk, slowMs: Math.min(base.disk.slowMs, 500), failChance: 0 },
    // Clocks without a majority would suspend all expiry. The `clocks` simulation has wrong ones.
    skewMs: Math.min(base.skewMs, 120_000),
    imageCheckInterval: 5,
  }
}

export function randomReplicationOptions(random: SeededRandom): ReplicationOptions {
  const rate = (...choices: readonly number[]) => (random.chance(0.6) ? 0 : random.pick(choices))
  const losesData = random.chance(0.6)
  const restoresStorage = random.chance(0.4)
  return {
    losesData,
    restoresStorage,
    directories: random.pick([1, 1, 2]),
    topics: random.pick([1, 1, 2, 3]),
    producers: random.pick([1, 2, 3]),
    consumers: random.pick([1, 2]),
    maxLagMs: random.pick([300, 1_000, 5_000]),
    slowDiskChance: rate(0.01, 0.05),
    slowDiskMs: random.pick([50, 400, 1_500]),
    maxClientLatencyMs: random.pick([1, 5, 30]),
    lossChance: rate(0.01, 0.1),
    segmentBytes: random.pick([2_000, 20_000, 20_000]),
    journalBytes: random.pick([32_768, 131_072]),
    deletesRecords: random.chance(0.5),
    throttles: random.chance(0.3),
    hasUnflushed: !restoresStorage && (!losesData || random.chance(0.5)),
  }
}

/** Usually so small that idle state moves to disk at once. Undefined is the default size. */
export function randomCacheBytes(random: SeededRandom): number | undefined {
  return random.pick([0, 0, 0, 1_000, 4_000, undefined])
}

/** Compacts a log soon after each roll. */
export const eagerCompaction = {
  'log.cleaner.enable': true,
  'log.cleaner.backoff.ms': 500,
  'log.cleaner.min.cleanable.ratio': 0.1,
  'log.cleaner.io.buffer.size': 8_192,
  'log.cleaner.dedupe.buffer.size': 1 << 20,
}

/** Brokers are dealt out to the hosts in turn, so the first ones, which vote, share no host. */
export function locationOf(nodeId: number, { hosts }: Pick<ReplicationOptions, 'hosts'>) {
  if (hosts === undefined) return { hostId: '', shardId: 0 }
  return { hostId: `host-${(nodeId - 1) % hosts}`, shardId: Math.floor((nodeId - 1) / hosts) }
}
