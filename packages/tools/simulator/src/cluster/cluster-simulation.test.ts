// Runs clusters with the production metadata runtime; see cluster-simulation.ts.
import { testSimulation } from '../simulation.contract.ts'
import { simulateCluster } from './cluster-simulation.ts'

testSimulation('cluster preserves its metadata and converges after faults', simulateCluster, 100)
