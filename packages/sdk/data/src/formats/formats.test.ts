import type { SchemaType } from '@naru/serdes'
import { describe, expect, it } from 'vitest'
import {
  compileDataCodec,
  type DataCodec,
  type DataCodecOptions,
  Decimal,
  optional,
  Temporal,
  toFormatSchema,
  type Value,
  validateValue,
} from '../index.ts'
import { allTypes, allValues, comparable, struct } from '../testing/samples.ts'

const compile = (schemaType: SchemaType, schema: unknown, options?: DataCodecOptions) =>
  compileDataCodec(
    { schemaType, schema: schemaType === 'PROTOBUF' ? `${schema}` : JSON.stringify(schema) },
    options,
  )
const record = (name: string, fields: Record<string, unknown>) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
})
const proto = (text: string, options?: DataCodecOptions) =>
  compile('PROTOBUF', `syntax = "proto3"; ${text}`, options)

/** Checks the codec, and the one whose schema is generated from its `DataSchema`. */
async function expectRoundTrip(type: SchemaType, codec: DataCodec, value: Value, options = {}) {
  validateValue(codec.schema, value)
  const regenerated = await compileDataCodec(toFormatSchema(type, codec.schema, options), options)
  for (const { encode, decode } of [codec, regenerated]) {
    expect(comparable(decode(encode(value)))).toEqual(comparable(value))
  }
}

describe('formats', { timeout: 60_000 }, () => {
  it.each(['AVRO', 'JSON', 'PROTOBUF'] as const)('%s preserves every type', async (type) => {
    const codec = await compileDataCodec(toFormatSchema(type, allTypes))
    await expectRoundTrip(type, codec, allValues)
    const { fields } = codec.schema as typeof allTypes
    if (type !== 'PROTOBUF') expect(codec.schema).toEqual(allTypes)
    expect(fields.map(({ schema }) => schema.type)).toEqual(
      allTypes.fields.map((f) => f.schema.type),
    )
    expect(fields[9]?.schema).toMatchObject({ scale: 2, precision: 30 })
  })

  it.each([
    ['AVRO', record('Node', { next: ['null', 'Node'] })],
    ['JSON', { type: 'object', properties: { next: { $ref: '#' } } }],
    ['PROTOBUF', 'syntax = "proto3"; message Node { Node next = 1; }'],
    [
      'PROTOBUF',
      'syntax = "proto3"; message M { repeated AEntry a = 1; } message AEntry { string key = 1; repeated AEntry value = 2; }',
    ],
  ] as const)('%s rejects recursive schema %#', async (type, schema) => {
    await expect(compile(type, schema)).rejects.toThrow('Recursive types are not supported')
  })

  it('rejects a schema that expands exponentially', async () => {
    let schema: object = record('T0', {})
    for (let n = 1; n < 30; n++) schema = record(`T${n}`, { a: schema, b: `T${n - 1}` })
    await expect(compile('AVRO', schema)).rejects.toThrow('at most 50000 types')
  })
})

describe('Avro', { timeout: 60_000 }, () => {
  it('keeps the parameters of each field that has the same record type', async () => {
    const point = { ...struct({ x: { type: 'int32' } }), name: 'Point' }
    const initially = (value: string) => ({ ...point, parameters: { 'naru.initial.value': value } })
    const schema = struct({ a: initially('unknown'), b: point, c: optional(initially('null')) })
    const codec = await compileDataCodec(toFormatSchema('AVRO', schema))
    expect((codec.schema as typeof schema).fields).toEqual(schema.fields)
  })

  it("has the annotations of Confluent's converter", () => {
    const schema = struct({
      a: { type: 'int16', optional: true, default: 1 },
      b: { type: 'decimal', scale: 1, optional: true },
    })
    const decimal = {
      type: 'bytes',
      scale: 1,
      precision: 64,
      'connect.version': 1,
      'connect.parameters': { scale: '1' },
      'connect.name': 'org.apache.kafka.connect.data.Decimal',
      logicalType: 'decimal',
    }
    const short = { type: 'int', 'connect.default': 1, 'connect.type': 'int16' }
    expect(JSON.parse(toFormatSchema('AVRO', schema).schema)).toEqual({
      type: 'record',
      name: 'ConnectDefault',
      namespace: 'io.confluent.connect.avro',
      fields: [
        { name: 'a', type: [short, 'null'], default: 1 },
        { name: 'b', type: ['null', decimal], default: null },
      ],
    })
  })

  it('preserves defaults', async () => {
    const schema = struct({
      price: { type: 'decimal', scale: 2, default: new Decimal('-1.5') },
      day: { type: 'date', optional: true, default: new Temporal.PlainDate(2000, 1, 1) },
      ids: { type: 'array', items: { type: 'int64' }, default: [2n ** 62n + 1n] },
    })
    const codec = await compileDataCodec(toFormatSchema('AVRO', schema))
    expect(comparable(codec.schema)).toEqual(comparable(schema))
  })

  it('maps unions to structs, and keeps microseconds', async () => {
    const codec = await compile(
      'AVRO',
      record('R', {
        simple: ['null', 'string', 'long'],
        records: [record('x.A', { n: 'int' }), record('x.B', {})],
        color: { type: 'enum', name: 'Color', symbols: ['RED'] },
        hash: { type: 'fixed', name: 'Hash', size: 1 },
        at: { type: 'long', logicalType: 'timestamp-micros' },
      }),
    )
    await expectRoundTrip('AVRO', codec, {
      simple: { string: null, long: 1n },
      records: { A: null, B: {} },
      color: 'RED',
      hash: Buffer.from('a'),
      at: 1_700_000_000_000_001n,
    })
    const { schema } = toFormatSchema('AVRO', codec.schema, { enhancedSchemaSupport: true })
    expect(schema).toContain('"symbols":["RED"]')
  })
})

