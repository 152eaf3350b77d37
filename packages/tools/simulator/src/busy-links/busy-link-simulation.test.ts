import { testSimulation } from '../simulation.contract.ts'
import { simulateBusyLinks } from './busy-link-simulation.ts'

testSimulation(
  'a saturated network slows producers down, and does nothing else',
  simulateBusyLinks,
  60,
)
