import { gzipSync } from 'node:zlib'
import type { ConnectRecord, RawConfig } from '@naru/connect-api'
import {
  type DataSchema,
  Decimal,
  nullData,
  optional,
  Temporal,
  type Value,
  validateValue,
} from '@naru/data'
import { describe, expect, it } from 'vitest'
import { buildTransforms } from './index.ts'

function build(type: string, options: RawConfig) {
  const entries = Object.entries({ type, ...options }).map(([k, v]) => [`transforms.t.${k}`, v])
  return buildTransforms({ transforms: 't', ...Object.fromEntries(entries) }, 'sink')
}

function apply(type: string, options: RawConfig, record: Partial<ConnectRecord>) {
  const { steps, problems } = build(type, options)
  expect(problems).toEqual([])
  const result = steps[0]!.apply({ topic: 'db.shard_1', key: nullData, value: nullData, ...record })
  for (const { schema, value } of result ? [result.key, result.value] : []) {
    if (schema !== null) validateValue(schema, value)
  }
  return result
}

const plain = (value: Value) => ({ value: { schema: null, value } })
const struct = (fields: Record<string, DataSchema>, name?: string): DataSchema => ({
  type: 'struct',
  name,
  fields: Object.entries(fields).map(([field, schema]) => ({ name: field, schema })),
})
const text: DataSchema = { type: 'string' }

function event(row: DataSchema, after: Value, op = 'c') {
  const fields = { before: optional(row), after: optional(row), source: struct({ table: text }) }
  const schema = struct({ ...fields, op: text }, 'db.shard_1.Envelope')
  return { value: { schema, value: { before: null, after, source: { table: 't' }, op } } }
}

describe("Confluent's Filter", () => {
  const type = 'io.confluent.connect.transforms.Filter$Value'
  const order = plain({
    id: 9007199254740993n,
    price: new Decimal('19.99'),
    name: "O'Hara Stout",
    note: null,
    'a.b': { zip: '150' },
    items: [{ n: 1 }, { n: 2, tags: ['x'] }],
  })
  const filter = (condition: string, mode = 'include') => ({
    'filter.condition': condition,
    'filter.type': mode,
  })

  it.each([
    ['$[?(@.id == 9007199254740993)]', true],
    ['$[?(@.id == 9007199254740992)]', false],
    ['$[?(@.price >= 19.99 && @.price < 20)]', true],
    ['$.[?(@.name =~ /.*stout/i)]', true],
    ['$[?(@.name =~ /Stout/)]', false],
    [String.raw`$[?(@.name in ['a', 'O\'Hara Stout'])]`, true],
    ['$[?(@.name < 1 || @.name > 1)]', false],
    ['$[?(@.note == null && @.note && !@.absent && !(@.absent == null))]', true],
    ['$[?(@.absent != "x")]', true],
    ['$[?(@.constructor || @.name.length)]', false],
    ["$['a.b'][?(@.zip == 150)]", true],
    ['$.items[?(@.n > $.items[0].n && @.tags contains "x")]', true],
    ['$.items[*][?(@.n nin [1, 2])]', false],
    ['$[?(@.note || @.absent && @.absent)]', true],
  ])('evaluates %s to %s', (condition, matches) => {
    expect(apply(type, filter(condition), order) !== null).toBe(matches)
    expect(apply(type, filter(condition, 'exclude'), order) === null).toBe(matches)
  })

  it('passes tombstones, and drops no record whose fields it cannot see', () => {
    const options = filter('$.note[?(@.a)]')
    expect(apply(type, options, {})).not.toBeNull()
    expect(() => apply(type, options, order)).toThrow('has no field')
    expect(() => apply(type, filter('$[?(@.a)]'), plain('{"a":1}'))).toThrow('Expected a struct')
    expect(apply(type, { ...options, 'missing.or.null.behavior': 'exclude' }, order)).toBeNull()
  })

  it.each([
    '$..a',
    '$[?(@.a.length() > 1)]',
    '$[?(@.a size 1)]',
    '$[?(@.a = 1)]',
    '$[?(@.a === 1)]',
    '$[?(@.a[*] == 1)]',
    '$[?(@.a =~ /(?=a)/)]',
    `$[?(@.a =~ /(${'a'.repeat(40)}){1000}/)]`,
    `$[?(${'('.repeat(40)}@.a${')'.repeat(40)})]`,
  ])('rejects %s', (condition) => {
    expect(build(type, filter(condition)).problems).toMatchObject([
      { key: 'transforms.t.filter.condition' },
    ])
  })
})

