/** Copies with the configs of DATABASE-COPY.md, while other sessions hold locks on both sides. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { listTables } from '../../../packages/connectors/postgres/src/source/table-list.ts'
import { naru } from '../../support/naru.ts'
import { ConnectCluster, longTimeouts, throwIfFailed } from '../connect-cluster.ts'
import { startMySql } from '../servers/mysql.ts'
import { startPostgres } from '../servers/postgres.ts'
import { type Config, createMySqlDatabase, createPostgresDatabase } from './test-database.ts'

const resources = new AsyncDisposableStack()
let postgres: Awaited<ReturnType<typeof startPostgres>>
let mysql: Awaited<ReturnType<typeof startMySql>>
let cluster: ConnectCluster
beforeAll(async () => {
  postgres = resources.use(await startPostgres())
  mysql = resources.use(await startMySql({ hasPerformanceSchema: true }))
  cluster = resources.use(await ConnectCluster.start({ settings: longTimeouts }))
})
afterAll(() => resources.disposeAsync())

type Kind = 'Postgres' | 'MySql'

const until = (check: () => Promise<void>) => vi.waitFor(check, { timeout: 60_000, interval: 250 })
const create = (kind: Kind) =>
  kind === 'MySql'
    ? createMySqlDatabase(mysql.connection)
    : createPostgresDatabase(postgres.connection)

/** The tables of a connector with one task, by their unqualified names. */
async function tablesOf(connector: string) {
  const tasks = await cluster.tasks(connector)
  throwIfFailed(tasks)
  const listed = tasks.flatMap(({ tables = [] }) => tables)
  return Object.fromEntries(listed.map((it) => [it.table.split('.').at(-1), it]))
}

const expectTables = (connector: string, expected: object) =>
  until(async () => expect(await tablesOf(connector)).toMatchObject(expected))

const following = { state: 'FOLLOWING', lag: 0 }

/** Resolves when the tables `orders` and `users`, with one row each, have been copied. */
async function startCopy(from: Kind, to: Kind, sinkConfig: Config = {}) {
  const [source, target] = [await create(from), await create(to)]
  for (const table of ['orders', 'users'])
    await source.sql(`CREATE TABLE ${table} (id int PRIMARY KEY, n int);
      INSERT INTO ${table} VALUES (1, 1)`)
  await cluster.put(source.name, {
    ...source.dialect.sourceConfig,
    'connector.class': `${from}Source`,
    'topic.prefix': source.name,
  })
  await cluster.put(target.name, {
    ...target.dialect.sinkConfig,
    'connector.class': `${to}Sink`,
    'topics.regex': `${source.name}\\..*`,
    'consumer.override.metadata.max.age.ms': '200',
    'table.name.format': `\${source.table}`,
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
    'delete.enabled': 'true',
    'schema.evolution': 'basic',
    ...sinkConfig,
  })
  const readCopy = await target.session()
  async function compare(table: string) {
    const select = `SELECT * FROM ${table} ORDER BY id`
    const status = JSON.stringify([await tablesOf(source.name), await tablesOf(target.name)])
    expect(await readCopy(select).catch(String), status).toEqual(await source.sql(select))
  }
  const expectEqual = (table: string) => until(() => compare(table))
  for (const table of ['orders', 'users']) await expectEqual(table)
  return {
    source,
    target,
    compare,
    expectEqual,
    async [Symbol.asyncDispose]() {
      for (const database of [target, source]) {
        await cluster.call(`DELETE /connectors/${database.name}`)
        await database[Symbol.asyncDispose]()
      }
    },
  }
}

