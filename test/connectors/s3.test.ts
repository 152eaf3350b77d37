import { randomBytes } from 'node:crypto'
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { crc32, gunzipSync, inflateRaw, zstdDecompress } from 'node:zlib'
import { paginateListObjectsV2, S3 } from '@aws-sdk/client-s3'
import type { ConnectRecord, RawConfig, SinkConnector } from '@naru/connect-api'
import { configure, SinkDriver, SourceDriver } from '@naru/connect-api/testing'
import { connectors } from '@naru/connector-s3'
import { type DataSchema, Decimal, stringifyJson, Temporal, type Value } from '@naru/data'
import { foregroundClock } from '@naru/platform'
import avro from 'avsc'
import { uncompressSync } from 'snappy'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { S3Store } from '../../packages/connectors/s3/src/s3-store.ts'
import { checkSourceContract } from './contract.ts'
import { queryDuckDb } from './duckdb.ts'
import { startSeaweedFs } from './servers/seaweedfs.ts'
import { testStorageSink } from './storage-suite.ts'

const [s3Sink, aivenS3Sink, s3Source] = connectors
const Bucket = 'lake'

let server: Awaited<ReturnType<typeof startSeaweedFs>>
let client: S3
let store: S3Store
let config: RawConfig

beforeAll(async () => {
  server = await startSeaweedFs()
  const { url, credentials } = server
  client = new S3({
    endpoint: url,
    credentials: { ...credentials },
    region: 'us-east-1',
    forcePathStyle: true,
  })
  await client.createBucket({ Bucket })
  config = {
    's3.bucket.name': Bucket,
    'store.url': url,
    'aws.access.key.id': credentials.accessKeyId,
    'aws.secret.access.key': credentials.secretAccessKey,
  }
  store = new S3Store(configure(s3Sink, { ...config, 'flush.size': '1' }), {
    clock: foregroundClock,
    signal: new AbortController().signal,
  })
})

afterAll(async () => {
  client?.destroy()
  store?.[Symbol.dispose]()
  await server?.[Symbol.asyncDispose]()
})

const contents = new Map<string, Buffer>()

async function files(directory: string): Promise<Map<string, Buffer>> {
  const found = new Map<string, Buffer>()
  for await (const page of paginateListObjectsV2({ client }, { Bucket, Prefix: `${directory}/` })) {
    for (const { Key = '', ETag } of page.Contents ?? []) {
      if (Key.includes('/_commits/')) continue
      const version = `${Key} ${ETag}`
      if (!contents.has(version)) {
        const { Body } = await client.getObject({ Bucket, Key })
        contents.set(version, Buffer.from(await Body!.transformToByteArray()))
      }
      found.set(Key, contents.get(version)!)
    }
  }
  return found
}

/** Writes one file, and returns its path and content. */
async function writeFileOf(name: string, more: RawConfig, schema: DataSchema, values: Value[]) {
  const options = { 'topics.dir': name, 'flush.size': String(values.length) }
  await using sink = new SinkDriver(s3Sink, { ...config, ...options, ...more })
  await sink.put(values.map((value) => ({ value: { schema, value } })))
  const [file] = await files(name)
  return file!
}

async function query([path, content]: [string, Buffer], sql: (file: string) => string) {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'naru-s3-'))
  const file = join(directory.path, path.split('/').at(-1)!)
  await writeFile(file, content)
  return await queryDuckDb(sql(`'${file}'`))
}

function struct(fields: Record<string, DataSchema>, optional = false): DataSchema {
  const entries = Object.entries(fields)
  return { type: 'struct', optional, fields: entries.map(([name, schema]) => ({ name, schema })) }
}

