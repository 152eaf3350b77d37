import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type Comparator, comparatorOf } from './compare.ts'
import { STRING } from './sql-type.ts'

it('orders strings like their UTF-8 bytes', async () => {
  const compare = comparatorOf(STRING) as Comparator
  const text = fc.string({ unit: fc.constantFrom(...'\0a한Ａ😀😁𐀀'), maxLength: 3 })
  await fc.assert(
    fc.property(text, text, (a, b) => {
      expect(compare(a, b)).toBe(Buffer.compare(Buffer.from(a), Buffer.from(b)))
    }),
  )
})
