/** Copies into PostgreSQL with the configs of DATABASE-COPY.md, in which single tables fail. */
import { readFile } from 'node:fs/promises'
import type { TableReport } from '@naru/connect'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { naru } from '../../support/naru.ts'
import { ServiceProcess } from '../../support/service-process.ts'
import { ConnectCluster, longTimeouts, throwIfFailed } from '../connect-cluster.ts'
import { startMariaDb } from '../servers/mariadb.ts'
import { startMySql } from '../servers/mysql.ts'
import { startPostgres } from '../servers/postgres.ts'
import { hidingScenarios } from './hiding-scenarios.ts'
import { omissionScenarios } from './omission-scenarios.ts'
import { outboxScenarios } from './outbox-scenarios.ts'
import { type Config, createMySqlDatabase, createPostgresDatabase } from './test-database.ts'
import { topicScenarios } from './topic-scenarios.ts'

const resources = new AsyncDisposableStack()
let postgres: Awaited<ReturnType<typeof startPostgres>>
let mysql: Awaited<ReturnType<typeof startMySql>>
let cluster: ConnectCluster
beforeAll(async () => {
  postgres = resources.use(await startPostgres())
  mysql = resources.use(await startMySql())
  cluster = resources.use(await ConnectCluster.start({ settings: longTimeouts }))
})
afterAll(() => resources.disposeAsync())

const until = (check: () => Promise<void>) => vi.waitFor(check, { timeout: 60_000, interval: 250 })
const cli = (...args: string[]) =>
  naru(['connect', ...args], { env: { CONNECT_URL: cluster.worker.url }, timeoutMs: 120_000 })

/** The tables of a connector that are set aside, by their unqualified names. */
async function setAsideIn(connector: string) {
  const tasks = await cluster.tasks(connector)
  throwIfFailed(tasks)
  const listed = tasks.flatMap(({ tables = [] }) => tables)
  expect(listed).not.toEqual([])
  const aside = listed.filter(({ state }) => state === 'SET_ASIDE')
  return Object.fromEntries(aside.map((it) => [it.table.split('.').at(-1), it]))
}

const expectSetAside = (connector: string, ...tables: string[]) =>
  until(async () => expect(Object.keys(await setAsideIn(connector)).sort()).toEqual(tables))

/** `$db` in a value of `config` stands for the name of the new database. */
async function startSource(kind: 'MySql' | 'Postgres', setUp: string, config: Config = {}) {
  const source = await (kind === 'MySql'
    ? createMySqlDatabase(mysql.connection)
    : createPostgresDatabase(postgres.connection))
  const target = await createPostgresDatabase(postgres.connection)
  await source.sql(setUp)
  const readCopy = await target.session()
  await cluster.put(source.name, {
    ...source.dialect.sourceConfig,
    'connector.class': `${kind}Source`,
    'topic.prefix': source.name,
    ...JSON.parse(JSON.stringify(config).replaceAll('$db', source.name)),
  })
  return {
    source,
    target,
    topicOf: (table: string) => `${source.name}.${source.dialect.namespace}.${table}`,
    startSink: (overrides: Config = {}) =>
      cluster.put(target.name, {
        ...target.dialect.sinkConfig,
        'connector.class': 'PostgresSink',
        'topics.regex': `${source.name}\\..*`,
        'consumer.override.metadata.max.age.ms': '200',
        'table.name.format': `\${source.table}`,
        'insert.mode': 'upsert',
        'delete.enabled': 'true',
        'schema.evolution': 'basic',
        ...overrides,
      }),
    expectEqual: (table: string, columns = '*') =>
      until(async () => {
        const select = `SELECT ${columns} FROM ${table} ORDER BY id`
        const status = JSON.stringify([
          await cluster.tasks(source.name),
          await cluster.tasks(target.name),
        ])
        expect(await readCopy(select).catch(String), status).toEqual(await source.sql(select))
      }),
    async verify(...args: string[]) {
      const { code, stdout } = await cli('verify', target.name, '--json', ...args)
      const { items } = JSON.parse(stdout) as { items: TableReport[] }
      const entries = items.map((it) => [
        it.table.split('.')[1],
        `${it.result}: ${it.reason ?? ''}`,
      ])
      return { code, ...Object.fromEntries(entries) }
    },
    async [Symbol.asyncDispose]() {
      for (const database of [target, source]) {
        await cluster.call(`DELETE /connectors/${database.name}`)
        await database[Symbol.asyncDispose]()
      }
    },
  }
}

const harness = { cluster: () => cluster, startSource, setAsideIn, expectSetAside, until }
hidingScenarios(harness)
outboxScenarios(harness)
topicScenarios(harness)
omissionScenarios(harness)

/** Lets a test delete records, as retention would, or write some without a key. */
const expiring = { 'topic.creation.default.cleanup.policy': 'delete' }

const fiftyRowsIn = (table: string) =>
  `CREATE TABLE ${table} (id int PRIMARY KEY); INSERT INTO ${table} SELECT generate_series(1, 50)`