describe.each(['Postgres', 'MySql'] as const)('a lock on a copy in %s', (kind) => {
  const [ownId, noun] =
    kind === 'MySql' ? ['CONNECTION_ID()', 'connection'] : ['pg_backend_pid()', 'process']

  it('delays only its table, names the blocker, and lets other readers through', async () => {
    await using copy = await startCopy('Postgres', kind)
    const { source, target } = copy
    const blocker = await target.session()
    const id = (await blocker(`SELECT ${ownId} AS id`))[0]?.['id']
    const waiting = { state: 'WAITING', reason: expect.stringContaining(`${noun} ${id} (user`) }
    const conflicts = [
      ['SELECT * FROM orders', 'ALTER TABLE orders ADD note text; INSERT INTO orders VALUES (2)'],
      ['SELECT * FROM orders WHERE id = 1 FOR UPDATE', 'UPDATE orders SET n = 5'],
      ['SELECT * FROM orders', 'ALTER TABLE orders RENAME n TO m'],
    ] as const
    for (const [at, [read, change]] of conflicts.entries()) {
      await blocker(`BEGIN; ${read}`)
      await source.sql(change)
      await expectTables(target.name, { orders: waiting })
      await source.sql(`INSERT INTO users VALUES (${at + 2})`)
      await copy.expectEqual('users')
      await target.sql('SELECT * FROM orders')
      await expectTables(target.name, { orders: waiting, users: following })
      if (at === 0) {
        const env = { CONNECT_URL: cluster.worker.url }
        expect(await naru(['connect', 'status', target.name], { env })).toMatchObject({
          code: 10,
          stdout: expect.stringMatching(/DEGRADED.*1 waiting.*orders: waiting, lag [1-9]/s),
        })
      }
      await blocker('COMMIT')
      await expectTables(target.name, { orders: following })
      await copy.compare('orders')
    }
    const restarts = cluster.worker.events('task-restarting')
    expect(restarts.filter((it) => it['connector'] === target.name)).toEqual([])
  })

  it('makes a sink that keeps no copies wait with a warning, and write each record once', async () => {
    const config = { 'insert.mode': 'insert', 'delete.enabled': 'false' }
    await using copy = await startCopy('Postgres', kind, config)
    const blocker = await copy.target.session()
    await blocker('BEGIN; SELECT * FROM orders')
    await copy.source.sql(`INSERT INTO users VALUES (2);
      ALTER TABLE orders ADD note text; INSERT INTO orders VALUES (2)`)
    const warning = async () => (await cluster.tasks(copy.target.name))[0]?.warning
    await until(async () => expect(await warning()).toContain('Waiting for a lock'))
    await copy.target.sql('SELECT * FROM orders')
    await blocker('COMMIT')
    for (const table of ['orders', 'users']) await copy.expectEqual(table)
    await until(async () => expect(await warning()).toBeUndefined())
  })
})

it('a transaction in the source delays only the reload of a table that it has written', async () => {
  await using copy = await startCopy('Postgres', 'Postgres')
  const { source, target } = copy
  await source.sql('CREATE TABLE parts (id int PRIMARY KEY); INSERT INTO parts VALUES (1)')
  await source.sql("CREATE TYPE mood AS ENUM ('a'); ALTER TABLE orders ADD mood mood DEFAULT 'a'")
  await copy.expectEqual('parts')
  await expectTables(target.name, { orders: following })
  await copy.expectEqual('orders')
  const writer = await source.session()
  const id = (await writer('SELECT pg_backend_pid() AS id'))[0]?.['id']
  await writer('BEGIN; INSERT INTO orders (id) VALUES (2)')
  // This causes a reload, and needs no lock on the table.
  await source.sql("ALTER TYPE mood RENAME VALUE 'a' TO 'b'")
  const waiting = { state: 'WAITING', reason: expect.stringContaining(`process ${id} (user`) }
  await expectTables(source.name, { orders: waiting })
  await expectTables(target.name, { orders: waiting })
  await source.sql('ALTER TABLE users RENAME n TO m')
  await copy.expectEqual('users')
  await writer('COMMIT')
  await copy.expectEqual('orders')
  await expectTables(target.name, { orders: following })
})

it.each(['Postgres', 'MySql'] as const)(
  'an exclusive lock on a table in a %s source delays no other table',
  async (kind) => {
    await using copy = await startCopy(kind, 'Postgres')
    const { source } = copy
    // The source reads the first step of the migration when the second has the lock.
    await cluster.call(`PUT /connectors/${source.name}/pause`)
    await cluster.waitForState(source.name, 'PAUSED')
    await source.sql('ALTER TABLE orders ADD c int DEFAULT 1; INSERT INTO orders (id) VALUES (2)')
    const migration = await source.session()
    await migration(kind === 'MySql' ? 'LOCK TABLES orders WRITE' : 'BEGIN; LOCK orders')
    await cluster.call(`PUT /connectors/${source.name}/resume`)
    await source.sql('ALTER TABLE users RENAME COLUMN n TO m; INSERT INTO users VALUES (2, 2)')
    await copy.expectEqual('users')
  },
)

