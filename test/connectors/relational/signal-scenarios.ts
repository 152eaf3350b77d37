/** Incremental snapshots, transaction metadata and snapshot overrides, on both databases. */
import type { ConnectRecord, Logger } from '@naru/connect-api'
import type { SourceDriver } from '@naru/connect-api/testing'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { roundCount, seed } from '../../support/run-length.ts'
import {
  type Config,
  eventOf,
  insertIds,
  range,
  readSnapshot,
  type Struct,
  summarize,
  type TestDatabase,
} from './test-database.ts'

export interface SignalDialect {
  /** Makes the source manage what the log contains. */
  readonly config: Config
  /** A column type, and values whose order differs from that of their text. */
  readonly keys: readonly (readonly [string, readonly string[]])[]
}

/** A database with a signal table, whose source captures `t` and takes no initial snapshot. */
export async function withSignals(db: TestDatabase, tables: string, config: Config = {}) {
  const { namespace } = db.dialect
  await db.sql(
    `CREATE TABLE signals (id varchar(42) PRIMARY KEY, type varchar(32), data text); ${tables}`,
  )
  const logs: Struct[] = []
  const log = (event: string, fields = {}) => void logs.push({ event, ...fields })
  const logger = { debug() {}, info: log, warn: log, error: log } as unknown as Logger
  const settings = {
    'snapshot.mode': 'no_data',
    'table.include.list': `${namespace}.t`,
    'signal.data.collection': `${namespace}.signals`,
    'incremental.snapshot.chunk.size': '2',
    ...config,
  }
  const open = (extra: Config = {}) => db.source({ ...settings, ...extra }, { logger })
  const source = open()
  await readSnapshot(source)
  let signals = 0
  const signal = (type: string, data: object | string = {}) => {
    const text = typeof data === 'string' ? data : JSON.stringify(data)
    return db.sql(
      `INSERT INTO signals VALUES ('${++signals}', '${type}', '${text.replaceAll("'", "''")}')`,
    )
  }
  const execute = (table: string, more = {}) =>
    signal('execute-snapshot', { 'data-collections': [`${namespace}.${table}`], ...more })
  /** Returns the events of `t` up to the end of the next `count` requests. */
  const complete = async (from: SourceDriver = source, count = 1) => {
    const completed = () => logs.filter(({ event }) => event === 'incremental-snapshot-completed')
    const records: ConnectRecord[] = []
    for (const target = completed().length + count; completed().length < target;) {
      records.push(...((await from.next())?.records ?? []))
    }
    return records.filter(({ topic }) => topic === db.topic('t'))
  }
  return { source, open, logs, signal, execute, complete }
}