async function stop(sink: string): Promise<void> {
  await cluster.call(`PUT /connectors/${sink}/stop`)
  await until(async () => {
    const group = await cluster.client.admin.groups.describe(`connect-${sink}`)
    expect(group.members).toEqual([])
  })
}

async function countRereads(topic: string): Promise<number> {
  const records = await cluster.records(topic)
  return records.filter(({ headers }) => headers.some(({ key }) => key === '__naru.reread')).length
}

it('a sink sets aside only the tables that it cannot store, and reloads each once it is corrected', async () => {
  await using copy = await startSource(
    'MySql',
    `CREATE TABLE good (id int PRIMARY KEY); INSERT INTO good VALUES (1);
    CREATE TABLE cache (id int PRIMARY KEY, v text); INSERT INTO cache VALUES (1, 'a'), (2, 'b');
    CREATE TABLE shifts (id int PRIMARY KEY, spent time); INSERT INTO shifts VALUES (1, '37:30:00');
    CREATE TABLE boxes (id int PRIMARY KEY, xmin int); INSERT INTO boxes VALUES (1, 1);
    CREATE TABLE keyless (id int); INSERT INTO keyless VALUES (1)`,
  )
  const { source, target } = copy
  await copy.startSink()
  await copy.expectEqual('cache')
  await source.sql(`CREATE TABLE backup AS SELECT * FROM good; INSERT INTO cache VALUES (3, 'x\\0');
    DELETE FROM cache WHERE id = 1; UPDATE cache SET v = 'y\\0' WHERE id = 3`)
  const failing = ['backup', 'boxes', 'cache', 'keyless', 'shifts']
  await expectSetAside(target.name, ...failing)
  expect(await setAsideIn(target.name)).toMatchObject({
    cache: { key: 'id=3', column: 'v' },
    shifts: { key: 'id=1', column: 'spent' },
    boxes: { column: 'xmin' },
  })
  expect(await cli('status', target.name)).toMatchObject({
    code: 10,
    stdout: expect.stringMatching(/DEGRADED.*5 set aside.*key: id=3/s),
  })
  expect(await (await fetch(`${cluster.worker.url}/metrics`)).text()).toContain(
    `naru_connect_tables{connector="${target.name}",state="set_aside"} 5`,
  )
  expect(await copy.verify()).toMatchObject({
    code: 10,
    good: 'equal: ',
    cache: expect.stringMatching(/^incomplete.*aside/),
  })

  await cluster.call(`POST /connectors/${target.name}/restart`)
  await source.sql('INSERT INTO good VALUES (2)')
  await copy.expectEqual('good')
  await expectSetAside(target.name, ...failing)
  expect(await countRereads(copy.topicOf('cache'))).toBe(0)

  await source.sql(`DROP TABLE backup; UPDATE cache SET v = 'z' WHERE id = 3;
    UPDATE shifts SET spent = '10:00:00'; ALTER TABLE boxes RENAME COLUMN xmin TO x;
    ALTER TABLE keyless ADD PRIMARY KEY (id)`)
  for (const table of failing.slice(1)) await copy.expectEqual(table)
  await expectSetAside(target.name)
})

it('a table whose cause was in the target continues without a reload', async () => {
  await using copy = await startSource(
    'Postgres',
    `CREATE TABLE t (id int PRIMARY KEY, a int, b int); INSERT INTO t VALUES (1, 1, 1)`,
  )
  const { source, target } = copy
  await copy.startSink()
  await copy.expectEqual('t')
  await target.sql('ALTER TABLE t ADD CONSTRAINT small CHECK (a < 5)')
  await source.sql(
    'INSERT INTO t VALUES (2, 2, 2), (3, 9, 3), (4, 4, 4); DELETE FROM t WHERE id = 1',
  )
  await expectSetAside(target.name, 't')
  await target.sql('ALTER TABLE t DROP CONSTRAINT small')
  await copy.expectEqual('t')
  await expectSetAside(target.name)
  expect(await countRereads(copy.topicOf('t'))).toBe(0)

  await target.sql('CREATE VIEW blocker AS SELECT b FROM t')
  await source.sql('ALTER TABLE t RENAME b TO c')
  await expectSetAside(target.name, 't')
  await target.sql('DROP VIEW blocker')
  await copy.expectEqual('t')
  await expectSetAside(target.name)
})

