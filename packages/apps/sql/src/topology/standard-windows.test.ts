// What test/sql/standard-windows.test.ts cannot see in a final result: time, state and rejections.
import { beforeEach, describe, expect, it } from 'vitest'
import { compilePersistentQuery } from '../engine/compile-query.ts'
import { feed, type Input, TestEngine } from '../testing/test-engine.ts'

let engine: TestEngine

beforeEach(async () => {
  const stream = (name: string) => `CREATE STREAM ${name} (k INT, v INT, ts TIMESTAMP,
    WATERMARK FOR ts AS ts - INTERVAL '1' SECOND) WITH (KAFKA_TOPIC = '${name}');`
  engine = await TestEngine.of(`${stream('a')} ${stream('b')}
    CREATE TABLE t (id INT PRIMARY KEY, k INT) WITH (KAFKA_TOPIC = 't');`)
})

const a = (ts: number, v = 0, k = 1): Input => ['a', null, { k, v, ts }]
const b = (ts: number, v = 0, k = 1): Input => ['b', null, { k, v, ts }]
const tumble = (source: string, time = 'ts') =>
  `TUMBLE(TABLE ${source}, DESCRIPTOR(${time}), INTERVAL '10' SECOND)`
const session = "SESSION(TABLE a PARTITION BY k, DESCRIPTOR(ts), INTERVAL '5' SECOND)"
const counts = (from: string) =>
  `SELECT window_end, COUNT(*) AS n FROM ${from} GROUP BY k, window_start, window_end`
const near = "a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '5' SECOND"
const ttl = "WITH (STATE_TTL = '10 SECONDS')"

/** The values that a stream gets. */
async function run(query: string, inputs: readonly Input[], properties = '') {
  const output = await engine.run(`CREATE STREAM out ${properties} AS ${query}`, inputs)
  return output.map((record) => record.replace(/^null /, ''))
}

const lateCount = () => engine.log.filter(({ stage }) => stage === 'late').length

async function sizeOf(statement: string, inputs: readonly Input[], ...stores: string[]) {
  using driver = (await engine.start(statement, inputs)).driver
  const entries = stores.map((name) => Array.fromAsync(driver.store(name).range()))
  return (await Promise.all(entries)).flat().length
}

