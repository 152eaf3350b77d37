import { testSimulation } from '../simulation.contract.ts'
import { simulateMoves } from './move-simulation.ts'

testSimulation('moves between log directories lose nothing under faults', simulateMoves, 30)