it('a record that a converter or a transform rejects sets only its table aside', async () => {
  await using copy = await startSource(
    'Postgres',
    `${fiftyRowsIn('good')}; ${fiftyRowsIn('garbled')};
    CREATE TABLE counts (id int PRIMARY KEY, n text); INSERT INTO counts VALUES (1, '1'), (2, 'two')`,
    expiring,
  )
  const { source, target } = copy
  await cluster.waitForValues(copy.topicOf('garbled'), 50)
  await cluster.client.producer().send({ topic: copy.topicOf('garbled'), value: Buffer.from('{') })
  await copy.startSink({
    'table.name.format': `\${topic}`,
    transforms: 'name,unwrap,cast',
    'transforms.name.type': 'org.apache.kafka.connect.transforms.RegexRouter',
    'transforms.name.regex': '.*\\.(.*)',
    'transforms.name.replacement': '$1',
    'transforms.unwrap.type': 'io.debezium.transforms.ExtractNewRecordState',
    'transforms.cast.type': 'org.apache.kafka.connect.transforms.Cast$Value',
    'transforms.cast.spec': 'n:int32',
  })
  await source.sql("UPDATE counts SET n = 'deux' WHERE id = 2; INSERT INTO counts VALUES (3, '3')")
  await expectSetAside(target.name, 'counts', 'garbled')
  expect(await setAsideIn(target.name)).toMatchObject({
    counts: { key: 'id=2', reason: expect.stringContaining('TRANSFORMATION') },
    garbled: { reason: expect.stringContaining('VALUE_CONVERTER') },
  })
  await source.sql('INSERT INTO good VALUES (51)')
  await copy.expectEqual('good')
  expect(await countRereads(copy.topicOf('counts'))).toBe(0)
  await source.sql("UPDATE counts SET n = '2' WHERE id = 2")
  await copy.expectEqual('counts', 'id, n::int')
  await expectSetAside(target.name, 'garbled')
})

it('a key that the target cannot index sets only its table aside', async () => {
  await using target = await createMySqlDatabase(mysql.connection)
  await using copy = await startSource(
    'Postgres',
    `CREATE TABLE lists (id int[] PRIMARY KEY); INSERT INTO lists VALUES ('{1}'); ${fiftyRowsIn('t')}`,
  )
  await copy.startSink({ ...target.dialect.sinkConfig, 'connector.class': 'MySqlSink' })
  await expectSetAside(copy.target.name, 'lists')
  expect(await copy.verify('public.t')).toEqual({ code: 0, t: 'equal: ' })
})

it('a second table of the same name is set aside until the source excludes it', async () => {
  await using copy = await startSource(
    'Postgres',
    'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)',
  )
  const { source, target } = copy
  await copy.startSink()
  await copy.expectEqual('t')
  await source.sql(
    'CREATE SCHEMA other; CREATE TABLE other.t (id int PRIMARY KEY); INSERT INTO other.t VALUES (7)',
  )
  await expectSetAside(target.name, 't')
  await source.sql('INSERT INTO t VALUES (2)')
  await copy.expectEqual('t')
  await cluster.call(`PATCH /connectors/${source.name}/config`, { 'schema.exclude.list': 'other' })
  await expectSetAside(target.name)
  expect(await copy.verify()).toEqual({ code: 0, t: 'equal: ' })
})

it('a source sets aside a table with a row that it cannot send, also across a restart', async () => {
  await using copy = await startSource(
    'MySql',
    `SET sql_mode = 'ALLOW_INVALID_DATES'; CREATE TABLE good (id int PRIMARY KEY);
    CREATE TABLE pages (id int PRIMARY KEY, body longtext); INSERT INTO pages VALUES (1, 'a');
    CREATE TABLE days (id int PRIMARY KEY, day date); INSERT INTO days VALUES (1, '2026-02-31')`,
    { 'producer.override.compression.type': 'none' },
  )
  const { source } = copy
  await copy.startSink()
  await copy.expectEqual('pages')
  await source.sql("UPDATE pages SET body = REPEAT('x', 1200000); INSERT INTO good VALUES (1)")
  await copy.expectEqual('good')
  await expectSetAside(source.name, 'days', 'pages')
  await cluster.call(`POST /connectors/${source.name}/restart`)
  await source.sql('INSERT INTO good VALUES (2)')
  await copy.expectEqual('good')
  await until(async () =>
    expect(await setAsideIn(source.name)).toMatchObject({
      days: { key: 'id=1', column: 'day' },
      pages: { key: 'id=1', column: 'body', remedy: expect.stringContaining('max.message.bytes') },
    }),
  )
  const raised = await naru([
    'topic',
    'set',
    copy.topicOf('pages'),
    'max.message.bytes=4000000',
    '-b',
    cluster.brokers.bootstrap,
  ])
  expect(raised).toMatchObject({ code: 0 })
  await source.sql("UPDATE days SET day = '2026-02-28'")
  await copy.expectEqual('pages', 'id, md5(body) AS digest')
  await copy.expectEqual('days', 'id')
  await expectSetAside(source.name)
})