describe('routers', () => {
  const headers = [{ key: 'to', schema: null, value: 'h' }]
  const days = { 'message.timestamp.keys': 'absent,at' }

  it.each<[string, RawConfig, Partial<ConnectRecord>, string]>([
    ['ExtractTopic$Value', {}, plain('whole'), 'whole'],
    ['ExtractTopic$Value', { field: 'a' }, plain({ a: 7 }), '7'],
    [
      'ExtractTopic$Value',
      { field: '$.a.b', 'field.format': 'JSON_PATH' },
      plain({ a: { b: 'x' } }),
      'x',
    ],
    ['ExtractTopic$Key', { field: 'a', 'skip.missing.or.null': 'true' }, {}, 'db.shard_1'],
    ['ExtractTopic$Header', { field: 'to' }, { headers }, 'h'],
    ['MessageTimestampRouter', days, plain({ at: 86_400_000 }), 'db.shard_1-1970.01.02'],
    ['MessageTimestampRouter', days, plain({ at: '2023-11-14' }), 'db.shard_1-2023.11.14'],
    [
      'MessageTimestampRouter',
      days,
      plain({ at: '2023-11-14T23:00-05:00' }),
      'db.shard_1-2023.11.15',
    ],
    [
      'MessageTimestampRouter',
      { ...days, 'message.timestamp.format': 'd/M/yyyy' },
      plain({ at: '2/1/2020' }),
      'db.shard_1-2020.01.02',
    ],
    ['ChangeTopicCase', { from: 'LOWER_HYPHEN', to: 'UPPER_CAMEL' }, { topic: 'day-12' }, 'Day12'],
    [
      'ChangeTopicCase',
      { from: 'UPPER_CAMEL', to: 'LOWER_UNDERSCORE' },
      { topic: 'MyOrders' },
      'my_orders',
    ],
  ])('%s %j chooses the topic %#', (type, options, record, topic) => {
    expect(apply(type, options, record)?.topic).toBe(topic)
  })

  it('treat a record without a topic as invalid', () => {
    expect(() => apply('ExtractTopic$Value', { field: 'a' }, plain({}))).toThrow('no name')
    expect(() => apply('MessageTimestampRouter', days, plain({}))).toThrow('none of the fields')
  })

  it('ByLogicalTableRouter keeps the keys of different tables apart, also in tombstones', () => {
    const options = {
      'topic.regex': '(.*)_\\d+',
      'topic.replacement': '$1s',
      'key.field.name': 'shard',
      'key.field.regex': '.*_(\\d+)',
      'key.field.replacement': '$1',
    }
    const key = { schema: struct({ id: text }), value: { id: 'a' } }
    const routed = {
      topic: 'db.shards',
      key: { schema: { name: 'db.shards.Key' }, value: { id: 'a', shard: '1' } },
    }
    const change = apply('ByLogicalTableRouter', options, { key, ...event(key.schema, key.value) })
    expect(change).toMatchObject(routed)
    expect(JSON.stringify(change?.value.schema).match(/db\.\w+\.\w+/g)).toEqual([
      'db.shards.Envelope',
      'db.shards.Value',
      'db.shards.Value',
    ])
    expect(apply('ByLogicalTableRouter', options, { key })).toMatchObject(routed)
    expect(apply('ByLogicalTableRouter', options, { key, topic: 'other' })?.key).toBe(key)
  })
})

