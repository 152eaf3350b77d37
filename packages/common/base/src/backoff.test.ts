import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { backoffMs } from './backoff.ts'

const policies = fc.record({ initialMs: fc.nat(1000), maxMs: fc.nat(100_000) })

it('doubles the delay up to the maximum, after any number of failures', async () => {
  await fc.assert(
    fc.property(policies, (policy) => {
      let expectedMs = Math.min(policy.initialMs, policy.maxMs)
      for (const failures of [...Array(20).keys(), 1024, Infinity]) {
        expect(backoffMs(policy, failures)).toBe(expectedMs)
        expectedMs = Math.min(2 * expectedMs, policy.maxMs)
      }
    }),
  )
})

it('spreads a jittered delay over the upper half of its range', () => {
  const delayMs = (uint32: number) =>
    backoffMs({ initialMs: 100, maxMs: 1000, random: { uint32: () => uint32 } }, 10)
  expect([0, 2 ** 31].map(delayMs)).toEqual([500, 750])
  expect(delayMs(2 ** 32 - 1)).toBeLessThan(1000)
})
