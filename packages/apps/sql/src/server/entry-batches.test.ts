import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { ProcessingLogEntry } from '../topology/runtime.ts'
import { EntryBatches } from './entry-batches.ts'

function offsetsOf({ message, position }: ProcessingLogEntry): number[] {
  const ranges = /for the offsets (.*)/.exec(message)?.[1]?.split(', ') ?? [`${position?.offset}`]
  return ranges.flatMap((range) => {
    const [from = 0, to = from] = range.split('-').map(Number)
    return Array.from({ length: to - from + 1 }, (_, index) => from + index)
  })
}

it('few entries have the partition and the offset of every row', async () => {
  const steps = fc.array(fc.tuple(fc.nat(1), fc.constantFrom(1, 1, 2, 7)), {
    maxLength: 5000,
    size: 'max',
  })
  const property = fc.property(steps, (rows) => {
    const written: ProcessingLogEntry[] = []
    const batches = new EntryBatches((_, entry) => written.push(entry))
    const offsets = [0, 0]
    const expected = rows.map(([partition, step]) => {
      offsets[partition]! += step
      const position = { topic: 't', partition, offset: BigInt(offsets[partition]!) }
      batches.add('Q', { stage: 'late', message: 'Late', position })
      return `${partition}@${position.offset}`
    })
    batches.flush()
    const found = written.flatMap((it) =>
      offsetsOf(it).map((at) => `${it.position?.partition}@${at}`),
    )
    expect(found.sort()).toEqual(expected.sort())
    expect(written.length).toBeLessThanOrEqual(102 + rows.length / 500)
  })
  await fc.assert(property, { numRuns: 20 })
})
