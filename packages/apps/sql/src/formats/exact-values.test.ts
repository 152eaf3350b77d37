import { compileDataCodec, Temporal } from '@naru/data'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { formatColumns } from '../catalog/source.ts'
import { insertedRecords } from '../engine/insert-values.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { evaluate } from '../testing/evaluate.ts'
import { memoryRegistry } from '../testing/memory-registry.ts'
import { TestEngine } from '../testing/test-engine.ts'
import { fingerprint } from '../types/compare.ts'
import type { Row } from '../types/value.ts'
import { nullIfBare, payloadsOf, rowSerde, sourceSerdes } from './row-serde.ts'

const context = { topic: 'R', isKey: false }
const slow = { timeout: 60_000 }

async function engineOf(script: string, schema?: object) {
  const engine = new TestEngine()
  const registry = memoryRegistry()
  engine.runtime.registry = registry
  if (schema) await registry.register('R-value', schema as never)
  const plan = await engine.execute(script)
  const source = engine.catalog.sources.get('R')!
  const { valueSerde } = sourceSerdes(source, registry)
  return {
    engine,
    plan,
    source,
    registry,
    read: async (data: Buffer) => valueSerde.deserialize(data, context),
    /** Writes a key or a value as a query does, and reads it. */
    async copy(row: Row, isKey = false) {
      const payload = payloadsOf(source)[isKey ? 0 : 1]
      const serde = isKey ? rowSerde(payload, 'R', registry) : valueSerde
      const written = nullIfBare(payload)(row)
      return written && serde.deserialize(await serde.serialize(written, context), context)
    },
    async insert(rest: string) {
      const statement = parseStatement(`INSERT INTO r ${rest}`) as StatementOf<'insertValues'>
      const [record] = await insertedRecords(statement, engine.catalog, engine.runtime)
      return record!.value && valueSerde.deserialize(record!.value, context)
    },
  }
}

const sinkOf = (columns: string, properties: string) =>
  engineOf(`CREATE STREAM s (${columns}) WITH (KAFKA_TOPIC = 's');
    CREATE STREAM r WITH (${properties}) AS SELECT * FROM s`)
const declared = (columns: string, properties: string, schema?: object) =>
  engineOf(`CREATE STREAM r (${columns}) WITH (KAFKA_TOPIC = 'R', ${properties})`, schema)

const orNull = <T>(...values: T[]) => fc.constantFrom<T | null>(null, ...values)
const scalars = [orNull(0, 1), orNull('', 'a', '"'), orNull(Buffer.alloc(0)), orNull(false)]
const scalarColumns = ['i INT', 't STRING', 'b BYTES', 'f BOOLEAN']
const structured = ['JSON', 'JSON_SR', 'AVRO', 'PROTOBUF', 'PROTOBUF_NOSR']

