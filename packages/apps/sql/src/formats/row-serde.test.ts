import { SchemaRegistryClient } from '@naru/serdes'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { FormatName } from '../catalog/source.ts'
import { fingerprint } from '../types/compare.ts'
import * as types from '../types/sql-type.ts'
import { Decimal, type Row } from '../types/value.ts'
import { internalSerde } from './internal.ts'
import { readerOf } from './reader.ts'
import { rowSerde } from './row-serde.ts'
import { generateSchema } from './schemas.ts'

const context = { topic: 't', isKey: false }
const columnsOf = (...list: types.SqlType[]) =>
  list.map((type, index) => ({ name: `C${index}`, type }))

/** A registry with room for one schema. */
function registry(stored?: object): SchemaRegistryClient {
  const fetch = async (_url: string, { method, body }: RequestInit) => {
    if (method === 'POST') stored = JSON.parse(String(body))
    if (!stored) return Response.json({ error_code: 40401 }, { status: 404 })
    return Response.json({ ...stored, id: 1 })
  }
  return new SchemaRegistryClient({ urls: 'http://registry', fetch })
}

const serdeOf = (name: FormatName, ...list: types.SqlType[]) =>
  rowSerde({ columns: columnsOf(...list), format: { name }, isKey: false }, 't', registry())

const scalarTypes = [
  types.BOOLEAN,
  types.INTEGER,
  types.BIGINT,
  types.DOUBLE,
  types.decimalOf(30, 4),
].concat(types.STRING, types.BYTES, types.DATE, types.TIME, types.TIMESTAMP)
const scalars: Row = [
  true,
  -7,
  -(2n ** 63n),
  0.1,
  new Decimal('12345678901234567890.0001'),
  'a,"é"\n',
  Buffer.from([0, 255]),
  19_000,
  3_600_001,
  1_700_000_000_123,
]
const containerTypes = [
  types.arrayOf(types.BIGINT),
  types.mapOf(types.STRING, types.DOUBLE),
  types.structOf(columnsOf(types.STRING)),
]
const containers: Row = [[2n ** 62n + 1n], new Map([['__proto__', 1.5]]), ['x']]

it('a required Avro field gets its default for NULL', async () => {
  const fields = [
    { name: 'C0', type: 'int', default: 1 },
    { name: 'C1', type: ['int', 'null'], default: 2 },
  ]
  const schema = JSON.stringify({ type: 'record', name: 'R', fields })
  const columns = columnsOf(types.INTEGER, types.INTEGER)
  const format = { name: 'AVRO', schemaId: 1 } as const
  const serde = rowSerde({ columns, format, isKey: false }, 't', registry({ schema }))
  const data = await serde.serialize([null, null], context)
  expect(await serde.deserialize(data, context)).toEqual([1, null])
})

it('a row is not written with a schema that has write rules', async () => {
  const payload = {
    columns: columnsOf(types.INTEGER),
    format: { name: 'AVRO' },
    isKey: false,
  } as const
  const ruleSet = { domainRules: [{ name: 'mask', type: 'CEL_FIELD' }] }
  const serde = rowSerde(payload, 't', registry({ ...generateSchema(payload), ruleSet }))
  await expect(serde.serialize([1], context)).rejects.toThrow('Schema 1 has write rules')
})

it('a generated JSON Schema is closed, unless its subject is open', () => {
  const format = { name: 'JSON_SR' } as const
  const payload = { columns: columnsOf(types.INTEGER), format, isKey: false }
  const closed = generateSchema(payload)
  expect(JSON.parse(closed.schema).additionalProperties).toBe(false)
  expect(generateSchema(payload, closed)).toEqual(closed)
  const open = generateSchema(payload, { schemaType: 'JSON', schema: '{"type":"object"}' })
  expect(open.schema).not.toContain('additionalProperties')
})

it('a container that is read as a STRING keeps NaN', () => {
  expect(readerOf(types.STRING)({ a: [Number.NaN, null] })).toBe('{"a":["NaN",null]}')
})

