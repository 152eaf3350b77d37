import type { RawConfig } from '@naru/connect-api'
import { type Converter, type DataSchema, Decimal, optional } from '@naru/data'
import { describe, expect, it } from 'vitest'
import { testPlanner } from '../testing/planner.ts'
import { isInvalidData } from './invalid-data.ts'

async function converterOf(
  className: string,
  options: RawConfig = {},
  fetch = globalThis.fetch,
): Promise<Converter> {
  const entries = Object.entries(options).map(([key, value]) => [`value.converter.${key}`, value])
  const base = { name: 'a', 'connector.class': 'TestSource', 'value.converter': className }
  const plan = await testPlanner().plan({ ...base, ...Object.fromEntries(entries) })
  return plan.converters.value.create!({ fetch, anonymousFetch: fetch })
}

it('StringConverter substitutes no characters', async () => {
  const bytes = Buffer.of(0x61, 0xff)
  expect(await (await converterOf('StringConverter')).deserialize('t', bytes)).toMatchObject({
    value: bytes,
  })
  const latin1 = await converterOf('StringConverter', { encoding: 'ISO-8859-1' })
  expect(latin1.serialize('t', { schema: null, value: 'aÿ' })).toEqual(bytes)
  expect(() => latin1.serialize('t', { schema: null, value: '€' })).toThrow('ISO-8859-1')
})

it('JsonConverter keeps schemaless numbers and member names exact', async () => {
  const converter = await converterOf('JsonConverter', { 'schemas.enable': 'false' })
  const bytes = Buffer.from('{"__proto__":[9007199254740993,0.12345678901234567891],"a":null}')
  expect(converter.serialize('t', await converter.deserialize('t', bytes))).toEqual(bytes)
  const value = [NaN, -Infinity, new Decimal('1.5')]
  expect(`${converter.serialize('t', { schema: null, value })}`).toBe('["NaN","-Infinity",1.5]')
})

it.each<[string, RawConfig, number | null]>([
  ['JsonConverter', {}, null],
  ['JsonConverter', { 'replace.null.with.default': 'true' }, 7],
  ['AvroConverter', {}, null],
  ['AvroConverter', { 'replace.null.with.default': 'true' }, 7],
  ['ProtobufConverter', {}, null],
  ['ProtobufConverter', { 'optional.for.nullables': 'false' }, 0],
])('%s with %j turns a null that has a default into %s', async (className, options, n) => {
  const schemas: string[] = []
  const registry = className === 'JsonConverter' ? {} : { 'schema.registry.url': 'http://registry' }
  const converter = await converterOf(className, { ...registry, ...options }, async (_, init) =>
    init?.body ? Response.json({ id: schemas.push(String(init.body)) }) : new Response(schemas[0]),
  )
  const fields = [{ name: 'n', schema: { type: 'int32', optional: true, default: 7 } } as const]
  const data = { schema: { type: 'struct', name: 'Row', fields }, value: { n: null } } as const
  const bytes = await converter.serialize('t', data)
  expect((await converter.deserialize('t', bytes)).value).toEqual({ n })
})

it('JsonConverter reads plain documents with schema.content', async () => {
  const content = '{"type":"struct","fields":[{"field":"id","type":"int64"}]}'
  const converter = await converterOf('JsonConverter', { 'schema.content': content })
  expect(converter.deserialize('t', Buffer.from('{"id":1}'))).toMatchObject({
    schema: { type: 'struct' },
    value: { id: 1n },
  })
  await expect(converterOf('JsonConverter', { 'schema.content': '{}' })).rejects.toThrow(
    'value.converter.schema.content is invalid',
  )
})

it('BinaryDataConverter passes bytes through, and delegates the rest', async () => {
  const converter = await converterOf('io.debezium.converters.BinaryDataConverter', {
    'delegate.converter.type': 'org.apache.kafka.connect.json.JsonConverter',
    'delegate.converter.type.schemas.enable': 'false',
  })
  const written = [Buffer.from('raw'), { ts_ms: 1 }].map((value) =>
    String(converter.serialize('t', { schema: null, value })),
  )
  expect(written).toEqual(['raw', '{"ts_ms":1}'])
})

