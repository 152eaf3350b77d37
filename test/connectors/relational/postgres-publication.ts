/** The publication that PostgresSource creates by default, and its effect on the application. */
import type { SourceDriver } from '@naru/connect-api/testing'
import { expect, it } from 'vitest'
import {
  type Config,
  insertIds,
  readSnapshot,
  summarize,
  type TestDatabase,
} from './test-database.ts'

const table = 'CREATE TABLE t (id int PRIMARY KEY, n int)'
const partitioned = `${table} PARTITION BY LIST (id); CREATE TABLE part PARTITION OF t DEFAULT`

const sourceOf = (db: TestDatabase, config: Config = {}) =>
  db.source({ 'publication.autocreate.mode': '', ...config })

const published = async (db: TestDatabase) =>
  (await db.sql('SELECT tablename FROM pg_publication_tables ORDER BY 1')).map(
    (row) => row['tablename'],
  )

async function untilSetAside(source: SourceDriver, name = 'public.t') {
  for (; ; await source.next()) {
    const status = source.tables.get(name)
    if (status?.state === 'SET_ASIDE') return status
  }
}

async function untilEvent(source: SourceDriver, summary: string): Promise<void> {
  while (!summarize(await source.read(1)).includes(summary));
}

async function createUser(db: TestDatabase): Promise<Config> {
  await db.sql(`CREATE USER ${db.name} REPLICATION PASSWORD 'secret' IN ROLE pg_read_all_data`)
  return { 'database.user': db.name, 'database.password': 'secret' }
}

