// The final result of each query equals DuckDB's, on any number of partitions and with restarts.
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
import { roundCount, seed } from '../support/run-length.ts'

/** The generated rows have NULL keys, and keys without a match. Nothing else may be logged. */
const expectedHint = /its key there is NULL|has no match for the key/

type Row = Record<string, unknown>

/** `n` is unique, and grows with time. */
const values = 'v BIGINT, d DECIMAL(6, 2), x DOUBLE, t TIMESTAMP, n INT'
const sources = [
  { kind: 'TABLE', name: 'users', key: 'id INT', other: `a INT, b STRING, ${values}` },
  { kind: 'TABLE', name: 'wide', key: 'id BIGINT', other: `a BIGINT, b STRING, ${values}` },
  { kind: 'TABLE', name: 'pairs', key: 'a INT, b STRING', other: values },
  { kind: 'TABLE', name: 'flipped', key: 'b STRING, a BIGINT', other: values },
  { kind: 'STREAM', name: 'clicks', key: 'id INT', other: `a INT, b STRING, ${values}` },
  { kind: 'STREAM', name: 'views', key: 'id BIGINT', other: `a BIGINT, b STRING, ${values}` },
] as const

const namesOf = (columns: string) => [...columns.matchAll(/\b[a-z]+\b/g)].map(([name]) => name)
const json = (value: unknown) => (value === null ? null : Buffer.from(JSON.stringify(value)))

const pools: Record<string, readonly unknown[]> = {
  id: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11],
  a: [null, 0, 1, 2, 3, 4],
  b: [null, '', 'a', 'a\0', 'ab', ' B c ', '\uff21', '\u{1f600}x'],
  v: [null, -(2 ** 40), -1, 0, 1, 1, 256, 2 ** 40],
  d: [null, -99.99, -0.5, 0, 0.25, 9.5, 10],
  x: [null, -(2 ** 30), -0.5, 0, 0.25, 3],
  t: [null, -1, 0, 951_782_400_000, 1_609_632_000_001, 1_706_745_599_999, 1_735_560_000_000],
}

/** Tables change before the streams begin, so that a lookup sees their final rows. */
function generate(random: SeededRandom) {
  const records: SimulatedInput[] = []
  const rows = new Map<string, Row[]>()
  let n = 0
  for (const { kind, name: topic, key, other } of sources) {
    const current = new Map<unknown, Row>()
    for (let count = 0; count < 40; count++) {
      const draw = (name: string) => [name, name === 'n' ? ++n : random.pick(pools[name] ?? [])]
      const [keys, value] = [key, other].map((part) => Object.fromEntries(namesOf(part).map(draw)))
      const bytes = json(keys.id ?? keys)
      const isDelete = kind === 'TABLE' && random.chance(0.25)
      const identity = kind === 'TABLE' ? String(bytes) : n
      if (isDelete) current.delete(identity)
      else current.set(identity, { ...keys, ...value, rowtime: n })
      records.push({ topic, key: bytes, value: isDelete ? null : json(value), timestamp: n })
    }
    rows.set(topic, [...current.values()])
  }
  return { records, rows }
}

/** Far later records, in every partition and for every join key, which close all windows. */
const closing = ['clicks', 'views'].flatMap((topic) =>
  Array.from({ length: 40 }, (_, index): SimulatedInput => {
    const value = json({ a: 100 + index, b: 'z', v: 100 + index, n: 1000 + index })
    return { topic, key: json(100 + index), value, timestamp: 1e9 }
  }),
)

let instance: DuckDBInstance
let duckdb: DuckDBConnection

beforeAll(async () => {
  instance = await DuckDBInstance.create(':memory:', { threads: '1' })
  duckdb = await instance.connect()
})
afterAll(() => {
  duckdb.closeSync()
  instance.closeSync()
})

