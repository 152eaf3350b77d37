import { createPrivateKey } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { RetriableError } from '@naru/connect-api'
import { jsonConverter } from '@naru/data'
import { issueCertificate } from '@naru/platform/tls'
import { tableVersionOf } from '@naru/relational'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { ConnectCluster, longTimeouts } from '../connect-cluster.ts'
import { startPostgres } from '../servers/postgres.ts'
import { checkCompactedTruncation } from './compacted-topic.ts'
import { faultContracts } from './contracts.ts'
import { copyScenarios } from './copy-scenarios.ts'
import { checkReloads, loadScenarios } from './load-scenarios.ts'
import { migrationScenarios, postgresMigrations } from './migration-scenarios.ts'
import { pollingScenarios } from './polling-scenarios.ts'
import { descriptionScenarios, recordWarnings } from './postgres-descriptions.ts'
import { identityScenarios } from './postgres-identities.ts'
import { postgresDialect, postgresPolling } from './postgres-polling.ts'
import { publicationScenarios } from './postgres-publication.ts'
import { poolerScenarios, timeoutScenarios } from './postgres-sessions.ts'
import { postgresSignalDialect, postgresSignals } from './postgres-signals.ts'
import { createTypesTable, insertTypes, toastedText } from './postgres-types.ts'
import { unseenScenarios } from './postgres-unseen.ts'
import { valueScenarios } from './postgres-values.ts'
import { signalScenarios } from './signal-scenarios.ts'
import { record, replicaConfig, sinkScenarios, upsert } from './sink-scenarios.ts'
import { sourceScenarios } from './source-scenarios.ts'
import {
  createManagedDatabase,
  createPostgresDatabase,
  eventOf,
  insertIds,
  readSnapshot,
  summarize,
} from './test-database.ts'
import { checkVerification } from './verification.ts'

let server: Awaited<ReturnType<typeof startPostgres>>
beforeAll(async () => {
  server = await startPostgres()
})
afterAll(() => server?.[Symbol.asyncDispose]())

const createDatabase = () => createPostgresDatabase(server.connection)
const table = 'CREATE TABLE t (id int PRIMARY KEY)'
const slot = 'FROM pg_replication_slots WHERE slot_name = current_database()'

