import type { SeededRandom } from '@naru/fakes'
import {
  eagerCompaction,
  type ReplicationOptions,
  randomCacheBytes,
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'
import { type ReplicationSummary, simulateWorkload } from '../replication/replication-simulation.ts'
import { GroupWorkload } from './group-workload.ts'

/**
 * Simulates groups and their coordinators under machine, disk and network faults. Once the faults
 * stop, every rebalance must complete.
 */
export function simulateGroups(seed: number): Promise<ReplicationSummary> {
  return simulateWorkload((cluster) => new GroupWorkload(cluster), seed, {
    cluster: randomFailoverOptions,
    data: dataOptions,
  })
}

function dataOptions(random: SeededRandom): ReplicationOptions {
  return {
    ...randomReplicationOptions(random),
    segmentBytes: random.pick([500, 500, 2_000]),
    coordinatorCacheBytes: randomCacheBytes(random),
    // A member that joins an empty group must get a new epoch at once.
    brokerSettings: { ...eagerCompaction, 'group.consumer.assignment.interval.ms': 0 },
  }
}
