import { expect, it } from 'vitest'
import { TestEngine } from '../testing/test-engine.ts'

const sources = `
  CREATE STREAM orders (k STRING KEY, v DOUBLE) WITH (KAFKA_TOPIC='orders');
  CREATE STREAM returns (k STRING KEY, v INT) WITH (KAFKA_TOPIC='returns');
  CREATE TABLE users (k STRING PRIMARY KEY, name STRING) WITH (KAFKA_TOPIC='users');
  CREATE TABLE totals AS SELECT k, SUM(v) AS n FROM orders GROUP BY k;`
const totals = (start: string, call = 'MAX') =>
  `CREATE OR REPLACE TABLE totals WITH (START_FROM='${start}') AS SELECT k, ${call}(v) AS n FROM orders GROUP BY k;`
const copy = (start: string, from = 'orders') =>
  `CREATE STREAM copy WITH (START_FROM='${start}') AS SELECT * FROM ${from};`

it('a query starts at a time in its streams, but not in the tables that it looks up', async () => {
  const engine = await TestEngine.of(sources)
  const plan = await engine.execute(
    copy('2026-01-31 12:00+01', 'orders o JOIN users u ON o.k = u.k'),
  )
  expect(plan?.start).toEqual({ topics: ['orders'], timestamp: Date.UTC(2026, 0, 31, 11) })
  expect(plan?.warnings?.join()).not.toContain('without state')
})

it('a replacement with START_FROM is a new query without state, once', async () => {
  const engine = await TestEngine.of(`${sources} PAUSE ctas_totals_0;`)
  const plan = await engine.execute(totals('ctas_totals_0'))
  expect(plan?.start).toEqual({ topics: ['orders'], queryId: 'CTAS_TOTALS_0', mode: 'fence' })
  expect(plan?.warnings?.join()).toMatch(/without state.*not taken over/)
  expect((await engine.execute(totals('ctas_totals_0')))?.start).toBeUndefined()
  expect([...engine.catalog.queries.values()]).toMatchObject([
    { id: 'CTAS_TOTALS_1', isPaused: false },
  ])
})

it.each([
  [totals('ctas_totals_0'), 'would write the same rows to TOTALS'],
  [totals('2026-01-01'), 'would mix with those of CTAS_TOTALS_0'],
  [copy('ctas_totals_0', 'returns'), 'has no position in returns'],
  [copy('ctas_totals_9'), 'must be the id of a query, or a time'],
  [`CREATE TABLE t WITH (START_FROM='2026-01-01') AS SELECT * FROM users;`, 'requires a stream'],
])('rejects %s', async (statement, message) => {
  const engine = await TestEngine.of(sources)
  expect((await engine.rejection(statement)).message).toContain(message)
})
