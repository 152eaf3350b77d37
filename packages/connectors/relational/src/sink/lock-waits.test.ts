import { silentLogger } from '@naru/base'
import type { Clock } from '@naru/connect-api'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type Blocker, LockTimeout } from './blockers.ts'
import { LockWaits } from './lock-waits.ts'

const timeoutMs = 1000

/** While `world.isLocked`, an attempt takes the lock timeout and fails. */
function setUp(blocker: Blocker) {
  const world = { nowMs: 0, attempts: 0, isLocked: true, warnings: [] as (string | undefined)[] }
  const clock = {
    monotonic: () => world.nowMs,
    setTimer(delayMs: number, wake: () => void) {
      world.nowMs += delayMs
      world.isLocked &&= world.nowMs < 60_000
      queueMicrotask(wake)
      return { cancel() {} }
    },
  } as unknown as Clock
  const context = {
    clock,
    logger: silentLogger,
    signal: new AbortController().signal,
    reportWarning: (text: string | undefined) => void world.warnings.push(text),
  }
  const waits = new LockWaits(context, { isAnyRunning: async () => world.isLocked })
  async function write() {
    world.attempts++
    if (!world.isLocked) return
    world.nowMs += timeoutMs
    throw new LockTimeout([blocker])
  }
  const succeeds = (id: string) =>
    waits.attempt(id, write).then(
      () => true,
      () => false,
    )
  return { world, waits, write, succeeds }
}

it('spends at most a quarter of the time on locked tables, however many there are', async () => {
  const property = fc.property(fc.integer({ min: 1, max: 40 }), async (tables) => {
    const { world, succeeds } = setUp({ name: 'connection 7' })
    for (; world.nowMs < 1_000_000; world.nowMs += 2000)
      for (let table = 0; table < tables; table++) await succeeds(String(table))
    expect(world.attempts).toBeGreaterThan(2 * tables)
    // The first attempts come before the number of the tables is known.
    expect((world.attempts - 2 * tables) * timeoutMs).toBeLessThan(world.nowMs / 4)
  })
  await fc.assert(property, { numRuns: 5 })
})

it('makes no attempt while the blocking transaction runs, and one as soon as it has ended', async () => {
  const { world, succeeds } = setUp({ name: 'process 7', transaction: '3/1' })
  for (; world.nowMs < 200_000; world.nowMs += 5000) expect(await succeeds('t')).toBe(false)
  expect(world.attempts).toBe(1)
  world.isLocked = false
  expect(await succeeds('t')).toBe(true)
})

it('a task that cannot pause a table names the blocker in a warning until it gets the lock', async () => {
  const { world, waits, write } = setUp({ name: 'connection 7' })
  await waits.persist(write)
  expect(world.isLocked).toBe(false)
  expect([...new Set(world.warnings)]).toEqual([expect.stringContaining('connection 7'), undefined])
})
