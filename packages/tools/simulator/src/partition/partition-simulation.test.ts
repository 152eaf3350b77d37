// Runs one partition's production replication and controller logic under faults; see
// partition-simulation.ts.
import { testSimulation } from '../simulation.contract.ts'
import { simulatePartition } from './partition-simulation.ts'

testSimulation(
  'partition loses no committed records and converges after faults',
  simulatePartition,
  500,
)
