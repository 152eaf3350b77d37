import { expect, it } from 'vitest'
import { expectValues, expectWaiting, idsOf } from './polling-scenarios.ts'
import type { TestDatabase } from './test-database.ts'

const createTable = (name: string) =>
  `CREATE TABLE ${name} (id serial PRIMARY KEY, ts timestamptz NOT NULL DEFAULT now(), n int)`

export const postgresDialect = {
  createTable,
  localTimestamp: 'timestamp',
  restartIds: (id: number) => `ALTER SEQUENCE t_id_seq RESTART ${id}`,
}

export function postgresPolling(createDatabase: () => Promise<TestDatabase>): void {
  it('waits, without privileges, for an id that is drawn before an xid and then prepared', async () => {
    await using db = await createDatabase()
    await db.sql(`${createTable('t')}; INSERT INTO t DEFAULT VALUES;
      CREATE USER poller PASSWORD 'poller'; GRANT SELECT ON t TO poller`)
    const [late, reader] = [await db.session(), await db.session()]
    await reader('BEGIN; SELECT pg_advisory_lock(1); SELECT * FROM t')
    await late("BEGIN; SELECT nextval('t_id_seq')")
    await db.sql('INSERT INTO t DEFAULT VALUES')
    const login = { 'connection.user': 'poller', 'connection.password': 'poller' }
    const source = db.jdbcSource({ mode: 'incrementing', ...login })
    await expectWaiting(source)
    await late("INSERT INTO t VALUES (currval('t_id_seq')); PREPARE TRANSACTION 'late'")
    await expectWaiting(source)
    await late("COMMIT PREPARED 'late'")
    expect(idsOf(await source.read(3))).toEqual([1, 2, 3])
  })

  it('waits for a transaction that has only begun, because now() is its start', async () => {
    await using db = await createDatabase()
    await db.sql(
      `${createTable('t')}; CREATE USER timer PASSWORD 'timer'; GRANT SELECT ON t TO timer`,
    )
    const late = await db.session()
    await late('BEGIN')
    await db.sql('INSERT INTO t DEFAULT VALUES')
    const login = { 'connection.user': 'timer', 'connection.password': 'timer' }
    const source = db.jdbcSource({ mode: 'timestamp', 'timestamp.column.name': 'ts', ...login })
    await expectWaiting(source)
    await late('INSERT INTO t DEFAULT VALUES; COMMIT')
    expect(idsOf(await source.read(2))).toEqual([2, 1])
  })

  it('rejects a cached sequence, and two tables that would share a topic', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY (CACHE 10))')
    await expect(db.jdbcSource({ mode: 'incrementing' }).next()).rejects.toThrow('has a cached')
    await db.sql('CREATE SCHEMA s; CREATE TABLE s.t AS SELECT 1 AS id')
    await expect(db.jdbcSource({ mode: 'bulk' }).next()).rejects.toThrow('would share the topic t')
    expect(idsOf(await db.jdbcSource({ mode: 'bulk', 'schema.pattern': 's%' }).read(1))).toEqual([
      1,
    ])
  })

  it("maps types as Confluent's connector does, and never rounds a decimal", async () => {
    await using db = await createDatabase()
    await expectValues(db, [
      ['boolean', 'true', 'boolean', 'true'],
      ['smallint', '-1', 'int16', '-1'],
      ['bigint', '9223372036854775807', 'int64', '9223372036854775807'],
      ['real', '1.2345678', 'float32', '1.2345678'],
      ['money', '-1234.5', 'float64', '-1234.5'],
      [
        'numeric(30, 9)',
        '12345678901234567890.123456789',
        'decimal',
        '12345678901234567890.123456789',
      ],
      ['date', "'1969-12-31'", 'date', '1969-12-31'],
      ['timetz(3)', "'01:02:03.5+02'", 'time', '23:02:03.5'],
      ['timetz', "'02:00:01.000001+02'", 'int64', '1000001'],
      ['timestamptz(3)', "'1969-12-31 23:59:59.999+00'", 'timestamp', '1969-12-31T23:59:59.999Z'],
      ['timestamptz', "'1969-12-31 23:59:59.9999+00'", 'int64', '-100'],
      ['bytea', "'\\x00ff'", 'bytes', '00ff'],
      ['jsonb', `'{"a": 12345678901234567890.0}'`, 'string', '{"a": 12345678901234567890.0}'],
      ['int[]', "'{1,NULL}'", 'string', '{1,NULL}'],
    ])
    await expectValues(
      db,
      [
        ['numeric(2)', '99', 'int8', '99'],
        ['numeric(2, -2)', '9900', 'int16', '9900'],
        ['numeric(18)', '999999999999999999', 'int64', '999999999999999999'],
        ['numeric(19)', '1', 'decimal', '1'],
        ['numeric(5, 2)', '1.25', 'float64', '1.25'],
        ['timestamp', "'1970-01-01 00:00:01.000001'", 'int64', '1000001000'],
      ],
      { 'numeric.mapping': 'best_fit', 'timestamp.granularity': 'nanos_long' },
    )
    await expectValues(
      db,
      [['timestamp', "'1969-12-31 23:59:59.9999'", 'timestamp', '1969-12-31T23:59:59.999Z']],
      { 'timestamp.granularity': 'connect_logical' },
    )
    await expect(expectValues(db, [['numeric', '1.5', '', '']])).rejects.toThrow(
      'Cannot convert column c0 of public.t: 1.5 is not a decimal of scale 0',
    )
    for (const [type, value, mapping] of [
      ['money', '92233720368547758.07', 'none'],
      ['numeric(18, 2)', '9999999999999999.99', 'best_fit'],
      ['numeric', '1e400', 'best_fit_eager_double'],
    ] as const) {
      const read = expectValues(db, [[type, value, '', '']], { 'numeric.mapping': mapping })
      await expect(read).rejects.toThrow('float64')
    }
  })
}