async function load(rows: ReadonlyMap<string, readonly Row[]>): Promise<void> {
  for (const { name, key, other } of sources) {
    const columns = `${key}, ${other}, rowtime BIGINT`
    const literal = (column: string, value: unknown) => {
      if (value === null) return 'NULL'
      if (typeof value === 'string') return `decode(unhex('${Buffer.from(value).toString('hex')}'))`
      return column === 't' ? `epoch_ms(${value})` : `'${value}'`
    }
    const tuples = rows.get(name)?.map((row) => namesOf(columns).map((c) => literal(c, row[c])))
    await duckdb.run(`CREATE OR REPLACE TABLE ${name} (${columns})`)
    await duckdb.run(`INSERT INTO ${name} VALUES (${tuples?.join('), (')})`)
  }
}

/** The columns of `sink` in the batch result, as its JSON format has them. */
async function batchResult(query: string, sink: Source): Promise<string[]> {
  const columns = sink.columns.map(({ name: own, type: { kind } }) => {
    // After a join, the name of an ambiguous column has the alias of its source in front.
    const name = own.replace(/^[A-Z]+_/, '')
    if (kind === 'TIMESTAMP') return `epoch_ms(CAST("${name}" AS TIMESTAMP))::DOUBLE`
    return kind === 'STRING' || kind === 'BOOLEAN' ? `"${name}"` : `"${name}"::DOUBLE`
  })
  const standard = query.replaceAll(within, '')
  const result = await duckdb.runAndReadAll(`SELECT ${columns} FROM (${standard})`)
  return result.getRows().map((row) => JSON.stringify(row))
}

function finalRows(records: readonly StoredRecord[], { kind, columns }: Source): string[] {
  const keys = columns.filter(({ role }) => role === 'key').map(({ name }) => name)
  const latest = new Map(records.map((each, i) => [kind === 'TABLE' ? String(each.key) : i, each]))
  return [...latest.values()].flatMap(({ key, value }) => {
    if (value === null) return []
    const parsed = JSON.parse(String(key))
    const row = { ...JSON.parse(String(value)), ...(keys[1] ? parsed : { [`${keys[0]}`]: parsed }) }
    return JSON.stringify(columns.map(({ name }) => row[name] ?? null))
  })
}

async function compare(statement: string, query: string, batchQuery = query): Promise<void> {
  let total = 0
  const rounds = roundCount({ short: 1, extended: 30 })
  // An empty result shows little, and some inputs have no match for a selective join.
  for (let round = 0; round < rounds || (total === 0 && round < 30); round++) {
    const random = new SeededRandom(seed * 1000 + round)
    const { records, rows } = generate(random)
    await load(rows)
    const engine = new TestEngine()
    for (const { kind, name, key, other } of sources) {
      const keys = key.replace(/,|$/g, `${kind === 'TABLE' ? ' PRIMARY' : ''} KEY$&`)
      await engine.execute(
        `CREATE ${kind} ${name} (${keys}, ${other}) WITH (KAFKA_TOPIC = '${name}')`,
      )
    }
    const { queryId = '' } = (await engine.execute(`${statement} ${query}`)) ?? {}
    const persistent = engine.catalog.queries.get(queryId) as PersistentQuery
    const sink = persistent.sink as Source
    const { topology, onError } = compilePersistentQuery(persistent, engine.runtime)
    const partitions = round === 0 ? 4 : 1 + random.below(8)
    using simulator = new TaskSimulator(topology, { seed: random.uint32(), partitions, onError })
    const isRead = ({ topic }: SimulatedInput) => persistent.sources.some((s) => s.topic === topic)
    const isOfTable = ({ topic }: SimulatedInput) => topic !== 'clicks' && topic !== 'views'
    const phases = [records.filter(isOfTable), records.filter((record) => !isOfTable(record))]
    for (const phase of query.includes('GRACE') ? [...phases, closing] : phases) {
      simulator.produce(phase.filter(isRead))
      await simulator.run()
    }
    const output = simulator.records(sink.topic).filter(({ timestamp }) => timestamp < 1e9)
    const expected = await batchResult(batchQuery, sink)
    const context = `seed ${seed}, round ${round}, ${partitions} partitions`
    expect(finalRows(output, sink).sort(), context).toEqual(expected.sort())
    expect(
      engine.log.filter(({ stage, message }) => stage !== 'hint' || !expectedHint.test(message)),
      context,
    ).toEqual([])
    total += expected.length
  }
  expect(total).toBeGreaterThan(0)
}

