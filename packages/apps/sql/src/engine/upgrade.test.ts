import { beforeEach, expect, it } from 'vitest'
import { applyCommand, type PersistentQuery } from '../catalog/catalog.ts'
import { TestEngine } from '../testing/test-engine.ts'

const id = 'CSAS_NAMED_0'
const lookup = (columns: string, from = 'orders', clause = '') =>
  `CREATE OR REPLACE STREAM named ${clause} AS SELECT o.n, c.name ${columns}
     FROM ${from} o JOIN customers c ON o.customer = c.id;`

let engine: TestEngine
const queries = () => [...engine.catalog.queries.values()]

beforeEach(async () => {
  engine = await TestEngine.of(`
    CREATE STREAM orders (n INT, customer STRING, note STRING) WITH (KAFKA_TOPIC = 'orders');
    CREATE STREAM returns (n INT, customer STRING) WITH (KAFKA_TOPIC = 'returns');
    CREATE TABLE customers (id STRING PRIMARY KEY, name STRING, country STRING)
      WITH (KAFKA_TOPIC = 'customers');
    ${lookup('')}`)
})

/** Applies the command with which a server begins a drain. */
function drain(): void {
  const query = queries()[0] as PersistentQuery
  const draining = { ...query, isPaused: true, drain: { until: 1, wasPaused: query.isPaused } }
  engine.catalog = applyCommand(engine.catalog, { queries: [[id, draining]] })
}

it.each([', c.country', ', o.note'])('a lookup that gains%s is handed over, once', async (more) => {
  const [{ createdAt }] = queries() as [PersistentQuery]
  Object.assign(engine.runtime, { now: () => 9_000_000 })
  const plan = await engine.execute(lookup(more))
  expect(plan?.start).toMatchObject({ topics: ['orders'], queryId: id, mode: 'drain' })
  expect((await engine.execute(lookup(more)))?.start).toBeUndefined()
  expect(queries()).toMatchObject([{ id: 'CSAS_NAMED_1', isPaused: false, createdAt }])
})

it('only the repartition topics of streams must drain', async () => {
  const create = (columns: string) => `CREATE OR REPLACE STREAM pairs AS SELECT o.n ${columns}
    FROM orders o JOIN accounts a ON o.customer = a.id AND o.n = a.n;`
  await engine.execute(`CREATE TABLE accounts (id STRING PRIMARY KEY, n INT PRIMARY KEY, v INT)
    WITH (KAFKA_TOPIC = 'accounts'); ${create('')}`)
  const plan = await engine.execute(create(', a.v'))
  expect(plan?.start).toMatchObject({ tableRepartitions: [expect.not.stringContaining('left')] })
})

it.each([false, true])('the successor is paused if a user has paused the query: %s', async (is) => {
  if (is) await engine.execute(`PAUSE ${id}`)
  drain()
  await engine.execute(lookup(', c.country'))
  expect(queries()).toMatchObject([{ isPaused: is }])
})

it('a drain survives a change in place, is no pause for START_FROM, and ends with RESUME', async () => {
  drain()
  await engine.execute(lookup(', 1 AS one'))
  expect(queries()).toMatchObject([{ id, isPaused: true, drain: { until: 1 } }])
  const restart = lookup(', 1 AS one', 'orders', `WITH (START_FROM = '${id}')`)
  expect((await engine.rejection(restart)).hint).toBe(`First run PAUSE ${id}.`)
  await engine.execute(`RESUME ${id}`)
  expect(queries().map((it) => [it.isPaused, it.drain])).toEqual([[false, undefined]])
})

it('a table that has lost records is read again only if that is accepted', async () => {
  Object.assign(engine.runtime, { hasDeletedRecords: async () => true })
  expect((await engine.rejection(lookup(', c.country'))).code).toBe('INCOMPLETE_TABLE')
  Object.assign(engine.runtime.properties, { 'naru.query.start.checks.enable': false })
  const plan = await engine.execute(lookup(', c.country'))
  expect(plan?.start).toMatchObject({ queryId: id, mode: 'drain' })
})

it('the error for a query with state has the statements that replace it', async () => {
  const create = (call: string) => `CREATE OR REPLACE TABLE totals WITH (FORMAT = 'JSON') AS
    SELECT customer, ${call}(n) AS n FROM orders GROUP BY customer;`
  await engine.execute(create('MIN'))
  const { hint } = await engine.rejection(create('MAX'))
  const plan = await engine.execute(hint?.slice(hint.indexOf('\n')) as string)
  expect(plan?.start).toMatchObject({ queryId: 'CTAS_TOTALS_1', mode: 'fence' })
})

it('a replacement cannot read a stream in which the query has no offsets', async () => {
  expect((await engine.rejection(lookup('', 'returns'))).hint).toContain('DROP STREAM NAMED')
})
