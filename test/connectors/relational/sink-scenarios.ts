/** What the PostgreSQL and MySQL sinks have in common. */
import type { SinkInput } from '@naru/connect-api/testing'
import type { DataSchema, StructSchema } from '@naru/data'
import { expect, it } from 'vitest'
import { range, type Struct, type TestDatabase } from './test-database.ts'

export const upsert = { 'insert.mode': 'upsert', 'pk.mode': 'record_key', 'delete.enabled': 'true' }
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

export function record(id: number, value: Struct | null): SinkInput {
  return { key: structOf({ id }), value: value ? structOf(value) : { schema: null, value: null } }
}

export function sinkScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('skips a delete of an upserted row only if delete.enabled is set to false', async () => {
    await using db = await createDatabase()
    const config = { 'insert.mode': 'upsert', 'pk.fields': 'id' }
    const tombstone = { key: { schema: null, value: 1 }, value: { schema: null, value: null } }
    await expect(db.sink(config).put([tombstone])).rejects.toThrow('delete.enabled is not set')
    const skipping = db.sink({ ...config, 'delete.enabled': 'false' })
    await skipping.put([tombstone])
    expect(skipping.dropped).toHaveLength(1)
  })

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

  it('keeps the order of a batch for a second unique key, and overwrites no other row', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE test (id int PRIMARY KEY, email varchar(9) UNIQUE, n int)')
    const sink = db.sink(upsert, { tolerance: 'all' })
    const put = (...users: [number, string][]) =>
      sink.put(users.map(([id, email]) => record(id, { email, n: id })))
    await put([1, 'a'])
    await put([2, 'tmp'], [1, 'old'], [2, 'a'])
    await put([3, 'old'], [4, 'b'])
    expect(await db.sql(rows)).toEqual([
      { id: 1, email: 'old', n: 1 },
      { id: 2, email: 'a', n: 2 },
      { id: 4, email: 'b', n: 4 },
    ])
    expect(sink.errors.map(({ error }) => error.message)).toEqual([
      expect.stringMatching(/duplicate/i),
    ])
  })

  it('rejects a value that its column would change, or widens the column', async () => {
    await using db = await createDatabase()
    const isPostgres = db.dialect.namespace === 'public'
    const columns = [
      ['price', 'decimal(4, 2) DEFAULT 1', '123.0049'],
      ['n', 'int', '1.5'],
      ['big', 'smallint', '70000'],
      ['f', 'float(24)', '0.123456789012'],
      ['s', "varchar(2) NOT NULL DEFAULT 'x'", 'ab  '],
      ['t', 'time(0)', '01:02:03.456789'],
      ['at', 'timestamp(0) DEFAULT CURRENT_TIMESTAMP', '2020-01-01 01:02:03.456789'],
      ['day', 'date', '2020-01-01 01:02:03.456789'],
    ] as const
    await db.sql(
      `CREATE TABLE test (id int PRIMARY KEY, ${columns.map(([name, type]) => `${name} ${type}`)})`,
    )
    const records = columns.map(([name, , value], id) => record(id, { [name]: value }))
    const strict = db.sink(upsert, { tolerance: 'all' })
    await strict.put(records)
    expect(
      strict.errors.map(({ error }) => /^Column (\w+).*exactly$/.exec(error.message)?.[1]),
    ).toEqual(columns.map(([name]) => name))
    await db.sink({ ...upsert, 'auto.evolve': 'true' }).put(records)
    const texts = columns.map(
      ([name]) => `CAST(${name} AS ${isPostgres ? 'text' : 'char'}) AS ${name}`,
    )
    const stored = await db.sql(`SELECT ${texts} FROM test ORDER BY id`)
    expect(columns.map(([name], id) => stored[id]?.[name])).toEqual(columns.map((it) => it[2]))
    expect(stored[0]?.['s']).toBe('x')
  })

  it('gives existing rows the default of an added column', async () => {
    await using db = await createDatabase()
    const { value } = record(2, { n: 7, s: 'b' })
    const defaults: Struct = { n: -5, s: "it's \\ ? 🙂" }
    const fields = (value.schema as StructSchema).fields.map(({ name, schema }) => ({
      name,
      schema: { ...schema, default: defaults[name] },
    }))
    const added = {
      ...record(2, null),
      value: { ...value, schema: { type: 'struct', fields } },
    } as const
    const sink = db.sink({ ...upsert, 'schema.evolution': 'basic' })
    await sink.put([record(1, { id: 1 })])
    await sink.put([added, record(3, { id: 3 })])
    expect(await db.sql(rows)).toEqual([
      { id: 1, ...defaults },
      { id: 2, n: 7, s: 'b' },
      { id: 3, ...defaults },
    ])
  })

  it("names tables after an event's source, and reports the records that it drops", async () => {
    await using db = await createDatabase()
    await db.sql(
      'CREATE TABLE test (id int PRIMARY KEY, n int); INSERT INTO test VALUES (1, 1), (2, 2)',
    )
    const event = (id: number, op: string, after: Struct | null) => ({
      ...record(id, null),
      value: { schema: null, value: { op, after, source: { table: 'test' } } },
    })
    const format = { 'table.name.format': `\${source.table}`, 'insert.mode': 'update' }
    const sink = db.sink({ ...upsert, ...format })
    await sink.put([
      event(1, 'u', { n: 5 }),
      event(2, 'd', null),
      record(2, null),
      event(0, 't', null),
      event(3, 'u', { n: 3 }),
    ])
    expect(await db.sql(rows)).toEqual([{ id: 1, n: 5 }])
    expect(sink.dropped.map(({ reason }) => reason)).toEqual([
      'a tombstone names no table',
      'truncate.enabled is false',
      'no row to update',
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
    expect(() => db.sink({ 'insert.mode': 'upsert', 'pk.mode': 'none' })).toThrow('pk.mode')
    expect(() => db.sink({ 'connection.url': `${url}?socketFactory=x` })).toThrow('socketFactory')
    expect(() => db.sink({ 'connection.url': `${url}?password=x;y` })).toThrow('percent-encode')
  })

  it('takes the user and the password from the URL', async () => {
    await using db = await createDatabase()
    const { 'connection.url': url, ...login } = db.dialect.sinkConfig
    const query = `user=${login['connection.user']}&password=${login['connection.password']}`
    const config = { 'connection.user': '', 'connection.password': '', 'auto.create': 'true' }
    await db.sink({ ...config, 'connection.url': `${url}?${query}` }).put([record(1, { id: 1 })])
    expect(await db.sql(rows)).toEqual([{ id: 1 }])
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
