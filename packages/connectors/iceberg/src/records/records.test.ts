import { Decimal, Temporal, type Value } from '@naru/data'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { currentSchema } from '../spec/metadata.ts'
import { columnsOf, parsePrimitive, type Schema } from '../spec/schema.ts'
import { MemoryCatalog } from '../testing/memory-catalog.ts'
import { evolveSchema, initialSchema } from './evolution.ts'
import { nameMatcher } from './names.ts'
import { rowConverter } from './rows.ts'
import { scalarConverter } from './scalars.ts'

const convert = (type: string, value: Value, name?: string) =>
  scalarConverter(
    parsePrimitive(type),
    name === undefined ? undefined : { type: 'int64', name },
  )(value)

describe('a column', () => {
  it.each<[string, Value, unknown]>([
    ['int', '12', 12],
    ['long', 1.234567e18, 1_234_567_000_000_000_000n],
    ['long', new Decimal('9223372036854775807'), 2n ** 63n - 1n],
    ['float', 0.1, Math.fround(0.1)],
    ['float', Number.NaN, Number.NaN],
    ['double', 2n ** 60n, 2 ** 60],
    ['decimal(5, 2)', -0.5, -50n],
    ['decimal(5, 2)', '999.990', 99_999n],
    ['string', { a: [2n ** 64n] }, '{"a":[18446744073709551616]}'],
    ['binary', 'AAE=', Buffer.of(0, 1)],
    ['date', '1969-12-31', -1],
    ['time', '00:00:01.000002000', 1_000_002n],
    ['timestamp', '1970-01-01 00:00:01Z', 1_000_000n],
    ['timestamptz', '1970-01-01T00:00:00.5+01:30', -5_399_500_000n],
  ])('of type %s holds %s', (type, value, expected) => {
    expect(convert(type, value)).toEqual(expected)
  })

  it.each<[string, Value]>([
    ['boolean', 'yes'],
    ['boolean', 1],
    ['int', 2 ** 31],
    ['int', 1.5],
    ['int', ''],
    ['int', true],
    ['long', 2n ** 63n],
    ['long', '1e999999999'],
    ['float', 16_777_217],
    ['float', 0.123456789],
    ['float', 1e39],
    ['double', 2n ** 53n + 1n],
    ['double', new Decimal('0.10000000000000000001')],
    ['decimal(5, 2)', 0.001],
    ['decimal(5, 2)', 1000],
    ['decimal(5, 2)', Number.NaN],
    ['string', '\ud800'],
    ['string', [Number.NaN]],
    ['string', Buffer.of(1)],
    ['binary', 'not base64'],
    ['fixed[2]', Buffer.of(1)],
    ['uuid', 'f79c3e09'],
    ['date', '2023-02-29'],
    ['date', Temporal.Instant.fromEpochMilliseconds(1)],
    ['time', 86_400_000],
    ['timestamp', '2024-01-01T00:00:00+02:00'],
    ['timestamptz', '2024-01-01T00:00:00.0000001Z'],
    ['timestamptz', 1_700_000_000_000_000],
  ])('of type %s rejects %s', (type, value) => {
    expect(convert(type, value)).toBeUndefined()
  })

  it("follows the unit of Debezium's types", () => {
    const timestamp = (value: bigint, name: string) =>
      convert('timestamp', value, `io.debezium.time.${name}`)
    expect(timestamp(5000n, 'MicroTimestamp')).toBe(5000n)
    expect(timestamp(5000n, 'NanoTimestamp')).toBe(5n)
    expect(timestamp(5001n, 'NanoTimestamp')).toBeUndefined()
    expect(timestamp(5n, 'Date')).toBeUndefined()
  })

  it.each([
    ['int64', 'Timestamp', 9_223_372_036_825_200_000n, -9_223_372_036_832_400_000n],
    ['int64', 'MicroTimestamp', 2n ** 63n - 1n, -(2n ** 63n)],
    ['string', 'ZonedTimestamp', 'infinity', '-infinity'],
  ] as const)(
    'stores the infinities of a %s %s as the ends of the range',
    (type, name, ...ends) => {
      const schema = { type, name: `io.debezium.time.${name}` }
      const stored = ends.map(scalarConverter(parsePrimitive('timestamptz'), schema))
      expect(stored).toEqual([2n ** 63n - 1n, -(2n ** 63n)])
    },
  )

  it.each(['time', 'timestamp', 'timestamptz'])('of type %s guesses no unit', (type) => {
    expect(() => convert(type, 30_000_000)).toThrow('has no unit')
  })

  it('parses timestamps as Temporal does', async () => {
    const zones = fc.constantFrom('UTC', '+05:45', '-11:00')
    await fc.assert(
      fc.property(fc.bigInt(-(10n ** 16n), 10n ** 17n), zones, (micros, timeZone) => {
        const text = new Temporal.Instant(micros * 1000n).toString({ timeZone })
        expect(convert('timestamptz', text)).toBe(micros)
      }),
    )
  })
})