it.each([
  ["the producer's buffer", 'zstd', 17_000_000],
  ['a topic that does not exist yet', 'none', 1_200_000],
])('a source names the setting with which a large row fits %s', async (_, codec, bytes) => {
  await using copy = await startSource(
    'Postgres',
    'CREATE TABLE good (id int PRIMARY KEY); CREATE TABLE pages (id int PRIMARY KEY, body text)',
    { 'producer.override.compression.type': codec },
  )
  const { source } = copy
  await copy.startSink()
  await source.sql(
    `INSERT INTO pages VALUES (1, repeat('x', ${bytes})); INSERT INTO good VALUES (1)`,
  )
  await expectSetAside(source.name, 'pages')
  await copy.expectEqual('good')

  const { pages } = await setAsideIn(source.name)
  const [, key = '', value] = /set (\S+)=(\d+)/i.exec(pages.remedy) ?? []
  await cluster.call(`PATCH /connectors/${source.name}/config`, { [key]: value })
  await copy.expectEqual('pages', 'id, md5(body) AS digest')
  await expectSetAside(source.name)
})

const tablesWithRow = (...names: string[]) =>
  names
    .map(
      (it) => `CREATE TABLE ${it} (id int PRIMARY KEY, v text); INSERT INTO ${it} VALUES (1, '1');`,
    )
    .join('')
const incomplete = (reason: string) => expect.stringMatching(`^incomplete.*${reason}`)

it('a PostgreSQL source sets aside the tables that its first snapshot may not read', async () => {
  const failing = ['denied', 'filtered', 'partly']
  await using copy = await startSource(
    'Postgres',
    `${tablesWithRow(...failing, 'good')} CREATE USER reader REPLICATION PASSWORD 'secret';
    GRANT SELECT ON good, filtered TO reader; GRANT SELECT (id) ON partly TO reader;
    ALTER TABLE filtered ENABLE ROW LEVEL SECURITY; ${tablesWithRow('zlast')}
    GRANT SELECT ON zlast TO reader; CREATE PUBLICATION dbz_publication FOR ALL TABLES`,
    { 'database.user': 'reader', 'database.password': 'secret' },
  )
  const { source } = copy
  await copy.startSink()
  await copy.expectEqual('zlast')
  await expectSetAside(source.name, ...failing)
  expect(await copy.verify()).toMatchObject({
    code: 10,
    good: 'equal: ',
    denied: incomplete('permission denied'),
    filtered: incomplete('row-level security'),
    partly: incomplete('permission denied'),
  })
  await cluster.call(`POST /connectors/${source.name}/restart`)
  await source.sql('GRANT pg_read_all_data TO reader; ALTER USER reader BYPASSRLS')
  for (const table of failing) await copy.expectEqual(table)
  await expectSetAside(source.name)
})

it('a MySQL source sets aside the tables that it may not read, or not even see', async () => {
  const failing = ['denied', 'hidden', 'named']
  await using copy = await startSource(
    'MySql',
    `${tablesWithRow(...failing, 'good')} CREATE USER reader IDENTIFIED BY 'secret';
    GRANT RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader;
    GRANT SELECT ON good TO reader; GRANT INSERT ON denied TO reader`,
    {
      'database.user': 'reader',
      'database.password': 'secret',
      'table.include.list': '$db.named,$db.(good|denied|hidden)',
    },
  )
  const { source } = copy
  await copy.startSink()
  await copy.expectEqual('good')
  await expectSetAside(source.name, 'denied', 'named')
  await source.sql('INSERT INTO hidden (id) VALUES (2); ALTER TABLE good RENAME COLUMN v TO w')
  await expectSetAside(source.name, ...failing)
  await copy.expectEqual('good')
  const results = Object.fromEntries(failing.map((it) => [it, incomplete('SELECT command denied')]))
  expect(await copy.verify()).toEqual({ code: 10, good: 'equal: ', ...results })
  for (const table of failing) await source.sql(`GRANT SELECT ON ${table} TO reader`)
  for (const table of failing) await copy.expectEqual(table)
  await expectSetAside(source.name)
})

it('a source sets aside a table whose record a transform rejects', async () => {
  await using copy = await startSource('Postgres', tablesWithRow('good', 'bad'), {
    transforms: 'unwrap,cast',
    'transforms.unwrap.type': 'io.debezium.transforms.ExtractNewRecordState',
    'transforms.cast.type': 'org.apache.kafka.connect.transforms.Cast$Value',
    'transforms.cast.spec': 'v:int32',
  })
  const { source } = copy
  await cluster.waitForValues(copy.topicOf('good'), 1)
  await source.sql("INSERT INTO bad VALUES (2, 'two'); INSERT INTO good VALUES (2, '2')")
  await cluster.waitForValues(copy.topicOf('good'), 2)
  await expectSetAside(source.name, 'bad')
  const { bad } = await setAsideIn(source.name)
  expect(bad).toMatchObject({ key: 'id=2', reason: expect.stringContaining('Cannot cast "two"') })
  expect(bad.remedy).not.toContain('errors.tolerance')
  await source.sql("UPDATE bad SET v = '2' WHERE id = 2")
  await expectSetAside(source.name)
  await until(async () => expect(await countRereads(copy.topicOf('bad'))).toBeGreaterThan(1))
})

