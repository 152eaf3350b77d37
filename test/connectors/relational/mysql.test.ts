import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import { Decimal, type Value } from '@naru/data'
import { tableVersionOf } from '@naru/relational'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { startMySql } from '../servers/mysql.ts'
import { faultContracts } from './contracts.ts'
import { copyScenarios } from './copy-scenarios.ts'
import { loadScenarios } from './load-scenarios.ts'
import { migrationScenarios, mysqlMigrations } from './migration-scenarios.ts'
import { binlogScenarios } from './mysql-binlog.ts'
import { cascadeScenarios } from './mysql-cascades.ts'
import { disableGtids, historyScenarios } from './mysql-history.ts'
import { mysqlDialect, mysqlPolling } from './mysql-polling.ts'
import { mysqlSignalDialect, mysqlSignals } from './mysql-signals.ts'
import { hiddenParentScenarios } from './mysql-unlogged.ts'
import { valueScenarios } from './mysql-values.ts'
import { pollingScenarios } from './polling-scenarios.ts'
import { signalScenarios } from './signal-scenarios.ts'
import { record, replicaConfig, sinkScenarios, upsert } from './sink-scenarios.ts'
import { sourceScenarios } from './source-scenarios.ts'
import {
  type Config,
  createMySqlDatabase,
  eventOf,
  insertIds,
  range,
  readSnapshot,
  summarize,
  type TestDatabase,
} from './test-database.ts'
import { checkVerification } from './verification.ts'

let server: Awaited<ReturnType<typeof startMySql>>
beforeAll(async () => {
  server = await startMySql()
})
afterAll(() => server?.[Symbol.asyncDispose]())

const createDatabase = () => createMySqlDatabase(server.connection)
const table = 'CREATE TABLE t (id int PRIMARY KEY, n int)'

/** A column's declaration, an SQL value, and its value in a change event. */
const types: readonly (readonly [string, string, Value])[] = [
  ['tinyint', '-128', -128],
  ['tinyint unsigned', '255', 255],
  ['smallint unsigned', '65535', 65_535],
  ['mediumint', '-8388608', -8_388_608],
  ['int', '-2147483648', -2_147_483_648],
  ['int unsigned', '4294967295', 4_294_967_295n],
  ['bigint', '-9223372036854775808', -9_223_372_036_854_775_808n],
  ['bigint unsigned', '9223372036854775807', 9_223_372_036_854_775_807n],
  ['mediumint unsigned', '16777215', 16_777_215],
  ['int(12) zerofill', '4294967295', 4_294_967_295n],
  ['float', '1.2345678', 1.2345678],
  ['float', '0', 0],
  ['double', '-0.1', -0.1],
  ['double', '1.7976931348623157e308', Number.MAX_VALUE],
  [
    'decimal(30, 10)',
    '-12345678901234567890.0123456789',
    new Decimal('-12345678901234567890.0123456789'),
  ],
  ['bit(1)', '1', true],
  ['bit(11)', "b'10000000011'", Buffer.of(3, 4)],
  ['char(5)', "'ab'", 'ab'],
  ['varchar(300) CHARACTER SET utf8mb4', "'héllo 🙂'", 'héllo 🙂'],
  ['varchar(5) CHARACTER SET latin1', "'é€'", 'é€'],
  ['text', "'text'", 'text'],
  ['binary(3)', "x'01'", Buffer.of(1, 0, 0)],
  ['blob', "x'00ff'", Buffer.of(0, 255)],
  ["enum('a', 'b''s')", "'b''s'", "b's"],
  ["set('a', 'b', 'c')", "'a,c'", 'a,c'],
  [
    'json',
    `'{"b": 12345678901234567890, "a": [1.5, null]}'`,
    '{"a": [1.5, null], "b": 12345678901234567890}',
  ],
  ['year', '2024', 2024],
  ['year', '0', 0],
  ['date', "'1969-12-31'", -1],
  ['time(6)', "'838:59:58.000001'", 3_020_398_000_001n],
  ['time', "'-01:00:00'", -3_600_000_000n],
  ['time(3)', "'-00:01:00.000'", -60_000_000n],
  ['time(2)', "'-00:00:01.75'", -1_750_000n],
  ['datetime', "'2024-02-29 12:34:56'", 1_709_210_096_000n],
  ['datetime(6)', "'2024-02-29 12:34:56.789012'", 1_709_210_096_789_012n],
  ['timestamp(6)', "'2024-02-29 12:34:56.789010+02:00'", '2024-02-29T10:34:56.789010Z'],
  ['timestamp', "'2024-02-29 12:34:56+00:00'", '2024-02-29T12:34:56Z'],
]

