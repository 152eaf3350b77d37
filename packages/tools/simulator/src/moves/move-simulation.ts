import type { SeededRandom } from '@naru/fakes'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import {
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'
import { type ReplicationSummary, simulateWorkload } from '../replication/replication-simulation.ts'
import { ReplicationWorkload } from '../replication/replication-workload.ts'
import { transactionOptions } from '../transactions/transaction-simulation.ts'
import { TransactionWorkload } from '../transactions/transaction-workload.ts'
import { MoveWorkload } from './move-workload.ts'

const replicationOptions = { cluster: randomFailoverOptions, data: randomReplicationOptions }

/**
 * Runs the replication simulation, or for every third seed the transaction simulation with its
 * compaction, while replicas move between log directories. All their invariants apply.
 */
export function simulateMoves(seed: number): Promise<ReplicationSummary> {
  const isTransactional = seed % 3 === 0
  const options = isTransactional ? transactionOptions : replicationOptions
  const data = (random: SeededRandom) => {
    return { ...options.data(random), directories: random.pick([2, 2, 3]), movesReplicas: true }
  }
  const createWorkload = (cluster: ReplicationCluster) =>
    new MoveWorkload(
      cluster,
      isTransactional ? new TransactionWorkload(cluster) : new ReplicationWorkload(cluster),
    )
  return simulateWorkload(createWorkload, seed, { ...options, data })
}
