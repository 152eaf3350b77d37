/** How the PostgreSQL and MySQL sinks follow table-wide changes. Each driver is one task. */
import type { SinkInput } from '@naru/connect-api/testing'
import { type DataSchema, Decimal, type Value } from '@naru/data'
import { noVersions, type TableVersion, tableVersionHeader } from '@naru/relational'
import { expect, it } from 'vitest'
import { readSnapshot, type Struct, type TestDatabase } from './test-database.ts'

const copying = { 'insert.mode': 'upsert', 'delete.enabled': 'true' }
export const evolving = { ...copying, 'schema.evolution': 'basic' }
const tolerant = { tolerance: 'all' } as const
const rows = 'SELECT * FROM test ORDER BY 1'

function schemaOf(row: Struct): DataSchema {
  const fields = Object.entries(row).map(([name, value]) => ({
    name,
    schema: { type: typeof value === 'number' ? 'int32' : 'string', optional: true } as const,
  }))
  return { type: 'struct', optional: true, fields }
}

/** Returns a builder of a version's events. Their `row` gives the schema even if they have none. */
export function at(version: number, state: Partial<TableVersion> = {}, keyField = 'id') {
  const headers = [
    tableVersionHeader({ server: 'p', table: 's.t', ...noVersions, version, ...state }),
  ]
  return (op: 'c' | 'd' | 't', row: Struct): SinkInput => {
    const key = { [keyField]: row[keyField] ?? null }
    const fields = Object.entries({
      op: { type: 'string' } as const,
      source: schemaOf({}),
      after: schemaOf(row),
    }).map(([name, schema]) => ({ name, schema }))
    return {
      key: op === 't' ? { schema: null, value: null } : { schema: schemaOf(key), value: key },
      value: {
        schema: { type: 'struct', fields },
        value: { op, source: {}, after: op === 'c' ? row : null },
      },
      headers,
    }
  }
}

const reload = (version: number) => ({ rewritten: version, reloaded: version, loaded: version })
export const stopped = (text: string) => ({
  name: 'ConnectError',
  message: expect.stringContaining(text),
})

