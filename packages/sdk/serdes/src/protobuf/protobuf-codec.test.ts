import { formatSchema, parseSchema } from '@naru/schemas'
import { describe, expect, it } from 'vitest'
import { compileSchema } from '../compile.ts'
import { Decimal, Temporal } from '../index.ts'
import { RecordCodec } from '../record-codec.ts'
import { codecOf, framed } from '../testing/codecs.ts'
import './protobuf-codec.ts'

const file = (fields: string) => `
  syntax = "proto3";
  package shop;
  import "google/protobuf/any.proto";
  import "google/protobuf/timestamp.proto";
  import "google/protobuf/duration.proto";
  import "google/protobuf/wrappers.proto";
  import "google/protobuf/struct.proto";
  import "google/type/date.proto";
  import "google/type/timeofday.proto";
  import "confluent/type/decimal.proto";
  enum Color { RED = 0; BLUE = 1; }
  message M { ${fields} }
  message Outer { enum E { X = 0; } message A {} message B { int32 n = 1; } }`
const proto = (fields: string) => codecOf('PROTOBUF', file(fields))

describe('Protobuf values', () => {
  it.each(['7.038531e-26', '"7.038531e-26"'])(
    'reads the JSON float %s through a double, like Java',
    async (text) => {
      const codec = await proto('float v = 1;')
      expect(codec.fromJson(`{"v":${text}}`)).toEqual(codec.encode({ v: 7.0385313e-26 }))
    },
  )

  it.each([
    ['int64', -(2n ** 63n), '"-9223372036854775808"'],
    ['repeated fixed64', [2n ** 64n - 1n], '["18446744073709551615"]'],
    ['repeated sint64', [-1n, 2n ** 40n], '["-1","1099511627776"]'],
    ['map<int64, bool>', { '-9007199254740993': true }, '{"-9007199254740993":true}'],
    ['map<string, int32>', { ['__proto__']: 1 }, '{"__proto__":1}'],
    ['bytes', Buffer.from([255]), '"/w=="'],
    ['Color', 'BLUE', '"BLUE"'],
    ['Color', 7, '7'],
    ['optional int32', 0, '0'],
    ['google.protobuf.Int64Value', 0n, '"0"'],
    ['google.protobuf.Timestamp', new Temporal.Instant(-1n), '"1969-12-31T23:59:59.999999999Z"'],
    ['google.protobuf.Duration', Temporal.Duration.from('-PT1.5S'), '"-1.500s"'],
    ['google.protobuf.Struct', { a: [0, null, { b: 'c' }] }, '{"a":[0,null,{"b":"c"}]}'],
    ['google.type.Date', { year: 2025, month: 2, day: 30 }, '{"year":2025,"month":2,"day":30}'],
    ['float', Math.fround(0.1), '0.1'],
    ['double', -0, '-0.0'],
    [
      'google.protobuf.Any',
      { type_url: 'x/shop.Outer.B', value: Buffer.of() },
      '{"@type":"x/shop.Outer.B","n":0}',
    ],
    [
      'google.protobuf.Any',
      { type_url: 'x/Foreign', value: Buffer.of(8, 1) },
      '{"@type":"x/Foreign","@value":"CAE="}',
    ],
    ['google.type.Date', new Temporal.PlainDate(2024, 2, 29), '{"year":2024,"month":2,"day":29}'],
    [
      'google.type.TimeOfDay',
      new Temporal.PlainTime(1, 2),
      '{"hours":1,"minutes":2,"seconds":0,"nanos":0}',
    ],
    ['confluent.type.Decimal', new Decimal('-0.05'), '{"value":"+w==","precision":1,"scale":2}'],
  ])('%s has an exact encoding', async (type, value, json) => {
    const codec = await proto(`${type} my_field = 1;`)
    const data = codec.encode({ my_field: value })
    const shown = value instanceof Decimal ? `{"myField":${value}}` : codec.toJson(data)
    expect(codec.render(data, 'number')).toBe(shown)
    expect(codec.decode(data)).toEqual({ my_field: value })
    expect(codec.toJson(data)).toBe(`{"myField":${json}}`)
    expect(codec.fromJson(codec.toJson(data))).toEqual(data)
  })

  it('reads an unquoted int64 from JSON exactly', async () => {
    const codec = await proto('int64 n = 1;')
    expect(codec.decode(codec.fromJson('{"n":9007199254740993}'))).toEqual({ n: 2n ** 53n + 1n })
  })

  it('prints the zero values of fields without presence, at any depth', async () => {
    const codec = await proto(`enum E { NEW = 0; } message Item { bool is_paid = 1; }
      int64 n = 1; E e = 2; repeated Item items = 3; map<string, Item> by_id = 4; Item absent = 5;
      optional int32 unset = 6; oneof choice { string text = 7; } repeated bytes empty = 8;`)
    const json = codec.toJson(codec.fromJson('{"items":[{}],"byId":{"a":{}}}'))
    expect(json).toBe(
      '{"n":"0","e":"NEW","items":[{"isPaid":false}],"byId":{"a":{"isPaid":false}},"empty":[]}',
    )
  })

  it('prints the defaults of proto2, and its groups and extensions', async () => {
    const codec = await codecOf(
      'PROTOBUF',
      `package a; message M { optional int32 a_b = 1 [default = 7]; optional string aB = 2;
        repeated group G = 3 { optional bool c = 1; } extensions 9; }
      extend M { optional sint32 x = 9; }`,
    )
    const data = codec.fromJson('{"g":[{"c":true}],"[a.x]":-1}')
    expect(data).toEqual(framed('001b08011c4801'))
    expect(codec.toJson(data)).toBe('{"a_b":7,"aB":"","g":[{"c":true}],"[a.x]":-1}')
    expect(codec.decode(data)).toEqual({ a_b: null, aB: null, g: [{ c: true }], '.a.x': -1 })
  })

  it('resolves names by scope, in references that are descriptors', async () => {
    const library = parseSchema({
      schemaType: 'PROTOBUF',
      schema: 'message T { optional bool b = 1; }',
    })
    const references = [{ name: 't.proto', schema: formatSchema(library, 'serialized') }]
    const schema = `syntax = "proto3"; import "t.proto";
      message M { T t = 1; message Inner { message T { string s = 1; } } }`
    const codec = await codecOf('PROTOBUF', schema, { references })
    expect(codec.encode({ t: { b: true } })).toEqual(framed('000a020801'))
  })

  it('treats a different message with a well-known name as an ordinary one', async () => {
    const schema = 'syntax = "proto3"; package google.type; message Date { string text = 1; }'
    const codec = await codecOf('PROTOBUF', schema)
    expect(codec.decode(codec.encode({ text: 'today' }))).toEqual({ text: 'today' })
  })

  it('merges repeated messages, and keeps the last member of a oneof', async () => {
    const codec = await proto(
      'M m = 1; oneof o { int32 a = 2; int32 b = 3; } repeated int32 c = 4;',
    )
    const data = framed('000a04100120010a051802220102')
    expect(codec.decode(data)).toMatchObject({ m: { a: null, b: 2, c: [1, 2] } })
  })

  it('writes no deeper than readers accept', async () => {
    const codec = await proto('repeated M m = 1;')
    const nested = (depth: number) => `${'{"m":['.repeat(depth)}${']}'.repeat(depth)}`
    expect(codec.toJson(codec.fromJson(nested(100)))).toBe(nested(100))
    expect(() => codec.fromJson(nested(101))).toThrow('levels deep')
  })

  it('decodes absent fields as zero, or as null if they track presence', async () => {
    const codec = await proto(
      'int64 a = 1; bytes b = 2; Color c = 3; M d = 4; optional bool e = 5;',
    )
    expect(codec.decode(framed('00'))).toEqual({
      a: 0n,
      b: Buffer.of(),
      c: 'RED',
      d: null,
      e: null,
    })
  })

  it('reads explicit map entries as a map', async () => {
    const codec = await proto(`repeated .shop.M.TagsEntry tags = 1;
      message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }`)
    expect(codec.decode(framed('000a050a01611001'))).toEqual({ tags: { a: 1 } })
  })

  it('decodes an empty map entry as zeros', async () => {
    const codec = await proto('map<int64, int64> counts = 1;')
    expect(codec.decode(framed('000a00'))).toEqual({ counts: { 0: 0n } })
  })

  it('identifies the message by its indexes', async () => {
    const first = await proto('')
    const nested = await codecOf('PROTOBUF', file(''), { messageName: 'shop.Outer.B' })
    expect(first.encode({})).toEqual(framed('00'))
    expect(nested.encode({ n: 1 })).toEqual(framed('0402020801'))
    expect(first.decode(framed('0402020801'))).toEqual({ n: 1 })
    const imported = codecOf('PROTOBUF', file(''), { messageName: 'google.type.Date' })
    await expect(imported).rejects.toThrow('declares no message google.type.Date')
  })

  it('reads a payload without indexes as the first message', async () => {
    const codec = await proto('int32 n = 1;')
    expect(codec.decode(framed('0802'))).toEqual({ n: 2 })
    expect(codec.decode(framed(''))).toEqual({ n: 0 })
  })

  it('fails instead of truncating an integer for a reader schema', async () => {
    const schemaOf = (type: string) =>
      compileSchema({
        schemaType: 'PROTOBUF',
        schema: `syntax = "proto3"; message M { repeated ${type} a = 1; M next = 2; }`,
      })
    const [codec, reader] = [new RecordCodec(1, await schemaOf('int64')), await schemaOf('int32')]
    expect(codec.decode(codec.encode({ a: [-1n] }), reader)).toMatchObject({ a: [-1] })
    const data = codec.encode({ next: { a: [1n, 2n ** 32n] } })
    expect(() => codec.decode(data, reader)).toThrow('fits the field a')
  })

  it('reads by field number with a reader schema', async () => {
    const codec = await proto('int32 a = 1; int32 b = 2;')
    const reader = await compileSchema({ schemaType: 'PROTOBUF', schema: file('int64 c = 2;') })
    expect(codec.decode(codec.encode({ a: 1, b: 2 }), reader)).toEqual({ c: 2n })
  })

  it.each([
    [{ a: -1 }, '.a: expected a uint32, got -1'],
    [{ b: 'toString' }, '.b: expected a value of enum Color'],
    [{ a: 1, b: 'RED' }, ': expected at most one field of oneof choice'],
    [{ typo: 1 }, '.typo: M has no such field'],
  ])('reports the path of %j', async (item, message) => {
    const codec = await proto('repeated M list = 1; oneof choice { uint32 a = 2; Color b = 3; }')
    expect(() => codec.encode({ list: [item] })).toThrow(`$.list[0]${message}`)
  })

  it('skips the unknown values of a closed enum, so that the result can be written', async () => {
    const codec = await codecOf(
      'PROTOBUF',
      `enum E { A = 1; B = 2; }
      message M { optional E e = 1; repeated E r = 2; map<int32, E> m = 3;
        oneof o { int32 n = 4; E x = 5; } }`,
    )
    const fields = ['0807', '1007', '12020702', '1a0408011007', '1a0408021002', '2001', '2807']
    const value = codec.decode(framed(`00${fields.join('')}`))
    expect(value).toEqual({ e: null, r: ['B'], m: { 2: 'B' }, n: 1, x: null })
    expect(codec.decode(codec.encode(value))).toEqual(value)
  })

  it('recognizes a copy of a well-known type whose fields are in another order', async () => {
    const schema = `syntax = "proto3"; package google.protobuf;
      message Timestamp { int32 nanos = 2; int64 seconds = 1; }
      message Any { bytes value = 2; string type_url = 1; }`
    const codec = await codecOf(
      'PROTOBUF',
      'syntax = "proto3"; import "copy.proto"; message M { google.protobuf.Any a = 1; }',
      { references: [{ name: 'copy.proto', schema }] },
    )
    const json = '{"a":{"@type":"x/google.protobuf.Timestamp","value":"1970-01-01T00:00:01Z"}}'
    expect(codec.toJson(codec.fromJson(json))).toBe(json)
  })

  it('enforces required fields', async () => {
    const codec = await codecOf(
      'PROTOBUF',
      'syntax = "proto2"; message M { required int32 n = 1; }',
    )
    expect(() => codec.encode({})).toThrow('$.n')
    expect(() => codec.fromJson('{}')).toThrow('$.n')
  })
})

