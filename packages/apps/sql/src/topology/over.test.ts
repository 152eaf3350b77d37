// What test/sql/analytic-sql.test.ts cannot see in a final result: state and rejections.
import { beforeEach, expect, it } from 'vitest'
import { type Input, TestEngine } from '../testing/test-engine.ts'

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(`
    CREATE STREAM s (k STRING KEY, v INT, WATERMARK FOR ROWTIME AS ROWTIME - INTERVAL '2' MILLISECOND)
      WITH (KAFKA_TOPIC = 's');
    CREATE STREAM plain (k STRING KEY, v INT) WITH (KAFKA_TOPIC = 'plain');
    CREATE TABLE t (k STRING PRIMARY KEY, v INT) WITH (KAFKA_TOPIC = 't');`)
})

const at = (time: number, v: number, k = 'a'): Input => ['s', k, { v }, time]
const over = (call: string, frame = '') =>
  `SELECT k, ${call} OVER (PARTITION BY k ORDER BY ROWTIME ${frame}) n FROM s`
const counts = (window: string) => `SELECT k, COUNT(DISTINCT v) n FROM s ${window} GROUP BY k`
const ttl = "WITH (STATE_TTL = '10 MILLISECONDS')"

it('OVER waits for the watermark, and omits a later row', async () => {
  const inputs = [at(12, 2), at(10, 1), at(9, 5), at(13, 3), at(15, 4)]
  expect(await engine.run(`CREATE STREAM out AS ${over('SUM(v)')}`, inputs)).toEqual([
    'a {N:1}',
    'a {N:3}',
  ])
})

it('ARRAY_AGG has the values of a frame in order', async () => {
  const inputs = [1, 2, 1, 3].map((v, time) => at(time, v))
  const statement = `CREATE STREAM out AS ${over('ARRAY_AGG(v)', 'ROWS 2 PRECEDING')}`
  expect((await engine.run(statement, [...inputs, at(99, 0)])).at(-1)).toBe('a {N:[2,1,3]}')
})

it('a row that fails after waiting has the position of its input', async () => {
  engine.setFailurePolicy('skip')
  await engine.run(`CREATE STREAM out AS ${over('1 / SUM(v)')}`, [at(1, 1), at(0, 0), at(9, 1)])
  expect(engine.log).toMatchObject([{ position: { topic: 's', offset: 1n } }])
})

it('a key counts its distinct values again after STATE_TTL', async () => {
  const inputs = [at(0, 1), at(1, 2), at(2, 1), at(12, 1)]
  const output = await engine.run(`CREATE TABLE out ${ttl} AS ${counts('')}`, inputs)
  expect(output).toEqual(['a {N:1}', 'a {N:2}', 'a {N:2}', 'a null', 'a {N:1}'])
})

it('the state of a group does not grow with its distinct values', async () => {
  const inputs = Array.from({ length: 200 }, (_, v) => at(0, v))
  using driver = (await engine.start(`CREATE TABLE out AS ${counts('')}`, inputs)).driver
  expect(await driver.store('aggregate').get(['a'] as never)).toEqual([200n, [[1, 200, Infinity]]])
})

it.each([
  `TABLE out AS ${counts('WINDOW TUMBLING (SIZE 10 MILLISECONDS)')}`,
  `TABLE out AS ${counts('WINDOW SESSION (10 MILLISECONDS)')}`,
  `TABLE out ${ttl} AS ${counts('')}`,
  `STREAM out AS ${over('MAX(v)', "RANGE INTERVAL '10' MILLISECOND PRECEDING")}`,
  `STREAM out ${ttl} AS ${over('COUNT(DISTINCT v)')}`,
  `STREAM out ${ttl} AS ${over('COUNT(DISTINCT v)', 'ROWS 3 PRECEDING')}`,
])('idle keys leave no state: %s', async (statement) => {
  const inputs = Array.from({ length: 40 }, (_, v) => at(0, v, `k${v % 8}`))
  const { driver, topology } = await engine.start(`CREATE ${statement}`, [...inputs, at(999, 0)])
  using _ = driver
  for (const _ of [1, 2]) await driver.advanceWallClockTime(5000)
  const stores = topology.plan('q').subtopologies.flatMap((each) => each.stores)
  for (const { name } of stores.filter(({ kind }) => kind === 'keyValue')) {
    const changes = await driver.output(`test-${name}-changelog`, raw).read()
    const entries = new Map(changes.map(({ key, value }) => [key, value]))
    expect(entries.values().filter(Boolean).toArray().length, name).toBeLessThanOrEqual(3)
  }
})

const hex = {
  serialize: () => Buffer.alloc(0),
  deserialize: (data: Buffer) => data.toString('hex'),
}
const raw = { keySerde: hex, valueSerde: hex }

it.each([
  ['with a watermark', over('SUM(v)').replace('FROM s', 'FROM plain')],
  ['requires a stream', over('SUM(v)').replace('FROM s', 'FROM t')],
  ['ORDER BY the event time', over('SUM(v)').replace('ROWTIME', 'v')],
  ['one ascending time', over('SUM(v)', 'DESC')],
  ['end at the current row', over('SUM(v)', 'ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING')],
  ['at most 10000 rows', over('LAG(v, 10001)')],
  ['literal offset', over('LAG(v, v)')],
  ['LEAD is not supported', over('LEAD(v)')],
  ['cannot retract', over('COLLECT_SET(v)', 'ROWS 1 PRECEDING')],
  ['require an aggregate function', over('ABS(v)')],
  ['require an aggregate function', 'SELECT k, ABS(DISTINCT v) FROM s'],
  ['cannot be used in', over('SUM(COUNT(*))')],
  ['cannot be used in', `${over('SUM(v)')} GROUP BY k`],
  ['cannot be used in WHERE', 'SELECT * FROM s WHERE LAG(v) OVER (ORDER BY ROWTIME) > 1'],
  ['FILTER requires BOOLEAN', 'SELECT k, COUNT(*) FILTER (WHERE v) FROM s GROUP BY k'],
  ['cannot compare maps', 'SELECT k, COUNT(DISTINCT MAP(k := v)) FROM s GROUP BY k'],
  ['cannot be called with ()', 'SELECT k, COUNT(DISTINCT) FROM s GROUP BY k'],
])('is rejected with "%s": %s', async (message, query) => {
  expect((await engine.rejection(`CREATE STREAM out AS ${query}`)).message).toContain(message)
})
