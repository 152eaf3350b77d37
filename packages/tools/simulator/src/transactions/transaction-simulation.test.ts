import { testSimulation } from '../simulation.contract.ts'
import { simulateTransactions } from './transaction-simulation.ts'

testSimulation(
  'transactions are atomic, isolated and eventually complete',
  simulateTransactions,
  50,
)