it('a source sets aside a table whose schema the registry rejects, and loads it once that passes', async () => {
  const registry = await ServiceProcess.start('registry', cluster.brokers.bootstrap, [])
  resources.defer(async () => void (await registry.terminate('SIGKILL')))
  await using copy = await startSource('MySql', tablesWithRow('good', 'bad'), {
    'value.converter': 'io.confluent.connect.avro.AvroConverter',
    'value.converter.schema.registry.url': registry.url,
  })
  const { source } = copy
  await cluster.waitForValues(copy.topicOf('good'), 1)
  const setCompatibility = (compatibility: string) =>
    fetch(`${registry.url}/config/${copy.topicOf('bad')}-value`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ compatibility }),
    })
  await setCompatibility('BACKWARD')
  await source.sql(`ALTER TABLE bad MODIFY v int; INSERT INTO bad VALUES (2, 2);
    INSERT INTO good VALUES (2, '2')`)
  await cluster.waitForValues(copy.topicOf('good'), 2)
  await expectSetAside(source.name, 'bad')
  await setCompatibility('NONE')
  await expectSetAside(source.name)
  await cluster.waitForValues(copy.topicOf('bad'), 3)
})

it('a source sets aside a table with a key of an unsupported type, until the type or the config changes', async () => {
  const create = (name: string) =>
    `CREATE TABLE ${name} (id pg_lsn PRIMARY KEY, n int); INSERT INTO ${name} VALUES ('0/1', 1);`
  await using copy = await startSource('Postgres', tablesWithRow('good') + create('early'), {
    'publication.autocreate.mode': '',
    'include.unknown.datatypes': 'false',
  })
  const { source } = copy
  await copy.startSink()
  await copy.expectEqual('good')
  await source.sql(`${create('late')} TRUNCATE early; INSERT INTO early VALUES ('0/2', 2);
    INSERT INTO good VALUES (2)`)
  await expectSetAside(source.name, 'early', 'late')
  const unsupported = incomplete('unsupported type')
  expect(await copy.verify()).toEqual({
    code: 10,
    good: 'equal: ',
    early: unsupported,
    late: unsupported,
  })
  await source.sql('ALTER TABLE early ALTER id TYPE text')
  await copy.expectEqual('early')
  await cluster.call(`PATCH /connectors/${source.name}/config`, {
    'include.unknown.datatypes': 'true',
  })
  await copy.expectEqual('late', 'n')
  await expectSetAside(source.name)
})

it('a source sets aside a keyless table with an invalid row, and reloads it once it has a key', async () => {
  await using copy = await startSource(
    'MySql',
    `SET sql_mode = 'ALLOW_INVALID_DATES'; ${tablesWithRow('good')} CREATE TABLE log (id int, day date)`,
  )
  const { source } = copy
  await copy.startSink()
  await copy.expectEqual('good')
  await source.sql("INSERT INTO log VALUES (1, '2026-02-31'); INSERT INTO good (id) VALUES (2)")
  await copy.expectEqual('good')
  await expectSetAside(source.name, 'log')
  expect((await setAsideIn(source.name))['log'].remedy).toContain('needs a primary key')
  await source.sql('UPDATE log SET day = NULL; ALTER TABLE log ADD PRIMARY KEY (id)')
  await copy.expectEqual('log')
  await expectSetAside(source.name)
})

it('a MariaDB source sets aside a system-versioned table and a sequence', async () => {
  await using server = await startMariaDb()
  await using source = await createMySqlDatabase(server.connection, 'mariadb')
  await source.sql(
    `${tablesWithRow('good', 'versioned')} ALTER TABLE versioned ADD SYSTEM VERSIONING`,
  )
  await cluster.put(source.name, {
    ...source.dialect.sourceConfig,
    'connector.class': 'MariaDbSource',
  })
  await cluster.waitForValues(source.topic('good'), 1)
  await source.sql(`UPDATE versioned SET v = '2'; CREATE SEQUENCE ids START WITH 2;
    INSERT INTO good (id) VALUES (NEXTVAL(ids))`)
  await cluster.waitForValues(source.topic('good'), 2)
  await expectSetAside(source.name, 'ids', 'versioned')
  expect(await cluster.records(source.topic('versioned'))).toEqual([])
  await cluster.call(`DELETE /connectors/${source.name}`)
})

it('consumers get the delete of a row whose old values cannot be sent', async () => {
  await using copy = await startSource(
    'Postgres',
    `CREATE TABLE t (id int PRIMARY KEY, rate numeric, body text NOT NULL DEFAULT '');
    ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t SELECT generate_series(1, 4)`,
    { 'producer.override.compression.type': 'none' },
  )
  await copy.startSink()
  await copy.expectEqual('t', 'id')
  // Row 4 stays invalid, so no reload follows.
  await copy.source.sql(`UPDATE t SET rate = 'NaN' WHERE id <> 2;
    UPDATE t SET body = repeat('x', 1200000) WHERE id = 2;
    DELETE FROM t WHERE id = 1; DELETE FROM t WHERE id = 2; UPDATE t SET id = 5 WHERE id = 3`)
  await cluster.waitForValues(copy.topicOf('t'), 10)
  const payloadOf = (bytes: unknown) => JSON.parse(String(bytes))?.payload
  const events = (await cluster.records(copy.topicOf('t'))).map(
    ({ key, value }) => `${payloadOf(value)?.op ?? '-'}${payloadOf(key).id}`,
  )
  expect(events.slice(4)).toEqual(['d1', '-1', 'd2', '-2', 'd3', '-3'])
  await until(async () => expect(await copy.target.sql('SELECT id FROM t')).toEqual([{ id: 4 }]))
})

