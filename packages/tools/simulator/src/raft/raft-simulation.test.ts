// Runs clusters of Raft replicas under faults; see raft-simulation.ts.
import { testSimulation } from '../simulation.contract.ts'
import { simulateRaft } from './raft-simulation.ts'

testSimulation('Raft stays safe and converges after faults', simulateRaft, 500)
