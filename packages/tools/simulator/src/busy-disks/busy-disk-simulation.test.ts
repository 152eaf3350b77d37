import { testSimulation } from '../simulation.contract.ts'
import { simulateBusyDisks, simulateSlowBusyDisk } from './busy-disk-simulation.ts'

testSimulation('a saturated disk causes no demotion, election or loss', simulateBusyDisks, 40)

testSimulation('a slow disk is demoted although it is saturated', simulateSlowBusyDisk, 20)
