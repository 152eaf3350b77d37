import { expect, it } from 'vitest'
import { testSimulation } from '../simulation.contract.ts'
import { simulateProducers } from './producer-simulation.ts'

testSimulation('a pipelining producer stores each record once and in order', simulateProducers, 50)

it('has batches in flight behind lost and rejected ones', async () => {
  const missing = new Set(
    ['idempotent', 'transaction'].flatMap((mode) => [
      `${mode}: five batches in flight`,
      `${mode}: a later batch gets no response`,
      `${mode}: a later batch follows a rejected one`,
      `${mode}: a lost request arrives late`,
    ]),
  ).add('idempotent: a later batch meets a leader change')
  for (let seed = 1_001; seed <= 1_200 && missing.size > 0; seed++)
    for (const entry of (await simulateProducers(seed)).coverage) missing.delete(entry)
  expect([...missing]).toEqual([])
}, 600_000)