it.each(['', 'all_tables'])(
  'status and verify show an unlogged table, which is loaded once it is logged (mode "%s")',
  async (mode) => {
    await using copy = await startSource(
      'Postgres',
      `${tablesWithRow('t_good')} CREATE VIEW named AS SELECT 1; CREATE VIEW t_view AS SELECT 1;
    CREATE UNLOGGED TABLE unwanted (id int)`,
      { 'publication.autocreate.mode': mode, 'table.include.list': 'public.t_.*,public.named' },
    )
    const { source } = copy
    await copy.startSink()
    await expectSetAside(source.name, 'named')
    await source.sql(
      'CREATE UNLOGGED TABLE t_fast (id int PRIMARY KEY); INSERT INTO t_fast VALUES (1)',
    )
    await expectSetAside(source.name, 'named', 't_fast')
    expect(await copy.verify()).toEqual({
      code: 10,
      named: incomplete('a view'),
      t_fast: incomplete('unlogged.*SET LOGGED'),
      t_good: 'equal: ',
    })
    await source.sql((await setAsideIn(source.name))['t_fast'].remedy.replace(/.*run: /, ''))
    await copy.expectEqual('t_fast')
    await expectSetAside(source.name, 'named')
  },
)

it('a source without event triggers warns in its status, until a superuser installs them', async () => {
  await using copy = await startSource(
    'Postgres',
    `${tablesWithRow('t')} CREATE USER app REPLICATION PASSWORD 'secret'; ALTER TABLE t OWNER TO app;
    DO $$BEGIN EXECUTE format('GRANT CREATE ON DATABASE %I TO app', current_database()); END$$`,
    { 'database.user': 'app', 'database.password': 'secret', 'publication.autocreate.mode': '' },
  )
  const { source } = copy
  await expectSetAside(source.name)
  expect(await cli('status', source.name)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Warning: No event trigger guards publication'),
  })
  const path = '../../../docs/reference/connectors/postgres-guard.sql'
  const script = await readFile(new URL(path, import.meta.url), 'utf8')
  const asOwner = (sql: string) => source.sql(`SET LOCAL ROLE app; ${sql}`)
  const migration = 'ALTER TABLE t DROP CONSTRAINT t_pkey; DELETE FROM t'
  await expect(asOwner(migration)).rejects.toThrow('does not have a replica identity')
  await expect(asOwner(script)).rejects.toThrow('permission denied to create event trigger')
  await source.sql(script)
  await until(async () =>
    expect((await cluster.tasks(source.name))[0]).not.toHaveProperty('warning'),
  )
  await asOwner(migration)
  await expectSetAside(source.name, 't')
})

it('verify compares the other tables while the reload of one is set aside', async () => {
  await using copy = await startSource(
    'Postgres',
    'CREATE TABLE good (id int PRIMARY KEY); INSERT INTO good VALUES (1)',
  )
  await copy.startSink()
  await copy.expectEqual('good')
  await copy.source.sql(
    "CREATE TABLE rates (id int PRIMARY KEY, rate numeric); INSERT INTO rates VALUES (1, 'NaN')",
  )
  await expectSetAside(copy.source.name, 'rates')
  expect(await copy.verify()).toMatchObject({
    code: 10,
    good: 'equal: ',
    rates: expect.stringMatching(/^incomplete.*aside/),
  })
})

it('a sink that cannot see the beginning of a table gets a reload', async () => {
  await using copy = await startSource(
    'Postgres',
    'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 50)',
    { ...expiring, 'topic.creation.default.partitions': '4' },
  )
  const topic = copy.topicOf('t')
  await cluster.waitForValues(topic, 50)
  // Some partitions get no record of the reload.
  await copy.source.sql('DELETE FROM t WHERE id > 2')
  await cluster.waitForValues(topic, 50 + 2 * 48)
  const ends = await cluster.client.offsets(topic, 'latest')
  await cluster.client.admin.deleteRecords(topic, ends)
  await copy.startSink({ 'tasks.max': '2' })
  await copy.expectEqual('t')
  await copy.source.sql('INSERT INTO t SELECT generate_series(3, 50)')
  await copy.expectEqual('t')
  expect(await copy.verify()).toEqual({ code: 0, t: 'equal: ' })
})