describe('formats', () => {
  const text: DataSchema = { type: 'string', optional: true }
  const row = struct({ id: { type: 'int32' }, text })
  const rowsOf = (count: number) =>
    Array.from({ length: count }, (_, id) => ({ id, text: id % 3 ? `${id}`.padEnd(1000) : null }))
  const summary = (file: string) => `SELECT sum(id) ids, count(text) texts FROM ${file}`

  it('writes every type to Parquet so that DuckDB reads it back', async () => {
    const int: DataSchema = { type: 'int32', optional: true }
    const debezium = (type: 'int32' | 'int64' | 'string', name: string): DataSchema => ({
      type,
      name: `io.debezium.time.${name}`,
    })
    const columns: [DataSchema, Value, type: string, text: string][] = [
      [{ type: 'boolean' }, true, 'BOOLEAN', 'true'],
      [{ type: 'int8' }, -128, 'TINYINT', '-128'],
      [{ type: 'int16' }, 32_767, 'SMALLINT', '32767'],
      [{ type: 'int64' }, -(2n ** 63n), 'BIGINT', '-9223372036854775808'],
      [{ type: 'float32' }, 1.5, 'FLOAT', '1.5'],
      [{ type: 'float64' }, Number.NaN, 'DOUBLE', 'nan'],
      [{ type: 'string' }, 'é😀', 'VARCHAR', 'é😀'],
      [{ type: 'bytes' }, Buffer.of(0, 255), 'BLOB', '\\x00\\xFF'],
      [{ type: 'decimal', scale: 2, precision: 4 }, new Decimal('-0.5'), 'DECIMAL(4,2)', '-0.50'],
      [
        { type: 'decimal', scale: 3 },
        new Decimal('12345678901234567890.123'),
        'DECIMAL(38,3)',
        '12345678901234567890.123',
      ],
      [{ type: 'date' }, Temporal.PlainDate.from('1969-12-31'), 'DATE', '1969-12-31'],
      [{ type: 'time' }, Temporal.PlainTime.from('23:59:59.999'), 'TIME', '23:59:59.999'],
      [
        { type: 'timestamp' },
        Temporal.Instant.from('2026-01-02T03:04:05.678Z'),
        'TIMESTAMP WITH TIME ZONE',
        '2026-01-02 03:04:05.678+00',
      ],
      [debezium('int32', 'Date'), 18_994, 'DATE', '2022-01-02'],
      [debezium('int32', 'Date'), -2_147_472_691, 'DATE', '-infinity'],
      [debezium('int64', 'Timestamp'), -1n, 'TIMESTAMP', '1969-12-31 23:59:59.999'],
      [debezium('int64', 'Timestamp'), 9_223_372_036_825_200_000n, 'TIMESTAMP', 'infinity'],
      [debezium('int64', 'MicroTimestamp'), 1n, 'TIMESTAMP', '1970-01-01 00:00:00.000001'],
      [debezium('int64', 'NanoTimestamp'), 1n, 'TIMESTAMP_NS', '1970-01-01 00:00:00.000000001'],
      [
        debezium('string', 'ZonedTimestamp'),
        '2026-01-02T03:04:05.678901+01:00',
        'TIMESTAMP WITH TIME ZONE',
        '2026-01-02 02:04:05.678901+00',
      ],
      [
        { type: 'array', items: { type: 'array', optional: true, items: int } },
        [[1, null], [], null],
        'INTEGER[][]',
        '[[1, NULL], [], NULL]',
      ],
      [
        { type: 'array', items: struct({ a: int }, true) },
        [{ a: null }, null],
        'STRUCT(a INTEGER)[]',
        "[{'a': NULL}, NULL]",
      ],
      [
        { type: 'map', keys: text, values: int },
        { a: 1, b: null },
        'MAP(VARCHAR, INTEGER)',
        '{a=1, b=NULL}',
      ],
      [
        { type: 'map', keys: int, values: text },
        [{ key: 1, value: 'x' }],
        'MAP(INTEGER, VARCHAR)',
        '{1=x}',
      ],
      [{ type: 'map', keys: text, values: int }, {}, 'MAP(VARCHAR, INTEGER)', '{}'],
      [
        struct({ a: struct({ b: int }, true) }),
        { a: { b: null } },
        'STRUCT(a STRUCT(b INTEGER))',
        "{'a': {'b': NULL}}",
      ],
    ]
    const byName = <T>(pick: (column: (typeof columns)[number]) => T) =>
      Object.fromEntries(columns.map((column, index) => [`c${index}`, pick(column)]))
    const schema = struct(byName(([type]) => ({ ...type, optional: true })))
    const values = [byName(([, value]) => value), byName(() => null)]
    const file = await writeFileOf('types', { 'format.class': 'parquet' }, schema, values)
    expect(await query(file, (path) => `SELECT typeof(COLUMNS(*)) FROM ${path} LIMIT 1`)).toEqual([
      byName(([, , type]) => type),
    ])
    expect(await query(file, (path) => `SELECT COLUMNS(*)::VARCHAR FROM ${path}`)).toEqual([
      byName(([, , , text]) => text),
      byName(() => null),
    ])
  })

  it('writes a Parquet file of several row groups and parts', async () => {
    const more = { 'format.class': 'parquet', 'parquet.codec': 'none' }
    const file = await writeFileOf('groups', more, row, rowsOf(30_000))
    expect(await query(file, summary)).toEqual([{ ids: '449985000', texts: '20000' }])
    const groups = (path: string) => `SELECT num_row_groups FROM parquet_file_metadata(${path})`
    expect(await query(file, groups)).toEqual([{ num_row_groups: '2' }])
  })

  it.each([
    ['.gz.parquet', { 'format.class': 'parquet', 'parquet.codec': 'gzip' }],
    ['.zstd.parquet', { 'format.class': 'parquet', 'parquet.codec': 'zstd' }],
    ['.br.parquet', { 'format.class': 'parquet', 'parquet.codec': 'brotli' }],
    ['.json.gz', { 'format.class': 'json', 's3.compression.type': 'gzip' }],
    ['.json.zst', { 'format.class': 'json', 's3.compression.type': 'zstd' }],
  ])('writes %s files that DuckDB reads', async (extension, more) => {
    const file = await writeFileOf(`x${extension}`, more, row, rowsOf(1500))
    expect(file[0]).toBe(`x${extension}/test/partition=0/test+0+0000000000${extension}`)
    expect(await query(file, summary)).toEqual([{ ids: '1124250', texts: '1000' }])
  })

  it.each(['null', 'deflate', 'snappy', 'zstandard'])(
    'writes Avro with the codec %s',
    async (codec) => {
      const more = {
        'format.class': 'io.confluent.connect.s3.format.avro.AvroFormat',
        'avro.codec': codec,
      }
      const [, content] = await writeFileOf(`avro-${codec}`, more, row, rowsOf(1500))
      const codecs: avro.CodecOptions = {
        ...avro.streams.BlockDecoder.defaultCodecs(),
        deflate: (block, done) => inflateRaw(block, done as never),
        zstandard: (block, done) => zstdDecompress(block, done as never),
        snappy(block, done) {
          const data = uncompressSync(block.subarray(0, -4)) as Buffer
          expect(block.readUInt32BE(block.length - 4)).toBe(crc32(data))
          done(null as never, data)
        },
      }
      const decoded = Readable.from([content]).pipe(new avro.streams.BlockDecoder({ codecs }))
      expect(await decoded.toArray()).toEqual(rowsOf(1500))
    },
  )

  it("follows Aiven's file name template and envelope", async () => {
    await using sink = new SinkDriver(aivenS3Sink, {
      ...config,
      'format.output.type': 'jsonl',
      'format.output.fields': 'key,value,offset,timestamp',
      'file.max.records': '1',
      'file.name.timestamp.source': 'EVENT',
      'file.name.template':
        'aiven/{{timestamp:unit=yyyy}}/{{topic}}-{{partition}}-{{start_offset:padding=true}}.gz',
    })
    const value = { schema: row, value: { id: 1, text: null } }
    await sink.put([{ key: { schema: text, value: 'k' }, value, timestamp: 1000 }])
    const [[path, content]] = [...(await files('aiven'))] as [[string, Buffer]]
    expect(path).toBe('aiven/1970/test-0-00000000000000000000.gz')
    expect(gunzipSync(content).toString()).toBe(
      '{"key":"k","value":{"id":1,"text":null},"offset":0,"timestamp":"1970-01-01T00:00:01Z"}\n',
    )
  })
})

