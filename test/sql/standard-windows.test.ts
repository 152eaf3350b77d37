// Window functions and standard joins equal DuckDB, with disorder, any partitions and restarts.
import { type DuckDBConnection, DuckDBInstance } from '@duckdb/node-api'
import { SeededRandom } from '@naru/fakes'
import { compilePersistentQuery, type PersistentQuery, type Source } from '@naru/sql'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { TestEngine } from '../../packages/apps/sql/src/testing/test-engine.ts'
import type { StoredRecord } from '../../packages/sdk/streams/src/testing/simulated-topics.ts'
import {
  type SimulatedInput,
  TaskSimulator,
} from '../../packages/sdk/streams/src/testing/task-simulator.ts'
import { isExtended, roundCount, seed } from '../support/run-length.ts'

/** The generated rows have NULL keys, and keys without a match. Nothing else may be logged. */
const expectedHint = /its key there is NULL|has no match for the key/

const startTime = 1_700_000_000_000
const dayMs = 86_400_000
const rowsPerTopic = isExtended ? 60 : 40
const columns = 'id INT, k INT, v INT, n INT, ts TIMESTAMP'
const json = (value: unknown) => (value === null ? null : Buffer.from(JSON.stringify(value)))

/** `a` and `b` are streams with up to 2 s of disorder, `t` and `u` tables. `n` is unique. */
function generate(random: SeededRandom) {
  const records: SimulatedInput[] = []
  const inserts: string[] = []
  let n = 0
  for (const topic of ['a', 'b', 't', 'u']) {
    const rows = new Map<number, string>()
    const isTable = topic === 't' || topic === 'u'
    for (let count = 0, time = startTime; count < rowsPerTopic; count++) {
      time += random.pick([0, 0, 500, 500, 1000, 4000])
      const ts = time - (isTable ? 0 : random.pick([0, 0, 1, 500, 2000]))
      const [id, k, v] = [random.below(10), random.pick([null, 0, 1, 2]), random.below(5)]
      const value = isTable && random.chance(0.25) ? null : { k, v, n: ++n, ts }
      if (value === null) rows.delete(id)
      else rows.set(isTable ? id : n, `(${id}, ${k}, ${v}, ${n}, epoch_ms(${ts}))`)
      records.push({ topic, key: json(id), value: json(value), timestamp: ts })
    }
    inserts.push(`CREATE OR REPLACE TABLE ${topic} (${columns});`)
    if (rows.size > 0) inserts.push(`INSERT INTO ${topic} VALUES ${[...rows.values()]};`)
  }
  return { records, script: inserts.join('\n') }
}

const declarations = ['a', 'b', 't', 'u']
  .map((name, index) => {
    const [kind, key] = index < 2 ? ['STREAM', 'KEY'] : ['TABLE', 'PRIMARY KEY']
    const watermark = index < 2 ? ", WATERMARK FOR ts AS ts - INTERVAL '2' SECOND" : ''
    const elements = columns.replace('id INT', `id INT ${key}`) + watermark
    return `CREATE ${kind} ${name} (${elements}) WITH (KAFKA_TOPIC = '${name}');`
  })
  .join('\n')

const bounds = (start: string, end: string) =>
  `epoch_ms(${start}) AS window_start, epoch_ms(${end}) AS window_end, epoch_ms(${end} - 1) AS window_time`

function hopping(source: string, time: string, slide: number, size: number, offset = 0): string {
  const latest = `(epoch_ms(${time}) - ${offset}) // ${slide} * ${slide} + ${offset}`
  const starts = `unnest(range(${latest}, epoch_ms(${time}) - ${size}, -${slide}))`
  return `(SELECT COLUMNS(lambda c: c NOT LIKE 'window%'), ${bounds('s', `s + ${size}`)}
    FROM (SELECT *, ${starts} AS s FROM ${source}))`
}

