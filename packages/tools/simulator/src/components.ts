/** The components that can be simulated, by name. */
import { simulateApplications } from './applications/application-simulation.ts'
import { simulateBitFlips } from './bit-flips/bit-flip-simulation.ts'
import { simulateBusyDisks, simulateSlowBusyDisk } from './busy-disks/busy-disk-simulation.ts'
import { simulateBusyLinks } from './busy-links/busy-link-simulation.ts'
import { simulateClient } from './client/client-simulation.ts'
import { simulateClocks } from './clocks/clock-simulation.ts'
import { simulateCluster } from './cluster/cluster-simulation.ts'
import { simulateDisasters } from './disasters/disaster-simulation.ts'
import { simulateGroups } from './groups/group-simulation.ts'
import { simulateLog, simulateLogFaults } from './log/index.ts'
import { simulateMoves } from './moves/move-simulation.ts'
import { simulatePartition } from './partition/partition-simulation.ts'
import { simulateProduceStreams } from './produce-streams/stream-simulation.ts'
import { simulateProducers } from './producers/producer-simulation.ts'
import { simulateRaft } from './raft/raft-simulation.ts'
import { simulateHosts, simulateLargeCluster } from './replication/layouts.ts'
import {
  simulateDedicatedControllers,
  simulateReplication,
} from './replication/replication-simulation.ts'
import { simulateRestore } from './restore/restore-simulation.ts'
import { simulateShares } from './shares/share-simulation.ts'
import { simulateSickBrokers } from './sick-brokers/sick-broker-simulation.ts'
import { simulateTiering } from './tiering/tiering-simulation.ts'
import { simulateTransactions } from './transactions/transaction-simulation.ts'

/** The result of a successful run. Runs with the same trace hash were identical. */
export interface SimulationSummary {
  readonly trace: string
  readonly virtualMs: number
  /** The cases that occurred, once for each time. */
  readonly coverage?: readonly string[]
}

/** Runs one deterministic simulation from a seed. Rejects on an invariant violation. */
export type Simulation = (seed: number) => Promise<SimulationSummary | undefined>

function withoutSummary(simulation: (seed: number) => Promise<void>): Simulation {
  return async (seed) => {
    await simulation(seed)
    return undefined
  }
}

export const components: ReadonlyMap<string, Simulation> = new Map([
  ['bit-flips', simulateBitFlips],
  ['busy-disks', simulateBusyDisks],
  ['busy-links', simulateBusyLinks],
  ['client', simulateApplications],
  ['client-failover', simulateClient],
  ['clocks', simulateClocks],
  ['cluster', simulateCluster],
  ['controllers', simulateDedicatedControllers],
  ['disasters', simulateDisasters],
  ['groups', simulateGroups],
  ['hosts', simulateHosts],
  ['large-cluster', simulateLargeCluster],
  ['log', withoutSummary(simulateLog)],
  ['log-faults', withoutSummary(simulateLogFaults)],
  ['moves', simulateMoves],
  ['partition', withoutSummary(simulatePartition)],
  ['produce-streams', simulateProduceStreams],
  ['producers', simulateProducers],
  ['raft', withoutSummary(simulateRaft)],
  ['replication', simulateReplication],
  ['restore', simulateRestore],
  ['shares', simulateShares],
  ['sick-brokers', simulateSickBrokers],
  ['slow-busy-disk', simulateSlowBusyDisk],
  ['tiering', simulateTiering],
  ['transactions', simulateTransactions],
])
