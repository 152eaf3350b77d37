import { RetriableError } from '@naru/connect-api'
import { issueCertificate } from '@naru/platform/tls'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { startPostgres } from '../servers/postgres.ts'
import { faultContracts } from './contracts.ts'
import { createTypesTable, insertTypes, toastedText } from './postgres-types.ts'
import { replicaConfig, sinkScenarios } from './sink-scenarios.ts'
import { sourceScenarios } from './source-scenarios.ts'
import {
  createPostgresDatabase,
  eventOf,
  insertIds,
  readSnapshot,
  summarize,
} from './test-database.ts'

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
    for (let lsn = 0; lsn < Number(end?.['lsn']); ) {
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
    await db.sql(`${table}; CREATE TABLE other (id int)`)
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

  it('verifies the server as database.sslmode requires', async () => {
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
    await db.sql('ALTER SYSTEM SET ssl = on')
    await server.restart()
    const trust = { 'database.sslrootcert': `${server.directory}/ca.crt` }
    await expect(db.source({ 'database.sslmode': 'verify-ca' }).next()).rejects.toThrow('TLS')
    await expect(db.source({ 'database.sslmode': 'verify-full', ...trust }).next()).rejects.toThrow(
      'TLS',
    )
    const source = db.source({ 'database.sslmode': 'verify-ca', ...trust })
    const snapshot = await readSnapshot(source)
    await (await db.session())(insertIds('t', [2]))
    expect(summarize([...snapshot, ...(await source.read(1))])).toEqual(['r1', 'c2'])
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

describe('PostgresSink', () => {
  sinkScenarios(createDatabase)

  it('replicates all common types from change events', async () => {
    await using db = await createDatabase()
    await db.sql(`${createTypesTable}; ${insertTypes(1)}`)
    // The sink does not restore these types from their representation in events.
    const lossy = ['bit', 'bits', 'varbit', 'point', 'composite', 'hstore', 'timetz']
    const source = db.source({
      'table.include.list': 'public.types',
      'column.exclude.list': `public.types.(${lossy.join('|')})`,
      'interval.handling.mode': 'string',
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

  it('leaves an unchanged TOAST value in place', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY, n int, body text NOT NULL, list text[]);
      CREATE TABLE replica (LIKE t INCLUDING ALL); INSERT INTO t VALUES (1, 1, ${toastedText}, ARRAY[${toastedText}])`)
    const source = db.source({ 'table.include.list': 'public.t' })
    const snapshot = await readSnapshot(source)
    await db.sql('UPDATE t SET n = 2')
    await db.sink(replicaConfig).put([...snapshot, ...(await source.read(1))])
    expect(await db.sql('TABLE replica')).toEqual(await db.sql('TABLE t'))
  })
})

describe('in a Connect cluster', () => {
  faultContracts('io.debezium.connector.postgresql.PostgresConnector', createDatabase, () =>
    server.restart(),
  )
})
