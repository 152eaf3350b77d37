import * as fc from 'fast-check'
import { beforeEach, describe, expect, it } from 'vitest'
import { feed, type Input, TestEngine } from '../testing/test-engine.ts'

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(`
    CREATE TABLE t (id INT PRIMARY KEY, g STRING, v STRING) WITH (KAFKA_TOPIC = 't');
    CREATE STREAM s (k STRING KEY, g STRING, v INT) WITH (KAFKA_TOPIC = 's');`)
  engine.setFailurePolicy('skip')
})

const put = (id: number, v: unknown): Input => ['t', id, { g: 'a', v: String(v) }]
const remove = (id: number): Input => ['t', id, null]
const range = (length: number) => Array.from({ length }, (_, index) => index)

async function lastResult(call: string, inputs: readonly Input[]) {
  const statement = `CREATE OR REPLACE TABLE o AS SELECT g, ${call} AS r FROM t GROUP BY g`
  return /^a \{R:(.*)\}$/.exec((await engine.run(statement, inputs)).at(-1)!)![1]
}

describe('over a table', () => {
  const x = `CASE v WHEN 'NaN' THEN 0e0 / 0 WHEN 'Infinity' THEN 1e0 / 0 WHEN '-Infinity' THEN -1e0 / 0
    ELSE CAST(v AS DOUBLE) END`

  it.each([
    ['SUM(x)', 9],
    ['SUM_LIST(ARRAY[x, x])', 18],
    ['AVG(x)', 3],
    ['STDDEV_SAMPLE(x)', 2],
    ['CORRELATION(x, -x)', -1],
  ])('%s does not depend on deleted rows', async (call, expected) => {
    const extreme = fc.constantFrom(Number.NaN, Infinity, -Infinity, Number.MAX_VALUE, 1e20)
    const property = fc.property(fc.array(fc.oneof(extreme, fc.double())), async (others) => {
      const added = others.map((value, index) => put(10 + index, value))
      const removed = others.map((_, index) => remove(10 + index))
      const inputs = [put(0, 1), ...added, put(1, 3), put(2, 5), ...removed]
      expect(Number(await lastResult(call.replaceAll('x', x), inputs))).toBe(expected)
    })
    await fc.assert(property, { numRuns: 10 })
  })

  it.each([
    [[0.1, 0.2], '0.30000000000000004'],
    [[1, -Infinity], '-Infinity'],
    [[Infinity, -Infinity], 'NaN'],
    [[1e308, 1e308], 'Infinity'],
  ])('the SUM of %o is %s', async (values, expected) => {
    const inputs = values.map((value, id) => put(id, value))
    expect(await lastResult(`CAST(SUM(${x}) AS STRING)`, inputs)).toBe(expected)
  })

  it('a COLLECT_LIST that is cut replaces a deleted value, and fails while it cannot', async () => {
    engine.setSemantics('ksqldb')
    Object.assign(engine.runtime.properties, { 'ksql.functions.collect_list.limit': 2 })
    const listWithout = (...ids: number[]) =>
      lastResult('COLLECT_LIST(v)', [...range(5).map((id) => put(id, id)), ...ids.map(remove)])
    expect(await listWithout(0, 1)).toBe('[2,3]')
    expect(await listWithout(0, 1, 2)).toBe('null')
    expect(engine.log.at(-1)!.message).toContain('those of 1 rows were not kept')
    expect(await listWithout(0, 1, 2, 4)).toBe('[3]')
  })

  it('COLLECT_LIST fails until the group is within its limit again', async () => {
    Object.assign(engine.runtime.properties, { 'ksql.functions.collect_list.limit': 2 })
    const listWithout = (...ids: number[]) =>
      lastResult('COLLECT_LIST(v)', [...range(5).map((id) => put(id, id)), ...ids.map(remove)])
    expect(await listWithout(0, 4)).toBe('null')
    expect(await listWithout(0, 1)).toBe('null')
    expect(await listWithout(0, 1, 4)).toBe('[2,3]')
  })

  it('HISTOGRAM counts all rows of a value that was beyond its limit', async () => {
    const inputs = [...range(1001).map((id) => put(id, id)), remove(0), put(2000, 1000)]
    expect(await lastResult("HISTOGRAM(v)['1000']", inputs)).toBe('2')
  })
})

