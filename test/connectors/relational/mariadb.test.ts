// What MariaDB does differently from MySQL.
import type { ConnectRecord } from '@naru/connect-api'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { startMariaDb } from '../servers/mariadb.ts'
import { cascadeScenarios } from './mysql-cascades.ts'
import { historyScenarios } from './mysql-history.ts'
import { filterScenarios, hiddenParentScenarios, ignoreOption } from './mysql-unlogged.ts'
import { replicaConfig } from './sink-scenarios.ts'
import { snapshotScenarios } from './snapshot-scenarios.ts'
import { createMySqlDatabase, eventOf, readSnapshot, summarize } from './test-database.ts'
import { checkVerification } from './verification.ts'

let server: Awaited<ReturnType<typeof startMariaDb>>
beforeAll(async () => {
  server = await startMariaDb([ignoreOption])
})
afterAll(() => server?.[Symbol.asyncDispose]())

const createDatabase = () => createMySqlDatabase(server.connection, 'mariadb')
const rowOf = (record: ConnectRecord | undefined) => ({ ...eventOf(record).after, id: 0 })

const columns = [
  ['year', '2024'],
  ['bit(11)', "b'10000000011'"],
  ['int unsigned', '4294967295'],
  ['tinyint', '-128'],
  ['float', '1.2345678'],
  ['decimal(30, 10)', '-12345678901234567890.0123456789'],
  ['point', 'POINT(1, 2)'],
  ['varchar(5) CHARACTER SET latin1', "'é€'"],
  ['varchar(9) COLLATE utf8mb4_uca1400_ai_ci', "'héllo 🙂'"],
  ['text UNIQUE', 'NULL'],
  ['binary(3)', "x'01'"],
  ["enum('a', 'b''s')", "'b''s'"],
  ['json', `'{"a": [1.5, null]}'`],
  ['time(2)', "'-00:00:01.75'"],
  ['datetime(6)', "'2024-02-29 12:34:56.789012'"],
  ['uuid', "'123e4567-e89b-12d3-a456-426655440000'"],
  ['inet6', "'2001:db8::1'"],
  ["varchar(9) NOT NULL DEFAULT 'it''s'", 'DEFAULT'],
  ['int DEFAULT -5', 'DEFAULT'],
  ['timestamp NOT NULL DEFAULT NOW()', "'2024-02-29 12:34:56'"],
]

it('captures the same values from the snapshot and the log', async () => {
  await using db = await createDatabase()
  const insert = (id: number) => `INSERT INTO t VALUES (${id}, ${columns.map(([, sql]) => sql)})`
  await db.sql(
    `CREATE TABLE t (id int PRIMARY KEY, ${columns.map(([type], at) => `c${at} ${type}`)})`,
  )
  await db.sql(insert(1))
  const source = db.source()
  const [read] = await readSnapshot(source)
  await db.sql(insert(2))
  const [created] = await source.read(1)
  expect(rowOf(created)).toEqual(rowOf(read))
  expect(created?.value.schema).toEqual(read?.value.schema)
  expect(rowOf(read)).toMatchObject({ c2: 4_294_967_295n, c7: 'é€', c8: 'héllo 🙂', c17: "it's" })
  expect(eventOf(created).source).toMatchObject({
    connector: 'mariadb',
    gtid: expect.stringMatching(/^0-1-\d+$/),
  })
})

it('captures committed transactions, also after a restart in another file', async () => {
  await using db = await createDatabase()
  await db.sql('CREATE TABLE t (id int PRIMARY KEY, n int)')
  const source = db.source()
  await readSnapshot(source)
  const xa = (id: number, outcome: string) =>
    `XA START 'é', 'b'; INSERT INTO t VALUES (${id}, 0); XA END 'é', 'b'; XA PREPARE 'é', 'b';
     XA ${outcome} 'é', 'b'`
  await db.sql(`BEGIN; INSERT INTO t VALUES (1, 0); UPDATE t SET n = 1; DELETE FROM t; COMMIT;
    ${xa(2, 'ROLLBACK')}; ${xa(3, 'COMMIT')}`)
  expect(summarize(await source.read(5))).toEqual(['c1', 'u1', 'd1', '-1', 'c3'])
  await source.commit()
  await source.stop()
  await db.sql('FLUSH LOGS; INSERT INTO t VALUES (4, 0)')
  expect(summarize(await source.read(1))).toEqual(['c4'])
})

