import { gunzipSync } from 'node:zlib'
import { configure, SinkDriver, type SinkInput } from '@naru/connect-api/testing'
import { type DataSchema, Temporal, type Value } from '@naru/data'
import { SimulatedClock } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { MemoryStore } from './testing/memory-store.ts'

const json = { 'format.class': 'json', 'flush.size': '1000' }
const record = (value: Value, more: Partial<SinkInput> = {}): SinkInput => ({
  value: { schema: null, value },
  ...more,
})

function setUp(config: Record<string, string>) {
  const store = new MemoryStore()
  const time = { now: 0 }
  const clock = Object.assign(new SimulatedClock(), { now: () => time.now })
  const sink = new SinkDriver(
    store.connector(),
    { ...json, ...config },
    { clock, tolerance: 'all' },
  )
  const errors = () => sink.errors.map(({ error }) => error.message)
  const directories = () =>
    Object.keys(store.visible).map((path) => path.split('/').slice(2, -1).join('/'))
  return { store, time, sink, errors, directories }
}

it("names the key if it does not suit the keys' format", async () => {
  const { sink, errors } = setUp({ 'store.kafka.keys': 'true' })
  await sink.put([record(1, { key: { schema: null, value: 'k' } })])
  expect(errors()).toEqual(['The key cannot be written: Avro needs a schema'])
})

it.each([
  ['keys', { key: { schema: null, value: 'k' } }],
  ['headers', { headers: [{ key: 'h', schema: null, value: 'v' }] }],
])('omits %s only if the config says so, whatever errors.tolerance is', async (part, more) => {
  await expect(setUp({}).sink.put([record(1, more)])).rejects.toThrow(`${part} is not set`)
  const { sink, store } = setUp({ [`store.kafka.${part}`]: 'false', 'flush.size': '1' })
  await sink.put([record(1, more)])
  expect(Object.values(store.visible)).toEqual(['1\n'])
})

it('checks its offset with the history in which it has committed it', async () => {
  const connector = new MemoryStore().connector()
  const checked: unknown[] = []
  const checkOffset = async (stored: unknown) => checked.push(stored)
  const start: typeof connector.start = (context) => connector.start({ ...context, checkOffset })
  await using sink = new SinkDriver({ ...connector, start }, { ...json, 'flush.size': '1' })
  for (const inputs of [[record(1)], [], [record(2)], []]) {
    await sink.put(inputs)
    await sink.stop()
  }
  expect(checked).toMatchObject([
    { offset: 0n, history: undefined },
    { offset: 1n, history: 1 },
    { offset: 1n, history: 1 },
    { offset: 2n, history: 3 },
  ])
})

describe('rotation', () => {
  it('commits each partition after flush.size records', async () => {
    const { store, sink } = setUp({ 'flush.size': '2' })
    await sink.put([1, 2, 3, 4, 5].map((id) => record({ id }, { partition: id % 2 })))
    expect(store.visible).toEqual({
      'topics/test/partition=0/test+0+0000000000.json': '{"id":2}\n{"id":4}\n',
      'topics/test/partition=1/test+1+0000000000.json': '{"id":1}\n{"id":3}\n',
    })
    expect(await sink.commit()).toMatchObject([{ offset: 2n }, { offset: 2n }])
  })

  it('commits before a record that is rotate.interval.ms after the first', async () => {
    const { store, sink } = setUp({ 'rotate.interval.ms': '100', 'timestamp.extractor': 'Record' })
    await sink.put([50, 149, 10, 150, 250].map((timestamp) => record(timestamp, { timestamp })))
    expect(Object.values(store.visible)).toEqual(['50\n149\n10\n', '150\n'])
  })

  it('commits an idle partition on a schedule that starts at local midnight', async () => {
    const config = { 'rotate.schedule.interval.ms': '3600000', timezone: 'Asia/Kolkata' }
    const { store, sink, time } = setUp(config)
    await sink.put([record(1)])
    time.now = 1_799_999
    await sink.put()
    expect(store.visible).toEqual({})
    time.now = 1_800_000
    await sink.put()
    expect(Object.values(store.visible)).toEqual(['1\n'])
  })

  it('commits early to bound the memory and number of open files', async () => {
    const { store, sink } = setUp({
      'buffer.max.bytes': '1MiB',
      'partitioner.class': 'field',
      'partition.field.name': 'id',
    })
    await sink.put(Array.from({ length: 500 }, (_, id) => record({ id }, { partition: id % 5 })))
    expect(Object.keys(store.visible).length).toBeGreaterThanOrEqual(500 - 32)
  })

  it('uploads a large file in parts, as concatenated gzip members', async () => {
    const { store, sink } = setUp({ 'flush.size': '20', 's3.compression.type': 'gzip' })
    const values = Array.from({ length: 20 }, (_, id) => `${id}`.repeat(100_000))
    await sink.put(values.map((value) => record(value)))
    const file = store.files.get('topics/test/partition=0/test+0+0000000000.json.gz')!
    expect(gunzipSync(file).toString()).toBe(values.map((value) => `"${value}"\n`).join(''))
  })
})