function sessions(source: string, keys: string, gap: number): string {
  const over = `PARTITION BY ${keys} ORDER BY ts, n`
  const edge = (name: string) => `epoch_ms(${name}(ts) OVER (PARTITION BY ${keys}, session))`
  return `(SELECT *, ${bounds(edge('MIN'), `${edge('MAX')} + ${gap}`)}
    FROM (SELECT *, COUNT(*) FILTER (WHERE pause > ${gap}) OVER (${over}) AS session
    FROM (SELECT *, epoch_ms(ts) - epoch_ms(LAG(ts) OVER (${over})) AS pause FROM ${source})))`
}

/** DuckDB has no window functions in FROM, so they are computed from their definition. */
function forDuckDb(query: string): string {
  const call =
    /(TUMBLE|HOP|SESSION)\(TABLE (\w+)(?: PARTITION BY (.+?))?, DESCRIPTOR\((\w+)\), (.+?)\)/g
  return query
    .replaceAll(call, (_, name, source, keys = 'TRUE', time, intervals: string) => {
      const millis = [...intervals.matchAll(/-?\d+/g)].map(([count]) => 1000 * Number(count))
      const [first = 0, second = 0, third] = millis
      if (name === 'SESSION') return sessions(source, keys, first)
      if (name === 'HOP') return hopping(source, time, first, second, third)
      return hopping(source, time, first, first, second)
    })
    .replaceAll('TABLE((', '((')
}

const s = (count: number) => `INTERVAL '${count}' SECOND`
const tumble = (source: string, size = 10, time = 'ts') =>
  `TUMBLE(TABLE ${source}, DESCRIPTOR(${time}), ${s(size)})`
const hop = (source: string) => `HOP(TABLE ${source}, DESCRIPTOR(ts), ${s(3)}, ${s(10)})`
const session = (keys = ' PARTITION BY k') => `SESSION(TABLE a${keys}, DESCRIPTOR(ts), ${s(2)})`
const window = 'window_start, window_end'
const sums = (from: string, keys = 'k, ') =>
  `SELECT ${keys}${window}, window_time, COUNT(*) AS c, SUM(v) AS v FROM ${from} GROUP BY ${keys}${window}, window_time`
const sameWindow = 'l.window_start = r.window_start AND l.window_end = r.window_end'
const top = (from: string, order: string, more = '') =>
  `SELECT * FROM (SELECT k, v, ${window}, ROW_NUMBER() OVER (PARTITION BY ${window}${more} ORDER BY ${order}) AS place FROM ${from}) WHERE place <= 2`
const near = `b.ts BETWEEN a.ts - ${s(1)} AND a.ts + ${s(3)}`
const pairs = (from: string) => `SELECT a.n AS l, b.n AS r FROM ${from}`
const joinTypes = ['INNER', 'LEFT', 'RIGHT', 'FULL']

interface Case {
  readonly query: string
  /** Default: the query. */
  readonly oracle?: string
  readonly kind?: 'TABLE'
  readonly ttl?: string
}