it("keeps a copy equal through MariaDB's own forms of DDL", async () => {
  await using db = await createDatabase()
  await using copy = await createDatabase()
  await db.sql(
    "CREATE TABLE t (id varchar(5) COLLATE utf8mb4_bin PRIMARY KEY, n varchar(5)); INSERT INTO t VALUES ('a', '01'), ('A', '02')",
  )
  const source = db.source()
  const sink = copy.sink({ ...replicaConfig, 'collection.name.format': 't' })
  await sink.put(await readSnapshot(source))
  const rows = 'SELECT * FROM t ORDER BY 1'
  for (const statement of [
    'ALTER ONLINE TABLE t ADD COLUMN IF NOT EXISTS m int NOT NULL DEFAULT 7; UPDATE t SET m = 8 LIMIT 1',
    'SET STATEMENT lock_wait_timeout = 9 FOR ALTER TABLE t NOWAIT MODIFY IF EXISTS n int',
    'UPDATE t SET m = 1; ALTER IGNORE TABLE t ADD UNIQUE (m)',
    "CREATE OR REPLACE TABLE t (id int PRIMARY KEY) SELECT 5 AS id, 'x' AS s",
    '/*M!100100 TRUNCATE t */; INSERT INTO t VALUES (6, 6)',
  ]) {
    await db.sql(statement)
    const expected = JSON.stringify(await db.sql(rows))
    while (JSON.stringify(await copy.sql(rows)) !== expected) {
      await sink.put(await source.read(1))
      await sink.commit()
    }
  }
  const polled = copy.jdbcSource({
    mode: 'incrementing',
    'incrementing.column.name': 'id',
    'table.whitelist': 't',
    'topic.prefix': 'p',
    'validate.non.null': 'false',
  })
  expect((await polled.read(1))[0]?.value.value).toEqual({ id: 6, s: '6' })
})

it('verify finds and repairs the differences of a copy, and reports no lag', async () => {
  await using source = await createDatabase()
  await using target = await createDatabase()
  await checkVerification(source, target, {
    sourceClass: 'io.debezium.connector.mariadb.MariaDbConnector',
    setUp: `CREATE TABLE types (id int PRIMARY KEY, ${columns.map(([type], at) => `c${at} ${type}`)});
      INSERT INTO types VALUES (1, ${columns.map(([, sql]) => sql)})`,
    damage: {
      c2: 'c2 - 1',
      c4: '1.2345679',
      c5: 'c5 + 0.0000000001',
      c8: 'UPPER(c8)',
      c12: `'{"a": [1.5, 0]}'`,
      c14: 'c14 + INTERVAL 1 MICROSECOND',
      c15: "'123e4567-e89b-12d3-a456-426655440001'",
    },
    keyed: {
      table: `CREATE TABLE keyed (s varchar(9), b varbinary(9), at datetime(6), n int, PRIMARY KEY (s, b, at))`,
      bytes: (hex) => `x'${hex}'`,
    },
  })
})

it('stops at a system-versioned table, whose log has its history too', async () => {
  await using db = await createDatabase()
  await db.sql('CREATE TABLE t (id int PRIMARY KEY) WITH SYSTEM VERSIONING')
  await expect(readSnapshot(db.source())).rejects.toThrow('SYSTEM VERSIONED')
})

it.each([
  ['SELECT * FROM $t ORDER BY n', ['r3', 'r1', 'r2']],
  ['SELECT * FROM $t ORDER BY n -- no limit', ['r3', 'r1', 'r2']],
  ['SELECT * FROM $t ORDER BY n LIMIT 2;', ['r3', 'r1']],
  ['WITH a AS (SELECT * FROM $t LIMIT 9) SELECT * FROM a ORDER BY n', ['r3', 'r1', 'r2']],
])('takes a snapshot in the order of the override %s', async (statement, expected) => {
  await using db = await createDatabase()
  await db.sql(
    'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 2), (2, 3), (3, 1)',
  )
  const [key, name] = ['snapshot.select.statement.overrides', `${db.dialect.namespace}.t`]
  const source = db.source({ [key]: name, [`${key}.${name}`]: statement.replace('$t', name) })
  expect(summarize(await readSnapshot(source))).toEqual(expected)
})

snapshotScenarios(createDatabase)
describe('with foreign keys', () => cascadeScenarios(createDatabase))
describe('with unlogged changes', () => {
  filterScenarios(createDatabase)
  hiddenParentScenarios(createDatabase, { hasFilter: true })
})
describe('in another history', () => historyScenarios(createDatabase, 'MariaDB'))
