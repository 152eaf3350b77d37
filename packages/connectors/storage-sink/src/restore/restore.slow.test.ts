import { gzipSync } from 'node:zlib'
import type { ConnectRecord, RawConfig } from '@naru/connect-api'
import { SinkDriver, type SinkInput, SourceDriver } from '@naru/connect-api/testing'
import { type DataSchema, Decimal, nullData, Temporal, type Value } from '@naru/data'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type Interceptor, MemoryStore } from '../testing/memory-store.ts'
import { split } from './chunks.ts'

const backup = {
  'store.kafka.keys': 'true',
  'store.kafka.headers': 'true',
  'behavior.on.null.values': 'write',
}
const text: DataSchema = { type: 'string' }
const struct = (name: string, fields: Record<string, DataSchema>): DataSchema => ({
  type: 'struct',
  name,
  fields: Object.entries(fields).map(([name, schema]) => ({ name, schema })),
})
const json = (value: Value): SinkInput => ({ value: { schema: null, value } })
const valuesOf = (records: readonly ConnectRecord[]) => records.map(({ value }) => value.value)

async function write(store: MemoryStore, config: RawConfig, inputs: readonly SinkInput[]) {
  await using sink = new SinkDriver(store.connector(), { 'flush.size': '1', ...config })
  await sink.put(inputs)
}

async function read(store: MemoryStore, config: RawConfig) {
  await using source = new SourceDriver(store.source(), config)
  return await source.read()
}

