import fc from 'fast-check'
import { expect, it } from 'vitest'
import { type Comparator, comparatorOf } from './compare.ts'
import { STRING } from './sql-type.ts'

it('orders strings like their UTF-8 bytes', () => {
  const compare = comparatorOf(STRING) as Comparator
  const text = fc.string({ unit: fc.constantFrom(...'\0a한Ａ😀😁𐀀'), maxLength: 3 })
  fc.assert(
    fc.property(text, text, (a, b) => {
      expect(compare(a, b)).toBe(Buffer.compare(Buffer.from(a), Buffer.from(b)))
    }),
  )
})