describe.each([
  ['ARRAY_LENGTH(COLLECT_LIST(v))', 2],
  ['ARRAY_LENGTH(COLLECT_SET(v))', 2],
  ['ARRAY_LENGTH(MAP_KEYS(HISTOGRAM(CAST(v AS STRING))))', 1000],
])('%s of a stream with more than %i values', (call, limit) => {
  const statement = `CREATE TABLE o AS SELECT g, ${call} AS n FROM s GROUP BY g`
  const inputs = range(limit + 2).map((v): Input => ['s', 'k', { g: 'a', v }])
  const stagesOf = () => engine.log.map(({ stage }) => stage)

  beforeEach(() => {
    for (const kind of ['list', 'set'])
      Object.assign(engine.runtime.properties, { [`ksql.functions.collect_${kind}.limit`]: limit })
  })

  it('fails', async () => {
    // No property sets the limit of HISTOGRAM, which is 100,000 in a new query.
    if (limit === 1000) engine.storedAs = { stateVersion: 5 }
    const rows = await engine.run(statement, inputs)
    expect(rows.slice(-3)).toEqual([`a {N:${limit}}`, 'a {N:null}', 'a {N:null}'])
    expect(stagesOf()).toEqual(['evaluate', 'evaluate'])
    expect(engine.log[0]?.message).toContain(`The group has more than ${limit} values`)
  })

  it.each(['ksqldb', 'stored'])('is cut with one warning in a %s query', async (kind) => {
    if (kind === 'ksqldb') engine.setSemantics('ksqldb')
    else engine.storedAs = { stateVersion: 5, createdAt: undefined }
    expect((await engine.run(statement, inputs)).at(-1)).toBe(`a {N:${limit}}`)
    expect(stagesOf()).toEqual(['warning'])
    expect(engine.log[0]?.message).toContain(`is cut, because a group has more than ${limit}`)
  })
})

it('keeps more than 1,000 values by default', async () => {
  const statement = `CREATE TABLE o AS SELECT g, ARRAY_LENGTH(COLLECT_LIST(n)) AS l,
      ARRAY_LENGTH(COLLECT_SET(n)) AS s, ARRAY_LENGTH(MAP_KEYS(HISTOGRAM(CAST(n AS STRING)))) AS h
    FROM (SELECT g, EXPLODE(GENERATE_SERIES(1, v)) AS n FROM s) GROUP BY g`
  const rows = await engine.run(statement, [['s', 'k', { g: 'a', v: 1002 }]])
  expect(rows.at(-1)).toBe('a {L:1002,S:1002,H:1002}')
})

it("COUNT_DISTINCT warns once that it has begun to estimate, with ksqlDB's semantics", async () => {
  engine.setSemantics('ksqldb')
  const statement = `CREATE TABLE o AS SELECT g, COUNT_DISTINCT(n) AS n
    FROM (SELECT g, EXPLODE(GENERATE_SERIES(v, v + 1499)) AS n FROM s) GROUP BY g`
  const from = (v: number): Input => ['s', 'k', { g: 'a', v }]
  using driver = (await engine.start(statement, [from(0), from(1500)])).driver
  expect(engine.log).toEqual([])
  await feed(driver, [from(3000)])
  expect(engine.log).toMatchObject([
    { stage: 'warning', message: expect.stringContaining('COUNT_DISTINCT(N) is an estimate') },
  ])
})

describe('GROUP BY', () => {
  const inputs = ['a', 'A', 'b'].map((g): Input => ['s', 'k', { g, v: 1 }])
  const run = (query: string) => engine.run(`CREATE TABLE o AS ${query}`, inputs)

  it.each(['1 HAVING n > 1', 'u HAVING n > 1', "u HAVING n > 1 AND u <> 'B'"])(
    '%s refers to the SELECT list',
    async (clauses) => {
      const rows = await run(`SELECT UCASE(g) AS u, COUNT(*) AS n FROM s GROUP BY ${clauses}`)
      expect(rows.filter((row) => !row.endsWith('null'))).toEqual(['A {N:2}'])
    },
  )

  it('prefers a column to an alias', async () => {
    const rows = await run('SELECT g AS name, SUM(v) AS g FROM s GROUP BY g')
    expect(rows).toEqual(['a {G:1}', 'A {G:1}', 'b {G:1}'])
  })

  it('takes a number for a constant unless it selects an ungrouped column', async () => {
    expect((await run('SELECT COUNT(*) AS n, 1 AS one FROM s GROUP BY 1')).at(-1)).toBe('1 {N:3}')
  })
})