it.each([
  [{ 'aws.secret.access.key': 'wrong' }, 'SignatureDoesNotMatch', 'Check aws.access.key.id'],
  [{ 'aws.access.key.id': 'wrong' }, 'InvalidAccessKeyId', 'Check aws.access.key.id'],
  [{ 's3.bucket.name': 'missing' }, 'NoSuchBucket', 'Create the bucket'],
])('explains the failure of %o', async (more, message, hint) => {
  await using sink = new SinkDriver(s3Sink, { ...config, 'flush.size': '1', ...more })
  await expect(sink.put()).rejects.toMatchObject({
    name: 'ConnectError',
    message: expect.stringContaining(message),
    hint: expect.stringContaining(hint),
  })
})

describe('the source', () => {
  it("restores the sink's files with their keys, headers, timestamps and tombstones", async () => {
    const bytes = (value: Buffer | null) => ({
      schema: value && ({ type: 'bytes' } as const),
      value,
    })
    const inputs = Array.from({ length: 8 }, (_, id) => ({
      partition: id >> 2,
      key: bytes(Buffer.of(id, 255)),
      // Three values exceed one ranged read.
      value: bytes(id % 4 === 1 ? null : randomBytes(1 << 20)),
      timestamp: 1000 + id,
      headers: [{ key: 'h', schema: null, value: Buffer.of(255, id) }],
    }))
    await using sink = new SinkDriver(s3Sink, {
      ...config,
      'topics.dir': 'backup',
      'flush.size': '4',
      'store.kafka.keys': 'true',
      'store.kafka.headers': 'true',
      'behavior.on.null.values': 'write',
    })
    await sink.put(inputs)
    await using source = new SourceDriver(s3Source, { ...config, 'topics.dir': 'backup' })
    const summaryOf = ({ partition, key, value, timestamp, headers }: Partial<ConnectRecord>) => [
      partition,
      key?.value,
      value?.value && crc32(value.value as Buffer),
      timestamp,
      headers?.map(({ value }) => value),
    ]
    expect((await source.read(8)).map(summaryOf)).toEqual(inputs.map(summaryOf))
  })

  it('reads a Parquet file that DuckDB wrote, exactly', async () => {
    await using directory = await mkdtempDisposable(join(tmpdir(), 'naru-s3-'))
    const file = join(directory.path, 'duck.parquet')
    const columns = `9007199254740993 id, 1.25::DECIMAL(9, 2) small, [{'a': 'é'}, NULL] list,
      12345678901234567890.123::DECIMAL(30, 3) large, MAP {1: DATE '2022-01-02'} map,
      TIMESTAMP '1970-01-01 00:00:00.000001' micros`
    await queryDuckDb(`COPY (SELECT ${columns}) TO '${file}' (COMPRESSION zstd)`)
    await client.putObject({ Bucket, Key: 'duck/any.parquet', Body: await readFile(file) })
    await using source = new SourceDriver(s3Source, {
      ...config,
      mode: 'GENERIC',
      'topics.dir': 'duck',
      'format.class': 'parquet',
      'topic.regex.list': 'ducks:.*',
    })
    const [record] = await source.read(1)
    expect(stringifyJson(record!.value.value)).toBe(
      '{"id":9007199254740993,"small":1.25,"list":[{"a":"é"},null],' +
        '"large":12345678901234567890.123,"map":[{"key":1,"value":"2022-01-02"}],"micros":1}',
    )
  })
})

testStorageSink(() => ({
  store,
  connector: s3Sink as SinkConnector,
  config,
  files,
  server,
}))

// Shares the faults of the sink's last test.
describe.concurrent('the source in a Connect cluster', () => {
  it('delivers exactly once under faults', () =>
    checkSourceContract({
      config: {
        ...config,
        'connector.class': s3Source.aliases![0]!,
        'topics.dir': 'restored',
        'format.class': 'json',
        's3.poll.interval.ms': '500',
        'record.batch.max.size': '333',
      },
      guarantee: 'exactly-once',
      topic: 'items',
      write: async (ids) => {
        const Body = ids.map((id) => `{"id":${id}}\n`).join('')
        await client.putObject({ Bucket, Key: `restored/items/items+0+${ids[0]}.json`, Body })
      },
      idOf: ({ id }) => id,
      server,
    }))
})
