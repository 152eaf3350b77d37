import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { chunkRecords } from './record-chunks.ts'

const limit = 128 << 10

it('splits records in order into chunks that fit the limit or hold a single record', async () => {
  const sizes = fc.array(fc.oneof(fc.nat(100), fc.nat(2 * limit)), { minLength: 1, maxLength: 30 })
  await fc.assert(
    fc.property(sizes, (lengths) => {
      const records = lengths.map((length, offset) => {
        const value = { length } as Buffer
        return { key: null, value, headers: [], timestamp: 0n, offset: BigInt(offset) }
      })
      const chunks = [...chunkRecords(records)]
      expect(chunks.flatMap((chunk) => chunk.records)).toEqual(records)
      for (const { records: slice, bytes } of chunks) {
        const content = slice.reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
        expect(bytes).toBe(content + 64 * slice.length)
        expect(slice.length === 1 || (slice.length > 1 && bytes <= limit)).toBe(true)
      }
    }),
  )
})