const createTypesTable = `CREATE TABLE t (id int PRIMARY KEY, ${types.map(([type], index) => `c${index} ${type}`)})`
const insertTypes = (id: number) =>
  `INSERT INTO t VALUES (${id}, ${types.map(([, value]) => value)})`

/** Reads row 1 from a snapshot and row 2 from the binlog. */
async function readBothWays(db: TestDatabase, insert: (id: number) => string, config: Config = {}) {
  await db.sql(insert(1))
  const source = db.source({ 'table.include.list': '.*\\.t', ...config })
  const snapshot = await readSnapshot(source)
  await db.sql(insert(2))
  return [...snapshot, ...(await source.read(1))]
}

/** Deletes every binlog file that has a transaction. */
async function purgeBinlog(db: TestDatabase): Promise<void> {
  await eventually('the purge', async () => {
    // The files of a dump thread are kept until it notices that its connection has closed.
    await db.sql('FLUSH BINARY LOGS')
    const [status] = await db.sql('SHOW BINARY LOG STATUS')
    await db.sql(`PURGE BINARY LOGS TO '${status?.['File']}'`)
    return (await db.sql('SHOW BINARY LOGS')).length === 1 || undefined
  })
}

describe('MySqlSource', () => {
  sourceScenarios(createDatabase)
  valueScenarios(createDatabase)
  binlogScenarios(createDatabase)
  describe('with foreign keys', () => cascadeScenarios(createDatabase))
  describe('with unlogged changes', () => hiddenParentScenarios(createDatabase))
  describe.each(['GTIDs', 'files'] as const)('in another history of %s', (kind) =>
    historyScenarios(createDatabase, kind),
  )
  migrationScenarios(createDatabase, mysqlMigrations)

  it('maps all common types alike in the snapshot and the binlog', async () => {
    await using db = await createDatabase()
    await db.sql(createTypesTable)
    const records = await readBothWays(db, insertTypes)
    const expected = Object.fromEntries(types.map(([, , value], index) => [`c${index}`, value]))
    expect(records.map((record) => eventOf(record).after)).toEqual(
      [1, 2].map((id) => ({ id, ...expected })),
    )
    expect(records[1]?.value.schema).toEqual(records[0]?.value.schema)
  })

  it('maps geometries to WKB', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY, p point SRID 3857, m multipolygon)')
    const shapes =
      "ST_GeomFromText('POINT(1 2)', 3857), ST_GeomFromText('MULTIPOLYGON(((0 0, 1 0, 1 1, 0 0)))')"
    const records = await readBothWays(db, (id) => `INSERT INTO t VALUES (${id}, ${shapes})`)
    const [wkb] = await db.sql('SELECT ST_AsBinary(p) AS p, ST_AsBinary(m) AS m FROM t')
    const after = {
      p: { x: 1, y: 2, wkb: wkb?.['p'], srid: 3857 },
      m: { wkb: wkb?.['m'], srid: null },
    }
    expect(records.map(eventOf)).toMatchObject([{ after }, { after }])
  })

  it.each(['date', 'datetime NOT NULL', 'timestamp(3) NOT NULL DEFAULT 0'])(
    'rejects the zero date of a %s, unless it is to be null',
    async (type) => {
      await using db = await createDatabase()
      await db.sql(`SET sql_mode = ''; CREATE TABLE t (id int PRIMARY KEY, d ${type})`)
      const following = db.source({ 'database.server.id': '7' })
      await readSnapshot(following)
      const insert = (id: number) => `INSERT INTO t VALUES (${id}, '0000-00-00')`
      const config = { 'database.zeroDateTimeBehavior': 'CONVERT_TO_NULL' }
      const records = await readBothWays(db, insert, config)
      expect(records.map((record) => eventOf(record).after?.['d'])).toEqual([null, null])
      for (const source of [following, db.source()])
        await expect(source.read(1)).rejects.toThrow(/t\.d: 0000-00-00.* is not a date/)
    },
  )

  it('carries the largest BIGINT UNSIGNED as a decimal, and never as an int64', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY, n bigint unsigned, j json)')
    const following = db.source({ 'database.server.id': '7' })
    await readSnapshot(following)
    const max = `${2n ** 64n - 1n}`
    const insert = (id: number) => `INSERT INTO t VALUES (${id}, ${max}, JSON_ARRAY(${max}))`
    const records = await readBothWays(db, insert, { 'bigint.unsigned.handling.mode': 'precise' })
    expect(records.map((record) => eventOf(record).after)).toEqual(
      [1, 2].map((id) => ({ id, n: new Decimal(max), j: `[${max}]` })),
    )
    for (const source of [following, db.source()])
      await expect(source.read(1)).rejects.toThrow(`${max} exceeds the range of int64`)
  })

  it.each([
    'binlog_row_value_options = PARTIAL_JSON',
    'binlog_row_image = MINIMAL',
    'binlog_format = STATEMENT',
  ])('stops before a write with %s instead of losing it', async (setting) => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY, s json);
      INSERT INTO t VALUES (1, JSON_ARRAY(1, REPEAT('x', 99)))`)
    const source = db.source()
    await readSnapshot(source)
    const offset = source.offset({ server: 'cdc' })
    await (await db.session())(`SET ${setting}; UPDATE t SET s = JSON_SET(s, '$[0]', 2)`)
    await db.sql(insertIds('t', [2]))
    await expect(source.read(1)).rejects.toMatchObject({
      hint: expect.stringContaining(setting.split(' ')[0]!),
    })
    await source.commit()
    expect(source.offset({ server: 'cdc' })).toEqual({ ...offset, mark: expect.any(String) })
  })

  it.each(['GTID', 'file position'])(
    'resumes by %s across a rotation, and fails after a purge',
    async (mode) => {
      await using db = await createDatabase()
      await using _ = mode === 'GTID' ? undefined : await disableGtids(db)
      await db.sql(table)
      const source = db.source()
      await readSnapshot(source)
      for (const id of [1, 2]) {
        await source.stop()
        await db.sql(`FLUSH BINARY LOGS; ${insertIds('t', [id])}`)
        const records = await source.read(1)
        expect(summarize(records)).toEqual([`c${id}`])
        const { file, pos } = eventOf(records[0]).source
        expect(await db.sql(`SHOW BINLOG EVENTS IN '${file}' FROM ${pos} LIMIT 1`)).toMatchObject([
          { Event_type: 'Write_rows' },
        ])
        await source.commit()
      }
      await source.stop()
      await db.sql(insertIds('t', [3]))
      await purgeBinlog(db)
      await expect(source.next()).rejects.toMatchObject({
        name: 'ConnectError',
        message: expect.stringContaining('has been purged'),
        hint: expect.stringContaining('reset its offsets'),
      })
      const recovering = db.source({ 'snapshot.mode': 'when_needed' })
      recovering.setOffset({ server: 'cdc' }, source.offset({ server: 'cdc' }) ?? null)
      expect(summarize(await readSnapshot(recovering))).toEqual(['r1', 'r2', 'r3'])
      const end = tableVersionOf((await recovering.read(1))[0]?.headers)
      expect(end?.replaced).toBeGreaterThan(0)
      expect(end).toMatchObject({ cleared: 0, loaded: end?.replaced })
    },
  )

  it.each(['with', 'without'])('blocks no write for a snapshot %s GTIDs', async (mode) => {
    await using db = await createDatabase()
    await using _ = mode === 'with' ? undefined : await disableGtids(db)
    await db.sql(`${table}; CREATE TABLE other (id int)`)
    // Neither a table lock nor the global lock would be granted.
    const [writer, locker] = [await db.session(), await db.session()]
    await writer(`BEGIN; ${insertIds('t', [1])}`)
    await locker('LOCK TABLES other WRITE')
    const source = db.source({ 'table.include.list': `${db.name}.t` })
    expect(await readSnapshot(source)).toEqual([])
    await writer('COMMIT')
    await locker('UNLOCK TABLES')
    expect(summarize(await source.read(1))).toEqual(['c1'])
  })

  it('waits a minute after the lock of a snapshot has timed out', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; BEGIN; ${insertIds('t', [1])}`)
    const snapshot = readSnapshot(db.source({}, { exactlyOnce: true }))
    await expect(snapshot).rejects.toMatchObject({ name: 'RetriableError', retryAfterMs: 60_000 })
  })

  it.each([
    ['belongs to server other', { origin: 'other' }],
    ['has no event at position 9', { origin: null, pos: 9 }],
  ])('fails if a file position %s, unless it may take a snapshot', async (reason, change) => {
    await using db = await createDatabase()
    await using _ = await disableGtids(db)
    await db.sql(table)
    const [source, recovering] = [db.source(), db.source({ 'snapshot.mode': 'when_needed' })]
    await readSnapshot(source)
    await db.sql(insertIds('t', [1]))
    await source.read(1)
    await source.commit()
    await source.stop()
    const offset = source.offset({ server: 'cdc' })
    expect([offset]).toMatchObject(await db.sql('SELECT @@server_uuid AS origin'))
    for (const each of [source, recovering])
      each.setOffset({ server: 'cdc' }, { ...offset, ...change })
    await expect(source.next()).rejects.toThrow(reason)
    expect(summarize(await readSnapshot(recovering))).toContain('r1')
  })

  it('takes the snapshot with table locks if the global lock is denied', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; ${insertIds('t', [1])}; CREATE USER reader IDENTIFIED BY 'secret';
      GRANT SELECT, LOCK TABLES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader`)
    const source = db.source({
      'database.user': 'reader',
      'database.password': 'secret',
      'snapshot.locking.mode': 'minimal',
    })
    const snapshot = await readSnapshot(source)
    await db.sql(insertIds('t', [2]))
    expect(summarize([...snapshot, ...(await source.read(1))])).toEqual(['r1', 'c2'])
  })

  it('takes the snapshot without any lock, and then repeats but loses no change', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; CREATE USER unlocked IDENTIFIED BY 'secret';
      GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO unlocked`)
    const account = { 'database.user': 'unlocked', 'database.password': 'secret' }
    const source = db.source({ ...account, 'snapshot.locking.mode': 'none' })
    const ids = range(200)
    const writing = db.sql(ids.map((id) => insertIds('t', [id])).join(';'))
    const records = await readSnapshot(source)
    await writing
    await db.sql(insertIds('t', [201]))
    while (summarize(records).at(-1) !== 'c201') records.push(...(await source.read(1)))
    expect(new Set(records.map((record) => eventOf(record).after?.['id']))).toEqual(
      new Set(range(201)),
    )
  })

  it.each([
    ['caching_sha2_password', 'required'],
    ['caching_sha2_password', 'disabled'],
    ['sha256_password', 'required'],
    ['sha256_password', 'disabled'],
    ['mysql_native_password', 'disabled'],
  ])('logs in to the binlog with %s and TLS %s', async (plugin, mode) => {
    await using db = await createDatabase()
    await db.sql(`${table}; CREATE USER ${db.name} IDENTIFIED WITH ${plugin} BY 'sécret';
      GRANT ALL ON *.* TO ${db.name}`)
    const source = db.source({
      'database.user': db.name,
      'database.password': 'sécret',
      'database.ssl.mode': mode,
      'database.allowPublicKeyRetrieval': 'true',
    })
    await readSnapshot(source)
    // Empties the cache of passwords.
    await db.sql(`FLUSH PRIVILEGES; ${insertIds('t', [1])}`)
    expect(summarize(await source.read(1))).toEqual(['c1'])
  })

  it('presents a client certificate, as does the sink', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; CREATE USER certified REQUIRE X509; GRANT ALL ON *.* TO certified`)
    const data = (name: string) => `${server.directory}/data/${name}.pem`
    const [pem, pkcs12, jks] = ['pem', 'p12', 'jks'].map(
      (type) => `${server.directory}/client.${type}`,
    ) as [string, string, string]
    const blocks = ['client-key', 'client-cert'].map((name) => readFile(data(name), 'utf8'))
    await writeFile(pem, (await Promise.all(blocks)).join('').replaceAll('\0', ''))
    await writeFile(jks, Buffer.from('feedfeed00000002', 'hex'))
    const password = ['-passout', 'pass:changeit']
    await promisify(execFile)(server.openssl, [
      'pkcs12',
      '-export',
      '-in',
      pem,
      '-out',
      pkcs12,
      ...password,
    ])
    const sourceWith = (keystore: string) =>
      db.source({
        'database.user': 'certified',
        'database.password': '',
        'database.ssl.mode': 'verify_ca',
        'database.ssl.truststore': data('ca'),
        'database.ssl.keystore': keystore,
        'database.ssl.keystore.password': 'changeit',
      })
    await expect(sourceWith('').next()).rejects.toThrow('rejected the login')
    await expect(sourceWith(jks).next()).rejects.toThrow(
      'database.ssl.keystore: the file is corrupt',
    )
    const source = sourceWith(pkcs12)
    await readSnapshot(source)
    await db.sql(insertIds('t', [1]))
    const url = `${db.dialect.sinkConfig['connection.url']}?clientCertificateKeyStoreUrl=file:${pem}`
    const account = { 'connection.user': 'certified', 'connection.password': '' }
    await db.sink({ ...replicaConfig, ...account, 'connection.url': url }).put(await source.read(1))
    expect(await db.sql('SELECT id FROM replica')).toEqual([{ id: 1 }])
  })

  it('verifies the server as database.ssl.mode requires', async () => {
    await using db = await createDatabase()
    const start = (mode: string, ca = '') =>
      db.source({ 'database.ssl.mode': mode, 'database.ssl.ca': ca }).next()
    const ca = `${server.directory}/data/ca.pem`
    await expect(start('verify_ca')).rejects.toThrow('not secure')
    await expect(start('verify_identity', ca)).rejects.toThrow('not secure')
    await expect(start('verify_ca', ca)).resolves.toBeDefined()
  })

  it('names a server setting that capture requires', async () => {
    await using db = await createDatabase()
    await db.sql('SET GLOBAL binlog_row_metadata = MINIMAL')
    const started = db
      .source()
      .next()
      .finally(() => db.sql('SET GLOBAL binlog_row_metadata = FULL'))
    await expect(started).rejects.toThrow("binlog_row_metadata must be 'FULL', got 'MINIMAL'")
  })
})

describe('MySqlSource with signals', () => {
  signalScenarios(createDatabase, mysqlSignalDialect)
  mysqlSignals(createDatabase)
})

describe('MySqlJdbcSource', () => {
  pollingScenarios(createDatabase, mysqlDialect)
  mysqlPolling(createDatabase)
})

describe('MySqlSink', () => {
  sinkScenarios(createDatabase)
  copyScenarios(createDatabase)
  loadScenarios(createDatabase)

  it.each([
    ['tinyint unsigned', '255', '256'],
    ['mediumint unsigned zerofill', '16777215', '16777216'],
    ['int unsigned', '4294967295', '4294967296'],
    ['bigint unsigned', '18446744073709551615', '18446744073709551616'],
    ['decimal(2, 0) unsigned', '99', '100'],
    ['double unsigned', '1e300', '-1e300'],
  ])('fills a %s column from 0 to %s, and rejects what is beyond', async (type, max, beyond) => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE test (id int PRIMARY KEY, v ${type})`)
    const sink = db.sink({ ...upsert, 'auto.evolve': 'false' }, { tolerance: 'all' })
    await sink.put(['0', max, beyond, '-1'].map((v, id) => record(id, { v })))
    expect(await db.sql(`SELECT id FROM test WHERE v = IF(id = 0, 0, ${max})`)).toHaveLength(2)
    expect(await db.sql('SELECT id FROM test ORDER BY id')).toEqual([{ id: 0 }, { id: 1 }])
  })

  it('replicates all common types from change events', async () => {
    await using db = await createDatabase()
    await db.sql(createTypesTable)
    const records = await readBothWays(db, insertTypes)
    await db.sink(replicaConfig).put(records)
    expect(await db.sql('TABLE replica')).toHaveLength(2)
    await db.sql('DROP TABLE replica; CREATE TABLE replica LIKE t')
    await db.sink(replicaConfig).put(records)
    expect(await db.sql('TABLE replica')).toEqual(await db.sql('TABLE t'))
  })
})

