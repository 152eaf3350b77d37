import { silentLogger } from '@naru/base'
import { type ConnectRecord, DataError, type RawConfig } from '@naru/connect-api'
import {
  type DataSchema,
  Decimal,
  jsonConverter,
  nullData,
  optional,
  type SchemaAndValue,
  Temporal,
  type Value,
  validateValue,
} from '@naru/data'
import { describe, expect, it } from 'vitest'
import { buildTransforms } from './index.ts'

const int: DataSchema = { type: 'int32' }
const text: DataSchema = { type: 'string' }
const struct = (fields: Record<string, DataSchema>, name?: string): DataSchema => ({
  type: 'struct',
  name,
  fields: Object.entries(fields).map(([field, schema]) => ({ name: field, schema })),
})

const user = {
  schema: struct({
    id: int,
    name: text,
    at: { type: 'int64' },
    home: optional(struct({ zip: text, 'a.b': int })),
  }),
  value: { id: 300, name: '12', at: 86_400_001n, home: { zip: '0150', 'a.b': 1 } },
}

function configOf(type: string, options: RawConfig): RawConfig {
  const entries = Object.entries({ type, ...options }).map(([k, v]) => [`transforms.t.${k}`, v])
  return { transforms: 't', ...Object.fromEntries(entries) }
}

function stepOf(type: string, options: RawConfig = {}, extra: RawConfig = {}) {
  const { steps, problems } = buildTransforms({ ...configOf(type, options), ...extra }, 'sink')
  expect(problems).toEqual([])
  return (value: SchemaAndValue, rest: Partial<ConnectRecord> = {}) => {
    const record = { topic: 'db.users', partition: 2, offset: 5n, key: nullData, value, ...rest }
    const result = steps[0]!.apply(record)
    for (const data of result ? [result.key, result.value] : []) {
      if (data.schema !== null) validateValue(data.schema, data.value)
    }
    return result
  }
}

const json = (data: SchemaAndValue | undefined) =>
  JSON.parse(`${jsonConverter({ schemasEnable: false }).serialize('', data ?? nullData)}`)
const v2 = { 'field.syntax.version': 'V2' }
const plain = json(user)