describe('JSON Schema', { timeout: 60_000 }, () => {
  it('maps references, alternatives and untyped values', async () => {
    const object = (properties: object) => ({ type: 'object', properties })
    const codec = await compile('JSON', {
      definitions: { base: { ...object({ id: { type: 'integer' } }), required: ['id'] } },
      allOf: [{ $ref: '#/definitions/base' }],
      properties: {
        at: { type: 'string', format: 'date-time' },
        absent: { type: 'string' },
        any: {},
        pet: {
          anyOf: [object({ bark: { type: 'boolean' } }), object({ lives: { type: 'number' } })],
        },
      },
    })
    const json = '{"id":1,"at":"2024-01-01T00:00:00+01:00","any":[1],"pet":{"lives":9}}'
    const member = 'io.confluent.connect.json.OneOf.field'
    const value = codec.decode(Buffer.from(json))
    expect(value).toEqual({
      id: 1n,
      at: '2024-01-01T00:00:00+01:00',
      absent: null,
      any: '[1]',
      pet: { [`${member}.0`]: null, [`${member}.1`]: { lives: 9 } },
    })
    expect(`${codec.encode(value)}`).toBe(json)
    expect(() => codec.decode(Buffer.from('{}'))).toThrow('$.id: expected int64')
  })
})

describe('Protobuf', { timeout: 60_000 }, () => {
  it('maps oneofs, enums, maps and unsigned integers', async () => {
    const codec = await proto(`import "google/protobuf/duration.proto";
      message M { enum Color { RED = 0; BLUE = 5; }
        Color color = 7; oneof choice { string a = 2; uint32 b = 3; } map<sint64, bool> flags = 4;
        uint64 big = 5; google.protobuf.Duration span = 6; optional int32 n = 8; }`)
    const value = {
      choice_0: { a: null, b: 4_000_000_000n },
      color: 'BLUE',
      flags: [{ key: -1n, value: true }],
      big: 2n ** 63n - 1n,
      span: { seconds: 1n, nanos: 2 },
      n: null,
    }
    await expectRoundTrip('PROTOBUF', codec, value, { nullables: 'optional' })
    expect(toFormatSchema('PROTOBUF', codec.schema).schema).toContain('Color color = 7;')
  })

  it.each([
    ['zero', 0],
    ['optional', null],
    ['wrapper', null],
  ] as const)('with nullables %s reads null as %s', async (nullables, n) => {
    const schema = struct({ n: optional({ type: 'int32' }) })
    const { encode, decode } = await compileDataCodec(
      toFormatSchema('PROTOBUF', schema, { nullables }),
    )
    expect(decode(encode({ n: null }))).toEqual({ n })
  })

  it('writes bare messages, and reads whichever message a record holds', async () => {
    const file = 'message A { int32 a = 1; } message B { string b = 1; }'
    const bare = await proto(file, { messageName: 'B' })
    expect(bare.encode({ b: 'x' }).toString('hex')).toBe('0a0178')
    expect(bare.decode(Buffer.from('0a0178', 'hex'))).toEqual({ b: 'x' })
    const framed = await proto(file, { schemaId: 1 })
    const data = framed.read(Buffer.from('000000000102020a0178', 'hex'))
    expect(data).toMatchObject({ schema: { name: 'B' }, value: { b: 'x' } })
  })

  it('rejects what Protobuf cannot express', () => {
    const items = { type: 'array', items: { type: 'int32' } } as const
    expect(() => toFormatSchema('PROTOBUF', items)).toThrow('must be a struct')
    const nested = struct({ a: { type: 'array', items } })
    expect(() => toFormatSchema('PROTOBUF', nested)).toThrow('an array of arrays')
  })
})
