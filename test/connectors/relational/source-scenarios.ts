/** What the PostgreSQL and MySQL sources have in common. */
import { ConnectError, RetriableError } from '@naru/connect-api'
import { expect, it } from 'vitest'
import { snapshotScenarios } from './snapshot-scenarios.ts'
import {
  eventOf,
  insertIds,
  range,
  readSnapshot,
  summarize,
  type TestDatabase,
} from './test-database.ts'

const table = 'CREATE TABLE t (id int PRIMARY KEY, n int)'

export function sourceScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('emits a snapshot, then inserts, updates, key changes, deletes and truncations', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; ${insertIds('t', [1, 2])}`)
    const source = db.source()
    const snapshot = await readSnapshot(source)
    expect(snapshot.map((record) => eventOf(record).source['snapshot'])).toEqual(['first', 'last'])
    await db.sql(`INSERT INTO t VALUES (3, 0); UPDATE t SET n = 7 WHERE id = 3;
      UPDATE t SET id = 4 WHERE id = 3; DELETE FROM t WHERE id = 1; TRUNCATE t`)
    const records = await source.read(8)
    expect(summarize(records)).toEqual(['c3', 'u3', 'd3', '-3', 'c4', 'd1', '-1', 't'])
    expect(records[1]).toMatchObject({
      topic: db.topic('t'),
      value: { value: { after: { id: 3, n: 7 } } },
    })
    expect(records[4]?.headers?.[0]).toMatchObject({ key: '__debezium.oldkey', value: { id: 3 } })
  })

  snapshotScenarios(createDatabase)

  it('hands over from the snapshot to the log without a gap or an overlap', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    let count = 0
    let isWriting = true
    const writers = range(3).map(async () => {
      const sql = await db.session()
      while (isWriting) await sql(insertIds('t', [++count]))
    })
    const source = db.source({}, { exactlyOnce: true })
    const records = [...(await readSnapshot(source)), ...(await source.read(20))]
    isWriting = false
    await Promise.all(writers)
    await db.sql(insertIds('t', [0]))
    while (summarize(records.slice(-1))[0] !== 'c0') records.push(...(await source.read(1)))
    const ids = records.map((record) => eventOf(record).after?.['id'] as number)
    expect(ids.sort((a, b) => a - b)).toEqual(range(count + 1, 0))
  })

  it('resumes inside a large transaction, from the last committed batch', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const source = db.source({ 'max.batch.size': '10' })
    await readSnapshot(source)
    const ids = range(30_000)
    await db.sql(`BEGIN; ${insertIds('t', ids)}; COMMIT; ${insertIds('t', [0])}`)
    const committed = await source.read(1)
    await source.commit()
    expect(source.offset({ server: 'cdc' })).toMatchObject({ changes: committed.length })
    await source.read(1)
    await source.stop()
    const rest = await source.read(ids.length + 1 - committed.length)
    expect(summarize([...committed, ...rest])).toEqual([...ids, 0].map((id) => `c${id}`))
  })

  it.each([
    { exactlyOnce: false, expected: ['r2', 'd1', '-1', 'c3'] },
    { exactlyOnce: true, expected: ['r2', 'c3'] },
  ])(
    'repeats an interrupted snapshot (exactlyOnce: $exactlyOnce)',
    async ({ exactlyOnce, expected }) => {
      await using db = await createDatabase()
      await db.sql(`${table}; ${insertIds('t', [1, 2])}`)
      const source = db.source({}, { exactlyOnce })
      expect(summarize(await source.read(1))).toEqual(['r1'])
      await source.stop()
      await db.sql('DELETE FROM t WHERE id = 1')
      const snapshot = await readSnapshot(source)
      await db.sql(insertIds('t', [3]))
      expect(summarize([...snapshot, ...(await source.read(expected.length - 1))])).toEqual(
        expected,
      )
    },
  )

  it.each([
    ['initial', ['r1'], ['c2']],
    ['no_data', [], ['c2']],
    ['always', ['r1'], ['r1', 'r2', 'c2']],
    ['initial_only', ['r1'], []],
  ])('snapshot.mode=%s reads %j, and %j after a restart', async (mode, first, second) => {
    await using db = await createDatabase()
    await db.sql(`${table}; ${insertIds('t', [1])}`)
    const source = db.source({ 'snapshot.mode': mode })
    expect(summarize(await readSnapshot(source))).toEqual(first)
    await source.stop()
    await db.sql(insertIds('t', [2]))
    expect(summarize(await source.read(second.length || 1))).toEqual(second)
  })

  it('decodes each change with the columns that the table had at the time', async () => {
    await using db = await createDatabase()
    await db.sql(table)
    const source = db.source()
    await readSnapshot(source)
    await source.stop()
    await db.sql(`INSERT INTO t VALUES (1, NULL); ALTER TABLE t ADD s varchar(9);
      INSERT INTO t VALUES (2, 5, 'a'); ALTER TABLE t DROP n; ALTER TABLE t ADD n int NOT NULL DEFAULT 3;
      INSERT INTO t VALUES (3, 'b', 4)`)
    expect((await source.read(3)).map((record) => eventOf(record).after)).toEqual([
      { id: 1, n: null },
      { id: 2, n: 5, s: 'a' },
      { id: 3, s: 'b', n: 4 },
    ])
  })

  it('applies the table and column filters, and the key override', async () => {
    await using db = await createDatabase()
    await db.sql(
      `${table}; CREATE TABLE t2 (id int); INSERT INTO t2 VALUES (8); INSERT INTO t VALUES (1, 5)`,
    )
    const source = db.source({
      'table.include.list': '\\w{1,20}\\.T',
      'column.exclude.list': '.*\\.t\\.n',
      'message.key.columns': '.*\\.t:n',
      ...(db.dialect.namespace === 'public' && { 'replica.identity.autoset.values': '.*:FULL' }),
    })
    const snapshot = await readSnapshot(source)
    await db.sql('INSERT INTO t2 VALUES (9); INSERT INTO t VALUES (2, 6)')
    const records = [...snapshot, ...(await source.read(1))]
    expect(records.map((record) => [record.key.value, eventOf(record).after])).toEqual([
      [{ n: 5 }, { id: 1 }],
      [{ n: 6 }, { id: 2 }],
    ])
  })

  it('emits heartbeats and runs the heartbeat query', async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; INSERT INTO t VALUES (1, 0)`)
    const source = db.source({
      'snapshot.mode': 'no_data',
      'heartbeat.interval.ms': '600000',
      'heartbeat.action.query': `UPDATE ${db.dialect.namespace}.t SET n = n + 1`,
    })
    expect(await source.read(2)).toMatchObject([
      { topic: '__debezium-heartbeat.cdc', key: { value: { serverName: 'cdc' } } },
      { value: { value: { after: { n: 1 } } } },
    ])
  })

  it('fails on wrong credentials, but retries an unreachable server', async () => {
    await using db = await createDatabase()
    await expect(db.source({ 'database.password': 'wrong' }).next()).rejects.toMatchObject({
      name: 'ConnectError',
      message: expect.stringContaining('rejected the login'),
      hint: expect.stringContaining('database.password'),
    })
    await expect(db.source({ 'database.port': '1' }).next()).rejects.toThrow(RetriableError)
  })

  it.each([
    ['signal.data.collection', 'signals'],
    ['snapshot.mode', 'custom'],
    ['signal.enabled.channels', 'jmx'],
    ['table.include.list', '('],
  ])('rejects %s=%s by name', async (key, value) => {
    await using db = await createDatabase()
    expect(() => db.source({ [key]: value })).toThrow(ConnectError)
    expect(() => db.source({ [key]: value })).toThrow(key)
  })
}