describe('transformations of values', () => {
  const cases: [string, RawConfig, unknown][] = [
    ['Cast', { spec: 'id:int16,name:float64,at:string' }, { ...plain, name: 12, at: '86400001' }],
    ['Cast', { spec: 'home.zip:int16', ...v2 }, { ...plain, home: { zip: 150, 'a.b': 1 } }],
    ['ExtractField', { field: 'name' }, '12'],
    ['ExtractField', { field: 'home.`a.b`', ...v2 }, 1],
    ['Flatten', { delimiter: '_' }, { ...plain, home: undefined, home_zip: '0150', 'home_a.b': 1 }],
    ['HoistField', { field: 'row' }, { row: plain }],
    [
      'InsertField',
      { 'offset.field': 'o!', 'static.field': 's', 'static.value': 'x' },
      { ...plain, o: 5, s: 'x' },
    ],
    ['MaskField', { fields: 'id,name,other' }, { ...plain, id: 0, name: '' }],
    ['MaskField', { fields: 'id,name', replacement: '7' }, { ...plain, id: 7, name: '7' }],
    ['ReplaceField', { whitelist: 'id,name', renames: 'id:key' }, { key: 300, name: '12' }],
    [
      'TimestampConverter',
      { field: 'at', 'target.type': 'string', format: 'yyyy-MM-dd SSS' },
      { ...plain, at: '1970-01-02 001' },
    ],
    [
      'TimestampConverter',
      { field: 'name', 'target.type': 'unix', format: 'HH', 'unix.precision': 'seconds' },
      { ...plain, name: 43_200 },
    ],
  ]

  it.each(cases)('%s %j treats structs and schemaless objects alike', (name, options, expected) => {
    const apply = stepOf(`org.apache.kafka.connect.transforms.${name}$Value`, options)
    const before = structuredClone(user)
    expect(json(apply(user)?.value)).toEqual(expected)
    expect(json(apply({ ...user, schema: null })?.value)).toEqual(expected)
    expect(json(stepOf(`${name}$Key`, options)(nullData, { key: user })?.key)).toEqual(expected)
    expect(apply(user)?.value.schema).toBe(apply(user)?.value.schema)
    expect(user).toEqual(before)
    if (name !== 'HoistField') expect(apply(nullData)?.value).toBe(nullData)
  })

  it.each<[Value, string, Value]>([
    [-128, 'int8', -128],
    [2n ** 63n - 1n, 'int64', 2n ** 63n - 1n],
    [Number.NaN, 'float32', Number.NaN],
    ['TRUE', 'boolean', true],
    [new Temporal.PlainDate(1970, 1, 3), 'int32', 2],
    [Temporal.Instant.fromEpochMilliseconds(0), 'string', '1970-01-01T00:00:00.000Z'],
  ])('casts %s to %s like Java', (value, spec, expected) => {
    expect(stepOf('Cast$Value', { spec })({ schema: null, value })?.value.value).toBe(expected)
  })

  it.each<[Value, string]>([
    [128, 'int8'],
    [-32_769, 'int16'],
    [2n ** 32n + 1n, 'int32'],
    [2 ** 63, 'int64'],
    [Number.NaN, 'int32'],
    [new Decimal('1e1000000000'), 'int64'],
    [new Decimal('1e400'), 'float64'],
    [1e39, 'float32'],
    ['1e39', 'float32'],
    [Temporal.Instant.fromEpochMilliseconds(2 ** 40), 'int32'],
  ])('does not cast %s to %s, which cannot hold it', (value, spec) => {
    const apply = () => stepOf('Cast$Value', { spec })({ schema: null, value })
    expect(apply).toThrow(DataError)
    expect(apply).toThrow('Cannot cast')
  })

  it('converts a Debezium timestamp by its own unit, and never beyond int64', () => {
    const schema: DataSchema = { type: 'int64', name: 'io.debezium.time.MicroTimestamp' }
    const convert = (value: bigint, unit: string) =>
      stepOf('TimestampConverter$Value', { 'target.type': 'unix', 'unix.precision': unit })({
        schema,
        value,
      })
    expect(convert(7_000_000n, 'seconds')?.value.value).toBe(7n)
    expect(() => convert(10n ** 17n, 'nanoseconds')).toThrow('exceeds the range of int64')
  })

  it('overwrites no field of a schemaless object', () => {
    const data = { schema: null, value: { 'a.b': 1, a: { b: 2 } } }
    expect(() => stepOf('Flatten$Value')(data)).toThrow('Field a.b would exist twice')
    expect(() => stepOf('ReplaceField$Value', { renames: 'a.b:a' })(data)).toThrow('exist twice')
  })

  it('flattens a null struct to optional fields', () => {
    const result = stepOf('Flatten$Value')({ ...user, value: { ...user.value, home: null } })
    expect(result?.value.value).toMatchObject({ 'home.zip': null })
  })

  it.each([
    ['true', 1],
    ['false', null],
  ])('with replace.null.with.default=%s extracts %s', (flag, expected) => {
    const data = {
      schema: struct({ n: { ...int, optional: true, default: 1 } }),
      value: { n: null },
    }
    const apply = stepOf('ExtractField$Value', { field: 'n', 'replace.null.with.default': flag })
    expect(apply(data)?.value.value).toBe(expected)
  })

  it('sets the name and version of a schema', () => {
    const apply = stepOf('SetSchemaMetadata$Value', { 'schema.name': 'U', 'schema.version': '2' })
    expect(apply(user)?.value.schema).toMatchObject({ name: 'U', version: 2 })
  })

  it.each<[string, RawConfig, string]>([
    ['ExtractField$Value', { field: 'nam' }, 'Unknown field nam; the struct has id, name'],
    ['Cast$Value', { spec: 'home:string' }, 'Cannot cast a composite value'],
    ['ReplaceField$Value', { renames: 'id:name' }, 'Field name would exist twice'],
    [
      'TimestampConverter$Value',
      { field: 'name', 'target.type': 'Date', format: 'yyyy' },
      'does not match',
    ],
  ])('%s %j fails with a DataError', (type, options, message) => {
    expect(() => stepOf(type, options)(user)).toThrow(DataError)
    expect(() => stepOf(type, options)(user)).toThrow(message)
  })
})

