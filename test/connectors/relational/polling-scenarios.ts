/** What the JDBC source does on both PostgreSQL and MySQL. */
import { setTimeout as delay } from 'node:timers/promises'
import type { ConnectRecord, SourceConnector } from '@naru/connect-api'
import { SourceDriver } from '@naru/connect-api/testing'
import { Temporal } from '@naru/data'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { roundCount, seed } from '../../support/run-length.ts'
import { insertIds, range, type Struct, type TestDatabase } from './test-database.ts'

export interface PollingDialect {
  /** Creates a table with a generated `id`, a `ts` that defaults to the current time, and `n`. */
  createTable(name: string): string
  /** A timestamp without a time zone, in microseconds. */
  readonly localTimestamp: string
  /** Makes `id` the next one that the table `t` generates. */
  restartIds(id: number): string
}

export const rowOf = (record: ConnectRecord | undefined) => record?.value.value as Struct
export const idsOf = (records: readonly ConnectRecord[]) => records.map((each) => rowOf(each)['id'])

/** Reads and commits the records up to the next offset, as a worker does under exactly-once. */
export async function readTransaction(source: SourceDriver): Promise<ConnectRecord[]> {
  const records: ConnectRecord[] = []
  for (;;) {
    const batch = await source.next()
    records.push(...(batch?.records ?? []))
    if (batch?.offsets === undefined) continue
    await source.commit()
    return records
  }
}

/** The source yields an empty batch each time that it finds an awaited transaction still open. */
export async function expectWaiting(source: SourceDriver): Promise<void> {
  for (const _ of range(3)) expect(await source.next()).toEqual({ records: [] })
}

