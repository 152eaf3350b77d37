/** Each logical type, through each converter and transform, into each sink's values. No servers. */

import type { RawConfig } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import {
  type DataSchema,
  Decimal,
  type SchemaAndValue,
  Temporal,
  toFormatSchema,
  toUnscaledBytes,
  type Value,
} from '@naru/data'
import { nanosOf, semanticTimeOf, temporalNanosOf } from '@naru/data/internal'
import { describe, expect, it } from 'vitest'
import { converters as workerConverters } from '../../packages/apps/connect/src/plugins/converters.ts'
import { testPlanner } from '../../packages/apps/connect/src/testing/planner.ts'
import { buildTransforms } from '../../packages/apps/connect/src/transforms/index.ts'
import { typeOfSchema } from '../../packages/connectors/iceberg/src/records/inference.ts'
import { scalarConverter } from '../../packages/connectors/iceberg/src/records/scalars.ts'
import { parsePrimitive } from '../../packages/connectors/iceberg/src/spec/schema.ts'
import {
  initialValueOf,
  withInitialValue,
} from '../../packages/connectors/relational/src/capture/initial-value.ts'
import { rowChange, withCounts } from '../../packages/connectors/relational/src/sink/row-change.ts'
import { sinkKeys } from '../../packages/connectors/relational/src/sink/sink-config.ts'
import { sqlValue } from '../../packages/connectors/relational/src/sink/sql-values.ts'
import { columnOf } from '../../packages/connectors/storage-sink/src/formats/parquet-schema.ts'
import { FakeRegistry } from '../../packages/sdk/data/src/testing/fake-registry.ts'
import { struct } from '../../packages/sdk/data/src/testing/samples.ts'

interface Sample extends SchemaAndValue {
  readonly name: string
  readonly schema: DataSchema
  readonly kind: 'date' | 'time' | 'timestamp'
  readonly nanos: bigint
  /** The only converters in which the type occurs. */
  readonly converters?: RegExp
}

const nanosPer = { DAYS: 86_400_000_000_000n, MILLIS: 1_000_000n, MICROS: 1000n, NANOS: 1n }
// In 1975, and 30 seconds after midnight, a count of microseconds is also one of milliseconds.
const moments = {
  date: 170_812_800_000_000_000n,
  time: 30_123_456_000n,
  timestamp: 170_812_800_123_456_000n,
}

function counted(name: string, kind: Sample['kind'], unit: keyof typeof nanosPer): Sample {
  const count = moments[kind] / nanosPer[unit]
  const type = name === 'Date' || name === 'Time' ? 'int32' : 'int64'
  const schema: DataSchema = /^[A-Z]/.test(name)
    ? { type, name: `io.debezium.time.${name}` }
    : { type, parameters: { 'naru.logicalType': name } }
  const value = type === 'int32' ? Number(count) : count
  return { name, kind, schema, value, nanos: count * nanosPer[unit] }
}

function temporal(name: string, kind: Sample['kind'], value: Value, subMillis?: true): Sample {
  const nanos = temporalNanosOf(value) as bigint
  const sample = { name, kind, schema: { type: kind, subMillis }, value, nanos }
  return subMillis ? { ...sample, converters: /Avro|Protobuf/ } : sample
}

const instant = new Temporal.Instant(moments.timestamp)
const samples: Sample[] = [
  counted('Date', 'date', 'DAYS'),
  counted('Time', 'time', 'MILLIS'),
  counted('MicroTime', 'time', 'MICROS'),
  counted('NanoTime', 'time', 'NANOS'),
  counted('Timestamp', 'timestamp', 'MILLIS'),
  counted('MicroTimestamp', 'timestamp', 'MICROS'),
  counted('NanoTimestamp', 'timestamp', 'NANOS'),
  counted('time-micros', 'time', 'MICROS'),
  counted('timestamp-micros', 'timestamp', 'MICROS'),
  counted('timestamp-nanos', 'timestamp', 'NANOS'),
  counted('local-timestamp-millis', 'timestamp', 'MILLIS'),
  counted('local-timestamp-micros', 'timestamp', 'MICROS'),
  counted('local-timestamp-nanos', 'timestamp', 'NANOS'),
  {
    ...temporal('ZonedTimestamp', 'timestamp', instant),
    schema: { type: 'string', name: 'io.debezium.time.ZonedTimestamp' },
    value: '1975-06-01T02:00:00.123456+02:00',
  },
  temporal("Connect's Date", 'date', new Temporal.PlainDate(1975, 6, 1)),
  temporal("Connect's Time", 'time', new Temporal.PlainTime(0, 0, 30, 123)),
  temporal("Connect's Timestamp", 'timestamp', instant.round('millisecond')),
  temporal("Protobuf's TimeOfDay", 'time', new Temporal.PlainTime(0, 0, 30, 123, 456), true),
  temporal("Protobuf's Timestamp", 'timestamp', instant, true),
]

