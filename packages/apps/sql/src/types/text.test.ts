import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { formatDecimal, parseDate, parseTimestamp } from './text.ts'
import { Decimal } from './value.ts'

test('a decimal is written with exactly the digits of its scale', async () => {
  const digits = fc.oneof(fc.bigInt(-20n, 20n), fc.bigInt(-(10n ** 30n), 10n ** 30n))
  await fc.assert(
    fc.property(digits, fc.integer({ min: -30, max: 8 }), fc.nat(30), (n, exponent, scale) => {
      const value = new Decimal(`${n}e${exponent}`)
      expect(formatDecimal(value, scale)).toBe(value.toFixed(scale))
    }),
  )
})

test('consecutive timestamps of one day parse their date once', () => {
  using parse = vi.spyOn(Date, 'parse')
  expect(parseTimestamp('2024-02-29 01:00')).toBe(Date.UTC(2024, 1, 29, 1))
  expect(parseTimestamp('2024-02-29 02:00')).toBe(Date.UTC(2024, 1, 29, 2))
  expect(parse).toHaveBeenCalledTimes(1)
  expect(parseTimestamp('2024-03-01 02:00')).toBe(Date.UTC(2024, 2, 1, 2))
})

test('an invalid date is rejected each time', () => {
  expect(() => parseDate('2023-02-29')).toThrow('is not a DATE')
  expect(() => parseDate('2023-02-29')).toThrow('is not a DATE')
})