describe('a format', () => {
  it.each(['JSON', 'JSON_SR', 'AVRO', 'PROTOBUF', 'PROTOBUF_NOSR'] as const)(
    '%s preserves every type',
    async (name) => {
      const serde = serdeOf(name, ...scalarTypes, ...containerTypes)
      const row = [...scalars, ...containers]
      const read = await serde.deserialize(await serde.serialize(row, context), context)
      expect(fingerprint(read)).toBe(fingerprint(row))
    },
    60_000,
  )

  it('DELIMITED preserves scalars and any text', async () => {
    const serde = serdeOf('DELIMITED', ...scalarTypes, types.STRING)
    const texts = fc.string({ unit: fc.constantFrom(...'a,"\n\r '), minLength: 1 })
    await fc.assert(
      fc.property(fc.option(texts), async (text) => {
        const row = [...scalars, text]
        const read = await serde.deserialize(await serde.serialize(row, context), context)
        expect(fingerprint(read)).toBe(fingerprint(row))
      }),
    )
  })

  it('KAFKA has the bytes of the Java serializers', () => {
    expect(serdeOf('KAFKA', types.BIGINT).serialize([258n], context)).toEqual(
      Buffer.from('0000000000000102', 'hex'),
    )
    expect(() => serdeOf('KAFKA', types.INTEGER).deserialize(Buffer.alloc(8), context)).toThrow(
      '4 bytes',
    )
  })

  it('JSON rounds floating-point noise to the scale of a DECIMAL', () => {
    const serde = serdeOf('JSON', types.decimalOf(14, 2))
    const centsOf = (json: number | string) => {
      const [value] = serde.deserialize(Buffer.from(`{"C0":${json}}`), context) as Decimal[]
      return value?.times(100).toNumber()
    }
    for (let cents = 1; cents < 1e9; cents = Math.ceil(cents * 1.02)) {
      expect(centsOf((cents / 100) * 777)).toBe(cents * 777)
      expect(centsOf((cents + 10) / 100 - cents / 100)).toBe(10)
      expect(centsOf((-cents / 100).toPrecision(17))).toBe(-cents)
    }
    expect(centsOf(0.1 + 0.2 - 0.3)).toBe(0)
  })

  it('JSON matches names in any case, prefers the exact one, and converts scalars', () => {
    const serde = serdeOf('JSON', types.BIGINT, types.STRING, types.INTEGER)
    const json = '{"C0":"9007199254740993","c0":1,"c1":{"a":[1]},"other":true}'
    expect(serde.deserialize(Buffer.from(json), context)).toEqual([
      9007199254740993n,
      '{"a":[1]}',
      null,
    ])
  })

  it.each([
    [types.INTEGER, '2147483648'],
    [types.decimalOf(4, 1), '1.25'],
    [types.decimalOf(4, 1), '1000'],
    [types.decimalOf(4, 1), '999.9999999999999'],
    [types.decimalOf(4, 1), '0.3333333333333333'],
    [types.decimalOf(4, 1), '1.000000001'],
    [types.decimalOf(4, 1), '1.00000000000000000001'],
    [types.decimalOf(4, 1), '"0.30000000000000004"'],
    [types.decimalOf(20, 2), '12345678901234.565'],
    [types.TIME, '86400000'],
    [types.arrayOf(types.INTEGER), '{}'],
  ])('JSON rejects a value that %j cannot hold: %s', (type, json) => {
    expect(() =>
      serdeOf('JSON', type).deserialize(Buffer.from(`{"C0":${json}}`), context),
    ).toThrow()
  })
})

describe('the internal encoding', () => {
  it('preserves every type, and reads added columns as NULL', async () => {
    const list = [...scalarTypes, ...containerTypes, types.DOUBLE]
    const row = [...scalars, ...containers, Number.NaN]
    const data = await internalSerde(list).serialize(row, context)
    const read = await internalSerde([...list, types.BIGINT]).deserialize(data, context)
    expect(fingerprint(read)).toBe(fingerprint([...row, null]))
  })
})

it('reads a value whose schema is named by a header', async () => {
  const serde = serdeOf('AVRO', types.INTEGER)
  const data = await serde.serialize([7], context)
  const headers = [{ key: '__value_schema_id', value: data.subarray(0, 5) }]
  expect(await serde.deserialize(data.subarray(5), { ...context, headers })).toEqual([7])
})
