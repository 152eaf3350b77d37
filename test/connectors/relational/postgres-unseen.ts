/** Changes of which PostgreSQL's log has nothing, and its catalog only traces. */
import type { ConnectRecord } from '@naru/connect-api'
import type { SourceDriver } from '@naru/connect-api/testing'
import { tableVersionOf } from '@naru/relational'
import pg from 'pg'
import { expect, it, vi } from 'vitest'
import { eventOf, insertIds, readSnapshot, summarize, type TestDatabase } from './test-database.ts'

const create = (name: string, ...ids: number[]) =>
  `CREATE TABLE ${name} (id int PRIMARY KEY); ${insertIds(name, ids)}`

/** Reads until the reloads of these tables have ended. Returns the records of each table. */
async function readReloads(source: SourceDriver, names: readonly string[]) {
  const records: ConnectRecord[] = []
  const isReloaded = (name: string) => {
    const state = source.offset({ server: 'cdc', table: `public.${name}` })
    return state?.['reloaded'] && !state['due']
  }
  while (!names.every(isReloaded)) {
    records.push(...((await source.next())?.records ?? []))
    await source.commit()
  }
  const textOf = (record: ConnectRecord) =>
    summarize([record]) +
    `${record.headers?.find(({ key }) => key === '__naru.reread')?.value ?? ''}`
  const groups = Map.groupBy(records.filter(eventOf), (it) => tableVersionOf(it.headers)?.table)
  return Object.fromEntries([...groups].map(([name, group]) => [name, group.map(textOf).join(' ')]))
}