describe('window functions', () => {
  it('emit a window once the watermark has reached its end', async () => {
    const inputs = [a(1000), a(10_999), a(9999), a(11_000), a(9999)]
    expect(await run(counts(tumble('a')), inputs)).toEqual(['{WINDOW_END:10000,N:2}'])
    expect(lateCount()).toBe(1)
  })

  it.each([
    ['aggregated', counts(session), '{WINDOW_END:6000,N:1}'],
    ['kept', `SELECT window_end FROM ${session}`, '{WINDOW_END:6000}'],
  ])('report a row of a closed session as late, if its rows are %s', async (_, query, row) => {
    const inputs = [a(1000), a(7001, 0, 2), a(5000), a(11_500, 0, 2)]
    expect(await run(query, inputs)).toEqual([row])
    expect(lateCount()).toBe(1)
  })

  it.each([
    [
      'TUMBLE',
      "INTERVAL '10' SECOND",
      [
        [10_000, 2],
        [20_000, 1],
      ],
    ],
    [
      'HOP',
      "INTERVAL '5' SECOND, INTERVAL '10' SECOND",
      [
        [10_000, 2],
        [15_000, 2],
        [20_000, 1],
      ],
    ],
    [
      'SESSION',
      "INTERVAL '5' SECOND",
      [
        [10_000, 2],
        [16_000, 1],
      ],
    ],
  ])('close %s over PROCTIME() by the clock', async (name, intervals, windows) => {
    const call = `${name}(TABLE w${name === 'SESSION' ? ' PARTITION BY k' : ''}, DESCRIPTOR(p), ${intervals})`
    const query = counts(call).replace('COUNT(*)', 'COUNT(DISTINCT v)')
    const statement = `CREATE STREAM out AS WITH w AS (SELECT *, PROCTIME() AS p FROM a) ${query}`
    using driver = (await engine.start(statement, [a(900_000, 1), a(900_000, 1)])).driver
    for (const [v, elapsedMs] of [
      [2, 5000],
      [3, 6000],
    ] as const) {
      await driver.advanceWallClockTime(elapsedMs)
      await feed(driver, [a(0, v)])
    }
    await driver.advanceWallClockTime(60_000)
    const results = await driver.output('OUT').read()
    expect(results.map(({ value }) => Object.values(value as object))).toEqual(windows)
    expect(await Array.fromAsync(driver.store('aggregate-groups').range())).toEqual([])
  })

  it('keep no rows of closed sessions or ranks', async () => {
    const inputs = [a(1000), a(2000), a(30_000)]
    const sessions = `CREATE STREAM sessions AS SELECT window_end FROM ${session}`
    expect(await sizeOf(sessions, inputs, 'window-1-rows', 'window-1-sessions')).toBe(2)
    const top = `CREATE STREAM top AS SELECT * FROM (SELECT v,
      ROW_NUMBER() OVER (PARTITION BY window_end ORDER BY v) r FROM ${tumble('a')}) WHERE r <= 2`
    expect(await sizeOf(top, inputs, 'top-1-rows', 'top-1-positions', 'top-1-timers')).toBe(2)
  })

  it.each([
    [counts(tumble('a', 'v')), 'requires an event time, got V'],
    [counts(tumble('t', 'ROWTIME')), 'requires a stream'],
    [counts("HOP(TABLE a, DESCRIPTOR(ts), INTERVAL '1' SECOND)"), 'a slide, a size'],
    [counts("TUMBLE(TABLE a, DESCRIPTOR(ts), INTERVAL '1' MONTH)"), 'without months'],
    [counts("TABLE(CUMULATE(TABLE a, DESCRIPTOR(ts), INTERVAL '1' DAY))"), 'got CUMULATE'],
    [counts(tumble('a PARTITION BY k')), 'only to SESSION'],
    [
      `SELECT window_end, COUNT(*) FROM ${tumble('a')} GROUP BY window_start`,
      'neither in GROUP BY',
    ],
    [
      "SELECT TUMBLE_END(ts, INTERVAL '2' DAY), COUNT(*) FROM a GROUP BY TUMBLE(ts, INTERVAL '1' DAY)",
      'requires the arguments of',
    ],
    [
      `WITH w AS (SELECT b.k, b.ts FROM a LEFT JOIN b ON ${near}) ${counts(tumble('w'))}`,
      'requires an event time',
    ],
  ])('reject %s', async (query, message) => {
    expect((await engine.rejection(`CREATE STREAM out AS ${query}`)).message).toContain(message)
  })
})

describe('interval joins', () => {
  it('join a row behind the watermark with what is stored, and report it', async () => {
    const inputs = [a(1000, 1), b(5000, 2), b(3999, 3), b(4000, 4)]
    expect(await run(`SELECT a.v AS l, b.v AS r FROM a JOIN b ON ${near}`, inputs)).toEqual([
      '{L:1,R:2}',
      '{L:1,R:3}',
      '{L:1,R:4}',
    ])
    expect(lateCount()).toBe(1)
  })

  it.each([
    [1499, '{R:1499}'],
    [-1, '{R:null}'],
  ])('decide after all of many candidates whether a row is unmatched', async (v, row) => {
    const candidates = Array.from({ length: 1500 }, (_, index) => b(1000, index))
    const query = `SELECT b.v AS r FROM a LEFT JOIN b ON ${near} AND a.v - b.v = 0`
    expect(await run(query, [...candidates, a(1000, v), b(20_000)])).toEqual([row])
  })

  it('prefix only the names that would collide', async () => {
    await engine.execute(`CREATE STREAM out AS SELECT a.*, b.v FROM a, b WHERE ${near}`)
    const names = engine.catalog.sources.get('OUT')?.columns.map(({ name }) => name)
    expect(names).toEqual(['K', 'A_V', 'TS', 'B_V'])
  })

  it.each([
    ['a JOIN b ON a.k = b.k AND b.ts > a.ts', 'requires WITHIN'],
    ['a JOIN b ON a.k = b.k AND b.ts > a.ts AND b.ts < a.ts', 'exclude every pair'],
    ['a, b WHERE a.k < b.k', 'requires an equality between B'],
    ['a, b WHERE a.k = b.key', 'Column KEY does not exist'],
    ['a, b RIGHT JOIN a c ON c.k = b.k', 'cannot follow a comma'],
  ])('reject %s', async (from, message) => {
    const { message: actual } = await engine.rejection(
      `CREATE STREAM out AS SELECT a.v FROM ${from}`,
    )
    expect(actual).toContain(message)
  })
})

