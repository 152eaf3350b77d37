/** Tables that change without events which the source can see. */
import type { SourceConnector } from '@naru/connect-api'
import { SourceDriver } from '@naru/connect-api/testing'
import { expect, it } from 'vitest'
import { type Config, readSnapshot, summarize, type TestDatabase } from './test-database.ts'

export const ignoreOption = '--binlog-ignore-db=unlogged'

/** A source that can set tables aside, as in a cluster of workers. */
function isolatingSource(db: TestDatabase, config: Config) {
  const connector = db.dialect.connectors.find(({ type }) => type === 'source') as SourceConnector
  const findRejected = async () => new Map()
  const source = new SourceDriver(
    { ...connector, read: (context) => connector.read({ ...context, findRejected }) },
    { ...db.dialect.sourceConfig, ...config },
  )
  /** Returns the records until the table has the state. */
  const until = async (table: string, state: string | undefined) => {
    const records = []
    while (source.tables.get(table)?.state !== state)
      records.push(...((await source.next())?.records ?? []))
    return summarize(records)
  }
  return Object.assign(source, { until })
}

/** Returns the config of a user who may read only these tables. */
export async function userOf(db: TestDatabase, ...tables: string[]): Promise<Config> {
  await db.sql(`CREATE USER ${db.name} IDENTIFIED BY 'secret';
    GRANT RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO ${db.name}`)
  for (const table of tables) await db.sql(`GRANT SELECT ON ${table} TO ${db.name}`)
  return { 'database.user': db.name, 'database.password': 'secret' }
}

export const threeLevels = `
  CREATE TABLE top (id int PRIMARY KEY); INSERT INTO top VALUES (1), (2);
  CREATE TABLE middle (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES top (id) ON DELETE CASCADE);
  CREATE TABLE t (id int PRIMARY KEY, up int,
    FOREIGN KEY (up) REFERENCES middle (id) ON DELETE CASCADE);
  INSERT INTO middle VALUES (1), (2); INSERT INTO t VALUES (1, 1), (2, 2)`

/** The server must have `ignoreOption`. */
export function filterScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('sets aside the tables that a binlog filter omits, and follows the others', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY); DROP DATABASE IF EXISTS unlogged;
      CREATE DATABASE unlogged; CREATE TABLE unlogged.a (id int PRIMARY KEY) SELECT 1 AS id`)
    const config = { 'database.include.list': `${db.name},unlogged` }
    const reason = 'binlog-ignore-db keeps database unlogged out of the binlog'
    await expect(readSnapshot(db.source(config))).rejects.toThrow(reason)
    const once = db.source({ ...config, 'snapshot.mode': 'initial_only' })
    expect(summarize(await readSnapshot(once))).toEqual(['r1'])

    await using source = isolatingSource(db, config)
    await readSnapshot(source)
    await db.sql('INSERT INTO t VALUES (2)')
    expect(summarize(await source.read(1))).toEqual(['c2'])
    expect(source.tables.get('unlogged.a')).toMatchObject({
      state: 'SET_ASIDE',
      reason: expect.stringContaining(reason),
    })
    await source.commit()
    await source.stop()
    await db.sql(`USE unlogged; CREATE TABLE b (id int PRIMARY KEY); USE ${db.name}`)
    await source.until('unlogged.b', 'SET_ASIDE')
    await source.until(`${db.name}.t`, 'FOLLOWING')
  })
}

export function hiddenParentScenarios(
  createDatabase: () => Promise<TestDatabase>,
  { hasFilter = false } = {},
): void {
  it('sets a table aside while the user cannot see its parent, and then reloads it', async () => {
    await using db = await createDatabase()
    await db.sql(threeLevels)
    const table = `${db.name}.t`
    const config = { ...(await userOf(db, 't')), 'table.include.list': table }
    await expect(db.source(config).read(3)).rejects.toMatchObject({
      message: expect.stringContaining(`cannot see the foreign keys of ${db.name}.middle`),
      hint: expect.stringContaining('Grant SELECT'),
    })

    await using source = isolatingSource(db, config)
    await source.until(table, 'SET_ASIDE')
    await db.sql('DELETE FROM top WHERE id = 1; INSERT INTO t VALUES (3, 2)')
    expect(summarize(await source.read(1))).toEqual(['c3'])
    expect(source.tables.get(table)?.state).toBe('SET_ASIDE')
    await source.commit()
    await source.stop()
    await db.sql(`GRANT SELECT ON middle TO ${db.name}; GRANT SELECT ON top TO ${db.name}`)
    expect((await source.until(table, 'FOLLOWING')).slice(0, 2)).toEqual(['r2', 'r3'])
    expect(source.offset({ server: 'cdc', table })?.['replaced']).toBeGreaterThan(0)
  })

  it('follows a table whose hidden parent has no action on it', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE p (id int PRIMARY KEY);
      CREATE TABLE t (id int PRIMARY KEY, up int, FOREIGN KEY (up) REFERENCES p (id))`)
    const source = db.source({ ...(await userOf(db, 't')), 'table.include.list': `${db.name}.t` })
    await readSnapshot(source)
    await db.sql('INSERT INTO t VALUES (1, NULL)')
    expect(summarize(await source.read(1))).toEqual(['c1'])
  })

  if (!hasFilter) return
  it('reports a table whose parent a binlog filter omits', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE DATABASE IF NOT EXISTS unlogged; CREATE TABLE unlogged.p (id int PRIMARY KEY);
      CREATE TABLE t (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES unlogged.p (id) ON DELETE CASCADE)`)
    await expect(db.source().read(1)).rejects.toThrow(/can change .*\.t without events.*ignore-db/)
  })
}
