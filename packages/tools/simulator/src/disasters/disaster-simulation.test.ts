import { testSimulation } from '../simulation.contract.ts'
import { simulateDisasters } from './disaster-simulation.ts'

testSimulation('a cluster that goes back in time loses only what was agreed', simulateDisasters, 12)
