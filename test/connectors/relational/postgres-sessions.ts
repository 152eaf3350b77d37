/** What the connectors must not assume of a session: that it is theirs, and that it may last. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { ConnectCluster, longTimeouts } from '../connect-cluster.ts'
import { startPgBouncer } from '../servers/pgbouncer.ts'
import { expectWaiting, idsOf } from './polling-scenarios.ts'
import { record, upsert } from './sink-scenarios.ts'
import {
  createPostgresDatabase,
  insertIds,
  readSnapshot,
  summarize,
  type TestDatabase,
} from './test-database.ts'

type Connection = Parameters<typeof startPgBouncer>[0]

const sessionState = `SELECT name, setting FROM pg_settings WHERE name <> 'application_name'
  UNION ALL SELECT locktype, mode FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()`

export function poolerScenarios(server: () => Connection): void {
  let pooler: Awaited<ReturnType<typeof startPgBouncer>>
  beforeAll(async () => {
    // The last session that was used is the next one, so the application gets the connector's.
    pooler = await startPgBouncer(server())
  })
  afterAll(() => pooler?.[Symbol.asyncDispose]())
  const inStaging = ({ dialect }: TestDatabase) => ({
    'connection.url': `${dialect.sinkConfig['connection.url']}?currentSchema=staging`,
  })

  it('writes and polls in currentSchema on any session, and leaves nothing in it', async () => {
    await using db = await createPostgresDatabase(pooler.connection)
    await db.sql(`CREATE SCHEMA staging; CREATE TABLE test (id int PRIMARY KEY, n int);
      CREATE TABLE staging.test (LIKE test INCLUDING ALL)`)
    const state = await db.sql(sessionState)
    const sink = db.sink({ ...upsert, ...inStaging(db) })
    const query = { query: 'SELECT * FROM test', 'topic.prefix': 'test' }
    const mode = { mode: 'incrementing', 'incrementing.column.name': 'id' }
    const source = db.jdbcSource({ ...query, ...mode, ...inStaging(db) })
    for (const id of [1, 2]) {
      await sink.put([record(id, { n: 1 }), record(id, { n: 2 })])
      expect(await db.sql(sessionState)).toEqual(state)
      expect(idsOf(await source.read(1))).toEqual([id])
      expect(await db.sql(sessionState)).toEqual(state)
      await pooler.admin('RECONNECT')
    }
    expect(await db.sql('TABLE test')).toEqual([])
  })

  it("waits for an application's transaction in a session that the poller has used", async () => {
    await using db = await createPostgresDatabase(pooler.connection)
    await db.sql('CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES')
    const source = db.jdbcSource({ mode: 'incrementing' })
    await source.read(1)
    await source.next()
    await source.commit()
    await source.stop()
    const late = await db.session()
    await late('BEGIN; INSERT INTO t DEFAULT VALUES')
    await db.sql('INSERT INTO t DEFAULT VALUES')
    await expectWaiting(source)
    await late('COMMIT')
    expect(idsOf(await source.read(2))).toEqual([2, 3])
  })

  it('refuses to capture changes, also if the pooler ignores the settings', async () => {
    await using ignoring = await startPgBouncer(server(), { ignore_startup_parameters: 'options' })
    await using db = await createPostgresDatabase(server())
    for (const { connection } of [pooler, ignoring]) {
      await expect(
        db.source({ 'database.port': `${connection.port}` }).next(),
      ).rejects.toMatchObject({
        name: 'ConnectError',
        message: expect.stringContaining('is a connection pooler'),
      })
    }
  })

  it('verifies a copy, and calls one incomplete whose events have other values', async () => {
    await using source = await createPostgresDatabase(server())
    await using target = await createPostgresDatabase(pooler.connection)
    await using cluster = await ConnectCluster.start({ settings: longTimeouts })
    await source.sql(`CREATE TABLE t (id int PRIMARY KEY, term interval, at timestamp, n numeric);
      INSERT INTO t VALUES (1, '1 hour', '2020-01-01 00:00:00.001', 0.1)`)
    await target.sql('CREATE SCHEMA staging')
    const state = await target.sql(sessionState)
    await cluster.put('source', {
      ...source.dialect.sourceConfig,
      'connector.class': 'PostgresSource',
      'interval.handling.mode': 'numeric',
      'time.precision.mode': 'connect',
      'decimal.handling.mode': 'double',
    })
    await cluster.put('copy', {
      ...target.dialect.sinkConfig,
      ...inStaging(target),
      'connector.class': 'PostgresSink',
      topics: source.topic('t'),
      'consumer.override.metadata.max.age.ms': '200',
      'insert.mode': 'upsert',
      'delete.enabled': 'true',
      'schema.evolution': 'basic',
    })
    await eventually('the snapshot', async () => (await cluster.records(source.topic('t')))[0])
    async function verify() {
      const request = {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: '{}',
      }
      const response = await fetch(`${cluster.worker.url}/connectors/copy/verify`, request)
      const events = (await response.text()).trim().split('\n')
      return events.map((line) => JSON.parse(line).table).find(Boolean) ?? events
    }
    expect(await verify()).toMatchObject({ result: 'equal', rows: 1 })
    expect(await target.sql(sessionState)).toEqual(state)
    await source.sql(
      "INSERT INTO t VALUES (2, '1 month', '2020-01-01 00:00:00.000001', 0.10000000000000000001)",
    )
    expect(await verify()).toMatchObject({
      result: 'incomplete',
      reason: expect.stringContaining('values of term, at, n'),
    })
  })
}

export function timeoutScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('reads a table for longer than they allow', async () => {
    await using db = await createDatabase()
    const timeouts = ['transaction', 'statement', 'idle_session'].map(
      (name) => `ALTER DATABASE ${db.name} SET ${name}_timeout = '200ms'`,
    )
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY); ${insertIds('t', [1])};
      ${timeouts.join('; ')}`)
    const slow = 'SELECT id FROM t, pg_sleep(0.5)'
    const source = db.source({
      'snapshot.select.statement.overrides': 'public.t',
      'snapshot.select.statement.overrides.public.t': slow,
    })
    expect(summarize(await readSnapshot(source))).toEqual(['r1'])
    await db.sql(`ALTER DATABASE ${db.name} RESET idle_session_timeout`)
    const poller = db.jdbcSource({ mode: 'bulk', query: slow, 'topic.prefix': 't' })
    expect(idsOf(await poller.read(1))).toEqual([1])
  })
}
