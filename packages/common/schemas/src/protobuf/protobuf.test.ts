import protobuf from 'protobufjs'
import { describe, expect, it } from 'vitest'
import {
  checkCompatibility,
  formatSchema,
  type ProtobufSchema,
  parseSchema,
  wellKnownProto,
} from '../index.ts'

function parse(schema: string, imports: Record<string, string> = {}) {
  const references = Object.entries(imports).map(([name, text]) => ({ name, schema: text }))
  return parseSchema({ schemaType: 'PROTOBUF', schema, references }) as ProtobufSchema
}

const descriptorProto = wellKnownProto('google/protobuf/descriptor.proto')!
const fileDescriptor = protobuf.parse(descriptorProto).root.lookupType('FileDescriptorProto')

const order = `syntax = "proto3"; package shop; import "confluent/meta.proto";
  enum State { NEW = 0; LOST = -1; } // comment
  message Order {
    oneof payer { string card = 4; }
    map<string, State> line_states = 0x2;
    optional int64 id = 1 [(confluent.field_meta).tags = 'PII', (confluent.field_meta).doc = "é"];
    reserved 9 to max, 7;
  }`

describe('text', () => {
  it('has a canonical layout', () => {
    expect(parse(order).canonical).toMatchInlineSnapshot(`
      "syntax = "proto3";
      package shop;

      import "confluent/meta.proto";

      message Order {
        reserved 9 to max, 7;

        map<string, State> line_states = 2;
        optional int64 id = 1 [
          (confluent.field_meta).tags = "PII",
          (confluent.field_meta).doc = "é"
        ];

        oneof payer {
          string card = 4;
        }
      }
      enum State {
        NEW = 0;
        LOST = -1;
      }
      "
    `)
  })

  it('is sorted and qualified when normalized', () => {
    expect(parse(order).normalized).toMatchInlineSnapshot(`
      "syntax = "proto3";
      package shop;

      import "confluent/meta.proto";

      message Order {
        reserved 7;
        reserved 9 to max;

        optional int64 id = 1 [(confluent.field_meta) = {
          doc: "é",
          tags: "PII"
        }];
        map<string, .shop.State> line_states = 2;

        oneof payer {
          string card = 4;
        }
      }
      enum State {
        NEW = 0;
        LOST = -1;
      }
      "
    `)
  })

  it('can leave out extensions', () => {
    const parsed = parse(
      'message M { option (x) = 1; extensions 5; } extend M { optional bool b = 5; }',
    )
    expect(formatSchema(parsed, 'ignore_extensions')).toBe('\nmessage M {}\n')
  })

  it.each([
    ['line 1, column 23', 'message M { int32 a = ; }'],
    ['line 1, column 15', 'option (a) = [[1]];'],
    ['must not be empty', ' '],
    ['neither .proto text nor', 'garbage'],
    ['Undefined type X', 'message M { X a = 1; }'],
    ['Unresolved import ../x.proto', 'import "../x.proto";'],
    ['Duplicate field number 1', 'message M { bool a = 1; oneof o { bool b = 1; } }'],
    ['reserved name or number', 'message M { reserved 1 to 3; bool a = 2; }'],
    ['from 1 to 536870911, got 0', 'message M { bool a = 0; }'],
    ['integer, bool or string', 'message M { map<float, M> a = 1; }'],
    ['must be 0 in proto3', 'syntax = "proto3"; enum E { A = 1; }'],
    ['default of type uint32', 'message M { optional uint32 a = 1 [default = -1]; }'],
    ['java_package must be of type string', 'option java_package = 1;'],
  ])('is rejected with: %s', (message, schema) => {
    expect(() => parse(schema)).toThrow(message)
  })

  it('is rejected if its imports are cyclic', () => {
    expect(() => parse('import "a";', { a: 'import "b";', b: 'import "a";' })).toThrow(
      'a is cyclic',
    )
  })

  it.each([
    [
      'google/protobuf',
      'any api descriptor duration empty field_mask source_context struct timestamp type wrappers',
    ],
    ['google/type', 'calendar_period color date datetime dayofweek decimal expr fraction interval'],
    [
      'google/type',
      'latlng localized_text money month phone_number postal_address quaternion timeofday',
    ],
    ['confluent', 'meta type/decimal type/variant'],
  ])('is built in for %s: %s', (directory, names) => {
    for (const name of names.split(' ')) {
      expect(parse(wellKnownProto(`${directory}/${name}.proto`)!).name).toContain(
        directory.replace('/', '.'),
      )
    }
  })
})

