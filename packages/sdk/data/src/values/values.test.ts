import { describe, expect, it } from 'vitest'
import {
  type DataSchema,
  Decimal,
  fromEpochDays,
  optional,
  schemasEqual,
  Temporal,
  toEpochDays,
  validateValue,
  withInferredSchema,
} from '../index.ts'
import { displayText, formatFloat32, formatFloat64 } from '../internal.ts'
import { jsonReader } from '../json/reader.ts'
import { allTypes, allValues, struct } from '../testing/samples.ts'

describe('values', () => {
  it('counts epoch days like Temporal', () => {
    const epoch = new Temporal.PlainDate(1970, 1, 1)
    for (let days = -900_000; days < 900_000; days += 3607) {
      expect(`${fromEpochDays(days)}`).toBe(`${epoch.add({ days })}`)
      expect(toEpochDays(fromEpochDays(days))).toBe(days)
    }
  })

  it('formats floats like Java', () => {
    expect([1, 0.001, 0.0001, 1e7, -1.5e300, -0].map(formatFloat64)).toEqual(
      '1.0 0.001 1.0E-4 1.0E7 -1.5E300 -0.0'.split(' '),
    )
    expect([0.1, 16_777_216].map(Math.fround).map(formatFloat32)).toEqual(['0.1', '1.6777216E7'])
  })

  it('displays a struct like Java', () => {
    const schema = struct({ a: { type: 'float64' }, b: optional({ type: 'string' }) })
    expect(displayText({ schema, value: { a: 1, b: null } })).toBe('Struct{a=1.0}')
    expect(displayText({ schema: null, value: { a: [1, null] } })).toBe('{a=[1, null]}')
  })

  it.each([
    [{ tiny: 128 }, '$.tiny: expected int8, got 128'],
    [{ list: [1n, 2] }, '$.list[1]: expected int64'],
    [{ byId: [{ key: 'x', value: '' }] }, '$.byId[0].key'],
    [{ price: new Decimal('0.001') }, 'a decimal of scale 2'],
    [{ text: null }, '$.text: expected string, got null'],
    [{ other: 1 }, '$.other: the schema has no such field'],
  ])('rejects invalid value %#', (change, message) => {
    validateValue(allTypes, allValues)
    expect(() => validateValue(allTypes, { ...allValues, ...change })).toThrow(message)
  })

  it('infers one schema for all items of an array', () => {
    const { schema, value } = withInferredSchema([{ a: 1, b: 1 }, { a: 2.5 }, null])
    const items = struct({ a: optional({ type: 'float64' }), b: optional({ type: 'int64' }) })
    expect(schema).toEqual({ type: 'array', items: optional(items), optional: true })
    expect(value).toEqual([{ a: 1, b: 1n }, { a: 2.5, b: null }, null])
    expect(() => withInferredSchema({ a: [1, 'x'] })).toThrow('$.a: expected values of one type')
  })
})

describe('schemasEqual', () => {
  it('compares attributes and defaults by value', () => {
    const date = (day: number): DataSchema => ({ type: 'date', default: fromEpochDays(day) })
    expect(schemasEqual(allTypes, structuredClone(allTypes))).toBe(true)
    expect(schemasEqual(date(1), { ...date(1), optional: false, doc: undefined })).toBe(true)
    expect(schemasEqual(date(1), date(2))).toBe(false)
    expect(schemasEqual(date(1), optional(date(1)))).toBe(false)
    expect(schemasEqual(date(1), null)).toBe(false)
  })
})

describe('a float32 in JSON', () => {
  it('is rounded only once', () => {
    expect(jsonReader({ type: 'float32' })(7.038531e-26)).toBe(Math.fround(7.0385307e-26))
  })

  it('is not written as text that Java reads as its neighbor', () => {
    expect(formatFloat32(7.0385313e-26)).toBe('7.0385313E-26')
  })
})
