/** What readers of a SQL copy see during a reload. A driver's commit completes an ended load. */
import type { SinkConnector } from '@naru/connect-api'
import { SinkDriver } from '@naru/connect-api/testing'
import { expect, it, vi } from 'vitest'
import { Session } from '../../../packages/connectors/mysql/src/connection.ts'
import { eventually } from '../../support/eventually.ts'
import { ConnectCluster, longTimeouts } from '../connect-cluster.ts'
import { at, evolving, stopped } from './copy-scenarios.ts'
import { insertIds, range, type Struct, type TestDatabase } from './test-database.ts'

/** Builds the events of a load, and those after its end. */
function load(id: number, replaced = 0, keyField = 'id', server = 'p') {
  const state = { server, rewritten: id, reloaded: id, replaced }
  return { during: at(id, state, keyField), after: at(id + 1, { ...state, loaded: id }, keyField) }
}

const first = range(3).map((id) => ({ id, a: `x${id}` }))

const loadTablesIn = (db: TestDatabase) =>
  db.sql(`SELECT table_name AS name FROM information_schema.tables
    WHERE table_schema = '${db.dialect.namespace}' AND table_name LIKE 'naru_load%'`)

/** As in `pair(n,id)`. */
async function indexesIn(db: TestDatabase): Promise<string[]> {
  const rows = await db.sql(
    db.dialect.namespace === 'public'
      ? `SELECT indexname || replace(substring(indexdef FROM '\\(.*'), ' ', '') AS text
        FROM pg_indexes WHERE tablename = 'test' AND indexname <> 'test_pkey' ORDER BY 1`
      : `SELECT CONCAT(INDEX_NAME, '(', GROUP_CONCAT(COLUMN_NAME ORDER BY SEQ_IN_INDEX), ')') AS text
        FROM information_schema.STATISTICS WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'test'
        AND INDEX_NAME <> 'PRIMARY' GROUP BY INDEX_NAME ORDER BY 1`,
  )
  return rows.map(({ text }) => String(text))
}

async function start(db: TestDatabase) {
  const sink = db.sink(evolving)
  await sink.put(first.map((row) => at(1)('c', row)))
  await sink.commit()
  const read = async () => new Set(await db.sql('SELECT * FROM test'))
  const expectRows = async (rows: readonly Struct[]) => expect(await read()).toEqual(new Set(rows))
  const expectResult = async (rows: readonly Struct[]) => {
    await sink.commit()
    await expectRows(rows)
    expect(await loadTablesIn(db)).toEqual([])
  }
  return { sink, expectRows, expectResult }
}

/** The trigger rejects the update of a row whose id is already in the table `audit`. */
async function addTrigger(db: TestDatabase): Promise<void> {
  const insert = 'INSERT INTO audit VALUES (NEW.id)'
  const trigger = 'CREATE TRIGGER audited AFTER UPDATE ON test FOR EACH ROW'
  await db.sql('CREATE TABLE audit (id int PRIMARY KEY)')
  await db.sql(
    db.dialect.namespace === 'public'
      ? `CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ${insert}; RETURN NEW; END';
        ${trigger} EXECUTE FUNCTION note()`
      : `${trigger} ${insert}`,
  )
}

