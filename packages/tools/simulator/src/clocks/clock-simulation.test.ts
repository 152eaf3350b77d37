import { testSimulation } from '../simulation.contract.ts'
import { simulateClocks } from './clock-simulation.ts'

testSimulation('a minority of wrong clocks deletes no record early', simulateClocks, 100)
