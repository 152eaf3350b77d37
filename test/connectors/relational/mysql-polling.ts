import { expect, it } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { expectValues, expectWaiting, idsOf } from './polling-scenarios.ts'
import type { TestDatabase } from './test-database.ts'

const createTable = (name: string) => `CREATE TABLE ${name}
  (id int AUTO_INCREMENT PRIMARY KEY, ts timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP, n int)`

export const mysqlDialect = {
  createTable,
  localTimestamp: 'datetime(6)',
  restartIds: (id: number) => `ALTER TABLE t AUTO_INCREMENT = ${id}`,
}

export function mysqlPolling(createDatabase: () => Promise<TestDatabase>): void {
  it('waits for a statement that has drawn NOW() before its transaction starts', async () => {
    await using db = await createDatabase()
    await db.sql(`${createTable('t')}; DO GET_LOCK('gate', 0)`)
    const late = (await db.session())("INSERT INTO t (ts, n) VALUES (NOW(), GET_LOCK('gate', -1))")
    const blocked = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'User lock'"
    await eventually('the blocked statement', async () => (await db.sql(blocked))[0])
    await db.sql('INSERT INTO t () VALUES ()')
    const source = db.jdbcSource({ mode: 'timestamp', 'timestamp.column.name': 'ts' })
    await expectWaiting(source)
    await db.sql("DO RELEASE_LOCK('gate')")
    await late
    expect(idsOf(await source.read(2)).sort()).toEqual([1, 2])
  })

  it('does not trust a list of transactions that another client keeps stale', async () => {
    await using db = await createDatabase()
    await db.sql(createTable('t'))
    const [late, monitor] = [await db.session(), await db.session()]
    let isMonitoring = true
    const monitoring = (async () => {
      while (isMonitoring)
        await monitor('SELECT SLEEP(0.01), COUNT(*) FROM information_schema.INNODB_TRX')
    })()
    await db.sql('SELECT * FROM information_schema.INNODB_TRX')
    await late('BEGIN; INSERT INTO t () VALUES ()')
    await db.sql('INSERT INTO t () VALUES ()')
    const source = db.jdbcSource({ mode: 'incrementing' })
    for (let waits = 0; waits < 2; waits++) await expectWaiting(source)
    isMonitoring = false
    await monitoring
    await late('COMMIT')
    expect(idsOf(await source.read(2))).toEqual([1, 2])
  })

  it('fails if it cannot see the open transactions', async () => {
    await using db = await createDatabase()
    await db.sql(`${createTable('t')}; CREATE USER poller IDENTIFIED BY 'poller';
      GRANT SELECT ON ${db.name}.* TO poller`)
    const login = { 'connection.user': 'poller', 'connection.password': 'poller' }
    await expect(db.jdbcSource({ mode: 'incrementing', ...login }).next()).rejects.toMatchObject({
      hint: expect.stringContaining('Grant PROCESS'),
    })
  })

  it("maps types as Confluent's connector does", async () => {
    await using db = await createDatabase()
    await expectValues(db, [
      ['boolean', 'true', 'int8', '1'],
      ['bit(1)', '1', 'int8', '1'],
      ['bit(11)', '3', 'bytes', '0003'],
      ['tinyint unsigned', '255', 'int16', '255'],
      ['int unsigned', '4294967295', 'int64', '4294967295'],
      ['bigint', '-9223372036854775808', 'int64', '-9223372036854775808'],
      ['float', '1.2345678', 'float32', '1.2345678'],
      [
        'decimal(30, 9)',
        '12345678901234567890.123456789',
        'decimal',
        '12345678901234567890.123456789',
      ],
      ['year', '2024', 'date', '2024-01-01'],
      ['time(3)', "'01:02:03.5'", 'time', '01:02:03.5'],
      ['time(4)', "'00:00:01.0005'", 'int64', '1000500'],
      ['timestamp(3)', "'2024-02-29 12:34:56.789+02:00'", 'timestamp', '2024-02-29T10:34:56.789Z'],
      ['timestamp(6)', "'2024-02-29 12:34:56.789012+02:00'", 'int64', '1709202896789012'],
      ['varchar(5) CHARACTER SET latin1', "'é€'", 'string', 'é€'],
      ['text COLLATE utf8mb4_bin', "'🙂'", 'string', '🙂'],
      ['blob', "x'00ff'", 'bytes', '00ff'],
      ["enum('a', 'b')", "'b'", 'string', 'b'],
      ['json', `'{"é": 12345678901234567890}'`, 'string', '{"é": 12345678901234567890}'],
    ])
    const overflow = expectValues(db, [['bigint unsigned', '18446744073709551615', '', '']])
    await expect(overflow).rejects.toThrow('exceeds the range of int64')
    await db.sql("SET sql_mode = 'ALLOW_INVALID_DATES'")
    const invalid = expectValues(db, [['date', "'2023-02-29'", '', '']])
    await expect(invalid).rejects.toThrow('2023-02-29 is not a date')
  })
}