const within = 'WITHIN 1 HOUR GRACE PERIOD 1 MINUTE'
const stream = (query: string) => compare('CREATE STREAM result AS', query)
const table = (query: string) => compare('CREATE TABLE result AS', query)

describe('joins', () => {
  const pair = 'l.a = r.a AND l.b = r.b'

  it.each([
    `SELECT l.a, l.b, l.n, r.n m FROM clicks l JOIN views r ${within} ON ${pair}`,
    `SELECT l.a, l.b, l.n, r.a ra, r.n m FROM clicks l LEFT JOIN views r ${within} ON ${pair}`,
    `SELECT r.a, r.b, l.a la, l.n, r.n m FROM clicks l RIGHT JOIN views r ${within} ON ${pair}`,
    `SELECT l.a, l.b, r.a ra, l.n, r.n m FROM clicks l FULL JOIN views r ${within} ON ${pair}
       PARTITION BY NULL`,
    `SELECT l.id, l.n, r.n m FROM clicks l JOIN clicks r ${within} ON l.id = r.id AND l.n < r.n`,
    `SELECT l.a, l.n, r.id, r.n m FROM clicks l LEFT JOIN clicks r ${within} ON l.a = r.id`,
    `SELECT l.a, l.b, l.n, r.n m FROM clicks l JOIN pairs r ON r.b = l.b AND l.a = r.a`,
    `SELECT l.a, l.b, l.n, r.a ra, r.n m FROM views l LEFT JOIN pairs r ON ${pair} AND r.v > l.v`,
    'SELECT l.a, l.n, r.id, r.n m FROM clicks l LEFT JOIN wide r ON l.a = r.id',
    'SELECT l.v, l.n, r.n m FROM clicks l JOIN users r ON l.v = r.id AND l.b <> r.b',
    'SELECT l.d, l.n, r.n m FROM clicks l JOIN wide r ON l.d = r.id',
    `SELECT u.a, c.n, u.n un, boss.n bn FROM clicks c JOIN users u ON c.id = u.id
       LEFT JOIN users boss ON u.a = boss.id`,
  ])('of a stream: %s', (query) =>
    compare('CREATE STREAM result AS', query, query.replace('PARTITION BY NULL', '')),
  )

  it.each([
    `SELECT l.a, l.b, l.n, r.n m FROM pairs l JOIN flipped r ON ${pair}`,
    `SELECT l.a, l.b, l.n, r.a ra, r.n m FROM pairs l LEFT JOIN flipped r ON ${pair}`,
    `SELECT r.a, r.b, l.n, r.n m FROM pairs l RIGHT JOIN flipped r ON ${pair} AND l.n + 40 > r.n`,
    `SELECT l.id, l.n, r.n m FROM users l JOIN flipped r ON ${pair}`,
    `SELECT l.id, l.n, r.n m FROM wide l LEFT JOIN pairs r ON ${pair} AND r.x >= 0`,
    'SELECT e.id, e.n, boss.n m FROM users e LEFT JOIN users boss ON e.a = boss.id',
    'SELECT l.id, l.n, r.v FROM users l JOIN users r ON l.id = r.id',
    'SELECT l.id, l.n, r.id rid, r.n m FROM users l LEFT JOIN wide r ON l.id = r.id',
    `SELECT COALESCE(l.a, r.a, -1) k, COUNT(l.n) lefts, COUNT(r.n) rights, COUNT(*) total
       FROM pairs l FULL JOIN flipped r ON ${pair} GROUP BY COALESCE(l.a, r.a, -1)`,
  ])('of tables: %s', table)
})

