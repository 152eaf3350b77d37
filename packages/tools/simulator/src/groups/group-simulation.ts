import { type ReplicationSummary, simulateWorkload } from '../replication/replication-simulation.ts'
import { GroupWorkload } from './group-workload.ts'

/**
 * Simulates groups and their coordinators under machine, disk and network faults. Once the faults
 * stop, every rebalance must complete.
 */
export function simulateGroups(seed: number): Promise<ReplicationSummary> {
  return simulateWorkload((cluster) => new GroupWorkload(cluster), seed)
}
