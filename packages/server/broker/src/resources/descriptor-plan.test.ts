import { expect, it } from 'vitest'
import { planDescriptors } from './descriptor-plan.ts'

const demand = { logDirs: 1, maxSegments: 100_000, maxJournalFiles: 64 }

it.each([256, 512, 1_024, 65_536, 1_048_576])('the shares add up to a limit of %i', (limit) => {
  for (const logDirs of [1, 2, 8]) {
    expect(planDescriptors(limit, { ...demand, logDirs }).total).toBe(limit)
  }
})

it('clients get the descriptors that segments may not use', () => {
  expect(planDescriptors(1_024, demand)).toMatchObject({
    segments: 350,
    connections: { client: 350 },
  })
  expect(planDescriptors(1_024, { ...demand, maxSegments: 50 }).connections.client).toBe(650)
})
