import { parseConfig } from '@naru/connect-api/internal'
import { Temporal } from '@naru/data'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sqlValue } from '../sink/sql-values.ts'
import { captureKeys } from './capture-config.ts'
import { dateType, timestampType, timeType } from './temporal-types.ts'

const configOf = (mode: string) => parseConfig(captureKeys, { 'time.precision.mode': mode }).config

it('converts timestamps to microseconds, which a sink converts back', async () => {
  const { schema, convert } = timestampType(configOf('adaptive'), 6)
  const years1To9999 = fc.bigInt(-62_135_596_800_000_000n, 253_402_300_799_999_999n)
  await fc.assert(
    fc.property(years1To9999, (micros) => {
      const text = new Temporal.Instant(micros * 1000n).toString().replace('T', ' ').slice(0, -1)
      expect(convert(text)).toBe(micros)
      expect(sqlValue(schema, micros)).toBe(text)
    }),
  )
})

it("truncates to Connect's types in connect mode", () => {
  const config = configOf('connect')
  expect(String(dateType(config).convert('0044-03-15 BC'))).toBe('-000043-03-15')
  expect(String(timeType(config, 6).convert('01:02:03.456789'))).toBe('01:02:03.456')
  expect(String(timestampType(config, 6).convert('1969-12-31 23:59:59.999999'))).toBe(
    '1969-12-31T23:59:59.999Z',
  )
  expect(() => timeType(config, 0).convert('25:00:00')).toThrow('25:00:00 is not a time of day')
})
