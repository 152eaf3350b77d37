import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { OffsetIndex } from './offset-index.ts'
import { TimeIndex } from './time-index.ts'

const ascendingOffsets = fc
  .uniqueArray(fc.nat(10_000), { minLength: 1, maxLength: 60 })
  .map((values) => values.sort((a, b) => a - b))

it('OffsetIndex floor lookup matches a linear search', async () => {
  await fc.assert(
    fc.property(
      ascendingOffsets,
      fc.nat(10_001),
      fc.nat(10_001),
      (offsets, target, truncationOffset) => {
        const index = new OffsetIndex()
        for (const offset of offsets) index.append(offset, offset * 10)
        const expected = offsets.findLast((offset) => offset <= target)
        expect(index.floorPosition(target)).toBe(expected === undefined ? 0 : expected * 10)
        const reloaded = new OffsetIndex(Buffer.concat([index.bytes, Buffer.alloc(3)]))
        expect(reloaded.entries).toBe(offsets.length)
        reloaded.truncate(truncationOffset)
        expect(reloaded.entries).toBe(offsets.filter((offset) => offset < truncationOffset).length)
      },
    ),
  )
})

it('TimeIndex stores only increasing timestamps and finds the last entry below a target', async () => {
  const times = fc.array(fc.nat(1_000), { minLength: 1, maxLength: 60 })
  await fc.assert(
    fc.property(times, fc.nat(1_001), (list, target) => {
      const index = new TimeIndex()
      const retained: { time: number; offset: number }[] = []
      for (const [offset, time] of list.entries()) {
        index.append(BigInt(time), offset)
        if (time > (retained.at(-1)?.time ?? -1)) retained.push({ time, offset })
      }
      expect(index.entries).toBe(retained.length)
      const expected = retained.findLast(({ time }) => time < target)
      expect(index.lowerEntry(BigInt(target))?.relativeOffset).toBe(expected?.offset)
    }),
  )
})
