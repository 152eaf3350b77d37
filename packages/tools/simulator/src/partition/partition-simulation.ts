/**
 * Simulates one replicated partition with the production state machines: a phase of random faults,
 * then a fault-free phase. Safety is checked at every step, liveness at the end.
 */
import { SeededRandom } from '@naru/fakes'
import { PartitionCluster } from './partition-cluster.ts'
import { checkConvergence } from './partition-convergence.ts'
import { PartitionFaults } from './partition-faults.ts'
import { type PartitionOptions, randomPartitionOptions } from './partition-options.ts'

/** Runs one simulation; throws at the first violation. */
function simulatePartitionWith(seed: number, options: Partial<PartitionOptions>): PartitionCluster {
  const random = new SeededRandom(seed ^ 0x9a27)
  const resolved = { ...randomPartitionOptions(random), ...options }
  const { brokers, maxLagMs, flushRate, isFlushed, minIsr, steps } = resolved
  const configs = {
    'min.insync.replicas': String(minIsr),
    'naru.flush': isFlushed ? 'ack' : 'async',
  }
  const cluster = new PartitionCluster(random, { brokers, maxLagMs, flushRate, configs })
  const faults = new PartitionFaults(cluster, resolved)
  for (let step = 0; step < steps; step++) {
    faults.step()
    cluster.check()
  }
  checkConvergence(cluster)
  return cluster
}

export async function simulatePartition(seed: number): Promise<void> {
  simulatePartitionWith(seed, {})
}
