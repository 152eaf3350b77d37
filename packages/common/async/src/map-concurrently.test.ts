import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { mapConcurrently } from './map-concurrently.ts'

it('bounds the running tasks, and settles only when none is running', async () => {
  const inputs = fc.record({
    fails: fc.array(fc.constantFrom(false, false, false, true), { maxLength: 20 }),
    concurrency: fc.integer({ min: 1, max: 5 }),
    stopsOnFailure: fc.boolean(),
  })
  await fc.assert(
    fc.property(fc.scheduler(), inputs, async (scheduler, input) => {
      const { fails, concurrency, stopsOnFailure } = input
      const ids = [...fails.keys()]
      const started: number[] = []
      const failed: number[] = []
      const maxFailures = stopsOnFailure ? 1 : concurrency
      let running = 0
      let isWithinLimits = true
      const task = async (id: number) => {
        started.push(id)
        isWithinLimits &&= ++running <= concurrency && failed.length < maxFailures
        await scheduler.schedule(Promise.resolve())
        running--
        if (!fails[id]) return `result ${id}`
        failed.push(id)
        throw id
      }
      const mapping = mapConcurrently(ids, concurrency, task, { stopsOnFailure })
      expect(started).toEqual(ids.slice(0, concurrency))
      const outcome = await scheduler.waitFor(mapping.catch((id: number) => id))

      expect([isWithinLimits, running]).toEqual([true, 0])
      expect(started).toEqual(failed.length < maxFailures ? ids : ids.slice(0, started.length))
      expect(outcome).toEqual(failed[0] ?? ids.map((id) => `result ${id}`))
    }),
  )
})

it('ignores items that are added while it runs', async () => {
  const items = new Set([1, 2])
  const grow = async (item: number) => items.add(item + 2).size
  expect(await mapConcurrently(items, 1, grow)).toEqual([3, 4])
})

it('rejects a concurrency that would skip every item', async () => {
  await expect(mapConcurrently([1], 0, async () => {})).rejects.toThrow('must be >= 1, got 0')
})
