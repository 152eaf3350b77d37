import { expect, test, vi } from 'vitest'
import { parseDate, parseTimestamp } from './text.ts'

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
