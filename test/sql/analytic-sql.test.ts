// DISTINCT, FILTER and OVER equal DuckDB's, with disorder, on several partitions and with restarts.
import { DuckDBInstance } from '@duckdb/node-api'
import { SeededRandom } from '@naru/fakes'
import { compilePersistentQuery, type PersistentQuery, type Source } from '@naru/sql'
import { afterAll, describe, expect, it } from 'vitest'
import { TestEngine } from '../../packages/apps/sql/src/testing/test-engine.ts'
import type { StoredRecord } from '../../packages/sdk/streams/src/testing/simulated-topics.ts'
import { TaskSimulator } from '../../packages/sdk/streams/src/testing/task-simulator.ts'
import { roundCount, seed } from '../support/run-length.ts'

const lagMs = 20
const columns = 'k STRING, v BIGINT, x DOUBLE, ts BIGINT'
const declarations = `
  CREATE STREAM s (id INT, ${columns}, WATERMARK FOR ts AS ts - INTERVAL '${lagMs}' MILLISECOND)
    WITH (KAFKA_TOPIC = 's');
  CREATE TABLE t (id INT PRIMARY KEY, ${columns}) WITH (KAFKA_TOPIC = 't');`

const instance = await DuckDBInstance.create(':memory:', { threads: '1' })
const duckdb = await instance.connect()
// DuckDB computes an argument even for the rows that FILTER removes.
await duckdb.run('SET error_on_division_by_zero = false')
afterAll(() => {
  duckdb.closeSync()
  instance.closeSync()
})

interface Options {
  /** DuckDB's query, with the columns in the order of the sink. Default: the same. */
  readonly oracle?: string
  /** Whether rows share timestamps, which leaves the order of ROWS open. */
  readonly hasTies?: boolean
  /** Whether some rows are further behind than the watermark allows. */
  readonly hasStragglers?: boolean
}

function generate(random: SeededRandom, partitions: number, options: Options) {
  const rows = Array.from({ length: 150 }, (_, id) => {
    const ts = 1000 + 3 * (options.hasTies ? id - (id % 5) : id)
    const isStraggler = options.hasStragglers === true && random.chance(0.1)
    const row = {
      id,
      k: random.pick([null, 'a', 'a', 'a', 'b', 'c']),
      v: random.pick([null, -1, 0, 1, 2, 3, 2 ** 40]),
      x: random.pick([null, -0.5, 0, 0.25, 3]),
      ts,
    }
    return { row, isStraggler, arrival: ts + random.below(isStraggler ? 200 : lagMs + 1) }
  })
  const offsets = Array<number>(partitions).fill(0)
  return rows
    .sort((a, b) => a.arrival - b.arrival)
    .map((event) => {
      const partition = random.below(partitions)
      return { ...event, partition, position: `${partition} ${offsets[partition]!++}` }
    })
}

const json = (value: unknown) => (value === null ? null : Buffer.from(JSON.stringify(value)))
const textOf = (row: readonly unknown[]) =>
  JSON.stringify(row.map((value) => (typeof value === 'number' ? value.toPrecision(13) : value)))

function finalRows(records: readonly StoredRecord[], { kind, columns, window }: Source): string[] {
  const keys = columns.filter(({ role }) => role === 'key').map(({ name }) => name)
  const windowBytes = window === undefined ? 0 : window.type === 'SESSION' ? 16 : 8
  const latest = new Map(
    records.map((each, i) => [kind === 'TABLE' ? each.key?.toString('hex') : i, each]),
  )
  return [...latest.values()].flatMap(({ key, value }) => {
    if (value === null) return []
    const parsed = key && JSON.parse(key.toString('utf8', 0, key.length - windowBytes))
    const row = { ...JSON.parse(String(value)), ...(keys[1] ? parsed : { [`${keys[0]}`]: parsed }) }
    return textOf(columns.map(({ name }) => row[name] ?? null))
  })
}

