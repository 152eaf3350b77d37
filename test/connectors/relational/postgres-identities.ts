/** `replica.identity.autoset.values`, for a user who owns the tables and is no superuser. */
import type { SourceConnector } from '@naru/connect-api'
import { SourceDriver } from '@naru/connect-api/testing'
import { expect, it } from 'vitest'
import { eventOf, insertIds, readSnapshot, type TestDatabase } from './test-database.ts'

const table = 'CREATE TABLE t (id int PRIMARY KEY, n int)'

async function start(db: TestDatabase, rules = '.*:FULL') {
  const status: { warning?: string | undefined } = {}
  const reportWarning = (warning: string | undefined) => Object.assign(status, { warning })
  const connector = db.dialect.connectors.find(({ type }) => type === 'source') as SourceConnector
  const source = new SourceDriver(
    { ...connector, read: (context) => connector.read({ ...context, reportWarning }) },
    { ...db.dialect.sourceConfig, 'replica.identity.autoset.values': rules },
  )
  const snapshot = await readSnapshot(source)
  const identities = async () => {
    const rows = await db.sql(`SELECT relname || '=' || relreplident::text AS entry FROM pg_class
      WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p') ORDER BY 1`)
    return rows.map(({ entry }) => entry).join(' ')
  }
  return {
    source,
    snapshot,
    status,
    identities,
    async until(expected: string) {
      while ((await identities()) !== expected) await source.next()
    },
    [Symbol.asyncDispose]: () => source.stop(),
  }
}

export function identityScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('lets a migration replace the key of an early, a late and a partitioned table', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
      CREATE TABLE part PARTITION OF p DEFAULT`)
    await using task = await start(db, 'public.(t|p|late):FULL')
    expect(task.status.warning).toBeUndefined()
    await db.sql('CREATE TABLE late (id int PRIMARY KEY, n int)')
    await task.until('late=f p=f part=f t=f')
    expect(await db.sql('SELECT FROM pg_publication_tables')).toHaveLength(3)
    for (const name of ['t', 'p', 'late']) {
      await db.sql(`${insertIds(name, [1])}; ALTER TABLE ${name} DROP CONSTRAINT ${name}_pkey;
        UPDATE ${name} SET n = 1; ALTER TABLE ${name} ADD PRIMARY KEY (id, n)`)
    }
  })

  it('applies the first rule that matches', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; ALTER TABLE t REPLICA IDENTITY FULL;
      CREATE TABLE u (id int NOT NULL UNIQUE); CREATE TABLE v (id int)`)
    await using task = await start(db, 'public.t:DEFAULT,public.u:INDEX u_id_key,.*:FULL')
    expect(await task.identities()).toBe('t=d u=i v=f')
  })

  it.each([
    ['a virtual column', 'ALTER TABLE t ADD g int GENERATED ALWAYS AS (n) VIRTUAL', 't=d'],
    ["another's column list", 'CREATE PUBLICATION other FOR TABLE t (id)', 't=d'],
    [
      'an index as its only key',
      `ALTER TABLE t DROP CONSTRAINT t_pkey; CREATE UNIQUE INDEX i ON t (id);
      ALTER TABLE t REPLICA IDENTITY USING INDEX i`,
      't=i',
    ],
  ])('warns of a table with %s, and leaves it as it is', async (_, statement, expected) => {
    await using db = await createDatabase()
    await db.sql(`${table}; ${statement}`)
    await using task = await start(db)
    expect(task.status.warning).toContain('Cannot set the replica identity of public.t')
    expect(await task.identities()).toBe(expected)
    await db.sql(`${insertIds('t', [1])}; UPDATE t SET n = 1`)
    expect(eventOf((await task.source.read(2))[1]).op).toBe('u')
  })

  it('returns to the key of a table that gains a virtual column, and names that column', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    await using task = await start(db)
    await db.sql('ALTER TABLE t ADD g int GENERATED ALWAYS AS (n) VIRTUAL')
    await task.until('t=d')
    await db.sql('DELETE FROM t')
    expect(task.status.warning).toContain('Events lack the generated columns public.t.g')
  })

  it('queues no session behind a long transaction, and sets the identity after it', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const [report, observer] = [await db.session(), await db.session()]
    await report('BEGIN; TABLE t')
    let [isObserving, waits] = [true, 0]
    const observing = (async () => {
      const waiting = "SELECT FROM pg_locks WHERE NOT granted AND relation = 't'::regclass"
      while (isObserving) waits += (await observer(waiting)).length
    })()
    await using task = await start(db)
    isObserving = false
    await observing
    expect(waits).toBe(0)
    expect(task.status.warning).toContain('public.t (another session has locked it)')
    await report('COMMIT')
    await task.until('t=f')
  })

  it('keeps stored generated columns, and the text of unsupported types', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY, lsn pg_lsn DEFAULT '0/1',
      g int GENERATED ALWAYS AS (2 * id) STORED); ${insertIds('t', [1])}`)
    await using task = await start(db)
    await db.sql("UPDATE t SET lsn = '0/2'")
    const records = [...task.snapshot, ...(await task.source.read(1))]
    expect(records.map((it) => eventOf(it).after)).toEqual([
      { id: 1, lsn: '0/1', g: 2 },
      { id: 1, lsn: '0/2', g: 2 },
    ])
    expect(task.status.warning).toBeUndefined()
  })
}
