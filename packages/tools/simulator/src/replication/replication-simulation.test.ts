// Runs clusters with the production replication stack; see replication-simulation.ts.
import { testSimulation } from '../simulation.contract.ts'
import { simulateReplication } from './replication-simulation.ts'

testSimulation(
  'cluster loses no committed records and converges after faults',
  simulateReplication,
  50,
)