describe('transformations of records', () => {
  it('builds a key from the value', () => {
    expect(stepOf('ValueToKey', { fields: 'id' })(user)?.key.value).toEqual({ id: 300 })
  })

  it('adds, moves and drops headers', () => {
    const moved = stepOf('HeaderFrom$Value', { fields: 'id', headers: 'h', operation: 'move' })(
      user,
    )
    expect(json(moved?.value)).toEqual({ ...plain, id: undefined })
    const added = stepOf('InsertHeader', { header: 'x', 'value.literal': 'y' })(user, moved!)
    expect(added?.headers).toMatchObject([
      { key: 'h', value: 300 },
      { key: 'x', value: 'y' },
    ])
    expect(stepOf('DropHeaders', { headers: 'h' })(user, added!)?.headers).toHaveLength(1)
  })

  it.each([
    ['(\\w+)\\.(?<table>.*)', `$10-\${table}\\$`, 'db0-users$'],
    ['db', 'partial', 'db.users'],
  ])('routes by the regex %s', (regex, replacement, topic) => {
    expect(stepOf('RegexRouter', { regex, replacement })(user)).toMatchObject({ topic, offset: 5n })
  })

  it('routes by timestamp', () => {
    expect(stepOf('TimestampRouter')(user, { timestamp: 0 })?.topic).toBe('db.users-19700101')
  })

  it.each<[RawConfig, boolean]>([
    [{ type: 'RecordIsTombstone' }, false],
    [{ type: 'HasHeaderKey', name: 'h' }, true],
    [{ type: 'TopicNameMatches', pattern: 'db\\..*' }, true],
    [{ type: 'TopicNameMatches', pattern: 'db' }, false],
  ])('filters by %j', (options, matches) => {
    const entries = Object.entries(options).map(([key, value]) => [`predicates.p.${key}`, value])
    const extra = { predicates: 'p', ...Object.fromEntries(entries) }
    for (const negate of [false, true]) {
      const apply = stepOf('Filter', { predicate: 'p', negate: `${negate}` }, extra)
      expect(apply(user, { headers: [{ ...nullData, key: 'h' }] }) === null).toBe(
        matches !== negate,
      )
    }
  })
})

describe('validation', () => {
  it.each<[string, RawConfig, string]>([
    ['Cast', {}, 'did you mean Cast$Value?'],
    ['Cast$Value', {}, 'Missing required configuration "transforms.t.spec"'],
    ['Cast$Value', { spec: 'a:int' }, 'transforms.t.spec must have the types'],
    ['Flatten$Key', { delimeter: '_' }, 'did you mean transforms.t.delimiter?'],
    ['Filter', { predicate: 'p' }, 'must be listed in predicates'],
    ['RegexRouter', { regex: 'a{1000}'.repeat(40), replacement: 'a' }, 'must expand to at most'],
    ['RegexRouter', { regex: '(', replacement: 'a' }, 'transforms.t.regex is invalid'],
    ['RegexRouter', { regex: 'a', replacement: '$1' }, 'must refer to a group'],
    ['ExtractField$Key', { field: 'a.`b', ...v2 }, 'must be a field path'],
    ['InsertField$Value', { 'offset.field': 'o' }, 'requires a sink connector'],
  ])('rejects %s %j', (type, options, message) => {
    const { problems } = buildTransforms(configOf(type, options), 'source')
    expect(problems.map((problem) => problem.message)).toEqual([expect.stringContaining(message)])
  })
})

function event(row: DataSchema, op: string, value: Value): SchemaAndValue {
  const fields = { before: optional(row), after: optional(row), source: struct({ table: text }) }
  return {
    schema: struct({ ...fields, op: text, ts_ms: { type: 'int64' } }, 'db.t.Envelope'),
    value: {
      before: op === 'd' ? value : null,
      after: op === 'd' ? null : value,
      source: { table: 't' },
      op,
      ts_ms: 9n,
    },
  }
}