describe('PostgresSource', () => {
  sourceScenarios(createDatabase)
  descriptionScenarios(createDatabase)
  migrationScenarios(createDatabase, postgresMigrations)
  unseenScenarios(createDatabase)
  valueScenarios(createDatabase)
  describe('with the default publication', () => publicationScenarios(createDatabase))
  describe('with rules for replica identities', () =>
    identityScenarios(() => createManagedDatabase(server.connection)))

  it.each(['SQL_ASCII', 'WIN1252'])(
    'needs valid text only in the captured columns of a %s database',
    async (encoding) => {
      await using db = await createPostgresDatabase(
        server.connection,
        `ENCODING ${encoding} TEMPLATE template0`,
      )
      const insert = (id: number, text = "'é€'") =>
        `INSERT INTO t VALUES (${id}, ${text}, E'\\x81')`
      await db.sql(`CREATE TABLE t (id int PRIMARY KEY, "é" text, omitted text);
      CREATE TABLE other (s text); ${insert(1)}`)
      const filters = {
        'table.include.list': 'public.t',
        'column.exclude.list': 'public.t.omitted',
      }
      const source = db.source(filters, { tolerance: 'all' })
      const snapshot = await readSnapshot(source)
      await db.sql(`INSERT INTO other VALUES (E'\\x81'); ${insert(2, "E'a\\x81'")}; ${insert(3)}`)
      expect([...snapshot, ...(await source.read(1))].map((it) => eventOf(it).after)).toEqual([
        { id: 1, é: 'é€' },
        { id: 3, é: 'é€' },
      ])
      expect(source.errors.map(({ message }) => message)).toEqual([
        expect.stringMatching(/public.t.é: .* UTF-8/),
      ])
    },
  )

  it('snapshots a table without the privilege to read its excluded columns', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY, secret text, n int); INSERT INTO t VALUES (1, 'a', 2);
      CREATE USER ${db.name} REPLICATION PASSWORD 'p'; GRANT SELECT (id, n) ON t TO ${db.name};
      CREATE PUBLICATION dbz_publication FOR TABLE t`)
    const source = db.source({
      'database.user': db.name,
      'database.password': 'p',
      'column.exclude.list': 'public.t.secret',
      'signal.enabled.channels': 'kafka',
    })
    const snapshot = await readSnapshot(source)
    const signal = { type: 'execute-snapshot', data: { 'data-collections': ['public.t'] } }
    source.produce('cdc-signal', 'cdc', JSON.stringify(signal))
    expect([...snapshot, ...(await source.read(1))].map((it) => eventOf(it).after)).toEqual([
      { id: 1, n: 2 },
      { id: 1, n: 2 },
    ])
  })

  it('acknowledges exactly the committed offset, including the WAL of uncaptured tables', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; CREATE TABLE other (id int)`)
    const source = db.source({ 'table.include.list': 'public.t' })
    const confirmed = async () =>
      Number((await db.sql(`SELECT confirmed_flush_lsn - '0/0' AS lsn ${slot}`))[0]?.['lsn'])
    const stored = () => Number(source.offset({ server: 'cdc' })?.['lsn'])
    await readSnapshot(source)
    await db.sql(insertIds('t', [1]))
    await source.read(1)
    await db.sql(insertIds('other', [1]))
    const [end] = await db.sql("SELECT pg_current_wal_flush_lsn() - '0/0' AS lsn")
    for (let lsn = 0; lsn < Number(end?.['lsn']);) {
      lsn = Number((await source.next())?.offsets?.[0]?.offset?.['lsn'] ?? 0)
    }
    expect(await confirmed()).toBe(stored())
    await source.commit()
    expect(stored()).toBeGreaterThanOrEqual(Number(end?.['lsn']))
    await eventually(
      'the acknowledgement',
      async () => (await confirmed()) === stored() || undefined,
    )
  })

  it('keeps a transaction whose commit record starts at the acknowledged LSN', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const source = db.source()
    await readSnapshot(source)
    const second = await db.session()
    await second(`BEGIN; ${insertIds('t', [2])}`)
    await db.sql(insertIds('t', [1]))
    await source.read(1)
    await source.commit()
    const acknowledged = `SELECT 1 ${slot} AND confirmed_flush_lsn - '0/0' >= ${source.offset({ server: 'cdc' })?.['lsn']}`
    await eventually('the acknowledgement', async () => (await db.sql(acknowledged))[0])
    await source.stop()
    await second('COMMIT')
    await db.sql(insertIds('t', [3]))
    expect(summarize(await source.read(1))[0]).toBe('c2')
  })

  it('fails if the slot was dropped or recreated, unless a new snapshot is allowed', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const source = db.source()
    await readSnapshot(source)
    const expectFailure = async (message: string) => {
      await expect(source.next()).rejects.toMatchObject({
        name: 'ConnectError',
        message: expect.stringContaining(`Replication slot ${db.name} ${message}`),
        hint: expect.stringContaining('reset its offsets'),
      })
      await source.stop()
    }
    await source.stop()
    await db.sql(insertIds('t', [1]))
    await eventually(
      'the drop',
      async () =>
        (await db.sql(`SELECT pg_drop_replication_slot(slot_name) ${slot} AND NOT active`))[0],
    )
    await expectFailure('no longer exists')
    await db.sql("SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')")
    await expectFailure('was recreated')
    const recovering = db.source({ 'snapshot.mode': 'when_needed' })
    recovering.setOffset({ server: 'cdc' }, source.offset({ server: 'cdc' }) ?? null)
    expect(summarize(await readSnapshot(recovering))).toEqual(['r1'])
    const end = tableVersionOf((await recovering.read(1))[0]?.headers)
    expect(end?.replaced).toBeGreaterThan(0)
    expect(end).toMatchObject({ cleared: 0, loaded: end?.replaced })
  })

  it('fails at a change that was written while the publication did not exist', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const source = db.source()
    await readSnapshot(source)
    await source.stop()
    await db.sql('DROP PUBLICATION dbz_publication')
    await db.sql(insertIds('t', [1]))
    await db.sql('CREATE PUBLICATION dbz_publication FOR ALL TABLES')
    await db.sql(insertIds('t', [2]))
    await expect(source.read(1)).rejects.toMatchObject({
      name: 'ConnectError',
      message: 'Publication dbz_publication did not exist when a change was written',
    })
  })

  it('keeps the tables of another connector in a filtered publication', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; CREATE TABLE other (id int PRIMARY KEY)`)
    const capture = (name: string) =>
      db.source({
        'table.include.list': `public.${name}`,
        'publication.autocreate.mode': 'filtered',
        'slot.name': `${db.name}_${name}`,
      })
    await readSnapshot(capture('t'))
    await readSnapshot(capture('other'))
    expect(await db.sql('SELECT tablename FROM pg_publication_tables ORDER BY 1')).toEqual([
      { tablename: 'other' },
      { tablename: 't' },
    ])
  })

  it('fails if the server has invalidated the slot', async () => {
    await using db = await createDatabase()
    const source = db.source()
    await readSnapshot(source)
    await source.stop()
    await db.sql('ALTER SYSTEM SET max_slot_wal_keep_size = 0')
    await db.sql('SELECT pg_reload_conf()')
    await eventually('the invalidation', async () => {
      await db.sql('SELECT pg_switch_wal(); CHECKPOINT')
      return (await db.sql(`SELECT 1 ${slot} AND wal_status = 'lost'`))[0]
    })
    await db.sql('ALTER SYSTEM RESET max_slot_wal_keep_size')
    await db.sql('SELECT pg_reload_conf()')
    await expect(source.next()).rejects.toThrow('was invalidated by the server')
  })

  it('lets the server shut down cleanly, which waits for the last acknowledgement', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const source = db.source()
    await readSnapshot(source)
    await db.sql(insertIds('t', [1]))
    await source.read(1)
    await server.run(['sh', '-c', 'kill -INT $(head -1 data/postmaster.pid)'])
    await expect(source.read()).rejects.toThrow(RetriableError)
    await server.restart()
  })

  it('verifies the server as database.sslmode requires, and presents a client certificate', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; ${insertIds('t', [1])}`)
    await expect(db.source({ 'database.sslmode': 'require' }).next()).rejects.toThrow('TLS')
    const issuer = issueCertificate({ commonName: 'authority' })
    const { key, cert } = issueCertificate({ commonName: 'other', hosts: ['other'] }, issuer)
    await server.run([
      'sh',
      '-c',
      'umask 077; echo "$0" > data/server.key; echo "$1" > data/server.crt; echo "$2" > ca.crt',
      key,
      cert,
      issuer.cert,
    ])
    await server.run(['sed', '-i', '1i hostssl all certified all cert', 'data/pg_hba.conf'])
    await db.sql('CREATE ROLE certified SUPERUSER LOGIN')
    await db.sql("ALTER SYSTEM SET ssl_ca_file = '../ca.crt'")
    await db.sql('ALTER SYSTEM SET ssl = on')
    await server.restart()
    const trust = { 'database.sslrootcert': `${server.directory}/ca.crt` }
    await expect(db.source({ 'database.sslmode': 'verify-ca' }).next()).rejects.toThrow('TLS')
    await expect(db.source({ 'database.sslmode': 'verify-full', ...trust }).next()).rejects.toThrow(
      'TLS',
    )
    const client = issueCertificate({ commonName: 'certified', hosts: ['certified'] }, issuer)
    const path = (name: string) => `${server.directory}/client.${name}`
    const encrypted = { type: 'pkcs8', cipher: 'aes-256-cbc', passphrase: 'open' } as const
    await writeFile(path('crt'), client.cert)
    await writeFile(path('key'), client.key)
    await writeFile(
      path('pk8'),
      createPrivateKey(client.key).export({ ...encrypted, format: 'der' }),
    )
    const login = { 'database.sslmode': 'verify-ca', 'database.user': 'certified', ...trust }
    await expect(db.source(login).next()).rejects.toThrow('rejected the login')
    const files = { ...login, 'database.sslcert': path('crt'), 'database.sslkey': path('pk8') }
    await expect(db.source(files).next()).rejects.toThrow('Cannot load the certificate or key')
    const source = db.source({ ...files, 'database.sslpassword': 'open' })
    const snapshot = await readSnapshot(source)
    const sql = await db.session()
    await sql(insertIds('t', [2]))
    expect(summarize([...snapshot, ...(await source.read(1))])).toEqual(['r1', 'c2'])
    const url = `${db.dialect.sinkConfig['connection.url']}?sslcert=${path('crt')}&sslkey=${path('key')}`
    await db
      .sink({ ...replicaConfig, 'connection.url': url, 'connection.user': 'certified' })
      .put(snapshot)
    expect(await sql('TABLE replica')).toEqual([{ id: 1 }])
  })

  it('marks the slot for failover, and drops it on a stop', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const source = db.source({ 'slot.failover': 'true', 'slot.drop.on.stop': 'true' })
    await readSnapshot(source)
    await db.sql(insertIds('t', [1]))
    await source.read(1)
    expect(await db.sql(`SELECT failover ${slot}`)).toEqual([{ failover: true }])
    await source.stop()
    expect(await db.sql(`SELECT failover ${slot}`)).toEqual([])
  })

  it('captures partitions as their root, through a filtered publication', async () => {
    await using db = await createDatabase()
    await db.sql(`${table} PARTITION BY LIST (id); CREATE TABLE part PARTITION OF t DEFAULT;
      CREATE TABLE other (id int); ${insertIds('t', [1])}`)
    const source = db.source({
      'table.exclude.list': 'public.other',
      'publication.autocreate.mode': 'filtered',
      'publish.via.partition.root': 'true',
    })
    const snapshot = await readSnapshot(source)
    await db.sql(insertIds('t', [2]))
    const topics = [...snapshot, ...(await source.read(1))].map(({ topic }) => topic)
    expect(topics).toEqual([db.topic('t'), db.topic('t')])
    expect(await db.sql('SELECT tablename FROM pg_publication_tables')).toEqual([
      { tablename: 't' },
    ])
  })

  it('keys records by the replica identity index', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY, code int NOT NULL UNIQUE);
      ALTER TABLE t REPLICA IDENTITY USING INDEX t_code_key; INSERT INTO t VALUES (1, 7)`)
    const source = db.source({ 'tombstones.on.delete': 'false' })
    const snapshot = await readSnapshot(source)
    await db.sql('DELETE FROM t')
    expect([...snapshot, ...(await source.read(1))].map(({ key }) => key.value)).toEqual([
      { code: 7 },
      { code: 7 },
    ])
  })

  it('keeps a null that predates a NOT NULL constraint', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY, n int)')
    const source = db.source()
    await readSnapshot(source)
    await db.sql(`${insertIds('t', [1])}; UPDATE t SET n = 5; ALTER TABLE t ALTER n SET NOT NULL`)
    expect((await source.read(2)).map((record) => eventOf(record).after?.['n'])).toEqual([null, 5])
  })

  it('names the column of a value that its schema cannot represent', async () => {
    await using db = await createDatabase()
    await db.sql(
      "CREATE TABLE t (id int PRIMARY KEY, n numeric); INSERT INTO t VALUES (1, 'NaN'), (2, 1)",
    )
    const source = db.source({}, { tolerance: 'all' })
    expect(summarize(await readSnapshot(source))).toEqual(['r2'])
    expect(source.errors).toMatchObject([
      {
        message: 'Cannot convert column public.t.n: NaN is not a decimal',
        hint: expect.stringContaining('decimal.handling.mode'),
      },
    ])
  })
})

describe('PostgresSource with signals', () => {
  signalScenarios(createDatabase, postgresSignalDialect)
  postgresSignals(createDatabase)
})

describe('PostgresJdbcSource', () => {
  pollingScenarios(createDatabase, postgresDialect)
  postgresPolling(createDatabase)
})

describe('PostgresSink', () => {
  sinkScenarios(createDatabase)
  copyScenarios(createDatabase)
  loadScenarios(createDatabase)

  it('writes only the last state of a row, unless a trigger sees the others', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE test (id int PRIMARY KEY, n int, s text, attempt serial)')
    const sink = db.sink(upsert)
    const counts = (id: number) => [1, 2, 3].map((n) => record(id, { n }))
    await sink.put([
      record(1, { s: 'kept' }),
      ...counts(1),
      ...counts(2),
      record(2, null),
      ...counts(3),
    ])
    expect(await db.sql('SELECT * FROM test ORDER BY id')).toEqual([
      { id: 1, n: 3, s: 'kept', attempt: 1 },
      { id: 3, n: 3, s: null, attempt: 3 },
    ])
    await db.sql(`CREATE TABLE audit (n int); CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN INSERT INTO audit VALUES (NEW.n); RETURN NULL; END';
      CREATE TRIGGER audit AFTER UPDATE ON test FOR EACH ROW EXECUTE FUNCTION audit()`)
    await sink.put(counts(1))
    expect(await db.sql('SELECT n FROM audit')).toEqual([{ n: 1 }, { n: 2 }, { n: 3 }])
  })

  it('replicates all common types from change events', async () => {
    await using db = await createDatabase()
    await db.sql(`${createTypesTable}; ${insertTypes(1)}`)
    // The sink does not restore these types from their representation in events.
    const lossy = ['bit', 'bits', 'point', 'composite', 'hstore']
    const source = db.source({
      'table.include.list': 'public.types',
      'column.exclude.list': `public.types.(${lossy.join('|')})`,
    })
    const snapshot = await readSnapshot(source)
    await db.sql(
      `${insertTypes(11)}; UPDATE types SET id = 21 WHERE id = 1; DELETE FROM types WHERE id = 2`,
    )
    const records = [...snapshot, ...(await source.read(9))]
    await db.sql(`UPDATE types SET ${lossy.map((name) => `"${name}" = NULL`)}`)
    // A decimal of variable scale loses its trailing zeros.
    await db.sql("UPDATE types SET variable = 1.23, variables = '{1.5,3}' WHERE variable = 1.23")
    const select = (name: string) => db.sql(`SELECT t::text FROM ${name} t ORDER BY id`)
    await db.sink(replicaConfig).put(records)
    expect(await select('replica')).toHaveLength(7)
    await db.sql('DROP TABLE replica; CREATE TABLE replica (LIKE types INCLUDING ALL)')
    await db.sink(replicaConfig).put(records)
    expect(await select('replica')).toEqual(await select('types'))
  })

  it('keeps unchanged TOAST values of any type, also through a change of the key', async () => {
    await using db = await createDatabase()
    const many = (item: string) => `ARRAY(SELECT ${item} FROM generate_series(1, 3000) i)`
    const columns = [
      ['body', 'text NOT NULL', toastedText],
      ['list', 'text[]', `ARRAY[${toastedText}]`],
      ['prices', 'numeric(12, 2)[]', many('i')],
      ['flags', 'boolean[]', many('i % 3 = 0')],
      ['days', 'date[]', many("date '2020-01-01' + i")],
      ['huge', 'numeric', "repeat('123456789', 100)::numeric"],
    ]
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY, n int, ${columns.map(([name, type]) => `${name} ${type}`)});
      ALTER TABLE t ${columns.map(([name]) => `ALTER ${name} SET STORAGE external`)}, SET (toast_tuple_target = 128);
      CREATE TABLE replica (LIKE t INCLUDING ALL); INSERT INTO t VALUES (1, 1, ${columns.map((it) => it[2])})`)
    const source = db.source({ 'table.include.list': 'public.t', 'time.precision.mode': 'connect' })
    const snapshot = await readSnapshot(source)
    await db.sql('UPDATE t SET n = 2; UPDATE t SET id = 2')
    const changes = await source.read(4)
    expect(Object.values(eventOf(changes[0]).after ?? {})).not.toContain(null)
    const sink = db.sink(replicaConfig)
    for (const records of [[...snapshot, ...changes], changes]) {
      await sink.put(records)
      expect(await db.sql('TABLE replica')).toEqual(await db.sql('TABLE t'))
    }
    await db.sql('TRUNCATE replica')
    await sink.put(changes.slice(-1))
    expect(await db.sql('TABLE replica')).toEqual(await db.sql('TABLE t'))
  })

  it('copies the values that ADD COLUMN gave existing rows', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; ${insertIds('t', [1])}`)
    const source = db.source({ 'table.include.list': 'public.t' })
    const { warnings, logger } = recordWarnings()
    const sink = db.sink(replicaConfig, { logger })
    await sink.put(await readSnapshot(source))
    await db.sql(`ALTER TABLE t ADD a text NOT NULL DEFAULT 'x', ADD b int, ADD c timestamptz DEFAULT now(),
      ADD d int[] DEFAULT '{1,2}', ADD e numeric(5, 2) DEFAULT 1.5`)
    await db.sql('ALTER TABLE t ALTER a DROP DEFAULT, ALTER b SET DEFAULT 5')
    await db.sql("INSERT INTO t (id, a, e) VALUES (2, 'y', NULL)")
    await sink.put(await source.read(1))
    const select = (name: string) => db.sql(`SELECT t::text FROM ${name} t ORDER BY id`)
    expect(await select('replica')).toEqual(await select('t'))
    await db.sql('ALTER TABLE t ADD u uuid DEFAULT gen_random_uuid()')
    await db.sql('UPDATE t SET b = 1 WHERE id = 2')
    // The reload starts over if the source reads the catalog meanwhile, so its length varies.
    for (let isLoaded = false; !isLoaded;) {
      const records = await source.read(1)
      await sink.put(records)
      const { reloaded = 0, loaded } = tableVersionOf(records.at(-1)?.headers) ?? {}
      isLoaded = reloaded > 0 && loaded === reloaded
    }
    await sink.commit()
    expect(await select('replica')).toEqual(await select('t'))
    expect(warnings).toEqual([])
  })

  it.each(['adaptive', 'connect'])('copies infinite and distant times in %s mode', async (mode) => {
    await using db = await createDatabase()
    const values = ['infinity', '-infinity', '0044-03-15 BC', '0001-01-01 BC', '12345-01-01']
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY, d date, ts timestamp, z timestamptz);
      INSERT INTO t VALUES ${values.map((it, id) => `(${id}, '${it}', '${it}', '${it}')`)}`)
    const source = db.source({ 'table.include.list': 'public.t', 'time.precision.mode': mode })
    const converter = jsonConverter()
    const records = (await readSnapshot(source)).map((record) => ({
      ...record,
      value: converter.deserialize('t', converter.serialize('t', record.value)),
    }))
    await db.sink(replicaConfig).put(records)
    const select = (name: string) => db.sql(`SELECT t::text FROM ${name} t ORDER BY id`)
    expect(await select('replica')).toEqual(await select('t'))
  })
})

