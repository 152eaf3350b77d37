import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { addRecord, maxRuns, type Run, translate } from './offset-runs.ts'

const step = fc.constantFrom(1, 1, 1, 2, 7)

it('never translates an offset to beyond the copy of its record', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(step, step), { minLength: 1, size: 'large' }), (steps) => {
      const runs: Run[] = []
      let [source, target] = [0, 0]
      const copies = steps.map(([sourceStep, targetStep]) => {
        source += sourceStep
        target += targetStep
        addRecord(runs, source, target)
        return { source, target }
      })
      expect(runs.length).toBeLessThanOrEqual(maxRuns)
      expect(copies.filter((copy) => translate(runs, copy.source) > copy.target)).toEqual([])
      expect(translate(runs, 0)).toBe(copies[0]?.target)
      expect(translate(runs, source + 100)).toBe(target + 1)
    }),
  )
})

it('is exact within a run, and between runs', () => {
  const runs: Run[] = [
    [10, 0, 5],
    [20, 6, 5],
  ]
  expect([12, 17, 20, 24].map((offset) => translate(runs, offset))).toEqual([2, 5, 6, 10])
})

it('repeats a number of records that is proportional to the lag', () => {
  const runs: Run[] = []
  const count = 20_000
  for (let offset = 0; offset < count; offset++) addRecord(runs, offset, 2 * offset)
  for (const lag of [10, 100, 1000, 10_000]) {
    const repeated = count - lag - translate(runs, count - lag) / 2
    expect(repeated).toBeLessThanOrEqual(lag)
  }
})