describe('in a Connect cluster', () => {
  it('verify finds and repairs the differences of a copy, and reports no lag', async () => {
    await using source = await createDatabase()
    await using target = await createDatabase()
    const column = (type: string) => `c${types.findIndex(([declared]) => declared === type)}`
    const change = (type: string, expression: string) =>
      [column(type), expression.replace('$', column(type))] as const
    await checkVerification(source, target, {
      sourceClass: 'MySqlSource',
      setUp: `${createTypesTable.replace(' t ', ' types ')}; ${insertTypes(1).replace(' t ', ' types ')}`,
      damage: Object.fromEntries([
        change('bigint', '$ + 1'),
        change('float', '1.2345679'),
        change('double', '-0.10000000000000002e0'),
        change('decimal(30, 10)', '$ + 0.0000000001'),
        change('bit(1)', '2'),
        change('char(5)', "CONCAT($, ' ')"),
        change('text', 'UPPER($)'),
        change('blob', "x'00fe'"),
        change('json', `'{"b": 12345678901234567891, "a": [1.5, null]}'`),
        change('date', 'NULL'),
        change('time(6)', "'838:59:58.000002'"),
        change('timestamp(6)', '$ + INTERVAL 1 MICROSECOND'),
      ]),
      keyed: {
        table: `CREATE TABLE keyed (s varchar(9), b varbinary(9), at datetime(6), n int, PRIMARY KEY (s, b, at))`,
        bytes: (hex) => `x'${hex}'`,
      },
    })
  })

  faultContracts('io.debezium.connector.mysql.MySqlConnector', createDatabase, () => server)
})