describe('subqueries, WITH and UNION ALL', () => {
  it.each([
    'SELECT k, w FROM (SELECT id k, v + 1 w FROM clicks WHERE a > 0) WHERE w > 0',
    'SELECT * FROM (SELECT * FROM (SELECT b, n FROM clicks)) AS keyless',
    'WITH clicks AS (SELECT id, n FROM clicks WHERE a = 1), two AS (SELECT * FROM clicks) SELECT * FROM two',
    'SELECT id, a, d FROM clicks UNION ALL SELECT id, x, v FROM views',
    '(SELECT id, n FROM clicks) UNION ALL (SELECT n, id FROM clicks) UNION ALL SELECT a, NULL FROM views',
    `WITH c AS (SELECT * FROM clicks) SELECT a, n FROM c
       UNION ALL SELECT c.a, u.n FROM c JOIN users u ON c.a = u.id`,
    `SELECT e.id, e.n, u.n m FROM (SELECT id, n FROM clicks UNION ALL SELECT id, n FROM views) e
       LEFT JOIN users u ON e.id = u.id`,
  ])('yield a stream: %s', stream)

  it('can be looked up by a stream', () => {
    const query = (asOf: string) => `SELECT c.a, c.n, g.total FROM clicks c
      JOIN (SELECT a, COUNT(*) total FROM users GROUP BY a) ${asOf} g ON c.a = g.a`
    return compare('CREATE STREAM result AS', query('FOR SYSTEM_TIME AS OF c.ROWTIME'), query(''))
  })

  it.each([
    'SELECT total, COUNT(*) ids FROM (SELECT COUNT(*) total FROM clicks GROUP BY id) GROUP BY total',
    'SELECT * FROM (SELECT id, COUNT(*) total FROM clicks GROUP BY id) WHERE total < 4',
    `SELECT id, COUNT(*) total FROM (SELECT id, n FROM clicks UNION ALL SELECT id, n FROM views)
       GROUP BY id`,
    `SELECT id, COUNT(*) total, MIN(v) low FROM
       (SELECT id, v FROM users UNION ALL SELECT id, v FROM wide UNION ALL SELECT id, n FROM users)
       GROUP BY id`,
    `WITH c AS (SELECT id, COUNT(*) total FROM clicks GROUP BY id),
       v AS (SELECT a, MAX(n) latest FROM views GROUP BY a)
       SELECT c.id, total, latest FROM c LEFT JOIN v ON c.id = v.a`,
    `WITH g AS (SELECT id, COUNT(*) total FROM clicks GROUP BY id)
       SELECT l.id, l.total, r.total other FROM g l JOIN g r ON l.total = r.id`,
    `SELECT j.id, j.m, w.n FROM (SELECT u.id, p.n m, u.a FROM users u LEFT JOIN pairs p
       ON u.a = p.a AND u.b = p.b) j LEFT JOIN wide w ON j.a = w.id`,
    `SELECT rid, COUNT(*) total FROM (SELECT c.id, u.id rid FROM clicks c LEFT JOIN users u
       ON c.id = u.id) WHERE rid IS NOT NULL GROUP BY rid`,
  ])('yield a table: %s', table)

  it('move rows to the key that a subquery has given them', () =>
    compare(
      'CREATE TABLE result AS',
      'SELECT a, COUNT(*) total FROM (SELECT a, n FROM clicks PARTITION BY a) GROUP BY a',
      'SELECT a, COUNT(*) total FROM clicks GROUP BY a',
    ))
})