export function signalScenarios(
  createDatabase: () => Promise<TestDatabase>,
  dialect: SignalDialect,
): void {
  const table = 'CREATE TABLE t (id int PRIMARY KEY, n int)'

  it('snapshots an added table under writes and restarts, never behind a change', async () => {
    await using db = await createDatabase()
    const size = roundCount({ short: 200, extended: 3000 })
    const tables = `${table}; CREATE TABLE other (id int PRIMARY KEY);
      INSERT INTO t VALUES ${range(size).map((id) => `(${id}, 0)`)}`
    const { namespace } = db.dialect
    const first = { ...dialect.config, 'table.include.list': `${namespace}.other` }
    const { source: old, open, logs, execute } = await withSignals(db, tables, first)
    await old.stop()
    const source = open({
      'table.include.list': `${namespace}.other,${namespace}.t`,
      'incremental.snapshot.chunk.size': String(size / 10),
    })
    source.setOffset({ server: 'cdc' }, old.offset({ server: 'cdc' }) ?? null)
    await source.next()
    await execute('t')
    let isWriting = true
    const writers = range(3).map(async (writer) => {
      const sql = await db.session()
      const options = { seed: seed + writer, numRuns: 20_000 }
      for (const id of await fc.sample(fc.noBias(fc.nat(size)), options)) {
        if (!isWriting) return
        await sql(
          id % 17 === 0
            ? `DELETE FROM t WHERE id = ${id}`
            : `UPDATE t SET n = n + 1 WHERE id = ${id}`,
        )
      }
    })
    const copy = new Map<unknown, unknown>()
    const read: unknown[] = []
    for (let restartAt = 1; !copy.has(0);) {
      const records = (await source.next())?.records ?? []
      for (const record of records.filter(({ topic }) => topic === db.topic('t'))) {
        if (record.value.value === null) continue
        const { op, before, after, source: origin } = eventOf(record)
        const id = (after ?? before)?.['id']
        // An update adds one, so every event must continue the last one exactly.
        const previous = copy.get(id)
        const expected = op === 'r' ? previous : Number(previous) + 1
        if (after && previous !== undefined) expect(after['n'], `seed ${seed}`).toBe(expected)
        if (op === 'r') read.push(id)
        expect(origin['snapshot']).toBe(op === 'r' ? 'incremental' : 'false')
        copy.set(id, after?.['n'] ?? null)
      }
      if (read.length >= restartAt) {
        restartAt += size / 2
        await source.commit()
        await source.stop()
      }
      if (isWriting && logs.some(({ event }) => event === 'incremental-snapshot-completed')) {
        isWriting = false
        await Promise.all(writers)
        await db.sql('INSERT INTO t VALUES (0, 0)')
      }
    }
    const rows = await db.sql('SELECT id, n FROM t')
    const kept = [...copy].filter(([, n]) => n !== null)
    expect(new Map(kept)).toEqual(new Map(rows.map(({ id, n }) => [id, n])))
    expect(read).toEqual([...new Set(read)])
  })

  it('pages through composite keys in the order of the database', async () => {
    await using db = await createDatabase()
    const { keys } = dialect
    // Each pair of neighbors differs in another column.
    const rows = keys.flatMap(([, values], column) =>
      values
        .slice(column === 0 ? 0 : 1)
        .map((value) => keys.map(([, all], at) => (at === column ? value : all[0]))),
    )
    const { execute, complete } = await withSignals(
      db,
      `CREATE TABLE t (n int, ${keys.map(([type], at) => `k${at} ${type}`)},
        PRIMARY KEY (${keys.map((_, at) => `k${at}`)}));
       INSERT INTO t VALUES ${rows.map((row, n) => `(${n}, ${row})`)}`,
      { 'incremental.snapshot.chunk.size': '1' },
    )
    await execute('t')
    const expected = await db.sql(`SELECT n FROM t ORDER BY ${keys.map((_, at) => `k${at}`)}`)
    const records = await complete()
    expect(records.map((record) => eventOf(record).after?.['n'])).toEqual(
      expected.map(({ n }) => n),
    )
  })

  it('applies conditions, and survives signals that it cannot follow', async () => {
    await using db = await createDatabase()
    const { namespace } = db.dialect
    const tables = `${table}; CREATE TABLE keyless (id int); ${insertIds('t', range(9))}`
    const { logs, signal, execute, complete, source } = await withSignals(db, tables, {
      'table.include.list': `${namespace}.t,${namespace}.keyless`,
      'column.include.list': `${namespace}.t.id`,
      'skipped.operations': 'c',
    })
    const where = (filter: string) => ({
      'additional-conditions': [{ 'data-collection': `${namespace}.t`, filter }],
    })
    await signal('execute-snapshot', '{')
    await execute('missing')
    await execute('keyless')
    await execute('t', where('id IN (SELECT 1)'))
    await execute('t', where('id = = 1'))
    await execute('t', where("id % 2 = 1 AND 'a' <> 'b' OR id = 2"))
    expect(summarize(await complete(source, 5))).toEqual(['r1', 'r2', 'r3', 'r5', 'r7', 'r9'])
    const events = logs.map(({ event }) => String(event))
    expect(events.filter((event) => /rejected|not-captured|failed/.test(event))).toEqual([
      'signal-rejected',
      'signal-tables-not-captured',
      ...range(3).map(() => 'incremental-snapshot-failed'),
    ])
  })

  it('numbers the events of a transaction between BEGIN and END, across a restart', async () => {
    await using db = await createDatabase()
    const { namespace } = db.dialect
    await db.sql(`${table}; CREATE TABLE u (id int PRIMARY KEY); CREATE TABLE other (id int)`)
    const source = db.source({
      'provide.transaction.metadata': 'true',
      'topic.transaction': 'tx',
      'table.exclude.list': `${namespace}.other`,
      'max.batch.size': '10',
    })
    await readSnapshot(source)
    const size = 20_000
    await db.sql(`${insertIds('other', [1])}; BEGIN; ${insertIds('u', [1])};
      ${insertIds('t', range(size))}; DELETE FROM u; COMMIT; ${insertIds('u', [2])}`)
    const records = await source.read(2)
    expect(records.length).toBeLessThan(size)
    await source.commit()
    await source.stop()
    records.push(...(await source.read(size + 8 - records.length)))
    const values = records.map(({ value }) => value.value as Struct)
    const id = values[0]?.['id']
    expect(records[0]).toMatchObject({ topic: 'cdc.tx', key: { value: { id } } })
    const orders = values
      .slice(1, size + 3)
      .map((value) => Object.values(value['transaction'] as Struct))
    const inTable = [1, ...range(size), 2]
    expect(orders.join(';')).toBe(inTable.map((order, at) => [id, at + 1, order]).join(';'))
    expect([values[0], ...values.slice(size + 3)]).toMatchObject([
      { status: 'BEGIN', event_count: null, data_collections: null },
      null,
      {
        status: 'END',
        id,
        event_count: BigInt(size + 2),
        data_collections: [
          { data_collection: `${namespace}.u`, event_count: 2n },
          { data_collection: `${namespace}.t`, event_count: BigInt(size) },
        ],
      },
      { status: 'BEGIN', id: expect.not.stringMatching(`^${id}$`) },
      { op: 'c', transaction: { total_order: 1n } },
      { status: 'END', event_count: 1n },
    ])
  })

  it("snapshots the rows of a table's override, and marks the columns that it omits", async () => {
    await using db = await createDatabase()
    await db.sql(`${table}; INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)`)
    const [key, name] = ['snapshot.select.statement.overrides', `${db.dialect.namespace}.t`]
    expect(() => db.source({ [key]: name })).toThrow(`${key}.${name} is not set`)
    const statement = `SELECT id FROM ${name} WHERE n IN (2, 3) ORDER BY id DESC;`
    const records = await readSnapshot(db.source({ [key]: name, [`${key}.${name}`]: statement }))
    expect(summarize(records)).toEqual(['r3', 'r2'])
    expect(records[0]?.headers?.at(-1)).toMatchObject({ key: '__naru.unavailable', value: '["n"]' })
  })
}