describe('a sink', () => {
  it.each([...structured, 'DELIMITED'])(
    'in %s tells NULL from an empty scalar',
    slow,
    async (format) => {
      const keys = scalarColumns.map((column) => `k${column} KEY`)
      const { copy } = await sinkOf([...keys, ...scalarColumns].join(), `FORMAT = '${format}'`)
      await fc.assert(
        fc.asyncProperty(fc.tuple(...scalars), fc.boolean(), async (row, isKey) => {
          expect(fingerprint(await copy(row, isKey))).toBe(fingerprint(row))
        }),
        { examples: [[[null, null, null, null], false]] },
      )
    },
  )

  it.each([...structured, 'DELIMITED'])('in %s holds the NULL group of a table', async (format) => {
    const { source, registry } = await engineOf(`CREATE STREAM s (g INT) WITH (KAFKA_TOPIC = 's');
      CREATE TABLE t WITH (FORMAT = 'JSON') AS SELECT g, COUNT(*) AS n FROM s GROUP BY g;
      CREATE TABLE r WITH (FORMAT = '${format}') AS SELECT * FROM t`)
    const { keySerde } = sourceSerdes(source, registry)
    const keyContext = { ...context, isKey: true }
    const data = await keySerde.serialize([null], keyContext)
    expect(await keySerde.deserialize(data, keyContext)).toEqual([null])
  })

  it.each(structured)('in %s tells NULL from an empty container', slow, async (format) => {
    const fields = 'a ARRAY<STRING>, m MAP<STRING, STRING>, t STRING'
    const columns = `${fields}, s STRUCT<${fields}>, l ARRAY<STRUCT<${fields}>>`
    const { copy } = await sinkOf(columns, `VALUE_FORMAT = '${format}'`)
    const maps = [new Map(), new Map([['', null]]), new Map([['a', '']])]
    const parts = [orNull<Row>([], ['']), orNull(...maps), orNull('')] as const
    const struct = fc.tuple(...parts)
    await fc.assert(
      fc.asyncProperty(
        fc.tuple(...parts, fc.option(struct), fc.option(fc.array(struct))),
        async (row) => {
          expect(fingerprint(await copy(row))).toBe(fingerprint(row))
        },
      ),
    )
  })

  it.each(['JSON', 'JSON_SR', 'AVRO', 'DELIMITED'])(
    'in %s tells a bare NULL from a tombstone',
    slow,
    async (format) => {
      const { copy } = await sinkOf(
        't STRING',
        `VALUE_FORMAT = '${format}', WRAP_SINGLE_VALUE = false`,
      )
      expect([await copy([null]), await copy([''])]).toEqual([[null], ['']])
    },
  )

  it.each([
    ['KAFKA', 'INT', null, 'cannot tell NULL from a tombstone'],
    ['PROTOBUF', 'ARRAY<INT>', [null], 'cannot hold NULL in an element of V'],
    ['PROTOBUF', 'MAP<STRING, ARRAY<INT>>', new Map([['a', null]]), 'NULL in a value of V'],
    ['JSON', 'MAP<STRING, INT>', new Map([[null, 1]]), 'must not be NULL'],
    ['AVRO', 'MAP<STRING, INT>', new Map([[null, 1]]), 'must not be NULL'],
  ])(
    'in %s fails at a NULL that its %s cannot hold',
    slow,
    async (format, type, value, message) => {
      const { copy } = await sinkOf(`v ${type}`, `VALUE_FORMAT = '${format}'`)
      await expect(copy([value])).rejects.toThrow(message)
    },
  )
})

