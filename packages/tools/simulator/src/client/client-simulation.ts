import { type ReplicationSummary, simulateWorkload } from '../replication/replication-simulation.ts'
import { ClientWorkload } from './client-workload.ts'

/** Simulates `@naru/client` against a cluster under machine, disk and network faults. */
export function simulateClient(seed: number): Promise<ReplicationSummary> {
  return simulateWorkload((cluster) => new ClientWorkload(cluster), seed)
}
