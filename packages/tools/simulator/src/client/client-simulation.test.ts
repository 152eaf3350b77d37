import { testSimulation } from '../simulation.contract.ts'
import { simulateClient } from './client-simulation.ts'

testSimulation('the client delivers each record once and in order', simulateClient, 50)