export function publicationScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it.each(['', 'filtered'])(
    'sets a new table without a replica identity aside, and loads it once it has one (mode "%s")',
    async (mode) => {
      await using db = await createDatabase()
      await db.sql(`CREATE TABLE keyed (id int PRIMARY KEY); CREATE TABLE keyless (id int);
        CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE)`)
      const source = sourceOf(db, { 'publication.autocreate.mode': mode })
      await readSnapshot(source)
      await db.sql(`CREATE TABLE t (id int NOT NULL UNIQUE); ${insertIds('t', [1, 2])}`)
      expect((await untilSetAside(source)).reason).toContain('it has no replica identity')
      expect(await published(db)).toEqual(['keyed'])
      await db.sql(
        'DELETE FROM t WHERE id = 1; ALTER TABLE t REPLICA IDENTITY USING INDEX t_id_key',
      )
      await untilEvent(source, 'r2')
      expect(source.tables.get('public.t')?.state).not.toBe('SET_ASIDE')
    },
  )

  it.each([
    ['ALTER TABLE t DROP CONSTRAINT t_pkey', table],
    ['ALTER TABLE t DROP id', table],
    ['ALTER TABLE t REPLICA IDENTITY NOTHING', table],
    ['ALTER TABLE t SET UNLOGGED', table],
    ['ALTER TABLE t REPLICA IDENTITY FULL, ADD g int GENERATED ALWAYS AS (n) VIRTUAL', table],
    ['ALTER TABLE part REPLICA IDENTITY NOTHING', partitioned],
    ['DROP DOMAIN d CASCADE', 'CREATE DOMAIN d int; CREATE TABLE t (id d PRIMARY KEY, n int)'],
    [
      'DROP INDEX i',
      `${table}; CREATE UNIQUE INDEX i ON t (id); ALTER TABLE t REPLICA IDENTITY USING INDEX i`,
    ],
  ])('lets the application update a table in the transaction of %s', async (migration, schema) => {
    await using db = await createDatabase()
    await db.sql(`CREATE USER ${db.name}; GRANT ALL ON SCHEMA public TO ${db.name};
      SET SESSION AUTHORIZATION ${db.name}; ${schema}; ${insertIds('t', [1])}`)
    const source = sourceOf(db)
    await readSnapshot(source)
    await source.stop()
    expect(await published(db)).toHaveLength(1)
    await db.sql(`BEGIN; ${migration}; UPDATE t SET n = 1; COMMIT`)
    expect(await published(db)).toEqual([])
  })

  it.each([
    ['table', table],
    ['partitioned table', partitioned],
  ])('reloads a %s that had no key for a moment', async (_, schema) => {
    await using db = await createDatabase()
    await db.sql(`${schema}; ${insertIds('t', [1])}`)
    const source = sourceOf(db)
    await readSnapshot(source)
    await db.sql(`ALTER TABLE t DROP CONSTRAINT t_pkey; UPDATE t SET id = 2;
      ALTER TABLE t ADD PRIMARY KEY (id)`)
    await untilEvent(source, 'r2')
  })

  it.each([
    ['table', table],
    ['partitioned table', partitioned],
  ])('loads a %s that was created while the task was stopped', async (_, schema) => {
    await using db = await createDatabase()
    const source = sourceOf(db)
    await readSnapshot(source)
    await source.stop()
    await db.sql(`${schema}; ${insertIds('t', [1])}`)
    await untilEvent(source, 'r1')
  })

  it('follows the other tables while a new one is locked', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE other (id int PRIMARY KEY)')
    const source = sourceOf(db)
    await readSnapshot(source)
    const maintenance = await db.session()
    await db.sql(`${table}; ${insertIds('t', [1])}`)
    await maintenance('BEGIN; LOCK t IN SHARE UPDATE EXCLUSIVE MODE')
    expect((await untilSetAside(source)).reason).toContain('has locked it')
    await db.sql(insertIds('other', [2]))
    await untilEvent(source, 'c2')
    await maintenance('COMMIT')
    await untilEvent(source, 'r1')
  })

  it('unpublishes a table that has lost its key if it may not create event triggers', async () => {
    await using db = await createDatabase()
    const source = sourceOf(db, await createUser(db))
    await db.sql(`${table}; ALTER TABLE t OWNER TO ${db.name};
      GRANT CREATE ON DATABASE ${db.name} TO ${db.name}`)
    await readSnapshot(source)
    await db.sql('ALTER TABLE t DROP CONSTRAINT t_pkey')
    await expect(db.sql('DELETE FROM t')).rejects.toThrow('does not have a replica identity')
    await untilSetAside(source)
    await db.sql('DELETE FROM t')
  })

  it('gives a user who may only replicate the statements for an administrator', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE first (id int PRIMARY KEY); CREATE TABLE keyless (id int);
      ${insertIds('first', [1])}`)
    const source = sourceOf(db, await createUser(db))
    const follow = (hint: string) => db.sql(hint.replace(/.*run: /, ''))
    const error = await readSnapshot(source).catch((thrown) => thrown)
    expect(error.message).toContain('Cannot create publication dbz_publication')
    await follow(error.hint)
    await source.stop()
    expect(summarize(await readSnapshot(source))).toEqual(['r1'])
    await db.sql(`DELETE FROM keyless; ${table}; ${insertIds('t', [2])}`)
    await follow((await untilSetAside(source)).remedy)
    await untilEvent(source, 'r2')
  })

  it("leaves the tables that it does not capture in another's publication", async () => {
    await using db = await createDatabase()
    await db.sql(
      `${table}; CREATE TABLE log (id int); CREATE PUBLICATION dbz_publication FOR TABLE log`,
    )
    const config = { 'publication.autocreate.mode': 'filtered', 'table.include.list': 'public.t' }
    await readSnapshot(sourceOf(db, config))
    expect(await published(db)).toEqual(['log', 't'])
  })

  it('uses an existing publication of all tables, and takes over one that replaces it', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; CREATE PUBLICATION dbz_publication FOR ALL TABLES`)
    const source = sourceOf(db)
    await readSnapshot(source)
    await db.sql(insertIds('t', [1]))
    await untilEvent(source, 'c1')
    expect(await db.sql('TABLE pg_event_trigger')).toEqual([])
    await source.stop()
    await db.sql(`DROP PUBLICATION dbz_publication; CREATE PUBLICATION dbz_publication;
      COMMENT ON PUBLICATION dbz_publication IS 'Managed by Naru Connect'`)
    await db.sql(insertIds('t', [2]))
    await untilEvent(source, 'r2')
  })
}