const windowCases: (string | Case)[] = [
  ...[tumble('a'), hop('a'), session()].flatMap((from) => [
    `SELECT n, ${window}, window_time FROM ${from}`,
    sums(`TABLE(${from})`),
    sums(from, ''),
    sums(`${from} WHERE v > 1`),
    sums(`(SELECT * FROM ${from} WHERE ts > window_start)`, 'id, '),
    sums(from).replace('COUNT(*)', 'COUNT(DISTINCT id) FILTER (WHERE v > 0)'),
    top(from, 'v DESC, n'),
    top(`(${sums(from)})`, 'v DESC, k'),
    `WITH w AS (${sums(from)}) ${sums(tumble('w', 20, 'window_time'))}`,
    `SELECT window_end, MAX(c) AS most FROM (${sums(from)}) GROUP BY ${window} HAVING MAX(c) > 1`,
  ]),
  sums(session(''), ''),
  sums(session(' PARTITION BY k, v'), 'k, ').replace('SUM(v)', 'MAX(n)'),
  sums(`TUMBLE(TABLE a, DESCRIPTOR(ts), ${s(10)}, ${s(-3)})`),
  `SELECT k, ${window} FROM ${tumble('a')} GROUP BY k, ${window}`,
  `SELECT id, MAX(window_end) AS e FROM ${hop('a')} GROUP BY id, window_start`,
  `WITH w AS (SELECT k, v, window_time AS late FROM ${hop('a')}) ${sums(tumble('w', 7, 'late'))}`,
  `WITH w AS (SELECT * FROM a UNION ALL SELECT * FROM b) ${sums(hop('w'))}`,
  top(hop('a'), 'n DESC', ', k'),
  `SELECT k, SUM(v) OVER (PARTITION BY k ORDER BY window_time) AS v FROM (${sums(hop('a'))})`,
  `SELECT SUM(k) AS k, AVG(k) AS mean FROM ${tumble('a', 1)} GROUP BY ${window}`,
  ...[
    ['TUMBLE', s(10), tumble('w')],
    ['HOP', `${s(3)}, ${s(10)}`, hop('w')],
    ['SESSION', s(2), session().replace('TABLE a', 'TABLE w')],
  ].map(([name, intervals, from]) => ({
    query: `SELECT k, ${name}_START(ts, ${intervals}) AS window_start, ${name}_END(ts, ${intervals}) AS window_end,
      COUNT(*) AS c FROM a WHERE v > 0 GROUP BY k, ${name}(ts, ${intervals})`,
    oracle: `WITH w AS (FROM a WHERE v > 0) SELECT k, ${window}, COUNT(*) AS c FROM ${from} GROUP BY ALL`,
  })),
]

const boundedJoinCases: string[] = [
  ...joinTypes.flatMap((type) => [
    pairs(`a ${type} JOIN b ON a.k = b.k AND ${near}`),
    pairs(
      `a ${type} JOIN b ON a.id = b.id AND a.ts < b.ts AND b.ts <= a.ts + ${s(9)} AND a.v <> b.v`,
    ),
    pairs(`a ${type} JOIN b ON a.k = b.k AND a.v = b.v WHERE ${near}`),
    `SELECT l.n AS x, r.n AS y FROM ${hop('a')} l ${type} JOIN ${hop('b')} r ON ${sameWindow} AND l.id = r.id`,
    `SELECT l.k AS x, r.k AS y, l.window_end AS e FROM (${sums(tumble('a'))}) l
      ${type} JOIN (${sums(tumble('b'))}) r ON ${sameWindow} AND l.k = r.k AND l.v > r.v`,
  ]),
  pairs(`a, b WHERE a.k = b.k AND ${near} AND a.v > 0 AND b.v < 4 AND a.v <= b.v`),
  pairs(`a, a b WHERE a.id = b.id AND a.ts = b.ts`),
  `SELECT a.n AS x, b.n AS y, c.n AS z FROM a, b, a c WHERE a.k = b.k AND ${near}
    AND c.v = b.v AND c.ts BETWEEN a.ts AND a.ts + ${s(2)}`,
  `WITH w AS (SELECT a.k, b.v, a.ts FROM a LEFT JOIN b ON a.k = b.k AND ${near} AND b.v > 0)
    ${sums(tumble('w')).replace('SUM(v)', 'COUNT(v)')}`,
  `WITH w AS (SELECT b.k, a.v, b.ts FROM a JOIN b ON a.k = b.k AND ${near}) ${sums(hop('w'))}`,
  `WITH w AS (${sums(hop('a'))}) SELECT l.k, l.window_end FROM w l
    JOIN (SELECT ${window}, MIN(c) AS least FROM w GROUP BY ${window}) r ON ${sameWindow} AND l.c <= r.least`,
  `SELECT a.n FROM a JOIN (SELECT MIN(v) AS v, window_start AS since FROM ${tumble('a')} GROUP BY ${window}) m
    ON a.v = m.v AND a.ts >= m.since AND a.ts < m.since + ${s(10)}`,
  `SELECT l.window_end, COUNT(*) AS c FROM ${tumble('a')} l JOIN ${tumble('b')} r
    ON ${sameWindow} AND l.k = r.k GROUP BY l.window_start, l.window_end`,
]

