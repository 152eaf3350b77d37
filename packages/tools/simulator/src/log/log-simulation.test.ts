import { testSimulation } from '../simulation.contract.ts'
import { simulateLogFaults } from './log-faults-simulation.ts'
import { simulateLog } from './log-simulation.ts'

testSimulation('log invariants hold across crashes and power losses', simulateLog, 100)
testSimulation('log invariants hold under disk faults', simulateLogFaults, 100)