describe('TimezoneConverter', () => {
  const row = struct({
    zoned: { type: 'string', name: 'io.debezium.time.ZonedTimestamp' },
    time: { type: 'string', name: 'io.debezium.time.ZonedTime' },
    local: { type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
    count: { type: 'int64' },
  })
  const after = { zoned: '2020-07-01T23:00:00.000100Z', time: '23:00:00Z', local: 1n, count: 1n }

  it.each<[RawConfig, object]>([
    [
      { 'converted.timezone': '+05:30' },
      {
        zoned: '2020-07-02T04:30:00.000100+05:30',
        time: '04:30:00+05:30',
        local: 1n - 19_800_000_000n,
      },
    ],
    [
      { 'converted.timezone': 'America/New_York', 'exclude.list': 'source:t:local' },
      { zoned: '2020-07-01T19:00:00.000100-04:00' },
    ],
    [
      { 'converted.timezone': '+01:00', 'include.list': 'topic:other,t:after.local' },
      { local: 1n - 3_600_000_000n },
    ],
  ])('with %j changes only the times that it should', (options, changed) => {
    const result = apply('TimezoneConverter', options, event(row, after))
    expect(result?.value.value).toMatchObject({ after: { ...after, ...changed } })
  })
})

describe('other transformations', () => {
  it('UnwrapFromEnvelope drops deletes, as it did under that name', () => {
    const type = 'io.debezium.transforms.UnwrapFromEnvelope'
    const row = struct({ id: text })
    expect(apply(type, {}, event(row, { id: 'a' }))?.value.value).toEqual({ id: 'a' })
    expect(apply(type, {}, event(row, null, 'd'))).toBeNull()
  })

  it('TombstoneHandler drops or rejects tombstones', () => {
    expect(apply('TombstoneHandler', {}, {})).toBeNull()
    expect(apply('TombstoneHandler', { behavior: 'fail' }, plain(1))).not.toBeNull()
    expect(() => apply('TombstoneHandler', { behavior: 'fail' }, {})).toThrow('is a tombstone')
  })

  it('Drop and GzipDecompress replace the value', () => {
    expect(apply('Drop$Value', {}, plain(1))?.value).toEqual(nullData)
    expect(`${apply('GzipDecompress$Value', {}, plain(gzipSync('a')))?.value.value}`).toBe('a')
  })

  it("Confluent's ReplaceField removes nested fields, and rejects their other uses", () => {
    const type = 'io.confluent.connect.transforms.ReplaceField$Value'
    expect(apply(type, { exclude: 'a' }, plain({ a: 1, b: 2 }))?.value.value).toEqual({ b: 2 })
    const user = plain({ user: { ssn: 1, id: 2 } })
    expect(apply(type, { exclude: 'user.ssn' }, user)?.value.value).toEqual({ user: { id: 2 } })
    expect(build(type, { include: 'user.id' }).problems).toHaveLength(1)
    expect(build(type, { renames: 'user.id:id' }).problems).toHaveLength(1)
  })

  it("ExtractTimestamp reads the unit of Debezium's times from their schema", () => {
    const schema = struct({ at: { type: 'int64', name: 'io.debezium.time.MicroTimestamp' } })
    const value = { schema, value: { at: 7000n } }
    expect(apply('ExtractTimestamp$Value', { 'field.name': 'at' }, { value })?.timestamp).toBe(7)
  })

  it('TimestampNowField sets a time that ExtractTimestamp reads', () => {
    const value = { schema: struct({ id: text }), value: { id: 'a' } }
    const stamped = apply('TimestampNowField$Value', { fields: 'at' }, { value })!
    const { at } = stamped.value.value as { at: Temporal.Instant }
    expect(at).toBeInstanceOf(Temporal.Instant)
    const extracted = apply('ExtractTimestamp$Value', { 'field.name': 'at' }, stamped)
    expect(extracted?.timestamp).toBe(at.epochMilliseconds)
  })
})
