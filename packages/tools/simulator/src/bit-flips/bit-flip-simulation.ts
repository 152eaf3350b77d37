import type { SeededRandom } from '@naru/fakes'
import { type ReplicationSummary, simulateWorkload } from '../replication/replication-simulation.ts'
import { transactionOptions } from '../transactions/transaction-simulation.ts'
import { BitFlipWorkload } from './bit-flip-workload.ts'

const scrubPace = { delayMs: 300, intervalMs: 2_500, bytesPerSecond: 1 << 20, minPauseMs: 10 }

/**
 * Runs the transaction simulation, with its compaction, crashes and restarts, while bits flip in
 * the log directories. All its invariants apply, and every replica must end with intact segments.
 */
export function simulateBitFlips(seed: number): Promise<ReplicationSummary> {
  const cluster = (random: SeededRandom) => {
    const options = transactionOptions.cluster(random)
    return { ...options, observers: 3 - options.voters }
  }
  // Any other loss could take the last intact copy of a batch.
  const noLosses = { losesData: false, restoresStorage: false, hasUnflushed: false }
  const data = (random: SeededRandom) => {
    return { ...transactionOptions.data(random), ...noLosses, directories: 1, scrubPace }
  }
  return simulateWorkload((created) => new BitFlipWorkload(created), seed, { cluster, data })
}