export function loadScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('a reload applies changes at once, and deletes the unseen rows at its end', async () => {
    await using db = await createDatabase()
    const { sink, expectRows, expectResult } = await start(db)
    const [superseded, last] = [load(10, 10), load(20, 20)]
    const changed = { id: 1, a: 'new' }
    await sink.put([superseded.after('c', first[1]!)])
    await db.sink(evolving).put([last.during('c', changed)])
    await sink.commit()
    await sink.put([last.after('c', first[2]!)])
    await sink.stop()
    await sink.put()
    await expectRows([changed, first[1]!, first[2]!])
    await expectResult([changed, first[2]!])
  })

  it.each<[string, number, string, (id: number) => Struct]>([
    ['a renamed column', 0, 'id', (id) => ({ id, b: `x${id}` })],
    ['a type without a cast', 0, 'id', (id) => ({ id, a: id })],
    ['a renamed key', 10, 'k', (k) => ({ k, a: `x${k}` })],
    ['a retyped key', 10, 'id', (id) => ({ id: `k${id}`, a: `x${id}` })],
    ['another table', 10, 'id', (id) => ({ id: id + 1, c: id })],
  ])('a reload for %s shows the old rows until it has all', async (_, replaced, key, rowOf) => {
    await using db = await createDatabase()
    const { sink, expectRows, expectResult } = await start(db)
    const { during, after } = load(10, replaced, key)
    await sink.put([during('c', rowOf(1))])
    await sink.commit()
    await sink.stop()
    await db.sink(evolving).put([at(1)('c', first[1]!), during('c', rowOf(2))])
    await expectRows(first)
    await sink.put([during('d', rowOf(3)), after('c', rowOf(1))])
    await expectResult([1, 2].map(rowOf))
    await sink.put([after('c', rowOf(4))])
    await expectRows([1, 2, 4].map(rowOf))
  })

  it("a reload keeps the owner's rows and columns across two renames", async () => {
    await using db = await createDatabase()
    const { sink, expectResult } = await start(db)
    await db.sql('ALTER TABLE test ADD own int; UPDATE test SET own = id')
    await sink.put([load(10).during('c', { id: 1, b: 'x1' })])
    await db.sql('INSERT INTO test (id, own) VALUES (9, 9)')
    await sink.put(first.map(({ id, a }) => load(20).after('c', { id, c: a })))
    const kept = first.map(({ id, a }) => ({ id, c: a, own: id }))
    await expectResult([...kept, { id: 9, c: null, own: 9 }])
  })

  it.each(['a draft', 'a trigger', 'no rows'])(
    "a copy with %s keeps the owner's indexes across renames",
    async (kind) => {
      await using db = await createDatabase()
      const sink = db.sink(evolving)
      await sink.put([at(1)('c', { id: 1, m: 1, gone: 1, z: 1 })])
      await db.sql(`CREATE INDEX one ON test (m); CREATE UNIQUE INDEX pair ON test (z, m);
        CREATE INDEX lost ON test (gone)`)
      if (kind === 'a trigger') await addTrigger(db)
      if (kind === 'no rows') await db.sql('DELETE FROM test')
      await sink.put([load(10).during('c', { id: 2, n: 2, z: 2 })])
      await db.sql('CREATE INDEX late ON test (z)')
      await sink.put([1, 2].map((id) => load(20).after('c', { id, o: id, z: id })))
      await sink.commit()
      expect(await indexesIn(db)).toEqual(['late(z)', 'one(o)', 'pair(z,o)'])
    },
  )

  it.for(['a trigger', 'no rows'])(
    'a copy with %s keeps its indexes if a lock timeout follows the loss of their column',
    async (kind, { skip }) => {
      await using db = await createDatabase()
      skip(db.dialect.namespace === 'public', 'PostgreSQL takes both steps in one transaction')
      const sink = db.sink(evolving)
      await sink.put([at(1)('c', { id: 1, m: 1, z: 1 })])
      await db.sql('CREATE INDEX one ON test (m); CREATE INDEX pair ON test (z, m)')
      await (kind === 'a trigger' ? addTrigger(db) : db.sql('DELETE FROM test'))
      const { query } = Session.prototype
      const timeouts = [Object.assign(new Error('Lock wait timeout exceeded'), { errno: 1205 })]
      using spy = vi.spyOn(Session.prototype, 'query')
      spy.mockImplementation(function (this: Session, sql, values) {
        const timeout = / ADD +KEY /.test(sql) ? timeouts.pop() : undefined
        return timeout ? Promise.reject(timeout) : query.call(this, sql, values)
      })
      await sink.put([load(10).after('c', { id: 1, n: 1, z: 1 })])
      await sink.commit()
      expect(timeouts).toEqual([])
      expect(await indexesIn(db)).toEqual(['one(n)', 'pair(z,n)'])
    },
  )

  it.each<[string, number, string, Struct]>([
    ['marks', 10, 'id', { id: 1, a: 'x1' }],
    ['a draft', 0, 'id', { id: 1, b: 'x1' }],
    ['a draft with another key', 10, 'k', { k: 1, b: 'x1' }],
  ])(
    'a load with %s is discarded if its table is dropped, until that returns',
    async (_, replaced, key, row) => {
      await using db = await createDatabase()
      const { sink, expectRows } = await start(db)
      await sink.put([load(10, replaced, key).during('c', row)])
      await sink.stop()
      const connector = db.dialect.connectors.find(({ type }) => type === 'sink') as SinkConnector
      const successorAt = (version: number) => {
        const droppedTables = async () => [{ server: 'p', table: 's.t', version, baseline: 0 }]
        return new SinkDriver(
          { ...connector, start: (context) => connector.start({ ...context, droppedTables }) },
          { ...db.dialect.sinkConfig, ...evolving },
        )
      }
      for (const [version, count] of [
        [9, 1],
        [10, 0],
      ] as const) {
        await using successor = successorAt(version)
        await successor.put([at(1)('c', first[0]!)])
        await successor.commit()
        expect(await loadTablesIn(db)).toHaveLength(count)
      }
      await expectRows(first)
      const returned = db.sink(evolving)
      await returned.put([load(20, 20, key).after('c', row)])
      await expectRows(first)
      await returned.commit()
      await expectRows([row])
      expect(await loadTablesIn(db)).toEqual([])
    },
  )

  it('a lock on an abandoned load delays its removal, and does not fail the task', async () => {
    await using db = await createDatabase()
    const { sink } = await start(db)
    await sink.put([load(10, 10).during('c', first[0]!)])
    await sink.stop()
    const blocker = await db.session()
    const [table] = await loadTablesIn(db)
    await blocker(`BEGIN; SELECT * FROM ${table?.['name']}`)
    const connector = db.dialect.connectors.find(({ type }) => type === 'sink') as SinkConnector
    const context = {
      droppedTables: async () => [{ server: 'p', table: 's.t', version: 10, baseline: 0 }],
      reportWarning: () => void blocker('COMMIT'),
    }
    await using successor = new SinkDriver(
      { ...connector, start: (base) => connector.start({ ...base, ...context }) },
      { ...db.dialect.sinkConfig, ...evolving },
    )
    await successor.put([at(1)('c', first[0]!)])
    await successor.commit()
    expect(await loadTablesIn(db)).toEqual([])
  })

  it("names the remedy if a second unique key is in the way of a draft's rows", async ({
    skip,
  }) => {
    await using db = await createDatabase()
    skip(db.dialect.namespace !== 'public', 'MySQL renames the draft instead of merging it')
    const { sink } = await start(db)
    await db.sql('ALTER TABLE test ADD u int UNIQUE')
    await sink.put([1, 2].map((id) => at(2)('c', { id, a: 'x', u: id })))
    await sink.put([1, 2].map((id) => load(10).after('c', { id, b: 'x', u: 3 - id })))
    await expect(sink.commit()).rejects.toMatchObject({
      message: expect.stringContaining('Cannot copy'),
      hint: expect.stringContaining("Drop the copy's other unique keys"),
    })
  })

  it('a reload keeps the foreign keys of its copy', async () => {
    await using db = await createDatabase()
    const { sink, expectResult } = await start(db)
    await db.sql('CREATE TABLE child (id int, FOREIGN KEY (id) REFERENCES test (id))')
    const renamed = first.map(({ id, a }) => ({ id, b: a }))
    await sink.put(renamed.map((row) => load(10).after('c', row)))
    expect(await db.sql('SELECT id, a FROM test ORDER BY id')).toEqual(first)
    await expectResult(renamed)
    await db.sql(insertIds('child', [1]))
    await expect(db.sql(insertIds('child', [9]))).rejects.toThrow('foreign key')
  })

  it.each(['b', 'A'])(
    'a shared copy keeps its values while two tables rename a to %s',
    async (name) => {
      await using db = await createDatabase()
      const { sink, expectResult } = await start(db)
      const all = [...first, { id: 9, a: 'x9' }]
      const rowOf = ({ id, a }: Struct) => ({ id: id!, [name]: a! })
      await sink.put([at(1, { server: 'q' })('c', all[3]!), load(10).during('c', rowOf(first[0]!))])
      await sink.put([load(20, 0, 'id', 'q').after('c', rowOf(all[3]!))])
      await sink.commit()
      expect(await db.sql('SELECT id, a FROM test ORDER BY id')).toEqual(all)
      await sink.put(first.map((row) => load(10).after('c', rowOf(row))))
      await expectResult(name === 'A' ? all : all.map(rowOf))
    },
  )

  it.each<[string, number, string, Struct]>([
    ['a renamed column', 0, 'id', { id: 1, b: 'x1' }],
    ['a column renamed in case', 0, 'id', { id: 1, A: 'x1' }],
    ['a type without a cast', 0, 'id', { id: 1, a: 1 }],
    ['a renamed key', 10, 'k', { k: 1, a: 'x1' }],
    ['another table', 10, 'id', { id: 1, c: 1 }],
  ])(
    'a copy that may have no draft keeps its values, or stops, for %s',
    async (_, replaced, key, row) => {
      for (const isShared of [true, false]) {
        await using db = await createDatabase()
        const { sink } = await start(db)
        if (isShared) await sink.put([at(1, { server: 'q' })('c', first[0]!)])
        else await addTrigger(db)
        await sink.put([load(10, replaced, key).during('c', row)]).catch((error) => {
          expect(error).toMatchObject({ name: 'ConnectError', hint: expect.any(String) })
        })
        expect(await db.sql('SELECT id, a FROM test ORDER BY id')).toEqual(first)
      }
    },
  )

  it('a copy that gains a trigger during a reload keeps its values until it has the new ones', async () => {
    await using db = await createDatabase()
    const { sink, expectResult } = await start(db)
    const renamed = first.map(({ id, a }) => ({ id, b: a }))
    await sink.put(renamed.map((row) => load(10).after('c', row)))
    await addTrigger(db)
    await db.sql('INSERT INTO audit VALUES (1)')
    await expect(sink.commit()).rejects.toThrow(/duplicate/i)
    expect(await db.sql('SELECT id, a FROM test ORDER BY id')).toEqual(first)
    await db.sql('DELETE FROM audit')
    await expectResult(renamed)
  })

  it('a reload gives way to a truncation', async () => {
    await using db = await createDatabase()
    const { sink, expectRows, expectResult } = await start(db)
    await sink.put([load(10).during('c', { id: 1, b: 'x1' })])
    const truncated = at(12, { cleared: 12, rewritten: 10, reloaded: 10, loaded: 10 })
    await sink.put([truncated('t', { id: 0 })])
    await expectRows([])
    await sink.put([truncated('c', { id: 5, b: 'x5' })])
    await expectResult([{ id: 5, b: 'x5' }])
  })

  it('a reload deletes nothing once another table has joined its copy', async () => {
    await using db = await createDatabase()
    const { sink, expectRows } = await start(db)
    const other = { id: 9, a: 'other' }
    await sink.put([load(10, 10).after('c', first[0]!), at(1, { server: 'b' })('c', other)])
    await expect(sink.commit()).rejects.toMatchObject(stopped('also has the rows of'))
    await db.sink(evolving).put([at(1, { server: 'b' })('c', other)])
    await expectRows([...first, other])
  })
}