const ttl = '1 DAY'
const table = (query: string, more?: Partial<Case>): Case => ({ query, kind: 'TABLE', ...more })
/** Counts the results of each pair, so that their key need not be selected. */
const counted = (
  from: string,
) => `SELECT COALESCE(l.n, 0) AS x, COALESCE(r.n, 0) AS y, COUNT(*) AS c
  FROM ${from} GROUP BY COALESCE(l.n, 0), COALESCE(r.n, 0)`
const maxima = '(SELECT id, MAX(v) AS v, MAX(n) AS n FROM b GROUP BY id)'

const unboundedJoinCases: Case[] = [
  { query: pairs('a JOIN b ON a.k = b.k AND a.v < b.v'), ttl },
  { query: pairs('a, b, a c WHERE a.k = b.k AND b.id = c.id AND a.v = 0 AND c.v = 1'), ttl },
  {
    query: pairs('a JOIN b ON a.k = b.k'),
    ttl: '4 SECONDS',
    oracle: pairs('a JOIN b ON a.k = b.k AND abs(epoch_ms(a.ts) - epoch_ms(b.ts)) < 4000'),
  },
  table('SELECT a.id, MAX(b.v) AS m FROM a, b WHERE a.k = b.k AND b.ts > a.ts GROUP BY a.id', {
    ttl,
  }),
  ...joinTypes.flatMap((type) => [
    table(counted(`t l ${type} JOIN u r ON l.k = r.k`)),
    table(counted(`t l ${type} JOIN t r ON l.k = r.k AND l.v < r.v`)),
    table(counted(`t l ${type} JOIN u r ON l.id = r.v AND l.k <> r.k`)),
    table(counted(`t l ${type} JOIN u r ON l.v = r.id AND l.k <> r.k`)),
    table(counted(`t l ${type} JOIN u r ON l.id = r.id AND l.v > r.v`)),
    table(counted(`a l ${type} JOIN b r ON l.k = r.k AND l.v = r.v + 1`), { ttl }),
    table(counted(`a l ${type} JOIN ${maxima} r ON l.v = r.v AND l.id < r.id`), { ttl }),
    table(counted(`t l ${type} JOIN b r ON l.k = r.k`), { ttl }),
    table(counted(`t l ${type} JOIN u m ON l.k = m.k ${type} JOIN t r ON m.v = r.v`)),
  ]),
  table(`SELECT c.k AS x, u.v AS y
    FROM (SELECT t.k AS k, MAX(u.v) AS v FROM t JOIN u ON t.k = u.k GROUP BY t.k) c
    LEFT JOIN u ON c.v = u.id`),
  table('SELECT t.k, t.id AS l, u.id AS r, t.v + u.v AS v FROM t LEFT JOIN u ON t.k = u.k'),
  table(`SELECT * FROM (SELECT t.id, u.n, ROW_NUMBER() OVER (PARTITION BY t.id ORDER BY u.n) AS place
    FROM t, u WHERE t.k = u.k) WHERE place <= 2`),
]

let instance: DuckDBInstance
let database: DuckDBConnection

beforeAll(async () => {
  instance = await DuckDBInstance.create(':memory:', { threads: '1' })
  database = await instance.connect()
})

afterAll(() => {
  database.closeSync()
  instance.closeSync()
})

function rowsOf(records: readonly StoredRecord[], { kind, columns }: Source) {
  const keys = columns.filter(({ role }) => role === 'key')
  const idOf = ({ key }: StoredRecord, index: number) => (kind === 'TABLE' ? `${key}` : index)
  const latest = new Map(records.map((record, index) => [idOf(record, index), record]))
  return [...latest.values()].flatMap(({ key, value }): Record<string, unknown>[] => {
    if (value === null) return []
    const parsed = JSON.parse(`${key}`)
    const own = keys.length === 1 ? { [keys[0]!.name]: parsed } : parsed
    return [{ ...own, ...JSON.parse(`${value}`) }]
  })
}

