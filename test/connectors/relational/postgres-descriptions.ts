/** How PostgresSource describes tables: publications, partitions, keys and past versions. */

import { silentLogger } from '@naru/base'
import type { ConnectRecord, SourceConnector } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import type { StructSchema } from '@naru/data'
import { systemClock } from '@naru/platform'
import { expect, it } from 'vitest'
import { eventOf, insertIds, readSnapshot, summarize, type TestDatabase } from './test-database.ts'

const partitioned = `CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
  CREATE TABLE one PARTITION OF t FOR VALUES IN (1); ${insertIds('t', [1])}`

export function recordWarnings() {
  const warnings: string[] = []
  const warn = (event: string, fields = {}) =>
    void warnings.push([event, ...Object.values(fields)].join(' '))
  return { warnings, logger: { ...silentLogger, warn } }
}

function columnsOf({ value }: ConnectRecord) {
  const row = (value.schema as StructSchema).fields[1]?.schema as StructSchema
  return Object.fromEntries(row.fields.map(({ name, schema }) => [name, schema]))
}

export function descriptionScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('creates a publication that blocks updates only if its mode is configured', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE other (id int)')
    const config = { 'table.include.list': 'public.t', 'publication.autocreate.mode': '' }
    await readSnapshot(db.source({ ...config, 'publication.name': 'by_default' }))
    await db.sql('UPDATE other SET id = 1')
    const { warnings, logger } = recordWarnings()
    const explicit = { ...config, 'publication.autocreate.mode': 'all_tables' }
    await readSnapshot(db.source(explicit, { logger }))
    expect(warnings).toEqual(['publication-blocks-updates public.other dbz_publication'])
  })

  it('snapshots the tables, rows and columns that the publication has', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY, secret text, g int GENERATED ALWAYS AS (id * 2) STORED);
      CREATE TABLE other (id int); ${insertIds('other', [1])}; ${insertIds('t', [1, 2])};
      CREATE PUBLICATION dbz_publication FOR TABLE t (id, g) WHERE (id % 2 = 0)`)
    const { warnings, logger } = recordWarnings()
    const source = db.source({ 'table.include.list': 'public.t,public.other,typo' }, { logger })
    const snapshot = await readSnapshot(source)
    await db.sql(insertIds('t', [3, 4]))
    const records = [...snapshot, ...(await source.read(1))]
    expect(records.map((record) => eventOf(record).after)).toEqual([
      { id: 2, g: 4 },
      { id: 4, g: 8 },
    ])
    expect(records[0]?.value.schema).toEqual(records[1]?.value.schema)
    expect(warnings).toEqual([
      'filter-unmatched table.include.list public.other',
      'filter-unmatched table.include.list typo',
    ])
    expect(source.tables.get('public.other')?.state).toBe('SET_ASIDE')

    await using resources = new AsyncDisposableStack()
    const { keys, openTables } = db.dialect.connectors.find(
      ({ type }) => type === 'source',
    ) as SourceConnector
    const { config } = parseConfig(keys, db.dialect.sourceConfig)
    const { signal } = new AbortController()
    const tables = await openTables!({
      config,
      resources,
      signal,
      logger,
      clock: systemClock,
    } as never)
    expect((await tables.open('public.t')).omittedColumns).toEqual(['secret'])
  })

  it.each([
    ['all_tables', 'SELECT'],
    ['filtered', 'SELECT'],
    [
      'disabled',
      'CREATE PUBLICATION dbz_publication FOR TABLE t WITH (publish_via_partition_root)',
    ],
  ])('captures a partitioned table by its name (publication: %s)', async (mode, publication) => {
    await using db = await createDatabase()
    await db.sql(`${partitioned}; ${publication}`)
    const source = db.source({
      'table.include.list': 'public.t',
      'publication.autocreate.mode': mode,
      'tombstones.on.delete': 'false',
    })
    const snapshot = await readSnapshot(source)
    await db.sql(`CREATE TABLE two PARTITION OF t DEFAULT; UPDATE t SET id = 2;
      ${insertIds('t', [3])}; TRUNCATE t`)
    const records = [...snapshot, ...(await source.read(4))]
    expect(summarize(records)).toEqual(['r1', 'd1', 'c2', 'c3', 't'])
    expect(new Set(records.map(({ topic }) => topic))).toEqual(new Set([db.topic('t')]))
  })

  it('excludes the partitions of an excluded table', async () => {
    await using db = await createDatabase()
    await db.sql(`${partitioned}; CREATE TABLE other (id int PRIMARY KEY)`)
    const source = db.source({ 'table.exclude.list': 'public.t' })
    const snapshot = await readSnapshot(source)
    await db.sql(`UPDATE t SET n = 1; ${insertIds('other', [2])}`)
    expect(summarize([...snapshot, ...(await source.read(1))])).toEqual(['c2'])
  })

  it('gives the snapshot and the log the same key, whatever the replica identity', async () => {
    await using db = await createDatabase()
    const insert = (id: number) => ['a', 'b', 'c'].map((name) => insertIds(name, [id])).join(';')
    await db.sql(`CREATE TABLE a (id int PRIMARY KEY DEFERRABLE);
      CREATE TABLE b (id int PRIMARY KEY); ALTER TABLE b REPLICA IDENTITY NOTHING;
      CREATE TABLE c (id int, g int GENERATED ALWAYS AS (1) STORED, PRIMARY KEY (id, g)); ${insert(1)};
      CREATE PUBLICATION dbz_publication FOR ALL TABLES`)
    const source = db.source()
    const snapshot = await readSnapshot(source)
    await db.sql(insert(2))
    const records = [...snapshot, ...(await source.read(3))]
    expect(summarize(records)).toEqual(['r', 'r1', 'r1', 'c2', 'c2', 'c'])
  })

  it('accepts a key outside the replica identity only with a rule, and fails at a delete', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL); INSERT INTO t VALUES (1, 5)')
    const config = { 'message.key.columns': 'public.t:n' }
    await expect(readSnapshot(db.source(config))).rejects.toThrow(
      'message.key.columns must be in the replica identity, got public.t.n',
    )
    const source = db.source({ ...config, 'replica.identity.autoset.values': 'public.t:DEFAULT' })
    await readSnapshot(source)
    await db.sql('DELETE FROM t')
    await expect(source.read(1)).rejects.toThrow('The log omits the key column public.t.n')
  })

  it('gives a change no default that was set after it', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY, n int)')
    const source = db.source()
    await readSnapshot(source)
    await source.stop()
    await db.sql('INSERT INTO t VALUES (1, 1)')
    await db.sql('ALTER TABLE t ALTER n SET DEFAULT 5')
    await db.sql('INSERT INTO t VALUES (2, 2), (3, NULL)')
    const records = await source.read(3)
    expect(records.map((it) => columnsOf(it)['n']?.default)).toEqual([undefined, 5, undefined])
  })

  it.each(['now()', "'2020-01-02 03:04:05'"])(
    'follows a column that was added with DEFAULT %s, and later gets a time zone',
    async (expression) => {
      await using db = await createDatabase()
      await using target = await createDatabase()
      await db.sql('CREATE TABLE t (id int PRIMARY KEY)')
      const source = db.source()
      await readSnapshot(source)
      await db.sql(`ALTER TABLE t ADD seen timestamp NOT NULL DEFAULT ${expression}`)
      await db.sql(insertIds('t', [1]))
      await source.read(1)
      await db.sql(`SET TimeZone = 'UTC'; ALTER TABLE t ALTER seen TYPE timestamptz;
        ${insertIds('t', [2])}`)
      let created: ConnectRecord | undefined
      while (created === undefined)
        created = (await source.next())?.records.find((it) => summarize([it])[0] === 'c2')
      // Creating a table converts the value of the older rows to the column's default.
      await target.sink({ 'auto.create': 'true', 'table.name.format': 't' }).put([created])
      const select = 'SELECT seen FROM t WHERE id = 2'
      expect(await target.sql(select)).toEqual(await db.sql(select))
    },
  )
}