it('the source lists the tables, columns and filters of pg_publication_tables', async () => {
  await using db = await create('Postgres')
  await db.sql(`CREATE SCHEMA s;
    CREATE TABLE plain (id int PRIMARY KEY, gone int, n int,
      stored int GENERATED ALWAYS AS (id) STORED, virtual int GENERATED ALWAYS AS (id) VIRTUAL);
    ALTER TABLE plain DROP gone; CREATE TABLE heir () INHERITS (plain); CREATE TABLE bare ();
    CREATE TABLE root (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
    CREATE TABLE s.middle PARTITION OF root FOR VALUES IN (1) PARTITION BY LIST (id);
    CREATE TABLE leaf PARTITION OF s.middle DEFAULT; CREATE TABLE s.rest PARTITION OF root DEFAULT;
    CREATE TABLE s.other (id int PRIMARY KEY); CREATE UNLOGGED TABLE s.unlogged (id int)`)
  const client = new pg.Client({ ...postgres.connection, database: db.name })
  await client.connect()
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(() => client.end())
  const scopes = [
    '',
    'FOR ALL TABLES',
    'FOR TABLES IN SCHEMA s',
    'FOR TABLES IN SCHEMA public',
    'FOR TABLES IN SCHEMA s, TABLE s.other WHERE (id > 1), ONLY plain WHERE (id > 2)',
    'FOR TABLE plain, root',
    'FOR TABLE ONLY plain (id, stored) WHERE (id > 1), bare',
    'FOR TABLE s.middle',
    'FOR TABLE root, leaf (id) WHERE (id > 3)',
    'FOR TABLE leaf',
  ]
  const options = [
    'publish_via_partition_root = false',
    'publish_via_partition_root = true',
    'publish_generated_columns = stored',
  ]
  for (const definition of scopes.flatMap((it) => options.map((each) => `${it} WITH (${each})`))) {
    await db.sql(`DROP PUBLICATION IF EXISTS p; CREATE PUBLICATION p ${definition}`)
    const listed = await listTables({ 'publication.name': 'p' } as never, client)
    expect(
      listed.flatMap(({ schema, name, published }) =>
        published ? { schema, name, ...published } : [],
      ),
      definition,
    ).toEqual(
      await db.sql(`SELECT schemaname AS schema, tablename AS name, attnames::text[], rowfilter
        FROM pg_publication_tables ORDER BY 1, 2`),
    )
  }
})

it('a restarted sink shows a table as following only when it has caught up', async () => {
  await using copy = await startCopy('Postgres', 'Postgres', {
    'consumer.override.max.poll.records': '1',
  })
  const { source, target } = copy
  await cluster.call(`PUT /connectors/${target.name}/pause`)
  await cluster.waitForState(target.name, 'PAUSED')
  await target.sql(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN PERFORM pg_sleep(0.2); RETURN NEW; END';
    CREATE TRIGGER slow BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION slow()`)
  await source.sql('INSERT INTO orders SELECT generate_series(2, 50)')
  await cluster.waitForValues(`${source.name}.public.orders`, 50)
  await cluster.call(`PUT /connectors/${target.name}/resume`)
  await expectTables(target.name, { orders: { state: 'FOLLOWING' } })
  await copy.compare('orders')
})

it('a reload for any reason supersedes a rejected record, and the deletes after it', async () => {
  await using copy = await startCopy('Postgres', 'Postgres')
  const { source, target } = copy
  await target.sql('ALTER TABLE orders ADD CHECK (n < 5)')
  await source.sql('INSERT INTO orders VALUES (2, 10); DELETE FROM orders WHERE id = 1')
  await expectTables(target.name, { orders: { state: 'SET_ASIDE' } })
  // The rows change without events, and the columns stay the same.
  await source.sql('ALTER TABLE orders ALTER n TYPE int USING n / 10')
  await copy.expectEqual('orders')
})

it('a new source names the transaction that delays its replication slot', async () => {
  await using other = await create('Postgres')
  await using source = await create('Postgres')
  await source.sql('CREATE TABLE orders (id int PRIMARY KEY)')
  const writer = await other.session()
  const id = (await writer('SELECT pg_backend_pid() AS id'))[0]?.['id']
  await writer('BEGIN; CREATE TABLE unrelated ()')
  const config = { 'connector.class': 'PostgresSource', 'topic.prefix': source.name }
  await cluster.put(source.name, { ...source.dialect.sourceConfig, ...config })
  const waiting = { state: 'WAITING', reason: expect.stringContaining(`process ${id} (user`) }
  await expectTables(source.name, { orders: waiting })
  await writer('COMMIT')
  await expectTables(source.name, { orders: { state: 'FOLLOWING' } })
  await cluster.call(`DELETE /connectors/${source.name}`)
})