it('a query adds `optional` to the schema that its Protobuf topic already has', slow, async () => {
  const schema = { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message M { int32 I = 1; }' }
  const { copy, read, registry, plan } = await engineOf(
    `CREATE STREAM s (i INT) WITH (KAFKA_TOPIC = 's');
     CREATE STREAM r WITH (VALUE_FORMAT = 'PROTOBUF') AS SELECT i FROM s`,
    schema,
  )
  const schemaId = await registry.register('R-value', schema as never)
  for (const added of plan!.registerSchemas!) await registry.register(added.subject, added.schema)
  expect([await copy([null]), await copy([0])]).toEqual([[null], [0]])
  const former = await compileDataCodec(schema as never, { schemaId })
  expect(await read(former.encode({ I: 0 }))).toEqual([0])
})

describe('a declared stream', () => {
  it('registers a Protobuf schema that holds NULL', slow, async () => {
    const { insert } = await declared('i INT, a ARRAY<INT>', "VALUE_FORMAT = 'PROTOBUF'")
    expect(await insert('VALUES (NULL, NULL)')).toEqual([null, null])
  })

  it.each([
    [
      'PROTOBUF',
      {
        schemaType: 'PROTOBUF',
        schema: 'syntax = "proto3"; message M { int32 i = 1; int32 j = 2; }',
      },
    ],
    ['PROTOBUF_NOSR', undefined],
    [
      'AVRO',
      {
        schema: JSON.stringify({
          type: 'record',
          name: 'R',
          fields: ['i', 'j'].map((name) => ({ name, type: 'int', default: 0 })),
        }),
      },
    ],
  ])(
    'in %s writes a default for an omitted column, but not for NULL',
    slow,
    async (format, schema) => {
      const { insert } = await declared('i INT, j INT', `VALUE_FORMAT = '${format}'`, schema)
      expect(await insert('(i) VALUES (0)')).toEqual([0, 0])
      await expect(insert('VALUES (0, NULL)')).rejects.toThrow('cannot hold NULL in J')
    },
  )

  it('in KAFKA gets a tombstone if the value is omitted', async () => {
    const { insert } = await declared('k INT KEY, v INT', "VALUE_FORMAT = 'KAFKA'")
    expect(await insert('(k) VALUES (1)')).toBeNull()
  })

  it('reads a NULL array of PROTOBUF_NOSR after a column is added', slow, async () => {
    const before = await declared('a ARRAY<INT>', "VALUE_FORMAT = 'PROTOBUF_NOSR'")
    const after = await declared('a ARRAY<INT>, i INT', "VALUE_FORMAT = 'PROTOBUF_NOSR'")
    const data = await sourceSerdes(before.source, undefined).valueSerde.serialize([null], context)
    expect(await after.read(data)).toEqual([null, 0])
  })

  it('keeps its formats when it is replaced', async () => {
    const engine = new TestEngine()
    const statement =
      "CREATE OR REPLACE STREAM r (i INT) WITH (KAFKA_TOPIC = 'R', VALUE_FORMAT = 'DELIMITED')"
    engine.setSemantics('ksqldb')
    await engine.execute(statement)
    engine.setSemantics('standard')
    await engine.execute(statement)
    expect(engine.catalog.sources.get('R')?.valueFormat).toEqual({ name: 'DELIMITED' })
  })
})

describe('a time with microseconds', () => {
  const text = '2024-01-31T12:00:00.123456Z'
  const [millis, micros] = [Date.parse(text), Date.parse(text) * 1000 + 456]
  const avro = (type: object) => ({
    schema: JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 't', type }] }),
  })
  const protobuf = {
    schemaType: 'PROTOBUF',
    schema:
      'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp t = 1; }',
  }

  it.each([
    ['AVRO', avro({ type: 'long', logicalType: 'timestamp-micros' }), 'BIGINT', BigInt(micros)],
    [
      'AVRO',
      avro({ type: 'long', 'connect.name': 'io.debezium.time.MicroTimestamp' }),
      'BIGINT',
      BigInt(micros),
    ],
    ['PROTOBUF', protobuf, 'STRING', text],
  ])(
    'in %s %j is cut by TIMESTAMP(3), and kept by %s',
    slow,
    async (format, schema, type, whole) => {
      for (const [column, expected] of [
        ['TIMESTAMP', millis],
        [type, whole],
      ]) {
        // The stream is declared before its schema is known.
        const { registry, read } = await declared(`t ${column}`, `VALUE_FORMAT = '${format}'`)
        const id = await registry.register('R-value', schema as never)
        const codec = await compileDataCodec(schema as never, { schemaId: id, exactTypes: true })
        const t = format === 'AVRO' ? BigInt(micros) : Temporal.Instant.from(text)
        expect(await read(codec.encode({ t }))).toEqual([expected])
      }
    },
  )

  it('is cut to the precision that its type shows', async () => {
    const { engine, source, read } = await declared(
      't TIMESTAMP, u ARRAY<TIME>',
      "VALUE_FORMAT = 'JSON'",
    )
    expect(formatColumns(source.columns)).toBe('T TIMESTAMP(3), U ARRAY<TIME(3)>')
    const json = JSON.stringify({ t: text, u: ['00:00:00.001999'] })
    expect(await read(Buffer.from(json))).toEqual([millis, [1]])
    expect((await engine.rejection('CREATE TYPE x AS TIMESTAMP(6)')).message).toContain('must be 3')
  })

  it.each([
    `CAST('${text}' AS TIMESTAMP)`,
    "TIMESTAMP '2024-01-31 12:00:00.123456'",
    `TO_TIMESTAMP('${text}')`,
    "PARSE_TIMESTAMP('2024-01-31 12:00:00.123456', 'yyyy-MM-dd HH:mm:ss.SSSSSS')",
    "TO_TIMESTAMP('2024-01-31 12:00:00.123456', 'YYYY-MM-DD HH24:MI:SS.US')",
  ])('is accepted by %s', (expression) => {
    expect(evaluate(expression)).toBe('"2024-01-31T12:00:00.123"')
  })
})

it.each([
  ["CAST(MAP('1' := 1, '01' := 2) AS MAP<INT, INT>)", 'become equal'],
  ["TO_BYTES('abcde', 'base64')", 'not valid base64'],
])('%s fails instead of losing a part', (expression, message) => {
  expect(evaluate(expression)).toContain(message)
})