const converters = ['JsonConverter', 'AvroConverter', 'JsonSchemaConverter', 'ProtobufConverter']

/** The data as a sink receives it from a topic. */
async function throughConverter(name: string, data: SchemaAndValue): Promise<SchemaAndValue> {
  const config = { name: 'a', 'connector.class': 'TestSink', topics: 't', 'value.converter': name }
  const plan = await testPlanner({ 'schema.registry.url': 'http://registry' }).plan(config)
  const { fetch } = new FakeRegistry()
  const create = () => plan.converters.value.create!({ fetch, anonymousFetch: fetch } as never)
  return create().deserialize('t', await create().serialize('t', data))
}

/** The only field of the data, after the transforms. */
function transformed(value: SchemaAndValue, ...steps: readonly RawConfig[]) {
  const entries = steps.flatMap((step, at) =>
    Object.entries(step).map(([key, text]) => [`transforms.t${at}.${key}`, text]),
  )
  const transforms = steps.map((_, at) => `t${at}`).join()
  const chain = buildTransforms({ transforms, ...Object.fromEntries(entries) }, 'sink')
  expect(chain.problems).toEqual([])
  const record = { topic: 't', key: { schema: null, value: null }, value }
  const result = chain.steps.reduce((each, { apply }) => apply(each) as never, record).value
  const [{ name, schema }] = (result.schema as never as { fields: [Sample] }).fields
  return { schema, value: (result.value as Record<string, Value>)[name] as Value }
}

const rowOf = ({ schema, value }: Pick<Sample, 'schema' | 'value'>) => ({
  schema: struct({ c: schema }, 'Row'),
  value: { c: value },
})

function chainsOf({ kind }: Sample): RawConfig[][] {
  const convert = (target: string, options: RawConfig = {}) => ({
    type: 'TimestampConverter$Value',
    field: 'c',
    'target.type': target,
    ...options,
  })
  const target = { date: 'Date', time: 'Time', timestamp: 'Timestamp' }[kind]
  const format = "yyyy-MM-dd'T'HH:mm:ss.SSSSSS"
  const unix = { 'unix.precision': 'microseconds' }
  return [
    [],
    [{ type: 'HoistField$Value', field: 'row' }, { type: 'Flatten$Value' }],
    [{ type: 'ReplaceField$Value', renames: 'c:d' }],
    [convert(target)],
    [convert('unix', unix), convert(target, unix)],
    [convert('string', { format }), convert(target, { format })],
    [convert(target), { type: 'Cast$Value', spec: 'c:string' }],
  ]
}

function expectExact({ kind, nanos }: Sample, { schema, value }: ReturnType<typeof transformed>) {
  const iso = new Temporal.Instant(nanos).toString()
  const text = { date: iso.slice(0, 10), time: iso.slice(11, -1), timestamp: iso.slice(0, -1) }[
    kind
  ]
  const sql = String(sqlValue(schema, value))
  expect(sql.replace(' ', 'T').replace(/(?<=\.\d{3})000$|Z$/, '')).toBe(text)
  const time = semanticTimeOf(schema)
  if (schema.type === 'string' && time === undefined) return
  expect(time ? nanosOf(time, value) : temporalNanosOf(value)).toBe(nanos)

  const stored = scalarConverter(parsePrimitive(kind.replace('stamp', 'stamptz')), schema)(value)
  expect(BigInt(stored as bigint) * nanosPer[kind === 'date' ? 'DAYS' : 'MICROS']).toBe(nanos)
  expect(typeOfSchema(schema, true)).toMatch(time?.unit === 'nanos' ? 'long' : kind)

  const parquet = columnOf('c', schema, { mapsDebeziumTime: true })
  const { unit = kind === 'date' ? 'DAYS' : time?.unit.toUpperCase() } = (parquet.elements[0]
    ?.logical_type ?? {}) as { unit?: string }
  const count = parquet.convert(value, { bytes: 0 }) as bigint
  expect(BigInt(count) * nanosPer[unit as 'DAYS']).toBe(nanos)
}