describe('hostile Protobuf', () => {
  it.each([
    ['a huge index count', 'feffffff0f0000', 'invalid wire type'],
    ['an unknown index', '0204', 'no message at index 2'],
    ['a negative index count', '01', 'must be >= 0'],
    ['a huge length', '000affffffff07', 'out of range'],
    ['deep nesting', `00${'0b'.repeat(1000)}`, 'max depth'],
    ['many empty wide messages', `00${'0a00'.repeat(1000)}`, 'expands to more than'],
  ])('rejects %s', async (_, hex, message) => {
    const fields = Array.from({ length: 300 }, (_, index) => `repeated M f${index} = ${index + 1};`)
    const codec = await proto(fields.join(''))
    expect(() => codec.decode(framed(hex))).toThrow(message)
    expect(() => codec.toJson(framed(hex))).toThrow(message)
  })

  it('treats names and options as data', async () => {
    await expect(proto('int32 a"];throw 1;// = 1;')).rejects.toThrow('Invalid PROTOBUF')
    const codec = await proto('option (a).__proto__.polluted = 1; int32 constructor = 1;')
    expect(codec.toJson(codec.encode({ constructor: 1 }))).toBe('{"constructor":1}')
    expect({}).not.toHaveProperty('polluted')
  })
})

describe('message indexes next to a group', () => {
  const schema = `
    message M { optional group G = 1 { optional int32 g = 2; } message K { optional int32 k = 2; } }
    message N { optional group G = 1 { optional int32 g = 2; } extensions 9; }
    message O { message K { optional int32 k = 2; } }`

  it.each(['M.G', 'M.K'])('are not written for %s', async (messageName) => {
    await expect(codecOf('PROTOBUF', schema, { messageName })).rejects.toThrow('are ambiguous')
  })

  it('are read only if all serializers agree on them', async () => {
    const codec = await codecOf('PROTOBUF', schema)
    // M.K is [0, 1] in a descriptor, and [0, 0] for a parser that skips groups.
    for (const indexes of ['040002', '040000'])
      expect(() => codec.decode(framed(`${indexes}1007`))).toThrow('position of the group M.G')
    expect(codec.decode(framed('000b10070c'))).toEqual({ g: { g: 7 } })
    expect(codec.decode(framed('0402001007'))).toEqual({ g: 7 })
    expect(codec.decode(framed('0404001007'))).toEqual({ k: 7 })
  })

  it('are read only for the first message if an extension has a top-level group', async () => {
    const codec = await codecOf('PROTOBUF', `${schema} extend N { optional group X = 9 {} }`)
    expect(codec.decode(framed('00'))).toEqual({ g: null })
    expect(() => codec.decode(framed('0202'))).toThrow('position of the group X')
  })
})
