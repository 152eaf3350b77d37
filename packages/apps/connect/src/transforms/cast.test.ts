import { Decimal, Temporal, type Value } from '@naru/data'
import { expect, it } from 'vitest'
import { castValue } from './cast.ts'

type Target = Parameters<typeof castValue>[2]

it.each([
  ['text', '7.038531e-26', Math.fround(7.0385307e-26)],
  ['a number of JSON', 7.038531e-26, Math.fround(7.0385307e-26)],
  ['a decimal', new Decimal('16777217.0000000001'), 16777218],
])('rounds %s to a float32 once, like Java', (_, value, expected) => {
  expect(castValue(null, value, 'float32')).toBe(expected)
})

it('rounds a double to a float32', () => {
  expect(castValue({ type: 'float64' }, 1 + 2 ** -24, 'float32')).toBe(1)
  expect(castValue({ type: 'float64' }, 16777217, 'float32')).toBe(16777216)
})

it.each<[Value, Target, Value]>([
  ...['t', '1', 'Yes', 'TRUE', 1, 2n].map((it): [Value, Target, Value] => [it, 'boolean', true]),
  ...['f', '0', 'no', 'False', 0].map((it): [Value, Target, Value] => [it, 'boolean', false]),
  [new Decimal('12.00'), 'int8', 12],
  [new Decimal('19.99'), 'float64', 19.99],
  [2n ** 60n, 'float32', 2 ** 60],
  ['1e30', 'float32', Math.fround(1e30)],
  [Number.NaN, 'float32', Number.NaN],
  [Temporal.Instant.fromEpochMilliseconds(7), 'int64', 7n],
  [new Temporal.Instant(1000n), 'string', '1970-01-01T00:00:00.000001Z'],
])('casts %o to %s', (value, target, expected) => {
  expect(castValue(null, value, target)).toBe(expected)
})

it.each<[Value, Target]>([
  ['', 'boolean'],
  ['maybe', 'boolean'],
  [0.5, 'boolean'],
  [Number.NaN, 'boolean'],
  [2.5, 'int32'],
  [new Decimal('19.99'), 'int64'],
  [128, 'int8'],
  [2n ** 64n - 1n, 'int64'],
  [2n ** 53n + 1n, 'float64'],
  ['9007199254740993', 'float64'],
  [16777217, 'float32'],
  [1e39, 'float32'],
  ['1e-60', 'float32'],
  [new Temporal.Instant(1000n), 'int64'],
])('refuses to cast %o to %s', (value, target) => {
  expect(() => castValue(null, value, target)).toThrow(/^Cannot cast/)
})
