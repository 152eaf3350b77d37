import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { SharedLimit } from './shared-limit.ts'

const limitOf = (capacity: number, sharePercent?: number) =>
  new SharedLimit({ subject: 'streams (max.streams)', capacity, sharePercent })

function takeAll(limit: SharedLimit, principal: string): number {
  while (limit.tryAcquire(principal));
  return limit.heldBy(principal)
}

it('gives each principal half of what the others leave', () => {
  const limit = limitOf(8)
  expect([...'ab'].map((name) => takeAll(limit, name))).toEqual([4, 2])
  expect(limit.explain('b')).toBe(
    'Too many streams (max.streams): b holds 2, which is its share of 8',
  )
  expect([...'cde'].map((name) => takeAll(limit, name))).toEqual([1, 1, 0])
  expect(limit.explain('e')).toBe('Too many streams (max.streams): the limit is 8')
})

it('gives the whole limit to anonymous callers, or to anyone with a share of 100%', () => {
  expect([takeAll(limitOf(8), 'User:ANONYMOUS'), takeAll(limitOf(8, 100), 'a')]).toEqual([8, 8])
})

it('stays within its capacity, and leaves room beside any one principal', async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom(...'abc'), fc.boolean()), { size: 'medium' })
  await fc.assert(
    fc.property(fc.integer({ min: 2, max: 20 }), steps, (capacity, actions) => {
      const limit = limitOf(capacity)
      const leases: Disposable[] = []
      for (const [principal, isRelease] of actions) {
        const lease = isRelease ? leases.shift() : limit.tryAcquire(principal)
        if (isRelease) for (const _ of [1, 2]) lease?.[Symbol.dispose]()
        else if (lease !== undefined) leases.push(lease)
        expect(limit.used).toBe(leases.length)
        expect(limit.used).toBeLessThanOrEqual(capacity)
        expect(limit.heldBy(principal)).toBeLessThan(capacity)
      }
    }),
  )
})