async function compare({ query, oracle = query, kind, ttl }: Case, round: number) {
  const random = new SeededRandom(seed * 1000 + round + query.length)
  const { records, script } = generate(random)
  const partitions = random.pick([1, 2, 3])
  const engine = new TestEngine()
  for (const topic of ['a', 'b', 't', 'u']) engine.topics.set(topic, { partitions, replicas: 1 })
  const properties = ttl === undefined ? '' : `WITH (STATE_TTL = '${ttl}')`
  const plan = await engine.execute(
    `${declarations} CREATE ${kind ?? 'STREAM'} result ${properties} AS ${query}`,
  )
  const stored = engine.catalog.queries.get(plan!.queryId!) as PersistentQuery
  const { topology, onError, onLateRecord } = compilePersistentQuery(stored, engine.runtime)
  using simulator = new TaskSimulator(topology, {
    seed: seed * 1000 + round,
    partitions: (topic) => (topic === 'RESULT' ? 1 : partitions),
    onError,
    onLateRecord,
    idleWatermarkLagMs: kind === undefined ? dayMs / 2 : undefined,
    initialWallClockTime: startTime + 300_000,
  })
  simulator.produce(records)
  await simulator.run()
  if (kind === undefined) {
    await simulator.advanceWallClockTime(dayMs)
    // A task that was killed meanwhile measures the silence of its input from its restart.
    simulator.stopKills()
    await simulator.advanceWallClockTime(dayMs)
  }
  expect(
    engine.log.filter(({ stage, message }) => stage !== 'hint' || !expectedHint.test(message)),
  ).toEqual([])
  await database.run(script)
  const expected = await database.runAndReadAll(forDuckDb(oracle))
  const names = expected.columnNames().map((name) => name.toUpperCase())
  const textOf = (row: unknown[]) => row.map((it) => (it == null ? null : Number(it))).join()
  const actual = rowsOf(simulator.records('RESULT'), stored.sink as Source)
  expect(
    actual.map((row) => textOf(names.map((name) => row[name]))).sort(),
    `round ${round}`,
  ).toEqual(expected.getRowsJS().map(textOf).sort())
}

describe.each([
  ['windows', windowCases],
  ['bounded joins', boundedJoinCases],
  ['unbounded joins', unboundedJoinCases],
])('%s', (_, cases) => {
  const all = cases.map((each) => (typeof each === 'string' ? { query: each } : each))
  it.each(all.map((each) => [each.query.replaceAll(/\s+/g, ' '), each] as const))(
    'equals DuckDB: %s',
    async (_, each) => {
      for (let round = 0; round < roundCount({ short: 1, extended: 30 }); round++)
        await compare(each, round)
    },
  )
})

it.each([
  'SELECT MAX(c) AS c FROM w GROUP BY window_end',
  'SELECT c FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY window_end) AS n FROM w) WHERE n = 1',
  `SELECT l.c FROM w l LEFT JOIN w r ON ${sameWindow} AND l.c > r.c`,
])('a step after a window waits only one more millisecond: %s', async (query) => {
  const statement = `CREATE STREAM result AS WITH w AS (${sums(tumble('a'))}) ${query}`
  const engine = await TestEngine.of(declarations + statement)
  const [stored] = engine.catalog.queries.values()
  const { topology } = compilePersistentQuery(stored!, engine.runtime)
  using simulator = new TaskSimulator(topology, { seed, partitions: 1 })
  simulator.produce(
    [1000, 12_001].map((ts) => ({ topic: 'a', key: json(1), value: json({ ts }), timestamp: ts })),
  )
  await simulator.run()
  expect(simulator.records('RESULT')).toMatchObject([{ value: json({ C: 1 }), timestamp: 9999 }])
})
