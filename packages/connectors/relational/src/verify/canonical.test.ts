import { Decimal } from '@naru/data'
import { expect, it } from 'vitest'
import type { SqlType, SqlValue } from '../sink/sql-values.ts'
import { canonicalizer, type Storage } from './canonical.ts'

/** A field's kind, its column, and groups of values that are equal only among themselves. */
const cases: [string, Storage, ...SqlValue[][]][] = [
  ['string', 'text', [null], [''], [' '], ['a'], ['A'], ['a '], ['null'], ['é'], ['e\u0301']],
  ['string', 'char', ['a', 'a  '], [' a'], ['', ' '], [null]],
  ['int32', 'text', [5, '5'], ['05']],
  ['int64', 'number', [2n ** 53n, '9007199254740992'], [2n ** 53n + 1n], [0n, '0.00', '-0']],
  ['int64', 'float64', [2n ** 53n, '9.007199254740992e+15'], [2n ** 53n + 1n]],
  [
    'decimal',
    'number',
    ['1.5', '1.500', '15e-1'],
    ['15'],
    ['1e-30'],
    ['1e+1000', '1'.padEnd(1001, '0')],
    ['NaN'],
  ],
  ['float64', 'float64', [0.1, '0.1'], [0.10000000000000002], [1e21, '1e21'], [0], [-0, '-0']],
  ['float32', 'float32', [0.1, '0.10000000149011612'], [0.10000001], [Number.NaN, 'NaN']],
  ['float32', 'float32', ['7.038531e-26', Math.fround(7.0385307e-26)], ['7.0385313e-26']],
  ['float32', 'float64', [0.1, '0.10000000149011612'], ['0.1000000001']],
  ['boolean', 'number', [true, 1], [false, 0], [2]],
  ['boolean', 'boolean', [true, 't'], [false, 'f'], [null]],
  ['bytes', 'bytes', [Buffer.of()], [Buffer.of(0)], [Buffer.of(254)], [Buffer.of(255)], [null]],
  [
    'date',
    'timestamp',
    ['2026-01-02', '2026-01-02 00:00:00.000000'],
    ['2026-01-02 00:00:00.000001'],
  ],
  [
    'timestamptz',
    'timestamp',
    ['2026-01-02 03:04:05.1', '2026-01-02 03:04:05.100000', '2026-01-02 03:04:05.1+00'],
    ['2026-01-02 03:04:05.100001'],
    ['2026-01-02 03:04:05.1 BC', '2026-01-02 03:04:05.1+00 BC'],
    ['infinity'],
  ],
  [
    'time',
    'time',
    ['10:00:00', '10:00:00.000000'],
    ['10:00:00.000010', '10:00:00.00001'],
    ['-10:00:00'],
  ],
  ['timetz', 'time', ['10:00:00Z', '10:00:00+00'], ['10:00:00+01']],
  ['timetz', 'time', ['10:00:00.50-08:00', '10:00:00.5-08'], ['18:00:00.5Z'], ['10:00:00.5-08:30']],
  [
    'interval',
    'interval',
    ['-25:01:00.500000', 'PT-25H-1M-0.5S'],
    ['P1D', 'P0Y0M1DT0H0M0S'],
    ['PT24H'],
  ],
  ['uuid', 'char', ['ab'], ['AB']],
  [
    'json',
    'json',
    ['{"a":1.0,"b":[1e2,"\\u0041"]}', '{"b": [100, "A"], "a": 1}'],
    ['{"a":"1","b":[100,"A"]}'],
    ['12345678901234567890'],
    ['12345678901234567891'],
    ['{"__proto__":1}'],
    ['{}'],
    ['null'],
    [null],
  ],
  ['array', 'json', [[1, null, 'a'], '[1, null, "a"]'], [[1, 'a', null]]],
]

it.each(cases)(
  'tells the values of a %s field in a %s column apart',
  (kind, storage, ...groups) => {
    const format = canonicalizer({ kind, items: { kind: 'string' } } as SqlType, storage)
    const texts = groups.map((group) => [...new Set(group.map(format))])
    expect(texts.filter((group) => group.length > 1)).toEqual([])
    expect(new Set(texts.flat()).size).toBe(groups.length)
  },
)

it('gives decimals the same text exactly if they are equal', () => {
  const format = canonicalizer({ kind: 'decimal' }, 'number')
  const texts = ['', '-'].flatMap((sign) =>
    ['0', '1', '10', '010', '101'].flatMap((whole) =>
      ['', '.0', '.1', '.10', '.01'].flatMap((fraction) =>
        ['', 'e1', 'e-1', 'E+2', 'e-3'].map((exponent) => sign + whole + fraction + exponent),
      ),
    ),
  )
  for (const text of texts) expect(format(text), text).toBe(new Decimal(text).toFixed())
})

it('gives the texts of one double the same form', () => {
  const format = canonicalizer({ kind: 'float64' }, 'float64')
  expect(format('9.999999999999999e+22')).toBe(format(1e23))
  expect(format('9.999999999999997e+22')).not.toBe(format(1e23))
})