describe('evolution', () => {
  const options = { matcher: nameMatcher({}, false), forcesOptional: false }
  const rowOptions = { ...options, ignoresUnknownFields: false, replacesNullWithDefault: false }
  const fits = (schema: Schema, value: Value) =>
    rowConverter(schema, rowOptions)({ schema: null, value }, { bytes: 0 })
  /** The name of a field decides its type, so that any two documents are compatible. */
  const { document } = fc.letrec<{ document: Value }>((tie) => {
    const nested = fc.option(tie('document'), { maxDepth: 3, freq: 2 })
    const fields = {
      int: fc.integer(),
      real: fc.integer().map((value) => value + 0.25),
      text: fc.option(fc.string()),
      struct: nested,
      list: fc.array(nested, { maxLength: 2 }),
    }
    return { document: fc.record(fields, { requiredKeys: [] }) as fc.Arbitrary<Value> }
  })

  it('makes room for every record, keeps the earlier columns, and converges', async () => {
    const property = fc.property(fc.array(document, { maxLength: 5 }), async (values) => {
      const catalog = new MemoryCatalog()
      const schema = initialSchema({ schema: null, value: { id: 1 } }, options)
      await catalog.create('t', { schema, spec: { 'spec-id': 0, fields: [] }, properties: {} })
      const columns = () =>
        columnsOf(currentSchema(catalog.metadataOf('t'))).map(({ id, path }) => [id, path] as const)
      const evolve = (value: Value) =>
        evolveSchema(catalog.metadataOf('t'), { schema: null, value }, options)
      for (const value of values) {
        const before = columns()
        const evolution = evolve(value)
        if (evolution !== undefined) expect(catalog.apply('t', evolution.change)).toBe(true)
        expect(columns()).toEqual(expect.arrayContaining(before))
        expect(new Map(columns()).size).toBe(columns().length)
      }
      for (const value of values) {
        fits(currentSchema(catalog.metadataOf('t')), value)
        expect(evolve(value)).toBeUndefined()
      }
    })
    await fc.assert(property, { numRuns: 50 })
  })

  it('promotes a column only for a schemaless value that needs it', async () => {
    const catalog = new MemoryCatalog()
    const fields = ['int', 'float', 'decimal(4, 1)'].map((type, index) => ({
      id: index + 1,
      name: `c${index}`,
      required: true,
      type,
    }))
    const schema = { type: 'struct', 'schema-id': 0, fields } as const
    await catalog.create('t', { schema, spec: { 'spec-id': 0, fields: [] }, properties: {} })
    const typesFor = (value: Value) =>
      evolveSchema(catalog.metadataOf('t'), { schema: null, value }, options)?.schema.fields.map(
        ({ type }) => type,
      )
    expect(typesFor({ c0: 1, c1: 0.5, c2: 0.5 })).toBeUndefined()
    expect(typesFor({ c0: 2 ** 31, c1: 0.123456789 })).toEqual(['long', 'double', 'decimal(4, 1)'])
  })

  it('bounds the columns and the depth of a record', () => {
    const wide = Object.fromEntries(Array.from({ length: 10_001 }, (_, index) => [`k${index}`, 1]))
    const deep = JSON.parse(`${'{"a":'.repeat(50)}1${'}'.repeat(50)}`)
    expect(() => initialSchema({ schema: null, value: wide }, options)).toThrow('10000 columns')
    expect(() => initialSchema({ schema: null, value: deep }, options)).toThrow('32 levels')
  })
})
