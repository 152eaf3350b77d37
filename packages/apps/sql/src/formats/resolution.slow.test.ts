// Streams that are declared from one version of a schema, and read the records of all others.
import { compileDataCodec, type Value } from '@naru/data'
import type { SchemaType } from '@naru/serdes'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Source } from '../catalog/source.ts'
import { memoryRegistry } from '../testing/memory-registry.ts'
import { TestEngine } from '../testing/test-engine.ts'
import { formatJson } from '../types/json-text.ts'
import { structOf } from '../types/sql-type.ts'
import { Decimal } from '../types/value.ts'
import { sourceSerdes } from './row-serde.ts'

const formats = { AVRO: 'AVRO', PROTOBUF: 'PROTOBUF', JSON: 'JSON_SR' } as const
const context = { topic: 't', isKey: false }

class Subject {
  readonly #engine = new TestEngine()
  readonly #registry = memoryRegistry()
  readonly #schemaType: SchemaType

  constructor(schemaType: SchemaType) {
    this.#schemaType = schemaType
    this.#engine.runtime.registry = this.#registry
  }

  /** Registers a version, and returns its encoder. */
  async add(definition: string | object) {
    const schema = typeof definition === 'string' ? definition : JSON.stringify(definition)
    const source = { schemaType: this.#schemaType, schema }
    const schemaId = await this.#registry.register('t-value', source)
    const codec = await this.#registry.codec(schemaId)
    return (value: unknown) => codec.encode(value)
  }

  /** Declares a stream, and returns a function that reads a record as JSON, or as `fails`. */
  async declare(columns = '', format: string = formats[this.#schemaType]) {
    await this.#engine.execute(
      `CREATE STREAM s ${columns} WITH (KAFKA_TOPIC = 't', VALUE_FORMAT = '${format}')`,
    )
    const source = this.#engine.catalog.sources.get('S') as Source
    const { valueSerde } = sourceSerdes(source, this.#registry)
    return async (data: Buffer) => {
      try {
        const row = await valueSerde.deserialize(data, context)
        return formatJson(row, structOf(source.columns)).replaceAll('"', '')
      } catch (error) {
        expect((error as Error).name).not.toBe('TypeError')
        return 'fails'
      }
    }
  }
}

const record = (name: string, fields: object[]) => ({ type: 'record', name, fields })

/** The numeric types of each format, from narrow to wide, and the columns that they become. */
const ladders = {
  AVRO: { int: 'INTEGER', long: 'BIGINT', double: 'DOUBLE' },
  PROTOBUF: { int32: 'INTEGER', int64: 'BIGINT' },
  JSON: { integer: 'BIGINT', number: 'DOUBLE' },
} as const

interface ModelField {
  readonly id: number
  readonly name: string
  readonly alias?: string
  readonly rung: number
  readonly hasDefault: boolean
}

const changes = fc.tuple(fc.constantFrom('rename', 'widen', 'add', 'remove'), fc.nat())
const numbers = ['7', '-2147483649', '9007199254740993', '19.99', '4294967296', '-3']

function fits(number: string, column: string): boolean {
  const value = new Decimal(number)
  if (column === 'DOUBLE') return value.eq(Number(number))
  const [, precision, scale] = /(\d+), (\d+)/.exec(column)?.map(Number) ?? []
  if (precision !== undefined && scale !== undefined)
    return value.decimalPlaces() <= scale && value.abs().lt(10 ** (precision - scale))
  return value.isInteger() && value.abs().lt(column === 'INTEGER' ? 2 ** 31 : 2 ** 63)
}

function schemaOf(format: SchemaType, fields: readonly ModelField[]) {
  const typeOf = ({ rung }: ModelField) => Object.keys(ladders[format])[rung]
  const defaultOf = ({ id, hasDefault }: ModelField) => (hasDefault ? { default: id } : {})
  if (format === 'PROTOBUF') {
    const body = fields.map((it) => `${typeOf(it)} ${it.name} = ${it.id};`).join(' ')
    return `syntax = "proto3"; message M { message N { ${body} } repeated N items = 99; ${body} }`
  }
  if (format === 'JSON') {
    const own = fields.map((it) => [it.name, { type: typeOf(it), ...defaultOf(it) }])
    const items = { type: 'array', items: { type: 'object', properties: Object.fromEntries(own) } }
    return { type: 'object', properties: Object.fromEntries([['items', items], ...own]) }
  }
  const own = fields.map((it) => ({
    name: it.name,
    type: typeOf(it),
    aliases: it.alias ? [it.alias] : [],
    ...defaultOf(it),
  }))
  return record('M', [{ name: 'items', type: { type: 'array', items: record('N', own) } }, ...own])
}

describe.each(['AVRO', 'PROTOBUF', 'JSON'] as const)('%s', (format) => {
  const columns: string[] = Object.values(ladders[format])

  function evolve(fields: ModelField[], [change, pick]: [string, number], id: number) {
    const index = pick % fields.length
    const field = fields[index] as ModelField
    if (change === 'add')
      return [...fields, { id, name: `f${id}`, rung: 0, hasDefault: format !== 'PROTOBUF' }]
    if (change === 'remove') return fields.length > 1 ? fields.toSpliced(index, 1) : fields
    if (change === 'rename' && format !== 'JSON')
      return fields.with(index, { ...field, name: `r${id}`, alias: field.name })
    return fields.with(index, { ...field, rung: Math.min(field.rung + 1, columns.length - 1) })
  }

  it('every version reads every other one exactly, or fails', async () => {
    const steps = fc.array(changes, { minLength: 2, maxLength: 5 })
    const property = fc.property(steps, fc.nat(), fc.nat(), async (all, at, offset) => {
      const versions: ModelField[][] = [[{ id: 1, name: 'f1', rung: 0, hasDefault: false }]]
      for (const step of all) versions.push(evolve(versions.at(-1)!, step, versions.length + 1))
      const subject = new Subject(format)
      const declared = versions[at % versions.length]!
      const encoders = []
      let read: Awaited<ReturnType<Subject['declare']>> | undefined
      for (const fields of versions) {
        encoders.push(await subject.add(schemaOf(format, fields)))
        if (fields === declared) read ??= await subject.declare()
      }
      for (const [index, fields] of versions.entries()) {
        const numberOf = ({ id, rung }: ModelField) => {
          const valid = numbers.filter((number) => fits(number, columns[rung]!))
          return valid[(offset + index + id) % valid.length]!
        }
        const typed = (it: ModelField) =>
          columns[it.rung] === 'BIGINT' ? BigInt(numberOf(it)) : Number(numberOf(it))
        const value = Object.fromEntries(fields.map((it) => [it.name, typed(it)]))
        const expected = declared.map(({ id, rung, hasDefault }) => {
          const written = fields.find((it) => it.id === id)
          if (written === undefined) return hasDefault ? `${id}` : 'null'
          return fits(numberOf(written), columns[rung]!) ? numberOf(written) : 'fails'
        })
        const row = await read!(encoders[index]!({ ...value, items: [value] }))
        const found = row.match(/fails|null|(?<=:)-?[\d.]+(E\d+)?/g)!
        expect(found.map((it) => (/\d/.test(it) ? new Decimal(it).toFixed() : it))).toEqual(
          expected.includes('fails') ? ['fails'] : [...expected, ...expected],
        )
      }
    })
    await fc.assert(property, { numRuns: 25 })
  }, 60_000)
})

it.each(['JSON', 'DELIMITED', 'JSON_SR'])('a number in %s is exact, or fails', async (format) => {
  for (const column of ['INTEGER', 'BIGINT', 'DOUBLE', 'DECIMAL(3, 1)', 'DECIMAL(18, 2)']) {
    const subject = new Subject('JSON')
    const encode = await subject.add({ type: 'object', properties: { a: { type: 'number' } } })
    const header = encode({}).subarray(0, format === 'JSON_SR' ? 5 : 0)
    const read = await subject.declare(`(a ${column})`, format)
    for (const number of numbers) {
      const text = format === 'DELIMITED' ? number : `{"a":${number}}`
      const row = await read(Buffer.concat([header, Buffer.from(text)]))
      const found = row === 'fails' ? row : new Decimal(row.slice(3, -1)).toFixed()
      expect(found, `${number} as ${column}`).toBe(fits(number, column) ? number : 'fails')
    }
  }
})

const millis = { type: 'long', logicalType: 'timestamp-millis' }
const micros = { type: 'long', logicalType: 'timestamp-micros' }
const debezium = (name: string) => ({ type: 'long', 'connect.name': `io.debezium.time.${name}` })
const decimal = (precision: number, scale: number) => ({
  type: 'bytes',
  logicalType: 'decimal',
  precision,
  scale,
})

it.each<[declared: unknown, written: unknown, value: unknown, read: string]>([
  [millis, micros, 1_000_000n, '1970-01-01T00:00:01.000'],
  [millis, micros, 1_000_001n, '1970-01-01T00:00:01.000'],
  [debezium('Timestamp'), debezium('MicroTimestamp'), 5001n, 'fails'],
  [micros, millis, 1000n, '1000000'],
  [millis, { type: 'int', logicalType: 'date' }, 1, '1970-01-02T00:00:00.000'],
  [{ type: 'int', logicalType: 'date' }, millis, 1000n, 'fails'],
  [millis, { type: 'long', logicalType: 'time-micros' }, 1000n, 'fails'],
  [debezium('Timestamp'), debezium('MicroTimestamp'), 5000n, '5'],
  [decimal(4, 1), decimal(6, 3), new Decimal('1.5'), '1.5'],
  [decimal(4, 1), decimal(6, 3), new Decimal('1.25'), 'fails'],
  [decimal(4, 1), decimal(20, 16), new Decimal('1.2000000000000002'), 'fails'],
  [decimal(4, 1), decimal(6, 1), new Decimal('1000'), 'fails'],
  ['double', decimal(30, 20), new Decimal('0.10000000000000000001'), 'fails'],
  ['string', 'bytes', Buffer.from('é'), 'é'],
  ['string', 'bytes', Buffer.of(255), 'fails'],
  ['bytes', 'string', 'abcd', 'YWJjZA=='],
  ['string', ['int', 'string'], 'x', 'x'],
  ['string', { type: 'array', items: 'string' }, ['x'], 'fails'],
  [['long', 'string'], 'int', 1, '{LONG:1,STRING:null}'],
  [['long', 'string'], ['long', 'string', 'boolean'], true, 'fails'],
])('a column of the Avro type %j reads %j', async (declared, written, value, expected) => {
  const subject = new Subject('AVRO')
  await subject.add(record('M', [{ name: 'a', type: declared }]))
  const read = await subject.declare()
  const encode = await subject.add(record('M', [{ name: 'a', type: written }]))
  expect(await read(encode({ a: value }))).toBe(expected === 'fails' ? expected : `{A:${expected}}`)
})

it.each<[declared: string, written: string, value: unknown, read: string]>([
  ['int64 a = 1;', 'uint64 a = 1;', 2n ** 63n, 'fails'],
  ['int32 a = 1;', 'oneof choice { int32 a = 1; }', 5, '{A:5}'],
  ['oneof choice { int32 b = 1; }', 'int32 a = 1;', 5, '{CHOICE_0:{B:5}}'],
])('the Protobuf field %s reads %s', async (declared, written, value, expected) => {
  const subject = new Subject('PROTOBUF')
  await subject.add(`syntax = "proto3"; message M { ${declared} }`)
  const read = await subject.declare()
  const encode = await subject.add(`syntax = "proto3"; message M { ${written} }`)
  expect(await read(encode({ a: value }))).toBe(expected)
})

it('an INTEGER of PROTOBUF_NOSR does not take half of an int64', async () => {
  const schema = 'syntax = "proto3"; message M { int64 a = 1; }'
  const codec = await compileDataCodec({ schemaType: 'PROTOBUF', schema })
  const read = await new Subject('PROTOBUF').declare('(a INT)', 'PROTOBUF_NOSR')
  const values: Value[] = [{ a: -5n }, { a: 2n ** 32n + 5n }]
  expect(await Promise.all(values.map((it) => read(codec.encode(it))))).toEqual(['{A:-5}', 'fails'])
})

it('a column that is declared by a former name follows the aliases of the subject', async () => {
  const subject = new Subject('AVRO')
  await subject.add(record('M', [{ name: 'a', type: 'int' }]))
  await subject.add(record('M', [{ name: 'b', aliases: ['a'], type: 'int' }]))
  const encode = await subject.add(record('M', [{ name: 'c', aliases: ['b'], type: 'int' }]))
  expect(await (await subject.declare('(a INT)'))(encode({ c: 3 }))).toBe('{A:3}')
})

it('a TIMESTAMP that is declared over microseconds has their milliseconds', async () => {
  const subject = new Subject('AVRO')
  const encode = await subject.add(record('R', [{ name: 'ts', type: micros }]))
  const read = await subject.declare('(ts TIMESTAMP)')
  expect(await read(encode({ ts: 1_002_003n }))).toBe('{TS:1970-01-01T00:00:01.002}')
  expect(await read(encode({ ts: -1n }))).toBe('{TS:1969-12-31T23:59:59.999}')
})

it.each(['', 'ts TIMESTAMP,', 'ts BIGINT,'])(
  'the column of a watermark is cut to milliseconds, or is rejected: %s',
  async (column) => {
    const subject = new Subject('AVRO')
    const encode = await subject.add(record('R', [{ name: 'ts', type: micros }]))
    const read = subject.declare(`(${column} WATERMARK FOR ts AS ts)`)
    if (column.includes('BIGINT')) return expect(read).rejects.toThrow('must be in milliseconds')
    expect(await (await read)(encode({ ts: 1_002_003n }))).toBe('{TS:1970-01-01T00:00:01.002}')
  },
)