async function compare(create: string, query: string, options: Options = {}): Promise<void> {
  let lateCount = 0
  for (let round = 0; round < roundCount({ short: 1, extended: 30 }); round++) {
    const random = new SeededRandom(seed * 1000 + round)
    const partitions = round === 0 ? 3 : 1 + random.below(4)
    const events = generate(random, partitions, options)
    const engine = await TestEngine.of(declarations)
    const { queryId = '' } = (await engine.execute(`CREATE ${create} AS ${query}`)) ?? {}
    const persistent = engine.catalog.queries.get(queryId) as PersistentQuery
    const sink = persistent.sink as Source
    const { topology, onError } = compilePersistentQuery(persistent, engine.runtime)
    const late = new Set<string>()
    using simulator = new TaskSimulator(topology, {
      seed: random.uint32(),
      partitions,
      onError,
      // A task that is killed may have reported a row that it then finds in time.
      ...(options.hasStragglers && { killRate: 0 }),
      onLateRecord: ({ partition, offset }) => void late.add(`${partition} ${offset}`),
      initialWallClockTime: 2000,
      idleWatermarkLagMs: 1e6,
    })
    const table = new Map<number, object>()
    for (const { row, partition } of events) {
      const [id, value] = [row.id % 25, random.chance(0.2) ? null : row]
      if (value === null) table.delete(id)
      else table.set(id, { ...row, id })
      simulator.produce([
        persistent.sources[0]?.kind === 'TABLE'
          ? { topic: 't', key: json(id), value: json(value), timestamp: row.ts }
          : { topic: 's', partition, key: null, value: json(row), timestamp: 2000 },
      ])
    }
    await simulator.run()
    await simulator.advanceWallClockTime(2e6)
    expect(engine.log).toEqual([])
    expect(events.filter((it) => late.has(it.position) && !it.isStraggler)).toEqual([])
    lateCount += late.size

    const stream = events.filter(({ position }) => !late.has(position)).map(({ row }) => row)
    for (const [name, rows] of Object.entries({ s: stream, t: [...table.values()] })) {
      const literal = (value: unknown) => (value === null ? 'NULL' : `'${value}'`)
      const tuples = rows.map((row) => `(${Object.values(row).map(literal)})`)
      await duckdb.run(`CREATE OR REPLACE TABLE ${name} (id INT, ${columns})`)
      await duckdb.run(`INSERT INTO ${name} VALUES ${tuples}`)
    }
    const byName = `SELECT ${sink.columns.map(({ name }) => name)} FROM (${query})`
    const oracle = options.oracle ?? byName.replace(/INTERVAL '(\d+)' MILLISECOND/g, '$1')
    const expected = (await duckdb.runAndReadAll(oracle))
      .getRows()
      .map((row) => textOf(row.map((value) => (typeof value === 'bigint' ? Number(value) : value))))
    expect(expected.length).toBeGreaterThan(0)
    expect(finalRows(simulator.records(sink.topic), sink).sort()).toEqual(expected.sort())
  }
  expect(lateCount > 0).toBe(options.hasStragglers === true)
}

const calls = [
  'COUNT(*)',
  'COUNT(DISTINCT v)',
  'COUNT(DISTINCT x) FILTER (WHERE v > 0)',
  'SUM(DISTINCT v)',
  'AVG(DISTINCT x)',
  'COUNT(*) FILTER (WHERE NOT v > 1)',
  'SUM(6 % v) FILTER (WHERE v > 2 AND x > 1)',
  'MAX(DISTINCT v)',
  'MIN(x) FILTER (WHERE v = 1)',
]
const listOf = (suffix = '') => calls.map((call, index) => `${call} ${suffix} AS c${index}`).join()
const aggregates = listOf()
/** A row starts a run of its key if it follows the previous one by more than `gapMs`. */
const runs = (gapMs: number) => `(SELECT *, SUM(is_first) OVER (PARTITION BY k ORDER BY ts) run FROM
  (SELECT *, COALESCE(ts - LAG(ts) OVER (PARTITION BY k ORDER BY ts) > ${gapMs}, TRUE)::INT is_first FROM s))`

const tumbling = "TABLE(TUMBLE(TABLE s, DESCRIPTOR(ts), INTERVAL '40' MILLISECOND))"

