import { testSimulation } from '../simulation.contract.ts'
import { simulateRestore } from './restore-simulation.ts'

testSimulation('a restored cluster has what the lost one had backed up', simulateRestore, 16)
