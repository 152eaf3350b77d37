/** What the PostgreSQL and MySQL sinks have in common. */
import type { SinkInput } from '@naru/connect-api/testing'
import type { DataSchema } from '@naru/data'
import { expect, it } from 'vitest'
import { range, type Struct, type TestDatabase } from './test-database.ts'

const upsert = { 'insert.mode': 'upsert', 'pk.mode': 'record_key', 'delete.enabled': 'true' }
const rows = 'SELECT * FROM test ORDER BY id'

function structOf(value: Struct) {
  const fields = Object.entries(value).map(([name, field]) => {
    const schema: DataSchema = {
      type: typeof field === 'number' ? 'int32' : 'string',
      optional: true,
    }
    return { name, schema }
  })
  return { schema: { type: 'struct', fields } as const, value }
}

function record(id: number, value: Struct | null): SinkInput {
  return { key: structOf({ id }), value: value ? structOf(value) : { schema: null, value: null } }
}

export function sinkScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('creates and extends a table, and applies upserts and deletes in order', async () => {
    await using db = await createDatabase()
    const sink = db.sink({ ...upsert, 'auto.create': 'true', 'auto.evolve': 'true' })
    const text = "'); DROP TABLE test; -- \\ ? $1 🙂"
    await sink.put([
      record(9, null),
      record(1, { a: 'old' }),
      record(1, { a: text }),
      record(2, { a: 'deleted' }),
      record(2, null),
      record(3, null),
      record(3, { a: 'x', 'b "`': 5 }),
    ])
    const expected = [
      { id: 1, a: text, 'b "`': null },
      { id: 3, a: 'x', 'b "`': 5 },
    ]
    expect(await db.sql(rows)).toEqual(expected)
    await sink.stop()
    await sink.put()
    expect(await db.sql(rows)).toEqual(expected)
  })

  it('writes more rows than one statement has parameters for', async () => {
    await using db = await createDatabase()
    const sink = db.sink({ 'pk.mode': 'kafka', 'auto.create': 'true', 'batch.size': '100000' })
    await sink.put(range(20_000).map((id) => record(id, { id })))
    const [row] = await db.sql('SELECT count(DISTINCT __connect_offset) AS n FROM test')
    expect(Number(row?.['n'])).toBe(20_000)
  })

  it('writes schemaless values and primitive keys to an existing table', async () => {
    await using db = await createDatabase()
    await db.sql(
      "CREATE TABLE test (id int PRIMARY KEY, name varchar(9)); INSERT INTO test VALUES (1, 'a')",
    )
    const sink = db.sink({
      'insert.mode': 'update',
      'pk.mode': 'record_key',
      'pk.fields': 'id',
      'field.exclude.list': 'test:other',
    })
    const value = { schema: null, value: { Name: 'b', other: 1 } }
    await sink.put([1, 2].map((id) => ({ key: { schema: null, value: id }, value })))
    expect(await db.sql(rows)).toEqual([{ id: 1, name: 'b' }])
  })

  it('reports only the poison records of a batch', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE test (id int PRIMARY KEY, n int NOT NULL)')
    const values = [{ n: 1 }, { n: 'text' }, { n: null }, { n: 4, unknown: 1 }, { n: 5 }]
    const records = values.map((value, index) => record(index + 1, value))
    await expect(db.sink(upsert).put(records.slice(0, 2))).rejects.toMatchObject({
      name: 'DataError',
      hint: 'Correct the record or the table.',
    })
    const sink = db.sink(upsert, { tolerance: 'all' })
    await sink.put([...records, { value: structOf({ n: 6 }) }])
    expect(sink.errors.map((entry) => entry.record.offset).sort()).toEqual([1n, 2n, 3n, 5n])
    expect(await db.sql(rows)).toEqual([
      { id: 1, n: 1 },
      { id: 5, n: 5 },
    ])
  })

  it('fails on a missing table or wrong credentials, whatever the tolerance', async () => {
    await using db = await createDatabase()
    const put = (config = {}) => db.sink(config, { tolerance: 'all' }).put([record(1, { n: 1 })])
    await expect(put()).rejects.toMatchObject({ hint: expect.stringContaining('auto.create') })
    await expect(put({ 'connection.password': 'wrong' })).rejects.toMatchObject({
      message: expect.stringContaining('rejected the login'),
      hint: expect.stringContaining('connection.password'),
    })
  })

  it('rejects unsupported options by name', async () => {
    await using db = await createDatabase()
    const url = db.dialect.sinkConfig['connection.url']
    expect(() => db.sink({ 'table.types': 'VIEW' })).toThrow('table.types')
    expect(() => db.sink({ 'insert.mode': 'upsert' })).toThrow('pk.mode')
    expect(() => db.sink({ 'connection.url': `${url}?socketFactory=x` })).toThrow('socketFactory')
    expect(() => db.sink({ 'connection.url': `${url}?password=x` })).toThrow('connection.password')
  })
}

/** The keys of Debezium's JDBC sink, to replicate a source's tables. */
export const replicaConfig = {
  'insert.mode': 'upsert',
  'primary.key.mode': 'record_key',
  'delete.enabled': 'true',
  'schema.evolution': 'basic',
  'collection.name.format': 'replica',
}
