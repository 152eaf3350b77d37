import type { SeededRandom } from '@naru/fakes'
import type { ClusterOptions } from '../cluster/cluster-options.ts'
import {
  eagerCompaction,
  type ReplicationOptions,
  randomCacheBytes,
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'
import { type ReplicationSummary, simulateWorkload } from '../replication/replication-simulation.ts'
import { TransactionWorkload } from './transaction-workload.ts'

export const transactionOptions = { cluster: clusterOptions, data: dataOptions }

/**
 * Simulates transactions under machine, disk and network faults. Once the faults stop, every
 * transaction must end, and the last stable offset of every replica must reach the log end.
 */
export function simulateTransactions(seed: number): Promise<ReplicationSummary> {
  return simulateWorkload((cluster) => new TransactionWorkload(cluster), seed, transactionOptions)
}

/** Many short runs find more than a few long ones, which spend most of their time unavailable. */
function clusterOptions(random: SeededRandom): ClusterOptions {
  return { ...randomFailoverOptions(random), faultPhaseMs: random.pick([1_000, 1_500, 3_000]) }
}

function dataOptions(random: SeededRandom): ReplicationOptions {
  const options = randomReplicationOptions(random)
  return {
    ...options,
    // A transaction takes several round trips, and few would complete otherwise.
    lossChance: Math.min(options.lossChance, 0.01),
    maxClientLatencyMs: Math.min(options.maxClientLatencyMs, 5),
    slowDiskMs: Math.min(options.slowDiskMs, 400),
    segmentBytes: random.pick([500, 1_000, 20_000]),
    coordinatorCacheBytes: randomCacheBytes(random),
    brokerSettings: {
      'offsets.topic.num.partitions': 1,
      'transaction.state.log.num.partitions': 1,
      'transaction.state.log.replication.factor': 3,
      ...eagerCompaction,
    },
  }
}