describe.each(converters)('%s', (converter) => {
  const occurs = ({ converters: only }: Sample) => only?.test(converter) ?? true

  it.each(samples.filter(occurs))('keeps the unit and the digits of $name', async (sample) => {
    const received = await throughConverter(converter, rowOf(sample))
    for (const chain of chainsOf(sample)) expectExact(sample, transformed(received, ...chain))
    // The storage sinks' Avro files have the converter's mapping.
    expectExact(sample, transformed(await throughConverter('AvroConverter', received)))
  })

  it('keeps every digit of a numeric without a scale', async () => {
    const text = '-1234567890123456789012345678901234567890.50'
    const name = 'io.debezium.data.VariableScaleDecimal'
    const sent = rowOf({
      schema: struct({ scale: { type: 'int32' }, value: { type: 'bytes' } }, name),
      value: { scale: 2, value: toUnscaledBytes(new Decimal(text), 2) },
    })
    const received = await throughConverter(converter, sent)
    const { schema, value } = transformed(received)
    const store = (type: string, of = value) => scalarConverter(parsePrimitive(type), schema)(of)
    expect(sqlValue(schema, value)).toBe(text)
    expect(transformed(received, { type: 'Cast$Value', spec: 'c:string' }).value).toBe(text)
    expect(store(typeOfSchema(schema, true) as string)).toBe(text)
    expect(store('decimal(38, 2)')).toBeUndefined()
    expect(store('decimal(38, 2)', { scale: 1, value: Buffer.of(15) })).toBe(150n)
  })

  it('keeps the value that an added column has in earlier rows', async () => {
    const column = { type: 'string', default: 'é"\\\n' } as const
    for (const schema of [column, withInitialValue(column, 'earlier')]) {
      const received = await throughConverter(converter, rowOf({ schema, value: 'a' }))
      expect(initialValueOf(transformed(received).schema)).toBe(initialValueOf(schema))
    }
  })
})

it("writes Avro's logical types as such", () => {
  const { schema } = toFormatSchema('AVRO', counted('time-micros', 'time', 'MICROS').schema)
  expect(JSON.parse(schema)).toMatchObject({ type: 'long', logicalType: 'time-micros' })
})

it('cuts nanoseconds only on request', () => {
  const row = rowOf(temporal('', 'timestamp', new Temporal.Instant(-1n), true))
  const store = ({ schema, value }: ReturnType<typeof transformed>) =>
    scalarConverter(parsePrimitive('timestamptz'), schema)(value)
  const step = { type: 'TimestampConverter$Value', field: 'c', 'target.type': 'Timestamp' }
  expect(store(transformed(row, step))).toBeUndefined()
  expect(store(transformed(row, { ...step, 'unix.precision': 'microseconds' }))).toBe(-1n)
  expect(store(transformed(row, { ...step, 'unix.precision': 'milliseconds' }))).toBe(-1000n)
})

it('writes a count to a SQL column that is an integer', () => {
  const sample = counted('timestamp-micros', 'timestamp', 'MICROS')
  const record = { topic: 't', key: { schema: null, value: null }, value: rowOf(sample) }
  const change = rowChange(record as never, parseConfig(sinkKeys, {}).config)
  expect(withCounts(change as never, new Set(['c'])).cells[0]?.value).toBe(sample.value)
})

it("ProtobufConverter keeps the nulls of a table's rows, also in an existing subject", async () => {
  const { keys, create } = workerConverters.find(({ name }) => name === 'ProtobufConverter')!
  const { config } = parseConfig(keys, {
    'schema.registry.url': 'http://registry',
    'optional.for.nullables': 'false',
  })
  const { fetch } = new FakeRegistry()
  const converter = (followMigrations: boolean) =>
    create(config, { part: 'value', fetch, followMigrations } as never)
  const row = rowOf({ schema: { type: 'int32', optional: true }, value: null })
  for (const [isTable, c] of [
    [false, 0],
    [true, null],
  ] as const) {
    const bytes = await converter(isTable).serialize('t', row)
    expect((await converter(false).deserialize('t', bytes)).value).toEqual({ c })
  }
})