describe('ROW_NUMBER', () => {
  const ranked = (source: string, over: string, columns = '*') =>
    `(SELECT ${columns}, ROW_NUMBER() OVER (${over}) AS rn FROM ${source})`

  it.each([
    `SELECT id, n FROM ${ranked('clicks', 'PARTITION BY id ORDER BY ROWTIME DESC')} WHERE rn = 1`,
    `SELECT a, b, n FROM ${ranked('clicks', 'PARTITION BY a, b ORDER BY n')} WHERE rn < 2`,
    `SELECT a, rn, n FROM ${ranked('clicks', 'PARTITION BY a ORDER BY b DESC, n')} WHERE 3 >= rn`,
    `SELECT * FROM ${ranked('clicks', 'PARTITION BY a ORDER BY v', 'a, v')} WHERE rn <= 4`,
    `SELECT rn, n FROM ${ranked('views', 'ORDER BY d DESC NULLS FIRST, x, t DESC, n')} WHERE rn <= 30`,
    `SELECT a, rn, id FROM ${ranked('users', 'PARTITION BY a ORDER BY v DESC, n')} WHERE rn <= 2`,
    `SELECT * FROM ${ranked('pairs', 'ORDER BY x NULLS FIRST, d', 'x, d')} WHERE rn BETWEEN 3 AND 9`,
    `SELECT rn, n FROM ${ranked('flipped', 'ORDER BY b, n DESC')} WHERE rn = 1`,
    `SELECT * FROM ${ranked('clicks GROUP BY id', 'ORDER BY COUNT(*) DESC, id', 'id, COUNT(*) total')}
       WHERE rn <= 3`,
    `SELECT COALESCE(a, -1) k, COUNT(*) total, MAX(n) latest
       FROM ${ranked('clicks', 'PARTITION BY b ORDER BY n DESC')} WHERE rn = 1 GROUP BY COALESCE(a, -1)`,
    `SELECT u.id, u.n, latest.n m FROM users u
       LEFT JOIN ${ranked('clicks', 'PARTITION BY a ORDER BY n DESC')} latest
       ON u.id = latest.a AND latest.rn = 1`,
  ])('keeps the first rows of each partition: %s', table)

  it('keeps any n rows of a stream without ORDER BY, as a stream', () =>
    stream(`SELECT a, rn FROM ${ranked('clicks', 'PARTITION BY a')} WHERE rn <= 2`))

  it('ranks the groups of each window', () => {
    const query = (start: string, window: string, group: string) =>
      `SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY since ORDER BY total DESC, id) rn
         FROM (SELECT id, ${start} since, COUNT(*) total FROM clicks ${window} GROUP BY ${group}))
         WHERE rn <= 2`
    return compare(
      'CREATE TABLE result AS',
      query('WINDOWSTART', 'WINDOW TUMBLING (SIZE 20 MILLISECONDS)', 'id'),
      query('rowtime // 20 * 20', '', 'id, since'),
    )
  })
})

it.each([
  `SELECT id % 3 k, MIN(b) b1, MAX(b) b2, MIN(v) v1, COUNT(a) total, MAX(d) d2, MIN(x) x1, MAX(t) t2
     FROM users GROUP BY id % 3`,
  'SELECT a, MAX(n) latest FROM wide WHERE a IS NOT NULL GROUP BY a HAVING MIN(v) < 256',
  'SELECT n, MIN(d) low, SUM(n) total FROM pairs GROUP BY n',
])('MIN and MAX follow the updates and deletes of a table: %s', table)

describe.each(['clicks', 'users'])('the aggregates of %s', (source) => {
  const query = (columns: string[]) =>
    `SELECT id % 5 k, ${columns.map((each, index) => `${each} c${index}`)} FROM ${source} GROUP BY id % 5`

  it('include deviations and variances', () => {
    const names = ['STDDEV', 'STDDEV_SAMP', 'STDDEV_POP', 'VARIANCE', 'VAR_SAMP', 'VAR_POP']
    const calls = names.flatMap((name) => [`${name}(a)`, `${name}(d) FILTER (WHERE a = 1)`])
    // The factor is irrational, so that no result is halfway between two integers.
    return table(query(calls.map((call) => `CAST(ROUND(${call} * SQRT(2e8)) AS BIGINT)`)))
  })

  it('include ARRAY_AGG, which keeps NULLs and is NULL without rows', () => {
    const calls = ['(a)', '(DISTINCT a)', '(a) FILTER (WHERE v = 256)'].map(
      (it) => `ARRAY_AGG${it}`,
    )
    const parts = (call: string) => [
      `ARRAY_LENGTH(${call})`,
      `ARRAY_SORT(${call})[1]`,
      `ARRAY_SORT(${call})[3]`,
    ]
    return table(query(calls.flatMap(parts)))
  })
})

