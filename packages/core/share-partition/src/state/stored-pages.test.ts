import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { availableRange } from '../range.ts'
import { encodePage } from './snapshot-codec.ts'
import { StoredPages } from './stored-pages.ts'

const time = fc.nat(8)
const step = fc.record({
  page: fc.nat(4),
  times: fc.array(time, { maxLength: 4 }),
  nowMs: time,
  budget: fc.nat(3),
})

it('counts delayed records exactly or not at all, while pages and the clock change', async () => {
  const property = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
    const pages = new StoredPages()
    const model: number[][] = []
    for (const { page, times, nowMs, budget } of steps) {
      const offset = BigInt(10 * page)
      const ranges = times.map((notBeforeMs, index) => {
        const firstOffset = offset + BigInt(2 * index)
        return { ...availableRange({ firstOffset, lastOffset: firstOffset + 1n }), notBeforeMs }
      })
      pages.set(offset, ranges.length === 0 ? null : encodePage(ranges, offset))
      model[page] = times
      const expected = 2 * model.flat().filter((timeMs) => timeMs > nowMs).length
      expect([expected, undefined]).toContain(pages.countDelayed(nowMs, { pages: budget }))
      if (budget < 3) continue
      // Two such budgets cover all five pages, and a repeated count decodes none.
      pages.countDelayed(nowMs, { pages: budget })
      expect(pages.countDelayed(nowMs, { pages: 0 })).toBe(expected)
    }
  })
  await fc.assert(property)
})