export function copyScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('creates a table whose key has four strings', async () => {
    await using db = await createDatabase()
    const row = { a: 'a'.repeat(300), b: 'b', c: 'c', d: 'd' }
    const data = { schema: schemaOf(row), value: row }
    await db.sink(evolving).put([{ key: data, value: data }])
    expect(await db.sql(rows)).toEqual([row])
  })

  it('refuses to copy into the source table, or into one that a foreign key changes', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE test (id int PRIMARY KEY); INSERT INTO test VALUES (1);
      CREATE TABLE child (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES test (id) ON DELETE CASCADE)`)
    const records = await readSnapshot(db.source({ 'topic.prefix': db.name }))
    const copyTo = (table: string) =>
      db.sink({ ...evolving, 'table.name.format': table }, tolerant).put(records)
    await expect(copyTo('test')).rejects.toMatchObject(stopped('the source table itself'))
    await expect(copyTo('child')).rejects.toMatchObject(stopped('ON DELETE action'))
    await copyTo('other')
  })

  it('stops at a new field whose name differs from a column only in case', async () => {
    await using db = await createDatabase()
    await db.sink(evolving).put([at(1)('c', { id: 1, a: 'lower' })])
    const change = at(2)('c', { id: 1, a: 'lower', A: 'upper' })
    const rejection = stopped('a and A belong to the same column')
    await expect(db.sink(evolving, tolerant).put([change])).rejects.toMatchObject(rejection)
    await db.sink({ ...evolving, 'field.exclude.list': 'A' }).put([change])
    await db.sink(evolving).put([at(3)('c', { id: 2, a: 'next' })])
    expect(await db.sql(rows)).toEqual([
      { id: 1, a: 'lower' },
      { id: 2, a: 'next' },
    ])
  })

  it('writes no excluded column under another spelling or a new name, in any task', async () => {
    await using db = await createDatabase()
    const put = (excluded: string, record: SinkInput) =>
      db.sink({ ...evolving, 'field.exclude.list': excluded }, tolerant).put([record])
    const first = at(1)('c', { id: 1, a: 'a', ssn: 'secret' })
    await expect(put('SSN', first)).rejects.toMatchObject(stopped('leave the field ssn'))
    await put('ssn', first)
    await put('ssn', at(2)('c', { id: 1, a: 'a', ssn: 'secret', b: 'b' }))
    const renamed = at(3, reload(3))('c', { id: 1, a: 'a', tax: 'secret', b: 'b' })
    await expect(put('ssn', renamed)).rejects.toMatchObject(stopped('the new column tax'))
    await put('ssn,tax', renamed)
    await put('ssn,tax', at(4, reload(3))('c', { id: 1, a: 'a', b: 'b' }))
    await put('ssn,tax', at(5, reload(3))('c', { id: 1, a: 'a', b: 'b', c: 'c' }))
    expect(JSON.stringify(await db.sql(rows))).not.toContain('secret')
  })

  it('never takes one key for another in a copy that ignores case', async () => {
    await using db = await createDatabase()
    const isPostgres = db.dialect.namespace === 'public'
    if (isPostgres) await db.sql('CREATE EXTENSION citext')
    const type = isPostgres ? 'citext' : 'char(9) CHARACTER SET latin1'
    await db.sql(`CREATE TABLE test (id ${type} PRIMARY KEY, a int)`)
    const put = async (...records: SinkInput[]) => {
      await using sink = db.sink(evolving, tolerant)
      await sink.put(records)
    }
    const event = (op: 'c' | 'd', id: string, a = 1) => at(1)(op, { id, a })
    await put(event('c', 'ké'), event('c', 'ké'), event('c', 'x '), event('d', 'x '))
    // The tombstone of the old key can follow the new key, which has another partition.
    await put(event('d', 'ké'), event('c', 'Ké'), event('d', 'ké'))
    const rejection = stopped('takes two keys for one')
    await expect(put(event('c', 'ké', 2))).rejects.toMatchObject(rejection)
    await expect(put(event('c', 'Ké'), event('c', 'ké', 2))).rejects.toMatchObject(rejection)
    expect(await db.sql(rows)).toEqual([{ id: 'Ké', a: 1 }])
  })

  it('skips no row that violates a second unique key of its copy', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE test (id int PRIMARY KEY, a int UNIQUE)')
    const writing = db.sink(evolving, tolerant).put([1, 2].map((id) => at(1)('c', { id, a: 1 })))
    await expect(writing).rejects.toMatchObject(stopped('Cannot copy s.t'))
  })

  it('skips no change that violates a foreign key of its copy', async () => {
    await using db = await createDatabase()
    await db.sql(
      'CREATE TABLE test (id int PRIMARY KEY, a int, FOREIGN KEY (a) REFERENCES test (id))',
    )
    await db.sink(evolving).put([1, 2].map((id) => at(1)('c', { id, a: 1 })))
    for (const change of [at(1)('c', { id: 3, a: 9 }), at(1)('d', { id: 1, a: 1 })]) {
      const writing = db.sink(evolving, tolerant).put([change])
      await expect(writing).rejects.toMatchObject(stopped('Cannot copy s.t'))
    }
  })

  it('deletes exactly the given keys, whatever the type of their column', async () => {
    await using db = await createDatabase()
    const timestamp = db.dialect.namespace === 'public' ? 'timestamp(6)' : 'datetime(6)'
    const cases: [string, DataSchema, (n: number) => Value][] = [
      ['bigint', { type: 'decimal', scale: 0 }, (n) => new Decimal(`922337203685477580${n}`)],
      [
        'decimal(30, 20)',
        { type: 'decimal', scale: 20 },
        (n) => new Decimal(`1.${'0'.repeat(19)}${n}`),
      ],
      ['varchar(30)', { type: 'int64' }, (n) => 2n ** 62n + BigInt(n)],
      ['float4', { type: 'float32' }, (n) => n / 10],
      [
        timestamp,
        { type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
        (n) => BigInt(n * 10),
      ],
      ['time(6)', { type: 'int64', name: 'io.debezium.time.MicroTime' }, (n) => BigInt(n * 10)],
    ]
    for (const [index, [type, schema, idOf]] of cases.entries()) {
      await db.sql(`CREATE TABLE t${index} (g int, id ${type}, n int, PRIMARY KEY (g, id))`)
      const fields = [
        { name: 'g', schema: { type: 'int32' } },
        { name: 'id', schema },
      ] as const
      const record = (n: number, value: Value): SinkInput => ({
        key: { schema: { type: 'struct', fields }, value: { g: 1, id: idOf(n) } },
        value: { schema: null, value },
      })
      const sink = db.sink({ ...copying, 'table.name.format': `t${index}` })
      await sink.put([1, 2, 3, 4].map((n) => record(n, { n })))
      await sink.put([1, 3].map((n) => record(n, null)))
      await sink.put([record(4, null)])
      expect.soft(await db.sql(`SELECT n FROM t${index}`), type).toEqual([{ n: 2 }])
    }
  })

  it('names the remedy if its copy is dropped while it runs', async () => {
    await using db = await createDatabase()
    const sink = db.sink(evolving, tolerant)
    await sink.put([at(1)('c', { id: 1 })])
    await db.sql('DROP TABLE test')
    const hint = expect.stringContaining("reset the sink's offsets")
    await expect(sink.put([at(1)('c', { id: 2 })])).rejects.toMatchObject({ hint })
  })

  it('merges tables whose names coincide only with truncate.enabled=false', async () => {
    await using db = await createDatabase()
    await db.sink(evolving).put([at(1)('c', { id: 1 })])
    const tombstone = {
      ...at(1, { table: 'other.test' })('d', { id: 1 }),
      value: { schema: null, value: null },
    }
    const byName = { ...evolving, 'table.name.format': `\${source.table}` }
    const rejection = stopped('its copy is that of p:s.t')
    await expect(db.sink(byName).put([tombstone])).rejects.toMatchObject(rejection)
    const upperCase = at(1, { table: 's.T' })('c', { id: 2 })
    await expect(db.sink(evolving).put([upperCase])).rejects.toMatchObject(rejection)
    await db.sink({ ...byName, 'truncate.enabled': 'false' }).put([tombstone])
    expect(await db.sql(rows)).toEqual([])
  })

  it('writes a value that only looks like the placeholder', async () => {
    await using db = await createDatabase()
    const row = { id: 1, a: '__debezium_unavailable_value' }
    await db.sink(evolving).put([at(1)('c', row)])
    expect(await db.sql(rows)).toEqual([row])
  })

  it('follows truncations, columns and keys while another task lags', async () => {
    await using db = await createDatabase()
    const [first, lagging] = [db.sink(evolving), db.sink(evolving)]
    await first.put([at(1)('c', { id: 1, a: 'x', b: 1 })])
    await lagging.put([at(1)('c', { id: 2, a: 'x', b: 2 })])
    const state = { cleared: 2 }
    await first.put([at(2, state)('c', { id: 3, a: 'x', b: 3 })])
    await lagging.put([at(1)('c', { id: 4, a: 'x', b: 4 }), at(2, state)('t', { id: 0 })])
    expect(await db.sql(rows)).toEqual([{ id: 3, a: 'x', b: 3 }])

    await db.sql('ALTER TABLE test ADD own int')
    await first.put([at(3, state)('d', { id: 9, a: '' })])
    await lagging.put([at(2, state)('c', { id: 5, a: '7', b: 5 })])
    expect(await db.sql(rows)).toEqual([
      { id: 3, a: 'x', own: null },
      { id: 5, a: '7', own: null },
    ])

    const retyped = at(4, { ...state, ...reload(4) })
    await first.put([retyped('c', { id: 3, a: 1 })])
    await lagging.put([at(3, state)('c', { id: 3, a: 'x' }), at(3, state)('d', { id: 5, a: '' })])
    await first.commit()
    expect(await db.sql(rows)).toEqual([{ id: 3, a: 1, own: null }])

    const rekeyed = at(5, { cleared: 5, ...reload(5) }, 'k')
    await first.put([rekeyed('t', { id: 0, k: '' })])
    await lagging.put([retyped('d', { id: 3, a: 1 })])
    const keys = ['a', 'A', 'a ']
    await lagging.put(keys.map((k) => rekeyed('c', { id: 3, k })))
    await first.put([rekeyed('d', { id: 3, k: 'a' })])
    const expected = ['A', 'a '].map((k) => ({ id: 3, k, own: null }))
    expect(await db.sql('SELECT * FROM test ORDER BY length(k)')).toEqual(expected)

    await db.sql('DROP TABLE test')
    await lagging.stop()
    await lagging.put([rekeyed('d', { id: 3, k: 'a' })])
    expect(await db.sql('SELECT * FROM test ORDER BY length(k)')).toEqual(
      expected.map(({ id, k }) => ({ id, k })),
    )
  })

  it('loses no row to a truncation while tasks write concurrently', async () => {
    await using db = await createDatabase()
    const versions = [1, 2, 3, 4, 5]
    const tasks = [1, 2, 3].map(async (task) => {
      const sink = db.sink(evolving)
      for (const version of versions) {
        const row = { id: 10 * version + task, [`v${version}`]: version }
        await sink.put([at(version, { cleared: version })('c', row)])
      }
    })
    await Promise.all(tasks)
    expect(await db.sql(rows)).toEqual([51, 52, 53].map((id) => ({ id, v5: 5 })))
  })

  it('stops before a change that it cannot follow, and continues after the remedy', async () => {
    await using db = await createDatabase()
    const put = (config: Record<string, string>, ...records: SinkInput[]) =>
      db.sink(config, tolerant).put(records)
    await put(evolving, at(1)('c', { id: 1, a: 1, b: 1 }))
    const row = { id: 2, a: 2, b: 2 }
    await expect(put(evolving, at(2, { rewritten: 2 })('c', row))).rejects.toMatchObject(
      stopped('did not read them again'),
    )
    await expect(put(copying, at(2, { cleared: 2 })('c', { id: 2, a: 2 }))).rejects.toMatchObject(
      stopped('DROP COLUMN'),
    )
    const { headers, ...truncation } = at(1)('t', row)
    await expect(put(copying, { ...truncation, partition: 1 })).rejects.toMatchObject(
      stopped('2 partitions'),
    )
    expect(await db.sql(rows)).toEqual([{ id: 1, a: 1, b: 1 }])

    await db.sql('ALTER TABLE test ADD c int GENERATED ALWAYS AS (b) STORED')
    const dropped = at(2)('c', { id: 2, a: 2 })
    await expect(put(evolving, dropped)).rejects.toMatchObject(stopped('depend'))
    await db.sql('ALTER TABLE test DROP c')
    await put(evolving, at(1)('d', { ...row, id: 9 }), dropped)
    expect(await db.sql(rows)).toEqual([1, 2].map((id) => ({ id, a: id })))

    const renamed = at(3, reload(3))('c', { id: 1, z: 5 })
    await expect(put(copying, renamed)).rejects.toMatchObject(stopped('ADD COLUMN'))
    await db.sql('ALTER TABLE test RENAME COLUMN a TO z')
    await db.sink(copying).put([dropped])
    await put(copying, renamed)
    expect(await db.sql(rows)).toEqual([
      { id: 1, z: 5 },
      { id: 2, z: 2 },
    ])
    await expect(put({ ...copying, 'pk.fields': 'k' }, renamed)).rejects.toMatchObject(
      stopped('Cannot find the key'),
    )
  })

  it('runs no SQL from its state table', async () => {
    await using db = await createDatabase()
    await db.sink(evolving).put([at(1)('c', { id: 1 })])
    const [stored] = await db.sql('SELECT state FROM naru_table_versions')
    const added = [{ name: 'a', type: 'int, ADD injected int', isKey: false }]
    const pending = { dropped: [], retyped: [], added }
    const state = JSON.stringify({ ...JSON.parse(String(stored?.['state'])), pending })
    await db.sql(`UPDATE naru_table_versions SET state = '${state}'`)
    const put = db.sink(evolving, tolerant).put([at(1)('c', { id: 2 })])
    await expect(put).rejects.toMatchObject(stopped('did not write'))
    expect(await db.sql(rows)).toEqual([{ id: 1 }])
  })

  it('needs no table for its state until a table-wide change', async () => {
    await using db = await createDatabase()
    const user = `${db.name}_user`
    const isPostgres = db.dialect.namespace === 'public'
    await db.sql(`CREATE USER ${user} ${isPostgres ? 'PASSWORD' : 'IDENTIFIED BY'} 'secret';
      CREATE TABLE test (id int PRIMARY KEY); GRANT ALL ON test TO ${user}`)
    const login = { 'connection.user': user, 'connection.password': 'secret' }
    const sink = db.sink({ ...copying, ...login, 'truncate.enabled': 'true' })
    await sink.put([at(1)('c', { id: 1 })])
    const truncated = at(2, { cleared: 2 })
    const records = [truncated('t', { id: 0 }), truncated('c', { id: 2 })]
    const { hint } = await sink.put(records).catch((error) => error)
    await db.sql(`${/CREATE TABLE.*\)/.exec(hint)}; GRANT ALL ON naru_table_versions TO ${user}`)
    await sink.stop()
    await sink.put()
    expect(await db.sql(rows)).toEqual([{ id: 2 }])
  })
}