describe('STATE_TTL separates the rows of a key at each gap', () => {
  const ttl = "result WITH (STATE_TTL = '5 MILLISECONDS') AS"
  const gaps = `(SELECT *, COALESCE(rowtime - LAG(rowtime) OVER (PARTITION BY a ORDER BY n), 5) >= 5 gap
    FROM clicks)`

  it('in a deduplication', () =>
    compare(
      `CREATE STREAM ${ttl}`,
      'SELECT a, n FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY a) rn FROM clicks) WHERE rn = 1',
      `SELECT a, n FROM ${gaps} WHERE gap`,
    ))

  // When an expired group is deleted depends on its task, so only the others are compared.
  it('in an aggregation', () =>
    compare(
      `CREATE TABLE ${ttl}`,
      'SELECT a, SUM(n) total FROM clicks GROUP BY a HAVING MAX(n) > 195',
      `SELECT a, SUM(n) total FROM clicks c
         WHERE n >= (SELECT MAX(n) FROM ${gaps} g WHERE gap AND g.a IS NOT DISTINCT FROM c.a)
         GROUP BY a HAVING MAX(n) > 195`,
    ))
})

const units = ['second', 'minute', 'hour', 'day', 'week', 'month', 'quarter', 'year']

it.each([
  ["t + INTERVAL '1' MONTH", "t - INTERVAL '1 year 1 day'", 'INTERVAL 90 MINUTES + t'],
  ["t - INTERVAL '-3 weeks 5 milliseconds'", "CAST(t AS DATE) + INTERVAL '13' MONTH"],
  ["TIMESTAMP '2000-02-29 12:30:00'", "DATE '2024-01-31' + INTERVAL '1' MONTH"],
  units.map((unit) => `DATE_TRUNC('${unit}', t)`),
  [...units, 'dow', 'doy'].map((unit) => `EXTRACT(${unit} FROM t)`),
  ['YEAR(t)', 'MONTH(t)', 'DAY(CAST(t AS DATE))', 'HOUR(t)', 'MINUTE(t)', 'SECOND(t)'],
  ['UPPER(b)', 'LOWER(b)', 'LENGTH(b)', 'CHAR_LENGTH(b)', 'REPEAT(b, a - 1)', "STRPOS(b, 'x')"],
  ['SUBSTR(b, a)', 'SUBSTR(b, a, 2)', 'SUBSTR(b, -1)', 'LEFT(b, a - 2)', 'RIGHT(b, a - 2)'],
  ['LTRIM(b)', 'RTRIM(b)', "LTRIM(b, 'ba')", "STARTS_WITH(b, 'a')", "ENDS_WITH(b, ' ')"],
  ["SPLIT_PART(b, ' ', a - 2)", 'MOD(v, 7)', 'MOD(a - 3, 2)', 'MOD(d, 0.3)', 'CEILING(x)'],
  ['POW(x, 2)', 'LOG2(POW(2, a))', 'IF(a > 1, a, d)', 'CASE WHEN a > 1 THEN a ELSE v END'],
])('expressions agree: %s, %s, ...', (...expressions) =>
  stream(`SELECT id, ${expressions.map((each, index) => `${each} c${index}`)} FROM clicks`),
)

it('INSERT INTO widens the key and the values', () =>
  compare(
    `CREATE STREAM result (id BIGINT KEY, a DOUBLE, v DECIMAL(22, 2), one DECIMAL(3, 1))
       WITH (KAFKA_TOPIC = 'result');
     INSERT INTO result`,
    'WITH c AS (SELECT * FROM clicks) SELECT id, a, v, 1 one FROM c',
  ))