describe('partitioners', () => {
  it.each<[DataSchema, Value]>([
    [{ type: 'date' }, Temporal.PlainDate.from('2022-01-02')],
    [{ type: 'int32', name: 'io.debezium.time.Date' }, 18_994],
    [{ type: 'int64', name: 'io.debezium.time.MicroTimestamp' }, 1_641_081_600_000_000n],
  ])('files a record by a field of the type %o', async (type, at) => {
    const config = { 'partitioner.class': 'daily', 'timestamp.extractor': 'RecordField' }
    const { sink, directories } = setUp({ ...config, 'timestamp.field': 'at', 'flush.size': '1' })
    const schema: DataSchema = { type: 'struct', fields: [{ name: 'at', schema: type }] }
    await sink.put([{ value: { schema, value: { at } } }])
    expect(directories()).toEqual(['year=2022/month=01/day=02'])
  })

  it('escapes field values, and rejects those that cannot be directories', async () => {
    const { sink, directories, errors } = setUp({
      'flush.size': '1',
      'partitioner.class': 'io.confluent.connect.storage.partitioner.FieldPartitioner',
      'partition.field.name': 'a.b',
    })
    const values = ['../x', '..', 'é %\n', null, 7n, [], 'x'.repeat(300)]
    await sink.put([...values.map((b) => record({ a: { b } })), record({ a: {} })])
    expect(directories()).toEqual(
      ['..%2Fx', '%2E.', 'é %25%0A', '__HIVE_DEFAULT_PARTITION__', '7'].map((b) => `a.b=${b}`),
    )
    expect(errors()).toEqual([
      'The partition field a.b must be a string, number, boolean or date',
      'The partition field a.b exceeds 255 bytes',
      'The record has no field a.b',
    ])
  })

  it('aligns time windows with local time across a daylight saving change', async () => {
    const { sink, directories, errors } = setUp({
      'flush.size': '1',
      'partitioner.class': 'time',
      'partition.duration.ms': '1800000',
      'path.format': "'day'=YYYY-MM-dd/HH'h'mm",
      timezone: 'Europe/Berlin',
      'timestamp.extractor': 'RecordField',
    })
    const times = ['2026-03-29T00:59:59Z', '2026-03-29T01:00:00', 1_774_821_600_000, 'May 1', 1e18]
    await sink.put(times.map((timestamp) => record({ timestamp })))
    expect(directories()).toEqual([
      'day=2026-03-29/01h30',
      'day=2026-03-29/03h00',
      'day=2026-03-30/00h00',
    ])
    expect(errors()).toHaveLength(2)
  })
})

describe('schemas', () => {
  it('does not project an integer onto a type that would round it', async () => {
    const { store, sink } = setUp({ 'schema.compatibility': 'backward', 'flush.size': '2' })
    await sink.put([
      { value: { schema: { type: 'float64', version: 2 }, value: 0.5 } },
      { value: { schema: { type: 'int64', version: 1 }, value: 2n ** 53n + 1n } },
    ])
    expect(Object.values(store.visible)).toEqual(['0.5\n9007199254740993\n'])
  })

  const id = { name: 'id', schema: { type: 'int32' } } as const
  const v1: DataSchema = { type: 'struct', name: 'Row', version: 1, fields: [id] }
  const v2: DataSchema = {
    ...v1,
    version: 2,
    fields: [id, { name: 'unit', schema: { type: 'string', default: 'kg' } }],
  }
  const old = { value: { schema: v1, value: { id: 1 } } }
  const recent = { value: { schema: v2, value: { id: 2, unit: 'g' } } }

  it.each(['avro', 'parquet'])('writes one %s file for each alternating schema', async (format) => {
    const { store, sink } = setUp({ 'format.class': format, 'flush.size': '6' })
    await sink.put([old, recent, structuredClone(old), recent, old, recent])
    expect(Object.keys(store.visible)).toHaveLength(2)
  })

  it.each([
    ['BACKWARD', '{"id":1}\n{"id":2,"unit":"g"}\n{"id":1,"unit":"kg"}\n'],
    ['FORWARD', '{"id":1}\n{"id":2}\n{"id":1}\n'],
  ])('projects records under %s compatibility', async (compatibility, expected) => {
    const { store, sink } = setUp({ 'schema.compatibility': compatibility, 'flush.size': '3' })
    await sink.put([old, recent, old])
    expect(Object.values(store.visible)).toEqual([expected])
  })

  it.each(['json', 'avro', 'parquet'])(
    'reports invalid records and continues a %s file',
    async (format) => {
      const { store, sink } = setUp({ 'format.class': format, 'flush.size': '2' })
      await sink.put([{ value: { schema: v1, value: { id: 'x' } } }, old, record(null), old])
      expect(sink.errors.map(({ record }) => record.offset)).toEqual([0n, 2n])
      expect(Object.keys(store.visible)).toEqual([expect.stringContaining('test+0+0000000001.')])
    },
  )
})

it.each([
  [{ timezone: 'Mars/Olympus' }, 'timezone must be an IANA time zone'],
  [{ 'partitioner.class': 'field' }, 'partition.field.name must name a field'],
  [{ 'partitioner.class': 'time', 'path.format': 'MMM' }, 'only the numeric fields'],
  [{ 'topics.dir': 'a/../b' }, 'topics.dir'],
  [{ 'format.class': 'avro', 's3.compression.type': 'gzip' }, 'use avro.codec'],
  [{ 'behavior.on.null.values': 'write' }, 'store.kafka.keys must be true'],
])('rejects the config %o', (config, message) => {
  expect(() => configure(new MemoryStore().connector(), { ...json, ...config })).toThrow(message)
})
