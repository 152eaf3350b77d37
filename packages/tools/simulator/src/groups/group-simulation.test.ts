// Runs consumer groups against the production coordinators; see group-workload.ts.
import { testSimulation } from '../simulation.contract.ts'
import { simulateGroups } from './group-simulation.ts'

testSimulation('groups resume from their committed offsets', simulateGroups, 50)