export function pollingScenarios(
  createDatabase: () => Promise<TestDatabase>,
  { createTable, localTimestamp, restartIds }: PollingDialect,
): void {
  const byTimestamp = { mode: 'timestamp', 'timestamp.column.name': 'ts' }
  const timedTable = `CREATE TABLE t (id int NOT NULL, ts ${localTimestamp} NOT NULL)`

  it.each(['incrementing', 'timestamp+incrementing', 'timestamp'])(
    'reads each row of concurrent late committers once in %s mode, through restarts',
    async (mode) => {
      await using db = await createDatabase()
      await db.sql(createTable('t'))
      const transaction = fc.record({
        rows: fc.integer({ min: 1, max: 3 }),
        idleMs: fc.constantFrom(0, 0, 20, 300),
        holdMs: fc.constantFrom<number>(0, 0, 0, 10, 50, 200),
        end: fc.constantFrom('COMMIT', 'COMMIT', 'COMMIT', 'ROLLBACK'),
      })
      const numRuns = roundCount({ short: 60, extended: 1000 })
      const plans = await fc.sample(transaction, { seed, numRuns })
      // Outlasts the second that a timestamp must age.
      plans.unshift({ rows: 1, idleMs: 0, holdMs: 1800, end: 'COMMIT' })
      const writers = range(6).map(async () => {
        const sql = await db.session()
        for (let plan = plans.shift(); plan !== undefined; plan = plans.shift()) {
          await sql('BEGIN')
          await delay(plan.idleMs)
          for (const n of range(plan.rows)) await sql(`INSERT INTO t (n) VALUES (${n})`)
          await delay(plan.holdMs)
          await sql(plan.end)
        }
      })
      const written = Promise.all(writers).then(() => db.sql('INSERT INTO t (n) VALUES (0)'))
      const source = db.jdbcSource({ ...byTimestamp, mode, 'batch.max.rows': '5' })
      const records: ConnectRecord[] = []
      for (let count = 1; !records.some((record) => rowOf(record)['n'] === 0); count++) {
        records.push(...(await readTransaction(source)))
        if (count % 3 === 0) await source.stop()
      }
      await written
      const expected = (await db.sql('SELECT id FROM t ORDER BY id')).map(({ id }) => id)
      expect(
        idsOf(records).sort((a, b) => Number(a) - Number(b)),
        `seed ${seed}`,
      ).toEqual(expected)
    },
  )

  it('waits for an open transaction, unless it is to ignore them', async () => {
    await using db = await createDatabase()
    await db.sql(createTable('t'))
    const late = await db.session()
    await late('BEGIN; INSERT INTO t (n) VALUES (1)')
    await db.sql('INSERT INTO t (n) VALUES (2)')
    const hasty = db.jdbcSource({ mode: 'incrementing', 'naru.open.transactions': 'ignore' })
    expect(idsOf(await hasty.read(1))).toEqual([2])
    const source = db.jdbcSource({ mode: 'incrementing' })
    await expectWaiting(source)
    await late('COMMIT')
    expect(idsOf(await source.read(2))).toEqual([1, 2])
  })

  it('stores no offset between rows with equal timestamps', async () => {
    await using db = await createDatabase()
    const rows = range(9000).map(
      (id) => `(${id}, '2024-01-01 00:00:00.00000${Math.ceil(id / 3000)}')`,
    )
    await db.sql(`${timedTable}; INSERT INTO t VALUES ${rows}`)
    const source = db.jdbcSource(byTimestamp)
    const ids: unknown[] = []
    while (ids.length < rows.length) {
      ids.push(...idsOf(await readTransaction(source)))
      expect(ids.length % 3000).toBe(0)
      await source.stop()
    }
    expect(new Set(ids).size).toBe(rows.length)
    expect(source.offset({ protocol: '1', table: `${db.dialect.namespace}.t` })).toMatchObject({
      timestamp: Date.UTC(2024, 0, 1),
      timestamp_nanos: 3000,
    })
  })

  it('reads every row of a second that is written in a zone west of db.timezone', async () => {
    await using db = await createDatabase()
    await db.sql(timedTable)
    const insert = (id: number) =>
      db.sql(`INSERT INTO t VALUES (${id}, CURRENT_TIMESTAMP(0) - INTERVAL '210' MINUTE)`)
    const source = db.jdbcSource(byTimestamp)
    const records: ConnectRecord[] = []
    const first = readTransaction(source).then((batch) => records.push(...batch))
    first.catch(() => {})
    let count = 0
    for (; records.length === 0; await delay(20)) await insert(count++)
    await db.sql("INSERT INTO t SELECT -1, MAX(ts) + INTERVAL '1' SECOND FROM t")
    while (!idsOf(records).includes(-1)) records.push(...(await readTransaction(source)))
    expect(records).toHaveLength(count + 1)
  })

  it("resumes from Confluent's offset, in db.timezone", async () => {
    await using db = await createDatabase()
    const times = ['00.123456', '00.123457', '00.123457', '01'].map((s) => `2024-07-01 12:00:${s}`)
    const rows = times.map((time, index) => `(${index + 1}, '${time}')`)
    await db.sql(`${timedTable}; INSERT INTO t VALUES ${rows}`)
    const source = db.jdbcSource({
      ...byTimestamp,
      mode: 'timestamp+incrementing',
      'incrementing.column.name': 'ID',
      'db.timezone': 'Europe/Paris',
      'timestamp.granularity': 'connect_logical',
    })
    const timestamp = Date.UTC(2024, 6, 1, 10, 0, 0, 123)
    source.setOffset({ table: 't' }, { timestamp, timestamp_nanos: 123_457_000, incrementing: 2 })
    const records = await source.read(2)
    expect(idsOf(records)).toEqual([3, 4])
    expect(rowOf(records[0])['ts']).toEqual(Temporal.Instant.fromEpochMilliseconds(timestamp))
    await db.sql("UPDATE t SET ts = '2024-07-02 00:00:00' WHERE id = 1")
    expect(idsOf(await source.read(1))).toEqual([1])
  })

  it('carries microseconds to a new topic, and keeps the schema of an existing one', async () => {
    await using db = await createDatabase()
    const insert = (id: number, fraction: string) =>
      db.sql(`INSERT INTO t VALUES (${id}, '1970-01-01 00:00:0${id}.${fraction}')`)
    const timeOf = async (source: SourceDriver) => rowOf((await source.read(1))[0])['ts']
    const connector = db.dialect.connectors.findLast(({ type }) => type === 'source')
    const warnings: unknown[] = []
    const reportWarning = (text: string | undefined) => void warnings.push(text)
    const sourceAfter = (records: readonly ConnectRecord[]) => {
      const { read, ...rest } = connector as SourceConnector
      const lastRecords = async () => records
      return new SourceDriver(
        { ...rest, read: (context) => read({ ...context, lastRecords, reportWarning }) },
        { ...db.dialect.sinkConfig, ...byTimestamp, 'poll.interval.ms': '20' },
      )
    }
    await db.sql(timedTable)
    await insert(1, '001')
    const [fresh, existing] = [db.jdbcSource(byTimestamp), db.jdbcSource(byTimestamp)]
    const records = await readTransaction(fresh)
    expect(records.map(rowOf)).toEqual([{ id: 1, ts: 1_001_000n }])
    await fresh.stop()
    existing.setOffset({ table: 't' }, { timestamp: 0 })
    const inMillis = await existing.read(1)
    expect(rowOf(inMillis[0])['ts']).toEqual(Temporal.Instant.fromEpochMilliseconds(1001))
    // Without an offset, the topic decides.
    await using afterReset = sourceAfter(records)
    expect(await timeOf(afterReset)).toBe(1_001_000n)
    await using afterOldRecords = sourceAfter(inMillis)
    expect(await timeOf(afterOldRecords)).toBeInstanceOf(Temporal.Instant)

    await insert(2, '000001')
    expect(await timeOf(fresh)).toBe(2_000_001n)
    expect(await timeOf(existing)).toEqual(Temporal.Instant.fromEpochMilliseconds(2000))
    expect(await timeOf(afterReset)).toBe(2_000_001n)
    expect(warnings).toEqual([])
    expect(await timeOf(afterOldRecords)).toEqual(Temporal.Instant.fromEpochMilliseconds(2000))
    expect(warnings).toEqual([expect.stringMatching(/^Microseconds are dropped.*t\.ts$/)])
  })

  it.each(['incrementing', 'timestamp', 'timestamp+incrementing'])(
    'fails at a row that appears behind the offset in %s mode, but not at other writes',
    async (mode) => {
      await using db = await createDatabase()
      const rowsOf = (ids: readonly number[]) =>
        ids.map((id) => `(${id}, '2024-01-01 00:00:00.${String(id).padStart(6, '0')}')`)
      const insert = (...ids: number[]) => db.sql(`INSERT INTO t VALUES ${rowsOf(ids)}`)
      await db.sql(timedTable)
      await insert(...range(11_000).filter((id) => id !== 5), 20_000)
      const config = { ...byTimestamp, mode, 'incrementing.column.name': 'id' }
      const source = db.jdbcSource({ ...config, 'batch.max.rows': '1000' })
      const readThrough = async (id: number) => {
        while (!idsOf(await readTransaction(source)).includes(id));
      }
      // A task checks at its start.
      for (const id of [20_001, 20_002]) {
        await insert(id)
        await readThrough(id - 1)
        await source.stop()
        await db.sql(`DELETE FROM t WHERE id = ${id - 10_000}`)
      }
      await readThrough(20_002)
      await source.stop()
      for (const id of [15_000, 5]) {
        await source.stop()
        await insert(id)
        await expect(source.read(1)).rejects.toThrow(/has 1 more rows .* behind the offset/)
        await db.sql(`DELETE FROM t WHERE id = ${id}`)
      }
    },
  )

  it('fails if a restore takes the ids back, but not if the newest rows are deleted', async () => {
    await using db = await createDatabase()
    await db.sql(`${createTable('t')}; INSERT INTO t (n) VALUES (1), (2), (3)`)
    const source = db.jdbcSource({ mode: 'incrementing' })
    const readThrough = async (id: number) => {
      while (!idsOf(await readTransaction(source)).includes(id));
      await source.stop()
    }
    await readThrough(3)
    await db.sql('DELETE FROM t WHERE id > 1; INSERT INTO t (n) VALUES (4)')
    await readThrough(4)
    await db.sql('DELETE FROM t WHERE id > 1')
    await readTransaction(source)
    await source.stop()
    await db.sql(`${restartIds(2)}; INSERT INTO t (n) VALUES (5)`)
    await expect(source.read(1)).rejects.toThrow('have gone back to 2, behind the offset 4')
    await source.stop()
    const partition = { protocol: '1', table: `${db.dialect.namespace}.t` }
    source.setOffset(partition, { ...source.offset(partition), incrementing: 1 })
    expect((await source.read(1)).map(rowOf)).toMatchObject([{ id: 2, n: 5 }])
  })

  it('skips the rows up to timestamp.initial', async () => {
    await using db = await createDatabase()
    await db.sql(`${timedTable}; INSERT INTO t VALUES (1, '2020-01-01'), (2, '2022-01-01')`)
    const initial = String(Date.UTC(2021, 0, 1))
    const source = db.jdbcSource({ ...byTimestamp, 'timestamp.initial': initial })
    expect(idsOf(await source.read(1))).toEqual([2])
  })

  it('divides tables and views among tasks, and finds those that appear later', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE a (id int); CREATE TABLE other (id int); ${insertIds('a', [1])};
      ${insertIds('other', [9])}; CREATE VIEW v AS SELECT id FROM a`)
    const config = {
      mode: 'incrementing',
      'incrementing.column.name': 'id',
      'validate.non.null': 'false',
      'table.whitelist': `a,v,${db.dialect.namespace}.later`,
      'table.types': 'TABLE,VIEW',
      'table.poll.interval.ms': '1',
      'topic.prefix': 'db-',
    }
    const first = db.jdbcSource(config, { taskId: 0, taskCount: 2 })
    const second = db.jdbcSource(config, { taskId: 1, taskCount: 2 })
    expect(await first.read(1)).toMatchObject([{ topic: 'db-a', key: { value: null } }])
    expect(await second.read(1)).toMatchObject([
      { topic: 'db-v', value: { schema: { name: 'v' } } },
    ])
    await db.sql(`CREATE TABLE later (id int); INSERT INTO later VALUES (NULL), (-5)`)
    expect(await first.read(1)).toMatchObject([{ topic: 'db-later', value: { value: { id: -5 } } }])
  })

  it('reads a query with a join and a filter, incrementally or in bulk', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE a (id bigint NOT NULL); CREATE TABLE b (id bigint NOT NULL);
      INSERT INTO a VALUES (1), (2), (9007199254740992); ${insertIds('b', [2])}`)
    const config = {
      query:
        "SELECT a.id, b.id AS b FROM a LEFT JOIN b ON a.id = b.id WHERE a.id > 1 AND '?' <> '';",
      'topic.prefix': 'joined',
      'incrementing.column.name': 'a.id',
    }
    const source = db.jdbcSource({ ...config, mode: 'incrementing' })
    expect((await source.read(2)).map(rowOf)).toEqual([
      { id: 2n, b: 2n },
      { id: 2n ** 53n, b: null },
    ])
    await db.sql('INSERT INTO a VALUES (9007199254740993)')
    expect(await source.read(1)).toMatchObject([{ topic: 'joined' }])
    await readTransaction(source)
    expect(source.offset({ query: 'query' })).toMatchObject({ incrementing: 2n ** 53n + 1n })
    const bulk = db.jdbcSource({ ...config, mode: 'bulk' })
    for (const _ of range(2)) expect(await readTransaction(bulk)).toHaveLength(3)
  })

  it('fails for offset columns that cannot order the rows', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int, name text NOT NULL)')
    const failure = (name: string) =>
      expect(db.jdbcSource({ mode: 'incrementing', 'incrementing.column.name': name }).next())
    await failure('').rejects.toThrow('is numbered by the database')
    await failure('id').rejects.toThrow('is nullable')
    await failure('name').rejects.toThrow('must have an integer type')
    await failure('other').rejects.toThrow('is not among the columns')
  })
}

/** Each column is a declaration, an SQL value, and the expected schema type and printed value. */
export async function expectValues(
  db: TestDatabase,
  columns: readonly (readonly [string, string, string, string])[],
  config: Readonly<Record<string, string>> = {},
): Promise<void> {
  await db.sql(`DROP TABLE IF EXISTS t; CREATE TABLE t (${columns.map(([type], at) => `c${at} ${type}`)});
    INSERT INTO t VALUES (${columns.map(([, value]) => value)})`)
  await using source = db.jdbcSource({ mode: 'bulk', ...config })
  const [record] = await source.read(1)
  const schema = record?.value.schema
  const fields = schema?.type === 'struct' ? schema.fields : []
  const printed = (value: unknown) =>
    Buffer.isBuffer(value) ? value.toString('hex') : String(value)
  expect(fields.map((field) => [field.schema.type, printed(rowOf(record)[field.name])])).toEqual(
    columns.map(([, , type, value]) => [type, value]),
  )
}
