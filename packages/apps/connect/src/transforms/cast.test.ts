import { Decimal } from '@naru/data'
import { expect, it } from 'vitest'
import { castValue } from './cast.ts'

it.each([
  ['text', '7.038531e-26', Math.fround(7.0385307e-26)],
  ['a decimal', new Decimal('16777217.0000000001'), 16777218],
  ['an int64', 2n ** 60n + 2n ** 36n + 1n, 2 ** 60 + 2 ** 37],
  ['a double', 1 + 2 ** -24, 1],
])('rounds %s to a float32 once, like Java', (_, value, expected) => {
  expect(castValue(null, value, 'float32')).toBe(expected)
})
