import { expect, it } from 'vitest'
import { type Source, systemColumns } from '../catalog/source.ts'
import { serializeRow, sourceSerdes } from '../formats/row-serde.ts'
import { memoryRegistry } from '../testing/memory-registry.ts'
import { type Input, TestEngine } from '../testing/test-engine.ts'
import { INTEGER } from '../types/sql-type.ts'

const schema = `
  CREATE STREAM s (k STRING KEY, n INT, bad INT, ts BIGINT) WITH (KAFKA_TOPIC = 's', TIMESTAMP = 'ts');
  CREATE TABLE t (id STRING PRIMARY KEY, m INT, worse INT) WITH (KAFKA_TOPIC = 't');`
const inputs: Input[] = [
  ['t', 'a', { m: 1, worse: 'x' }],
  ['s', 'a', { n: 1, bad: 'x', ts: 1 }],
]
const inputsOf = (sql: string) => inputs.filter(([topic]) => sql.split(/\W/).includes(topic))
const lookup = 's JOIN t FOR SYSTEM_TIME AS OF PROCTIME() ON k = id'

it.each([
  'STREAM out AS SELECT k, n FROM s',
  'STREAM out AS SELECT k, ROWTIME AS n FROM s',
  'STREAM out AS SELECT k, n FROM (SELECT * FROM s)',
  'STREAM out WITH (ORDERED = FALSE) AS SELECT k, n FROM s UNION ALL SELECT k, 2 FROM s WHERE ts IS NULL',
  `STREAM out AS SELECT k, m AS n FROM ${lookup}`,
  'TABLE out AS SELECT id, m AS n FROM t',
  'TABLE out AS SELECT k, SUM(n) AS n FROM s GROUP BY k',
])('a bad value in an unused column does not fail the row of %s', async (statement) => {
  const engine = await TestEngine.of(schema)
  expect(await engine.run(`CREATE ${statement}`, inputsOf(statement))).toEqual(['a {N:1}'])
  expect(engine.log).toEqual([])
})

it('a bad value fails the row if only a condition uses its column', async () => {
  const engine = await TestEngine.of(schema)
  engine.setFailurePolicy('skip')
  const statement = 'CREATE STREAM out AS SELECT k, n FROM (SELECT * FROM s) WHERE bad IS NULL'
  expect(await engine.run(statement, inputsOf(statement))).toEqual([])
  expect(engine.log).toMatchObject([{ stage: 'deserialize' }])
})

it('a replacement that reads another column does not keep the stored rows', async () => {
  const create = (columns: string) =>
    `CREATE OR REPLACE STREAM out AS SELECT ${columns} FROM ${lookup};`
  const engine = await TestEngine.of(schema + create('k, m'))
  expect((await engine.execute(create('k, m, worse')))?.start).toMatchObject({ mode: 'drain' })
})

it.each(['JSON', 'JSON_SR', 'AVRO', 'PROTOBUF', 'PROTOBUF_NOSR', 'DELIMITED'])(
  '%s converts only the used columns',
  async (format) => {
    const engine = new TestEngine()
    const registry = memoryRegistry()
    engine.runtime.registry = registry
    await engine.execute(
      `CREATE STREAM s (a BIGINT, b BIGINT) WITH (KAFKA_TOPIC = 's', VALUE_FORMAT = '${format}')`,
    )
    const wide = engine.catalog.sources.get('S') as Source
    const values = new Map(Object.entries({ A: 2n ** 40n, B: 1n }))
    const { value } = await serializeRow(wide, values, registry)
    const narrow = { ...wide, columns: wide.columns.map((it) => ({ ...it, type: INTEGER })) }
    const read = async (index: number) => {
      const { valueSerde } = sourceSerdes(narrow, registry, new Set([systemColumns.length + index]))
      return valueSerde.deserialize(value as Buffer, { topic: 's', isKey: false })
    }
    expect(await read(1)).toEqual([null, 1])
    await expect(read(0)).rejects.toThrow('Expected INTEGER for A')
  },
)