/** Through a worker, with several partitions and tasks. The source is a PostgreSQL database. */
export async function checkReloads(source: TestDatabase, target: TestDatabase): Promise<void> {
  await using cluster = await ConnectCluster.start({ settings: longTimeouts })
  await source.sql(
    `CREATE TABLE t (id int PRIMARY KEY, a int DEFAULT 1); ${insertIds('t', range(300))}`,
  )
  await cluster.put('source', {
    ...source.dialect.sourceConfig,
    'connector.class': 'PostgresSource',
    'table.include.list': 'public.t',
    'incremental.snapshot.chunk.size': '50',
    'topic.creation.default.partitions': '3',
  })
  await cluster.waitForValues(source.topic('t'), 300)
  await target.sql('CREATE TABLE copy (id int PRIMARY KEY)')
  await cluster.put('copy', {
    ...target.dialect.sinkConfig,
    ...evolving,
    'connector.class': 'PostgresSink',
    'tasks.max': '3',
    topics: source.topic('t'),
    'table.name.format': 'copy',
  })
  const follow = async (statements: string, lasting: number) => {
    await source.sql(statements)
    const expected = JSON.stringify(await source.sql('SELECT * FROM t ORDER BY id'))
    let fewest = Infinity
    await eventually(`the copy to follow ${statements}`, async () => {
      const rows = await target.sql('SELECT * FROM copy ORDER BY id')
      fewest = Math.min(fewest, rows.filter((row) => row['a'] ?? row['b']).length)
      return JSON.stringify(rows) === expected || undefined
    })
    expect(fewest).toBeGreaterThanOrEqual(lasting)
  }
  const swap = (rows: number) => `CREATE TABLE n (LIKE t INCLUDING ALL);
    INSERT INTO n SELECT * FROM t WHERE id <= ${rows}; DROP TABLE t; ALTER TABLE n RENAME TO t`
  await follow('SELECT 1', 0)
  await follow('ALTER TABLE t RENAME a TO b', 300)
  await follow(swap(200), 200)
  await follow(swap(0), 0)
  const records = await cluster.records(source.topic('t'))
  expect(records.filter(({ key }) => key === null)).toEqual([])
}