describe('a restore', () => {
  const schemas = [struct('A', { group: text }), struct('B', { group: text, more: text })]
  const input = fc.record({
    key: fc
      .option(fc.string())
      .map((value) => (value === null ? nullData : { schema: text, value })),
    value: fc
      .option(fc.tuple(fc.constantFrom('x', 'y', 'z'), fc.option(fc.string())))
      .map((fields) => {
        if (fields === null) return nullData
        const [group, more] = fields
        return more === null
          ? { schema: schemas[0]!, value: { group } }
          : { schema: schemas[1]!, value: { group, more } }
      }),
    timestamp: fc.nat(),
    headers: fc.array(
      fc
        .tuple(fc.string(), fc.option(fc.oneof(fc.string(), fc.uint8Array().map(Buffer.from))))
        .map(([key, value]) => ({ key, schema: null, value: value as Value })),
      { maxLength: 2 },
    ),
  })
  const comparable = ({ key, value, timestamp, headers }: Partial<ConnectRecord>) => ({
    key: key?.value,
    value: value?.value,
    timestamp,
    headers: headers?.map((header) => [header.key, header.value]),
  })

  it.each(['json', 'avro', 'parquet'])(
    'from %s returns every record once and in order, while the sink writes and the source restarts',
    async (format) => {
      const scenario = fc.record({
        inputs: fc.array(input, { minLength: 1, maxLength: 12 }),
        flushSize: fc.integer({ min: 1, max: 6 }),
        batchSize: fc.integer({ min: 1, max: 3 }),
        delays: fc.iterator(fc.nat(12), { minLength: Infinity }),
      })
      const check = fc.property(scenario, async ({ inputs, flushSize, batchSize, delays }) => {
        const store = new MemoryStore()
        const delayed: Interceptor = async (_, operation) => {
          for (let turns = delays.next().value!; turns > 0; turns--) await new Promise(setImmediate)
          return operation()
        }
        const config = { 'format.class': format, 'keys.format.class': 'json' }
        await using sink = new SinkDriver(store.connector(delayed), {
          ...config,
          ...backup,
          'flush.size': String(flushSize),
          'partitioner.class': 'field',
          'partition.field.name': 'group',
        })
        await using source = new SourceDriver(store.source(delayed), {
          'format.class': format,
          'record.batch.max.size': String(batchSize),
        })
        let isWritten = false
        const writing = sink.put(inputs).finally(() => {
          isWritten = true
        })
        const restored: ConnectRecord[] = []
        for (let isDone = false; !isDone;) {
          const wasWritten = isWritten
          const batch = await source.next()
          restored.push(...(batch?.records ?? []))
          await source.commit()
          await source.stop()
          isDone = wasWritten && batch === undefined
        }
        await writing
        const committed = inputs.slice(0, inputs.length - (inputs.length % flushSize))
        expect(restored.map(comparable)).toEqual(committed.map(comparable))
      })
      await fc.assert(check, { numRuns: 25 })
    },
  )

  it.each(['avro', 'parquet'])('from %s keeps every type and its schema', async (format) => {
    const int: DataSchema = { type: 'int32', optional: true }
    const debezium = (type: 'int32' | 'int64' | 'string', name: string): DataSchema => ({
      type,
      name: `io.debezium.time.${name}`,
    })
    const columns: [DataSchema, Value][] = [
      [{ type: 'int64' }, -(2n ** 63n)],
      [{ type: 'float64' }, -0],
      [text, '\ufeffé😀'],
      [{ type: 'bytes' }, Buffer.of(0, 255)],
      [{ type: 'decimal', scale: 3, precision: 30 }, new Decimal('-12345678901234567890.123')],
      [{ type: 'date' }, Temporal.PlainDate.from('1969-12-31')],
      [{ type: 'time' }, Temporal.PlainTime.from('23:59:59.999')],
      [{ type: 'timestamp' }, Temporal.Instant.from('2026-01-02T03:04:05.678Z')],
      [debezium('int32', 'Date'), 2_146_033_979],
      [debezium('int64', 'MicroTimestamp'), 1_767_323_045_678_901n],
      [debezium('string', 'ZonedTimestamp'), '1969-12-31T23:59:59.999999Z'],
      [debezium('string', 'ZonedTimestamp'), '-infinity'],
      [
        { type: 'array', items: { type: 'array', optional: true, items: int } },
        [[1, null], [], null],
      ],
      [
        { type: 'array', items: { ...struct('Item', { a: int }), optional: true } },
        [{ a: null }, null],
      ],
      [{ type: 'map', keys: text, values: int }, JSON.parse('{"__proto__":1,"b":null}')],
      [{ type: 'map', keys: { type: 'int64' }, values: int }, [{ key: 2n ** 60n, value: 1 }]],
      [{ type: 'map', keys: text, values: int }, {}],
    ]
    const byName = <T>(pick: (column: [DataSchema, Value]) => T) =>
      Object.fromEntries(columns.map((column, index) => [`c${index}`, pick(column)]))
    const schema = struct(
      'Row',
      byName(([type]) => ({ ...type, optional: true })),
    )
    const values = [byName(([, value]) => value), byName(() => null)]
    const store = new MemoryStore()
    const config = { 'format.class': format }
    const inputs = values.map((value) => ({ value: { schema, value } }))
    await write(store, { ...config, 'flush.size': '2' }, inputs)
    const restored = await read(store, config)
    const printed = (rows: Value[]) => rows.map((row) => Object.values(row as object).map(String))
    expect(valuesOf(restored)).toEqual(values)
    expect(printed(valuesOf(restored))).toEqual(printed(values))
    expect(restored[0]?.value.schema).toMatchObject(schema)
  })

  it.each([
    { 'format.class': 'json', 'file.compression.type': 'zstd' },
    { 'format.class': 'json', 'file.compression.type': 'gzip' },
    { 'format.class': 'bytes', 'file.compression.type': 'zstd' },
    { 'format.class': 'avro', 'avro.codec': 'snappy' },
    { 'format.class': 'avro', 'avro.codec': 'deflate' },
    { 'format.class': 'avro', 'avro.codec': 'zstandard' },
  ])('reads all blocks of %o, and fails if the file is truncated', async (config) => {
    const store = new MemoryStore()
    const values = Array.from({ length: 7 }, (_, id) => `${id}`.padEnd(200_000, 'x'))
    const inputs = values.map((value) => ({ value: { schema: text, value } }))
    await write(store, { ...config, 'flush.size': '7' }, inputs)
    const format = { 'format.class': config['format.class'] }
    expect(valuesOf(await read(store, format)).map(String)).toEqual(values)
    const [path] = Object.keys(store.visible) as [string]
    store.files.set(path, store.files.get(path)!.subarray(0, -1))
    await expect(read(store, format)).rejects.toThrow(`${path} cannot be read as`)
  })

  it.each<[DataSchema, Value]>([
    [{ type: 'bytes' }, Buffer.of(255, 0)],
    [{ type: 'bytes', optional: true }, Buffer.of(255, 0)],
    [{ type: 'decimal', scale: 1 }, new Decimal('-1.5')],
  ])('separates Avro records of the schema %o', async (schema, value) => {
    const store = new MemoryStore()
    await write(store, { 'flush.size': '2' }, Array(2).fill({ value: { schema, value } }))
    expect(valuesOf(await read(store, {}))).toEqual([value, value])
  })

  it('keeps the timestamps and the order of keyless records at the defaults', async () => {
    const store = new MemoryStore()
    const inputs = [0, 1, 0, 1].map((kind, index) => ({
      value: { schema: schemas[kind]!, value: { group: `${index}`, ...(kind && { more: '' }) } },
      timestamp: 1000 + index,
    }))
    await write(store, { 'flush.size': '4' }, inputs)
    expect(await read(store, {})).toMatchObject(inputs)
    const values = [...store.files.keys()].filter((path) => path.startsWith('topics/test/'))
    expect(values).toEqual([expect.stringMatching(/0\.avro$/), expect.stringMatching(/1\.avro$/)])
    store.files.delete(values[0]!)
    expect(await read(store, {})).toMatchObject([inputs[1]!, inputs[3]!])
  })

  it('keeps keys beside their values when a record is rejected', async () => {
    const store = new MemoryStore()
    const config = { ...backup, 'format.class': 'string', 'flush.size': '2' }
    await using sink = new SinkDriver(store.connector(), config, { tolerance: 'all' })
    const recordOf = (key: Value, value: string) => ({
      ...json(value),
      key: { schema: text, value: key },
    })
    await sink.put([recordOf('a', '1'), recordOf(7, '2'), recordOf('c', '3\n'), recordOf('d', '4')])
    expect(sink.errors).toHaveLength(2)
    const restored = await read(store, { 'format.class': 'string' })
    expect(restored.map(({ key, value }) => `${key.value}${value.value}`)).toEqual(['a1', 'd4'])
  })

  it('fails if a file appears behind its position, or twice', async () => {
    const store = new MemoryStore()
    const add = (path: string) => store.files.set(`topics/t/${path}.json`, Buffer.from('1\n'))
    await using source = new SourceDriver(store.source(), { 'format.class': 'json' })
    add('a/t+0+5')
    expect(await source.read()).toMatchObject([{ topic: 't', partition: 0 }])
    await source.commit()
    await source.stop()
    add('b/t+0+2')
    await expect(source.read()).rejects.toThrow('has appeared after offset 5 was restored')
    await source.stop()
    add('c/t+0+2')
    await expect(source.read()).rejects.toThrow('start at the same offset')
  })

  it('includes the files of another sink before the first commit of its successor', async () => {
    const store = new MemoryStore()
    store.files.set('topics/test/partition=0/test+0+0.json', Buffer.from('1\n'))
    await write(store, { 'format.class': 'json', 'flush.size': '2' }, [json(2)])
    expect(valuesOf(await read(store, { 'format.class': 'json' }))).toEqual([1])
  })
})

