import { testSimulation } from '../simulation.contract.ts'
import { simulateBitFlips } from './bit-flip-simulation.ts'

testSimulation('flipped bits lose no record that has an intact copy', simulateBitFlips, 50)