describe('behind PgBouncer in transaction mode', () => poolerScenarios(() => server.connection))

describe('with timeouts for the database', () => timeoutScenarios(createDatabase))

describe('in a Connect cluster', () => {
  it('reports the lag of a source, and its retained WAL even while it is stopped', async () => {
    await using db = await createDatabase()
    await using cluster = await ConnectCluster.start({ settings: longTimeouts })
    const until = (name: string, test: (value: number) => boolean) =>
      eventually(
        name,
        async () => {
          const text = await (await fetch(`${cluster.worker.url}/metrics`)).text()
          const series = new RegExp(`^naru_connect_${name}\\S*connector="shop"\\S* (.+)`, 'm')
          return test(Number(series.exec(text)?.[1])) || undefined
        },
        90_000,
      )
    await db.sql(`${table}; ${insertIds('t', [1])}`)
    await cluster.put('shop', { ...db.dialect.sourceConfig, 'connector.class': 'PostgresSource' })
    await until('records_total', (count) => count > 0)
    await cluster.call('PUT /connectors/shop/pause')
    await until('lag_seconds', (seconds) => seconds > 3)
    await cluster.call('PUT /connectors/shop/resume')
    await until('lag_seconds', (seconds) => seconds < 3)
    await cluster.call('PUT /connectors/shop/stop')
    await db.sql("SELECT pg_logical_emit_message(true, 'test', repeat('x', 5000000))")
    await until('retained_wal_bytes', (bytes) => bytes > 5_000_000)
  })

  it('a reload by several tasks never removes a lasting row or value', async () => {
    await using source = await createDatabase()
    await using target = await createDatabase()
    await checkReloads(source, target)
  })

  it('follows a truncation through a compacted topic', async () => {
    await using source = await createDatabase()
    await using target = await createDatabase()
    await checkCompactedTruncation(source, target, 'PostgresSource')
  })

  it('verify finds and repairs the differences of a copy, and reports no lag', async () => {
    await using source = await createDatabase()
    await using target = await createDatabase()
    const microsecond = "interval '1 microsecond'"
    await checkVerification(source, target, {
      sourceClass: 'PostgresSource',
      sourceConfig: { 'column.exclude.list': 'public.types.composite' },
      setUp: `${createTypesTable}; ${insertTypes(1)}`,
      damage: {
        bool: 'NOT bool',
        int8: 'int8 - 1',
        float4: '1.1000001',
        float8: '0.10000000000000002',
        fixed: 'fixed + 1e-10',
        variable: 'variable + 1e-40',
        '"varchar"': `"varchar" || ' '`,
        citext: 'lower(citext)',
        bytea: "'\\x00ff11'",
        date: 'date + 1',
        '"time"': `"time" - ${microsecond}`,
        '"timestamp"': `"timestamp" + ${microsecond}`,
        timestamptz: `timestamptz + ${microsecond}`,
        '"interval"': `"interval" + ${microsecond}`,
        jsonb: `'{"b": 1, "a": 12345678901234567891}'`,
        int4s: "'[0:2]={1,NULL,-3}'",
        texts: `array_replace(texts, NULL, '')`,
        inet: 'NULL',
      },
      keyed: {
        table: `CREATE TABLE keyed (s text, b bytea, at timestamptz, n int, PRIMARY KEY (s, b, at))`,
        bytes: (hex) => `'\\x${hex}'`,
      },
    })
  })

  faultContracts('io.debezium.connector.postgresql.PostgresConnector', createDatabase, () => server)
})
