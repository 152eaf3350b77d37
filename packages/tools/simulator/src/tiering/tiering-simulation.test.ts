import { testSimulation } from '../simulation.contract.ts'
import { simulateTiering } from './tiering-simulation.ts'

testSimulation(
  'tiered partitions lose nothing while brokers and the store fail',
  simulateTiering,
  48,
)