describe('ExtractNewRecordState', () => {
  const type = 'io.debezium.transforms.ExtractNewRecordState'
  const change = (op: string) => event(struct({ id: int }), op, { id: 1 })

  it('unwraps rows with metadata, and passes other records', () => {
    const apply = stepOf(type, { 'add.fields': 'op,source.table', 'add.headers': 'table:t' })
    for (const data of [change('u'), { ...change('u'), schema: null }]) {
      expect(apply(data)?.value.value).toEqual({ id: 1, __op: 'u', __source_table: 't' })
      expect(apply(data)?.headers).toMatchObject([{ key: '__t', value: 't' }])
    }
    expect(apply(user)?.value).toBe(user)
  })

  const rewritten = { id: 1, __deleted: 'true' }
  it.each<[RawConfig, Value[]]>([
    [{}, [null]],
    [{ 'delete.tombstone.handling.mode': 'drop' }, []],
    [{ 'delete.tombstone.handling.mode': 'rewrite' }, [rewritten]],
    [{ 'delete.tombstone.handling.mode': 'rewrite-with-tombstone' }, [rewritten, null]],
    [{ 'drop.tombstones': 'false' }, [null]],
    [{ 'delete.handling.mode': 'rewrite' }, [rewritten]],
  ])('with %j turns a delete and its tombstone into %j', (options, values) => {
    const records = [change('d'), nullData].flatMap((data) => stepOf(type, options)(data) ?? [])
    expect(records.map(({ value }) => value.value)).toEqual(values)
  })
})

describe('EventRouter', () => {
  const type = 'io.debezium.transforms.outbox.EventRouter'
  const row = {
    id: 'e1',
    aggregatetype: 'order',
    aggregateid: '7',
    type: 'Paid',
    payload: '{"n":1}',
  }
  const schema = struct(Object.fromEntries(Object.keys(row).map((name) => [name, text])))

  it('routes inserted rows, and drops the rest', () => {
    const apply = stepOf(type)
    expect(apply(event(schema, 'c', row))).toMatchObject({
      topic: 'outbox.event.order',
      key: { value: '7' },
      value: { value: '{"n":1}' },
      timestamp: 9,
      headers: [{ key: 'id', value: 'e1' }],
    })
    for (const op of ['u', 'd']) expect(apply(event(schema, op, row))).toBeNull()
    const strict = stepOf(type, { 'table.op.invalid.behavior': 'fatal' })
    expect(() => strict(event(schema, 'u', row))).toThrow('was updated')
  })

  it('removes the version of the outbox table, and drops rows that are read again', () => {
    const apply = stepOf(type)
    const header = (key: string) => ({ key, schema: text, value: 'v2 2 0 0 public.outbox' })
    const headers = [header('__naru.table'), header('trace')]
    const routed = apply(event(schema, 'c', row), { headers })
    expect(routed?.headers?.map(({ key }) => key)).toEqual(['trace', 'id'])
    const reread = (value: string) =>
      apply(event(schema, 'r', row), { headers: [{ key: '__naru.reread', schema: text, value }] })
    expect(reread('repeat')).toBeNull()
    expect(reread('new')?.headers?.map(({ key }) => key)).toEqual(['id'])
  })

  it('sends a payload that it cannot expand as text, and logs that once for each topic', () => {
    const logged: unknown[] = []
    const logger = { ...silentLogger, warn: (...entry: unknown[]) => void logged.push(entry) }
    const config = configOf(type, { 'table.expand.json.payload': 'true' })
    const [step] = buildTransforms(config, 'source', { logger }).steps
    const mixed = '{"n":6,"mix":[1,"a"]}'
    for (const [aggregatetype, payload] of [
      ['a', mixed],
      ['a', mixed],
      ['b', '{'],
    ] as const) {
      const value = event(schema, 'c', { ...row, aggregatetype, payload })
      expect(step?.apply({ topic: 't', key: nullData, value })?.value.value).toBe(payload)
    }
    const name = 'outbox-payload-not-expanded'
    expect(logged).toEqual([
      [name, { topic: 'outbox.event.a', reason: expect.stringContaining('mixed types') }],
      [name, { topic: 'outbox.event.b', reason: 'it is not JSON' }],
    ])
  })

  it('expands the payload within an envelope', () => {
    const apply = stepOf(type, {
      'table.expand.json.payload': 'true',
      'table.fields.additional.placement': 'type:envelope:kind',
    })
    expect(json(apply(event(schema, 'c', row))?.value)).toEqual({ payload: { n: 1 }, kind: 'Paid' })
  })
})