describe('generic mode', () => {
  const config = { mode: 'GENERIC', 'format.class': 'json', 'topic.regex.list': 't:.*\\.json.*' }

  it('rejects patterns that are too large together', async () => {
    const routes = { 'topic.regex.list': Array(100).fill('t:a{1000}').join() }
    await expect(read(new MemoryStore(), { ...config, ...routes })).rejects.toThrow(
      'must expand to at most 65536 characters',
    )
  })

  it('splits the routes at commas, but not inside of a repetition', async () => {
    const store = new MemoryStore()
    for (const name of ['1', '123', 'x']) store.files.set(`topics/${name}.json`, Buffer.from('1'))
    const routes = { 'topic.regex.list': 't:topics/\\d{1,2}\\.json, u:.*x.*' }
    const records = await read(store, { ...config, ...routes })
    expect(records.map(({ topic }) => topic)).toEqual(['t', 'u'])
  })

  it('resumes inside a file, and reads a replaced file again', async () => {
    const store = new MemoryStore()
    store.files.set('topics/a.json.gz', gzipSync('1\n\n9007199254740993'))
    store.files.set('topics/b.csv', Buffer.from('a,b'))
    await using source = new SourceDriver(store.source(), {
      ...config,
      'record.batch.max.size': '1',
    })
    const resume = async (count?: number) => {
      await source.commit()
      await source.stop()
      return valuesOf(await source.read(count))
    }
    expect(await resume(1)).toEqual([1])
    expect(await resume()).toEqual([9_007_199_254_740_993n])
    expect(await resume()).toEqual([])
    store.files.set('topics/a.json.gz', gzipSync('3'))
    expect(await resume()).toEqual([3])
  })

  it('reports invalid lines and files under errors.tolerance', async () => {
    const store = new MemoryStore()
    store.files.set('topics/a.json', Buffer.from('1\n{\n2\n'))
    store.files.set('topics/b.json.gz', Buffer.from('not gzip'))
    await expect(read(store, config)).rejects.toThrow('Line 2 of topics/a.json is invalid')
    await using source = new SourceDriver(store.source(), config, { tolerance: 'all' })
    expect(valuesOf(await source.read())).toEqual([1, 2])
    expect(source.errors).toHaveLength(2)
  })
})

it('splits at a separator wherever the chunks end', async () => {
  const letters = (minLength: number) => fc.string({ unit: fc.constantFrom('a', 'b'), minLength })
  await fc.assert(
    fc.property(fc.array(letters(0)), letters(1), async (pieces, separator) => {
      const chunks = ReadableStream.from(pieces.map((piece) => Buffer.from(piece)))
      const expected = pieces.join('').split(separator)
      if (expected.at(-1) === '') expected.pop()
      const actual = await Array.fromAsync(split(chunks, Buffer.from(separator)), String)
      expect(actual).toEqual(expected)
    }),
  )
})