describe('descriptors', () => {
  it.each(
    Object.entries({
      'maps, oneofs and options': order,
      'nested enums': wellKnownProto('google/protobuf/type.proto')!,
      editions:
        'edition = "2023"; message M { reserved b; bool a = 1 [features.field_presence = IMPLICIT]; }',
      services:
        'message M {} service S { rpc R (stream M) returns (M) { option deprecated = true; } }',
      'groups and defaults': String.raw`message M { repeated group G = 1 {
      optional uint64 a = 2 [default = 18446744073709551615];
      optional bytes b = 3 [default = "\xff\0\"", json_name = "B"];
      optional double c = 4 [default = -inf]; } }`,
      'custom options': `import public "google/protobuf/descriptor.proto";
      extend google.protobuf.FileOptions { repeated sint64 n = 5000; optional float f = 5001; }
      option (n) = -9223372036854775807; option (n) = 010; option (f) = 0.1;`,
    }),
  )('preserve %s', (_, schema) => {
    const original = parse(schema)
    const decoded = parse(original.serialized)
    expect(decoded.normalized).toBe(original.normalized)
    expect(checkCompatibility({ level: 'FULL' }, decoded, [original])).toEqual([])
  })

  it('can be decoded by protobufjs', () => {
    const [message] = fileDescriptor
      .decode(Buffer.from(parse(order).serialized, 'base64'))
      .toJSON()['messageType']
    expect(message).toMatchObject({
      field: [
        {
          jsonName: 'lineStates',
          label: 'LABEL_REPEATED',
          typeName: '.shop.Order.LineStatesEntry',
        },
        { type: 'TYPE_INT64', proto3Optional: true, oneofIndex: 1 },
        { number: 4, oneofIndex: 0 },
      ],
      oneofDecl: [{ name: 'payer' }, { name: '_id' }],
      reservedRange: [
        { start: 9, end: 2 ** 29 },
        { start: 7, end: 8 },
      ],
    })
  })

  it('cannot inject text through names', () => {
    const bytes = fileDescriptor.encode({ messageType: [{ name: 'A {} message B' }] }).finish()
    expect(() => parse(Buffer.from(bytes).toString('base64'))).toThrow('invalid name')
  })
})

describe('compatibility', () => {
  const problems = (writer: ProtobufSchema, reader: ProtobufSchema) =>
    checkCompatibility({ level: 'BACKWARD' }, reader, [writer])
      .map(({ kind, path }) => `${kind} ${path}`)
      .join()

  it.each([
    ['bool a = 1;', 'E b = 1; enum E { X = 0; }', ''],
    ['oneof o { bool a = 1; bool b = 2; }', '', ''],
    ['int32 a = 1;', 'sint32 a = 1;', 'FIELD_SCALAR_KIND_CHANGED #/M/1'],
    ['map<bool, M> a = 1;', 'map<bool, bytes> a = 1;', 'FIELD_KIND_CHANGED #/M/1'],
    ['M a = 1;', 'N a = 1; message N {}', 'FIELD_NAMED_TYPE_CHANGED #/M/1'],
    ['optional bool a = 1;', 'repeated bool a = 1;', 'FIELD_NUMERIC_LABEL_CHANGED #/M/1'],
    ['', 'required bool a = 1;', 'REQUIRED_FIELD_ADDED #/M/1'],
    ['message N {}', '', 'MESSAGE_REMOVED #/M/N'],
    ['M a = 1; M b = 2;', 'oneof o { M a = 1; M b = 2; }', 'MULTIPLE_FIELDS_MOVED_TO_ONEOF #/M/o'],
    ['oneof o { M a = 1; M b = 2; }', 'oneof p { M a = 1; }', 'ONEOF_FIELD_REMOVED #/M/o/2'],
  ])('compares { %s } with { %s }', (writer, reader, expected) => {
    expect(problems(parse(`message M { ${writer} }`), parse(`message M { ${reader} }`))).toBe(
      expected,
    )
  })

  it('rejects a change of package', () => {
    expect(problems(parse('package a; message M {}'), parse('message M {}'))).toBe(
      'PACKAGE_CHANGED #/',
    )
  })

  it('follows recursive types into imports', () => {
    const version = (type: string) =>
      parse('import "n"; message M { N n = 1; }', { n: `message N { N n = 1; ${type} a = 2; }` })
    expect(problems(version('int32'), version('int64'))).toBe('')
    expect(problems(version('int32'), version('float'))).toBe(
      'FIELD_SCALAR_KIND_CHANGED #/N/2,FIELD_NAMED_TYPE_CHANGED #/M/1',
    )
  })
})
