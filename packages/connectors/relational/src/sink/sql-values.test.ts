import { Temporal } from '@naru/data'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sqlValue } from './sql-values.ts'

const counted = { type: 'int64', name: 'io.debezium.time.MicroTimestamp' } as const
const zoned = { type: 'string', name: 'io.debezium.time.ZonedTimestamp' } as const

it('formats a timestamp alike in each of its representations', async () => {
  const counts = fc.bigInt({ min: -(10n ** 17n), max: 3n * 10n ** 17n })
  const property = fc.property(counts, fc.constantFrom(1n, 1000n, 10n ** 7n), (count, unit) => {
    const micros = count - (count % unit)
    const instant = new Temporal.Instant(micros * 1000n)
    const expected = sqlValue({ type: 'timestamp' }, instant)
    expect(sqlValue(counted, micros)).toBe(expected)
    expect(sqlValue(zoned, instant.toString({ fractionalSecondDigits: 6 }))).toBe(expected)
  })
  await fc.assert(property)
  expect(() => sqlValue(zoned, '2026-02-30T00:00:00Z')).toThrow()
})