describe('joins without a bound', () => {
  const pairs = 'SELECT a.v AS l, b.v AS r FROM a JOIN b ON a.k = b.k'

  it('match the rows of streams that are less than the TTL apart', async () => {
    const inputs = [a(20_000, 1), b(29_999, 2), b(30_000, 3), a(20_000, 4), a(10_000, 5)]
    expect(await run(pairs, inputs, ttl)).toEqual(['{L:1,R:2}', '{L:4,R:2}'])
    expect(lateCount()).toBe(1)
  })

  it('take the TTL from the session', async () => {
    Object.assign(engine.runtime.properties, { 'naru.query.state.ttl.ms': 10_000 })
    expect(await run(pairs, [a(0, 1), b(9999, 2), b(10_000, 3)])).toEqual(['{L:1,R:2}'])
  })

  it('delete the results of a row that expires, and its state', async () => {
    const query = (name: string) =>
      `CREATE TABLE ${name} ${ttl} AS SELECT t.k, t.id, ROWKEY, a.v FROM t LEFT JOIN a ON t.k = a.k AND a.v > 0`
    const inputs: Input[] = [['t', 7, { k: 1 }], a(1000, 5), a(13_000, 0, 2), a(1000, 6)]
    expect(await engine.run(query('out'), inputs)).toEqual([
      '{K:1,ID:7,ROWKEY:null} {V:null}',
      '{K:1,ID:7,ROWKEY:null} null',
      '{K:1,ID:7,ROWKEY:1} {V:5}',
      '{K:1,ID:7,ROWKEY:1} null',
      '{K:1,ID:7,ROWKEY:null} {V:null}',
    ])
    expect(lateCount()).toBe(1)
    expect(await sizeOf(query('again'), inputs, 'join-1-right-rows', 'join-1-pairs')).toBe(1)
  })
})

describe('a window aggregation that occurs twice', () => {
  const where = (condition: string) =>
    `SELECT COUNT(*) AS n FROM ${tumble('a')} WHERE ${condition} GROUP BY window_start`
  const union = (first: string, second: string) => `${where(first)} UNION ALL ${where(second)}`
  const inputs = [a(1000, 1), a(2000, 2), a(20_000, 2), a(3000, 2)]

  it('is computed once, and so reports a late row once', async () => {
    expect(await run(union('v > 0', 'v > 0'), inputs)).toEqual(['{N:2}', '{N:2}'])
    expect(lateCount()).toBe(1)
  })

  it.each([
    ['the conditions differ', 'v > 0', 'v > 1', ['{N:1}', '{N:2}']],
    ['a condition is random', 'v > RANDOM()', 'v > RANDOM()', ['{N:2}', '{N:2}']],
  ])('is computed twice if %s', async (_, first, second, rows) => {
    expect((await run(union(first, second), inputs)).sort()).toEqual(rows)
    expect(lateCount()).toBe(2)
  })

  it.each([
    [4, 2],
    [5, 1],
  ])('of state version %d keeps its %d copies of the state', async (stateVersion, copies) => {
    const plan = await engine.execute(`CREATE STREAM out AS ${union('v > 0', 'v > 0')};`)
    const stored = { ...engine.catalog.queries.get(plan!.queryId!)!, stateVersion }
    const { topology } = compilePersistentQuery(stored, engine.runtime)
    const stores = topology.plan('test').subtopologies.flatMap(({ stores }) => stores)
    expect(stores.filter(({ name }) => /^aggregate\d*$/.test(name))).toHaveLength(copies)
  })

  it('cannot be replaced with two different ones, because only one has state', async () => {
    await engine.execute(`CREATE STREAM out AS ${union('v > 0', 'v > 0')};`)
    const error = await engine.rejection(
      `CREATE OR REPLACE STREAM out AS ${union('v > 0', 'v > 1')};`,
    )
    expect(error.message).toContain('cannot take over the state')
  })
})
