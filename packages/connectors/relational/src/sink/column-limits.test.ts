import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type ColumnLimits, fits, integerLimits, widen } from './column-limits.ts'
import type { SqlValue } from './sql-values.ts'

it.each<[ColumnLimits, exact: SqlValue[], inexact: SqlValue[]]>([
  [integerLimits(8, true), [0, 255n, '2.00', '1e2', 'text'], [-1, 256n, 1.5, ' 1.5', [1, 0.5]]],
  [{ kind: 'decimal', whole: 2, scale: 1 }, ['99.90', 0.1, 0], ['100', '0.01', '1e-21']],
  [{ kind: 'decimal', whole: 5, scale: -2 }, [1200, 0], [1230]],
  [{ kind: 'float', bits: 32 }, [0.1, Math.fround(0.1), Number.NaN], [16_777_217, 1e-60, 1e60]],
  [
    { kind: 'float', bits: 64 },
    [0.1, '0.1', 2n ** 53n],
    [2n ** 53n + 1n, '0.12345678901234567891'],
  ],
  [{ kind: 'characters', length: 2 }, ['🙂🙂', 12], ['ab ', '🙂🙂a']],
  [{ kind: 'padded', length: 2 }, [Buffer.of(1, 0)], [Buffer.of(1)]],
  [{ kind: 'date' }, ['2020-01-01 00:00:00', '0044-03-15 BC'], ['2020-01-01T00:00:00.1']],
  [{ kind: 'time', digits: 3 }, ['01:02:03.456000'], ['01:02:03.4567', '2020-01-01 01:02:03']],
  [
    { kind: 'timestamp', digits: 6, dropsZone: true },
    ['2020-01-01T01:02:03+00:00', 'infinity'],
    ['2020-01-01T01:02:03+02:00', '2020-01-01 01:02:03.000000001'],
  ],
  [
    { kind: 'json' },
    ['[18446744073709551615, 1.10, "\\" 0.12345678901234567891"]'],
    ['[18446744073709551617]', '{"a": 0.12345678901234567891}'],
  ],
])('finds the values that a column would change (%#)', (limits, exact, inexact) => {
  expect([...exact, ...inexact].filter((value) => fits(limits, value, null))).toEqual(exact)
})

it('widens a decimal for a value without narrowing it for another', async () => {
  const digits = fc.integer({ min: 0, max: 6 })
  const text = fc.tuple(fc.integer(), digits).map(([unscaled, scale]) => `${unscaled}e-${scale}`)
  await fc.assert(
    fc.property(digits, digits, text, text, (whole, scale, value, other) => {
      const limits = { kind: 'decimal', whole, scale } as const
      const candidates = widen(limits, value, { type: 'decimal', precision: 3, scale: 1 })
      expect(candidates).toHaveLength(2)
      for (const wider of candidates) {
        expect(fits(wider, other, null) || !fits(limits, other, null)).toBe(true)
      }
    }),
  )
})