it('a copy that was dropped gets a reload, whether or not the sink was running', async () => {
  const tables = ['running', 'stopped', 'expired']
  await using copy = await startSource('Postgres', tables.map(fiftyRowsIn).join(';'), {
    ...expiring,
    'topic.creation.default.partitions': '3',
  })
  const { source, target } = copy
  await copy.startSink({ 'tasks.max': '2' })
  expect(await copy.verify()).toMatchObject({ code: 0 })
  for (const table of tables) expect(await countRereads(copy.topicOf(table))).toBe(0)
  await target.sql('DROP TABLE running')
  await source.sql('INSERT INTO running VALUES (51)')
  await copy.expectEqual('running')

  await stop(target.name)
  await target.sql('DROP TABLE stopped, expired, naru_table_versions')
  const topic = copy.topicOf('expired')
  await cluster.client.admin.deleteRecords(topic, await cluster.client.offsets(topic, 'latest'))
  await source.sql('DELETE FROM stopped WHERE id = 1; INSERT INTO expired VALUES (51)')
  await cluster.call(`PUT /connectors/${target.name}/resume`)
  for (const table of tables) await copy.expectEqual(table)
})

it('a dropped copy that no reload can fill is set aside until the offsets are reset', async () => {
  await using copy = await startSource('Postgres', fiftyRowsIn('t'), { 'skipped.operations': 't' })
  const { source, target } = copy
  await copy.startSink()
  await copy.expectEqual('t')
  await target.sql('DROP TABLE t')
  await source.sql('INSERT INTO t VALUES (51)')
  await expectSetAside(target.name, 't')
  expect(await setAsideIn(target.name)).toMatchObject({
    t: { remedy: expect.stringContaining('reset its offsets') },
  })
  await stop(target.name)
  await cluster.call(`DELETE /connectors/${target.name}/offsets`)
  await cluster.call(`PUT /connectors/${target.name}/resume`)
  await copy.expectEqual('t')
  await expectSetAside(target.name)
})

it.each(['Postgres', 'MySql'] as const)(
  'the copy has the empty tables of %s, and follows their columns',
  async (kind) => {
    await using copy = await startSource(
      kind,
      `CREATE TABLE early (id int PRIMARY KEY); CREATE TABLE unread (id int PRIMARY KEY);
    CREATE TABLE filled (id int PRIMARY KEY); INSERT INTO filled VALUES (1)`,
    )
    await copy.startSink({ 'topics.regex': `${copy.source.name}\\..*\\.(early|late|filled)` })
    await copy.expectEqual('early')
    await copy.source.sql('ALTER TABLE early ADD a int; CREATE TABLE late (id int PRIMARY KEY)')
    expect(await copy.verify()).toEqual({
      code: 0,
      early: 'equal: ',
      filled: 'equal: ',
      late: 'equal: ',
    })
    await copy.expectEqual('early', 'a')
    await copy.expectEqual('late')
    expect(await countRereads(copy.topicOf('early'))).toBe(2)
    expect(await countRereads(copy.topicOf('filled'))).toBe(0)
    expect(await cluster.client.admin.findTopic(copy.topicOf('unread'))).toBeUndefined()
  },
)

it('verify reports a missing table or column as incomplete', async () => {
  await using copy = await startSource(
    'Postgres',
    `CREATE TABLE shapes (id int PRIMARY KEY, area polygon, twice int GENERATED ALWAYS AS (2 * id) STORED);
    CREATE TABLE accepted (id int PRIMARY KEY, area polygon); CREATE TABLE empty (id int PRIMARY KEY);
    INSERT INTO shapes VALUES (1); INSERT INTO accepted VALUES (1);
    CREATE PUBLICATION dbz_publication FOR TABLE shapes, accepted, empty;
    CREATE TABLE unpublished (id int PRIMARY KEY)`,
    {
      'publication.autocreate.mode': 'disabled',
      'column.exclude.list': 'public.accepted.area',
      'include.unknown.datatypes': 'false',
    },
  )
  await copy.startSink()
  expect(await copy.verify('public.empty')).toEqual({ code: 0, empty: 'equal: ' })
  await copy.target.sql('DROP TABLE empty')
  expect(await copy.verify()).toEqual({
    code: 10,
    accepted: 'equal: ',
    empty: expect.stringMatching(/^incomplete.*empty/),
    shapes: expect.stringMatching(/^incomplete.*area, twice/),
    unpublished: expect.stringMatching(/^incomplete.*dbz_publication/),
  })
  expect(await copy.verify('public.empty', '--repair')).toEqual({ code: 0, empty: 'repaired: ' })
  await copy.expectEqual('empty')
})

it('verify reports a replaced zero date as incomplete', async () => {
  await using copy = await startSource(
    'MySql',
    `SET sql_mode = ''; CREATE TABLE posts (id int PRIMARY KEY, sent datetime NOT NULL);
    INSERT INTO posts VALUES (1, '0000-00-00')`,
    { 'database.zeroDateTimeBehavior': 'convert_to_null' },
  )
  await copy.startSink()
  expect(await copy.verify()).toEqual({
    code: 10,
    posts: expect.stringMatching(/^incomplete.*change values of sent/),
  })
  await copy.source.sql("UPDATE posts SET sent = '1970-01-01'")
  expect(await copy.verify()).toEqual({ code: 0, posts: 'equal: ' })
})