describe('CloudEventsConverter', () => {
  const struct = (name: string, fields: Record<string, DataSchema>): DataSchema => ({
    type: 'struct',
    name,
    fields: Object.entries(fields).map(([field, schema]) => ({ name: field, schema })),
  })
  const [text, long] = [{ type: 'string' }, { type: 'int64' }] as const
  const row = optional(
    struct('db.t.Value', { id: long, note: { ...optional(text), default: 'x' } }),
  )
  const change = {
    schema: struct('db.t.Envelope', {
      before: row,
      after: row,
      source: struct('Source', { connector: text, name: text, ts_ms: long, file: text, pos: long }),
      transaction: optional(struct('Block', { total_order: long })),
      op: text,
    }),
    value: {
      before: null,
      after: { id: 1n, note: null },
      source: { connector: 'mysql', name: 'db', ts_ms: 1000n, file: 'bin.1', pos: 4n },
      transaction: null,
      op: 'c',
    },
  }

  it('writes a change event as JSON', async () => {
    const converter = await converterOf('CloudEventsConverter', { 'json.schemas.enable': 'false' })
    expect(JSON.parse(`${await converter.serialize('t', change)}`)).toEqual({
      id: 'name:db;file:bin.1;pos:4',
      source: '/debezium/mysql/db',
      specversion: '1.0',
      type: 'io.debezium.connector.mysql.DataChangeEvent',
      time: '1970-01-01T00:00:01.000Z',
      datacontenttype: 'application/json',
      iodebeziumop: 'c',
      iodebeziumconnector: 'mysql',
      iodebeziumname: 'db',
      iodebeziumtsms: '1000',
      iodebeziumfile: 'bin.1',
      iodebeziumpos: '4',
      iodebeziumtxtotalorder: null,
      data: { before: null, after: { id: 1, note: null } },
    })
  })

  it('registers the schemas of an Avro event and its data under different subjects', async () => {
    const subjects: string[] = []
    const schemas: string[] = []
    const options = {
      'serializer.type': 'avro',
      'data.serializer.type': 'avro',
      'avro.schema.registry.url': 'http://registry',
    }
    const converter = await converterOf('CloudEventsConverter', options, async (url, init) => {
      const [, , name = '', id] = new URL(String(url)).pathname.split('/')
      if (!init?.body) return new Response(schemas[Number(id) - 1])
      subjects.push(name)
      return Response.json({ id: schemas.push(String(init.body)) })
    })
    const bytes = await converter.serialize('t', change)
    expect(subjects).toEqual(['t-db.t.Data', 't-db.t.CloudEvents.Envelope'])
    expect(bytes?.includes('http://registry/schemas/ids/1')).toBe(true)
  })
})

describe('a converter that reads', () => {
  const read = async (schema: object, payload: Buffer, options: RawConfig = {}) => {
    const config = { 'schema.registry.url': 'http://registry', ...options }
    const converter = await converterOf('AvroConverter', config, async () => Response.json(schema))
    return converter.deserialize('t', Buffer.concat([Buffer.of(0, 0, 0, 0, 1), payload]))
  }
  const proto = (field: string) => ({
    schemaType: 'PROTOBUF',
    schema: `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { ${field} = 1; }`,
  })

  it('loses no undeclared property, unless told to', async () => {
    const properties = { id: { type: 'number' } }
    const schema = { schemaType: 'JSON', schema: JSON.stringify({ type: 'object', properties }) }
    const extra = Buffer.from('{"id":1,"note":"a"}')
    const ignore = { 'undeclared.properties': 'ignore' }
    await expect(read(schema, extra)).rejects.toThrow('$.note: the schema does not declare')
    expect((await read(schema, extra, ignore)).value).toEqual({ id: 1 })
    expect((await read(schema, Buffer.from('{"id":1,"note":null}'))).value).toEqual({ id: 1 })
    await expect(read(schema, Buffer.from('{"id":9007199254740993}'))).rejects.toThrow('a double')
    const content = {
      'schema.content': '{"type":"struct","fields":[{"field":"id","type":"int8"}]}',
    }
    const json = await converterOf('JsonConverter', content)
    expect(() => json.deserialize('t', extra)).toThrow('$.note: the schema does not declare')
  })

  it('makes no uint64 negative', async () => {
    const [schema, largest] = [proto('uint64 n'), Buffer.from('0008ffffffffffffffffff01', 'hex')]
    expect((await read(schema, Buffer.from('000807', 'hex'))).value).toEqual({ n: 7n })
    await expect(read(schema, largest)).rejects.toThrow('a uint64 below 2^63')
    const precise = await read(schema, largest, { 'uint64.handling.mode': 'precise' })
    expect(precise.value).toEqual({ n: new Decimal('18446744073709551615') })
  })

  it('keeps microseconds, also through JSON', async () => {
    // One second and 2,000 nanoseconds.
    const data = await read(
      proto('google.protobuf.Timestamp at'),
      Buffer.from('000a05080110d00f', 'hex'),
    )
    const json = await converterOf('JsonConverter')
    const bytes = await json.serialize('t', data)
    expect(`${bytes}`).toContain('{"at":1000.002}')
    const { schema, value } = await json.deserialize('t', bytes)
    expect(`${(value as { at: unknown }).at}`).toBe('1970-01-01T00:00:01.000002Z')
    expect(() => json.serialize('t', { schema, value })).toThrow('in whole milliseconds')
  })

  it('fails the task at a read rule, so that no dead letter shows the record', async () => {
    const ruleSet = { domainRules: [{ name: 'mask', type: 'CEL_FIELD', mode: 'READ' }] }
    const [schema, payload] = [{ schema: '"int"', ruleSet }, Buffer.of(2)]
    const error = await read(schema, payload).catch((failure) => failure)
    expect(error.message).toContain('has read rules')
    expect(isInvalidData(error)).toBe(false)
    const skipping = { 'rule.executors._default_.disabled': 'true' }
    expect((await read(schema, payload, skipping)).value).toBe(1)
  })
})
