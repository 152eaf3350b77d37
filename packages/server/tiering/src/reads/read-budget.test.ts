import { assert } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { Account, type Lease, minLeaseMs, ReadBudget } from './read-budget.ts'
import { readLimitsOf } from './read-limits.ts'

const capacityBytes = 1 << 20
const downloadMs = 30
const limits = readLimitsOf({ cacheBytes: capacityBytes, chunkBytes: 1 << 14 })

/** Always wants one more lease of `bytes`, and reads each for `readMs` after its download. */
function startReader(
  { budget, clock }: { budget: ReadBudget; clock: SimulatedClock },
  { principal, bytes, readMs }: { principal: string; bytes: number; readMs: number },
) {
  const account = new Account(principal)
  const reader = { account, bytes, grants: 0, revocations: 0 }
  const onDownloaded = (lease: Lease) => {
    budget.endDownload(lease)
    const timer = clock.setTimer(readMs, () => budget.release(lease))
    lease.onRevoked = () => {
      reader.revocations++
      timer.cancel()
      budget.release(lease)
    }
  }
  const onGranted = (lease: Lease) => {
    reader.grants++
    assert(budget.leasedBytes <= Math.max(capacityBytes, bytes), 'The leases exceed the capacity')
    clock.setTimer(downloadMs, () => onDownloaded(lease))
    budget.enqueue({ account, bytes, onGranted }, true)
  }
  budget.enqueue({ account, bytes, onGranted }, true)
  return reader
}

function setUp() {
  const clock = new SimulatedClock()
  const wait = (durationMs: number) => clock.drive(clock.sleep(durationMs))
  return { clock, wait, budget: new ReadBudget(limits, clock) }
}

const principal = fc.constantFrom('a', 'b', 'c')
const forever = 1e9

it('gives each reader its share, although earlier ones never read what they hold', async () => {
  const reader = fc.record({ principal, bytes: fc.integer({ min: 4_000, max: 16_000 }) })
  const property = fc.property(fc.array(reader, { maxLength: 10 }), async (arrivals) => {
    const test = setUp()
    const readers = []
    for (const arrival of arrivals) {
      readers.push(startReader(test, { ...arrival, readMs: forever }))
      await test.wait(200)
    }
    await test.wait(2 * minLeaseMs)
    const groups = Map.groupBy(readers, ({ account }) => account.principal)
    for (const group of groups.values())
      for (const { account, bytes } of group) {
        const shareBytes = capacityBytes / groups.size / (group.length + 1)
        expect(account.leasedBytes + bytes).toBeGreaterThan(shareBytes)
      }
    const revocations = readers.map((it) => it.revocations)
    await test.wait(5 * minLeaseMs)
    expect(readers.map((it) => it.revocations)).toEqual(revocations)
  })
  await fc.assert(property, { numRuns: 50 })
})

it('starves no reader, even one whose block exceeds the capacity', async () => {
  const reader = fc.record({
    principal,
    bytes: fc.constantFrom(20_000, 300_000, 2 * capacityBytes),
    readMs: fc.constantFrom(10, 700, forever),
  })
  const property = fc.property(fc.array(reader, { maxLength: 10 }), async (arrivals) => {
    const test = setUp()
    const readers = arrivals.map((arrival) => startReader(test, arrival))
    // At worst, the turn of each principal comes once for each reader, and takes a whole hold.
    await test.wait(3 * readers.length * 1.5 * minLeaseMs)
    for (const { grants } of readers) expect(grants).toBeGreaterThan(0)
  })
  await fc.assert(property, { numRuns: 30 })
})

it('keeps the share of the requests for a reader beside a principal with 200 others', async () => {
  const test = setUp()
  const tiny = { bytes: 100, readMs: 0 }
  const many = Array.from({ length: 200 }, () => startReader(test, { ...tiny, principal: 'a' }))
  const single = startReader(test, { ...tiny, principal: 'b' })
  await test.wait(downloadMs / 2)
  expect(single.grants).toBe(limits.maxDownloads / 4)
  expect(many.reduce((sum, { grants }) => sum + grants, single.grants)).toBe(limits.maxDownloads)
})