export function unseenScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('follows unlogged writes, and a rename to a new name, from while it was stopped', async () => {
    await using db = await createDatabase()
    const run = async (statements: string) => {
      for (const statement of statements.split(';')) await db.sql(statement)
    }
    await run(`${create('t_unlogged', 1, 2)}; ${create('t_vacuumed', 1)}; ${create('other', 1)};
      ${create('t_lent', 1)}; ${create('guest', 2)}; CREATE ROLE ${db.name}_owner`)
    const source = db.source({ 'table.include.list': 'public.t_.*' })
    await readSnapshot(source)
    await source.stop()
    await run(`ALTER TABLE t_unlogged SET UNLOGGED; UPDATE t_unlogged SET id = 3 WHERE id = 1;
      ALTER TABLE t_unlogged SET LOGGED; VACUUM FULL t_vacuumed;
      ALTER TABLE other RENAME TO t_renamed; ${create('t_created', 1)}; ${create('t_owned', 1)};
      ALTER TABLE t_owned OWNER TO ${db.name}_owner;
      ALTER TABLE t_lent RENAME TO away; ALTER TABLE guest RENAME TO t_lent; ${insertIds('t_lent', [3])};
      ALTER TABLE t_lent RENAME TO guest; ALTER TABLE away RENAME TO t_lent`)
    await db.sql(`${create('staged', 1)}; ALTER TABLE staged RENAME TO t_staged`)
    await db.sql(insertIds('t_staged', [2]))
    const reloaded = ['t_unlogged', 't_renamed', 't_staged', 't_lent']
    expect(await readReloads(source, reloaded)).toEqual({
      'public.t_lent': 'c3 r1new r1repeat',
      'public.t_unlogged': 'r2new r3new r2repeat',
      'public.t_renamed': 'r1new r1repeat',
      'public.t_staged': 'c2 r1new r2new r1repeat',
      'public.t_created': 'c1',
      'public.t_owned': 'c1',
    })
  })

  it('follows a column that is added between the queries of a reading of the catalog', async () => {
    await using db = await createDatabase()
    await db.sql(create('t', 1))
    const source = db.source({ 'table.include.list': 'public.t' })
    await readSnapshot(source)
    const { query } = pg.Client.prototype
    using spy = vi.spyOn(pg.Client.prototype, 'query')
    spy.mockImplementation(function (this: pg.Client, ...args) {
      const run = () => query.apply(this, args)
      // The query for the tables' facts follows the one for their published columns.
      if (!String(args[0]).includes('isAttached')) return run()
      spy.mockRestore()
      return db.sql('ALTER TABLE t ADD c serial').then(run)
    })
    await db.sql(create('unrelated', 1))
    expect(await readReloads(source, ['t'])).toEqual({ 'public.t': 'r1repeat r1repeat' })
  })

  const rename = "ALTER TYPE mood RENAME VALUE 'a' TO 'b'"
  it.each([
    ['a label', 'id', rename, false],
    ['a label of the key', 'id, mood', rename, false],
    ['a label of the key, and a restart', 'id, mood', rename, true],
    ['the row filter', 'id', 'ALTER PUBLICATION p SET TABLE t WHERE (id < 2)', false],
  ])('corrects a transaction that was open at a change of %s', async (_, key, ddl, restarts) => {
    await using db = await createDatabase()
    await db.sql(`CREATE TYPE mood AS ENUM ('a'); CREATE TABLE t (id int, mood mood, PRIMARY KEY (${key}));
      INSERT INTO t VALUES (1, 'a'); CREATE PUBLICATION p FOR TABLE t`)
    const source = db.source({ 'publication.name': 'p', 'publication.autocreate.mode': 'disabled' })
    await readSnapshot(source)
    const writer = await db.session()
    await writer("BEGIN; INSERT INTO t VALUES (2, 'a')")
    await db.sql(ddl)
    const records: ConnectRecord[] = []
    const state = () => source.offset({ server: 'cdc', table: 'public.t' }) ?? {}
    const readUntil = async (isDone: () => unknown) => {
      while (!isDone()) {
        records.push(...((await source.next())?.records ?? []))
        await source.commit()
      }
    }
    await readUntil(() => String(state()['due']).includes('all'))
    if (restarts) await source.stop()
    // The source runs only while it is read, so the reload sees this commit before the log does.
    await writer('COMMIT')
    await readUntil(() => !state()['due'] && !/doubtful|^\{"oid":0/.test(String(state()['facts'])))
    const copy = new Map<string, unknown>()
    for (const record of records) {
      if (Number(tableVersionOf(record.headers)?.version) < Number(state()['replaced'])) continue
      copy.set(JSON.stringify(record.key.value), eventOf(record)?.after)
    }
    const published = `SELECT * FROM t ${ddl === rename ? '' : 'WHERE id < 2'} ORDER BY id`
    expect(new Set(copy.values())).toEqual(new Set(await db.sql(published)))
  })

  it('follows a label that is renamed before the source has seen its table', async () => {
    await using db = await createDatabase()
    await db.sql(
      `CREATE TYPE mood AS ENUM ('a'); ${create('other', 1)}; CREATE PUBLICATION p FOR ALL TABLES`,
    )
    const source = db.source({ 'publication.name': 'p', 'publication.autocreate.mode': 'disabled' })
    await readSnapshot(source)
    await source.stop()
    await db.sql("CREATE TABLE t (id int PRIMARY KEY, mood mood); INSERT INTO t VALUES (1, 'a')")
    await db.sql(rename)
    expect(await readReloads(source, ['t'])).toEqual({ 'public.t': 'c1 r1repeat r1repeat' })
  })

  it.each(['false', 'true'])(
    'marks only the rows of an attached partition as new (via the root: %s)',
    async (viaRoot) => {
      await using db = await createDatabase()
      await db.sql(`CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); ${create('b', 2)};
        CREATE TABLE a PARTITION OF t FOR VALUES IN (1); ${insertIds('t', [1])}`)
      const config = { 'table.include.list': 'public.t', 'publish.via.partition.root': viaRoot }
      const source = db.source(config)
      await readSnapshot(source)
      await db.sql('ALTER TABLE t ATTACH PARTITION b FOR VALUES IN (2)')
      expect(await readReloads(source, ['t'])).toEqual({ 'public.t': 'r1repeat r2new r1repeat' })
    },
  )
}