it.each(['dropped', 'dropped while its source is stopped', 'excluded'])(
  'a sink drops the draft of a table that is %s during its reload',
  async (kind) => {
    await using copy = await startSource(
      'Postgres',
      'CREATE TABLE t (id int PRIMARY KEY, a int); INSERT INTO t SELECT generate_series(1, 5000)',
      { 'incremental.snapshot.chunk.size': '1' },
    )
    const { source, target } = copy
    await copy.startSink()
    await copy.expectEqual('t')
    const expectDrafts = (count: number) =>
      until(async () => {
        const drafts = await target.sql("SELECT FROM pg_tables WHERE tablename LIKE 'naru_load%'")
        expect(drafts).toHaveLength(count)
      })
    await source.sql('ALTER TABLE t RENAME a TO b')
    await expectDrafts(1)
    const path = `/connectors/${source.name}`
    if (kind !== 'dropped') await cluster.call(`PUT ${path}/stop`)
    if (kind !== 'dropped')
      await until(async () => expect(await cluster.tasks(source.name)).toEqual([]))
    if (kind === 'excluded')
      await cluster.call(`PATCH ${path}/config`, { 'table.exclude.list': '.*' })
    else await source.sql('DROP TABLE t')
    await cluster.call(`PUT ${path}/resume`)
    await expectDrafts(0)
    expect(await target.sql('SELECT a FROM t')).toHaveLength(5000)
  },
)

it.each(['Postgres', 'MySql'] as const)(
  'a %s source loads the tables that are added to its filters, or return to them',
  async (kind) => {
    const only = (tables: string) => ({ 'table.include.list': `.*\\.(${tables})` })
    await using copy = await startSource(
      kind,
      tablesWithRow('kept', 'added', 'back'),
      only('kept|back'),
    )
    const { source } = copy
    const filter = (tables: string) =>
      cluster.call(`PATCH /connectors/${source.name}/config`, only(tables))
    await copy.startSink()
    await copy.expectEqual('back')
    await filter('kept|added')
    await copy.expectEqual('added')
    await source.sql(
      'DELETE FROM back; INSERT INTO back (id) VALUES (7); INSERT INTO kept (id) VALUES (2)',
    )
    await copy.expectEqual('kept')
    await filter('kept|added|back')
    await copy.expectEqual('back')
    expect(await countRereads(copy.topicOf('kept'))).toBe(0)
  },
)

it("a copy loses the rows that were deleted before a reset of its source's offsets", async () => {
  await using copy = await startSource(
    'Postgres',
    ['t', 'expired'].map(fiftyRowsIn).join(';'),
    expiring,
  )
  const { source } = copy
  const path = `/connectors/${source.name}`
  await copy.startSink()
  expect(await copy.verify()).toMatchObject({ code: 0 })
  await cluster.call(`PUT ${path}/stop`)
  expect((await cluster.call(`DELETE ${path}/offsets`)).status).toBe(200)
  const topic = copy.topicOf('expired')
  await cluster.client.admin.deleteRecords(topic, await cluster.client.offsets(topic, 'latest'))
  await source.sql('DELETE FROM t WHERE id > 40; DELETE FROM expired WHERE id > 30')
  await cluster.call(`PUT ${path}/resume`)
  for (const table of ['t', 'expired']) await copy.expectEqual(table)
})

it.each([
  ['shifts its keys', 'UPDATE t SET id = id + 1'],
  ['removes duplicates', "INSERT INTO t TABLE t; DELETE FROM t WHERE ctid > '(0,50)'"],
])('a copy follows a migration that drops a key, %s and adds that key again', async (_, writes) => {
  const config = { 'replica.identity.autoset.values': '.*:FULL', 'publication.autocreate.mode': '' }
  await using copy = await startSource('Postgres', fiftyRowsIn('t'), config)
  await copy.startSink()
  await copy.expectEqual('t')
  await copy.source.sql(`ALTER TABLE t DROP CONSTRAINT t_pkey; ${writes};
    ALTER TABLE t ADD PRIMARY KEY (id); INSERT INTO t VALUES (99)`)
  await copy.expectEqual('t')
})

it('a source sets aside a new table without a key, unless it has all of its rows', async () => {
  const config = { 'replica.identity.autoset.values': '.*:FULL', 'publication.autocreate.mode': '' }
  await using copy = await startSource('Postgres', fiftyRowsIn('t'), config)
  const { source } = copy
  await copy.startSink()
  await copy.expectEqual('t')
  await source.sql('CREATE TABLE empty (id int); CREATE TABLE filled AS TABLE t')
  await expectSetAside(source.name, 'filled')
  await source.sql('ALTER TABLE filled ADD PRIMARY KEY (id)')
  await copy.expectEqual('filled')
  await expectSetAside(source.name)
})