describe('DISTINCT and FILTER', () => {
  it.each(['s', 't'])('aggregate %s', (source) =>
    compare('TABLE out', `SELECT k AS g, ${aggregates} FROM ${source} GROUP BY g`),
  )

  const hops = (sizeMs: number, advanceMs: number) => `SELECT k, ${aggregates}
    FROM s, range(0, 2000, ${advanceMs}) w(start)
    WHERE ts >= start AND ts < start + ${sizeMs} GROUP BY k, start`
  const sessions = `SELECT k, ${aggregates} FROM ${runs(6)} GROUP BY k, run`
  it.each([
    ['TUMBLING (SIZE 40 MILLISECONDS)', 'FINAL', hops(40, 40)],
    ['HOPPING (SIZE 30 MILLISECONDS, ADVANCE BY 10 MILLISECONDS)', 'CHANGES', hops(30, 10)],
    ['SESSION (6 MILLISECONDS)', 'FINAL', sessions],
    ['SESSION (6 MILLISECONDS)', 'CHANGES', sessions],
  ])('aggregate the window %s, with EMIT %s', (window, emit, oracle) =>
    compare(
      'TABLE out',
      `SELECT k, ${aggregates} FROM s WINDOW ${window} GROUP BY 1 EMIT ${emit}`,
      {
        oracle,
      },
    ),
  )

  it.each([
    ['STREAM', 'SELECT DISTINCT k, v % 2 AS odd FROM s'],
    ['TABLE', 'SELECT v, COUNT(*) n FROM (SELECT DISTINCT k, v FROM t) WHERE v < 9 GROUP BY v'],
  ])('select the distinct rows of a %s', (kind, query) => compare(`${kind} out`, query))

  it('select the distinct rows of each window', () =>
    compare('STREAM out', `SELECT DISTINCT k, v, window_start FROM ${tumbling}`, {
      oracle: 'SELECT DISTINCT k, v, ts // 40 * 40 FROM s',
    }))

  it('keep the distinct rows of a table, which needs a value', () =>
    compare('TABLE out', 'SELECT DISTINCT k, v, AS_VALUE(v) AS copy FROM t', {
      oracle: 'SELECT DISTINCT k, v, v FROM t',
    }))
})

describe('OVER', () => {
  const over = (frame: string) => `OVER (PARTITION BY k ORDER BY ts ${frame})`

  it.each([
    'ROWS UNBOUNDED PRECEDING',
    'ROWS BETWEEN 3 PRECEDING AND CURRENT ROW',
    'ROWS CURRENT ROW',
    '',
    "RANGE BETWEEN INTERVAL '15' MILLISECOND PRECEDING AND CURRENT ROW",
    'RANGE CURRENT ROW',
  ])('aggregates the frame "%s"', (frame) =>
    compare('STREAM out', `SELECT id, ${listOf(over(frame))} FROM s`, {
      hasTies: !frame.startsWith('ROWS'),
    }),
  )

  const mixed = `SELECT k, id, v - LAG(v) ${over('')} AS step, LAG(x, 3, 7e0) ${over('')} AS third,
    SUM(v) ${over("RANGE INTERVAL '9' MILLISECOND PRECEDING")} AS recent,
    MAX(x) ${over("RANGE INTERVAL '30' MILLISECOND PRECEDING")} AS highest`

  it('combines LAG, frames and partitions', () =>
    compare('STREAM out', `${mixed}, COUNT(*) OVER (ORDER BY ts) AS n FROM s WHERE id <> 7`))

  it('compares the results of a window with those of the previous one', () => {
    const select = 'SELECT k, n - LAG(n) OVER (PARTITION BY k ORDER BY w) AS growth FROM'
    return compare(
      'STREAM out',
      `${select} (SELECT k, window_time w, COUNT(DISTINCT v) n FROM ${tumbling}
        GROUP BY k, window_start, window_end, window_time)`,
      { oracle: `${select} (SELECT k, ts // 40 w, COUNT(DISTINCT v) n FROM s GROUP BY k, w)` },
    )
  })

  it('reports exactly the rows that it omits as late', () =>
    compare('STREAM out', `${mixed} FROM s`, { hasStragglers: true }))

  it('starts a partition again after STATE_TTL', () => {
    const select = `SELECT id, LAG(v) ${over('')} a, COUNT(DISTINCT v) ${over('')} b,
      MAX(v) ${over('ROWS 2 PRECEDING')} c`
    return compare("STREAM out WITH (STATE_TTL = '9 MILLISECONDS')", `${select} FROM s`, {
      oracle: `${select.replaceAll('BY k', 'BY k, run')} FROM ${runs(8)}`,
    })
  })

  const firsts = `(SELECT * FROM
    (SELECT *, ROW_NUMBER() OVER (PARTITION BY k, v ORDER BY ts) n FROM s) WHERE n <= 2)`

  it('deduplicates by time into a stream', () =>
    compare('STREAM out', `SELECT * FROM ${firsts}`, { hasStragglers: true }))

  it.each([firsts, `(SELECT k, SUM(v) ${over('')} AS v, ts FROM s)`])(
    'yields rows that a window without grace can read: %s',
    (source) =>
      compare(
        'TABLE out',
        `SELECT k, MAX(v) m, COUNT(*) n FROM ${source}
          WINDOW TUMBLING (SIZE 10 MILLISECONDS, GRACE PERIOD 0 SECONDS) GROUP BY k EMIT FINAL`,
        { oracle: `SELECT k, MAX(v), COUNT(*) FROM ${source} GROUP BY k, ts // 10` },
      ),
  )
})
