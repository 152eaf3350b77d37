import { beforeEach, expect, it } from 'vitest'
import { explain } from '../plan/explain.ts'
import { type Input, TestEngine } from '../testing/test-engine.ts'
import { replan } from './compile-query.ts'

const views = `
  CREATE OR REPLACE VIEW large AS SELECT * FROM s WHERE n > 1;
  CREATE OR REPLACE VIEW doubled AS SELECT k, CAST(2 * n AS amount) AS n FROM large;`
const inputs = [1, 2, 3].map((n): Input => ['s', 'a', { n }])

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(`CREATE TYPE amount AS BIGINT;
    CREATE STREAM s (k STRING KEY, n INT) WITH (KAFKA_TOPIC = 's'); ${views}`)
})

it.each([
  ['SELECT * FROM doubled', ['a {N:4}', 'a {N:6}']],
  ['WITH large AS (SELECT * FROM s WHERE n = 1) SELECT * FROM large', ['a {N:1}']],
  ['WITH large AS (SELECT * FROM s WHERE n = 1) SELECT * FROM doubled', ['a {N:4}', 'a {N:6}']],
])('%s yields %j', async (query, rows) => {
  expect(await engine.run(`CREATE STREAM out AS ${query}`, inputs)).toEqual(rows)
})

it('the reader of a view limits its row number, and sets its TTL', async () => {
  await engine.execute(`
    CREATE VIEW ranked AS SELECT *, ROW_NUMBER() OVER (PARTITION BY k) AS place FROM s;
    CREATE VIEW pairs AS SELECT a.n AS x, b.n AS y FROM s a JOIN s b ON a.k = b.k;
    CREATE STREAM bounded WITH (STATE_TTL = '1 HOUR') AS SELECT * FROM pairs;`)
  const statement = 'CREATE STREAM out AS SELECT k, n FROM ranked WHERE place = 2'
  expect(await engine.run(statement, inputs)).toEqual(['a {N:2}'])
  const unbounded = 'CREATE STREAM unbounded AS SELECT * FROM pairs'
  const { code, at } = await engine.rejection(unbounded)
  expect([code, unbounded.slice(at?.start, at?.end)]).toEqual(['INVALID_JOIN', 'pairs'])
})

it('a running query keeps the definition that it was created with', async () => {
  const create = 'CREATE OR REPLACE STREAM out AS SELECT * FROM doubled'
  await engine.execute(create)
  const plans = () =>
    [...engine.catalog.queries.values()].map((it) => explain(replan(it, engine.runtime.functions)))
  const before = plans()
  const plan = await engine.execute(
    'CREATE OR REPLACE VIEW doubled AS SELECT k, CAST(n AS BIGINT) AS n FROM s',
  )
  expect(plan?.warnings).toEqual([expect.stringContaining('still applies to CSAS_OUT_0')])
  expect(plans()).toEqual(before)
  expect((await engine.rejection('DROP VIEW large')).message).toContain('used by CSAS_OUT_0')
  expect((await engine.execute(create))?.start).toMatchObject({ queryId: 'CSAS_OUT_0' })
})

it('a widened column passes through a view', async () => {
  await engine.execute(
    'CREATE STREAM out AS SELECT * FROM large; ALTER STREAM s ALTER COLUMN n TYPE BIGINT',
  )
  expect(engine.catalog.sources.get('OUT')?.columns[1]?.type.kind).toBe('BIGINT')
})

it('a script of views can be run again, and undone', async () => {
  await engine.execute(`${views} CREATE VIEW IF NOT EXISTS large AS SELECT 1 FROM s;
    DROP VIEW doubled; DROP VIEW large; DROP VIEW IF EXISTS large; DROP TYPE amount; DROP STREAM s`)
  expect(engine.catalog.views.size).toBe(0)
})

it.each([
  ['CREATE VIEW v AS SELECT missing FROM large', 'UNKNOWN_COLUMN'],
  ["CREATE VIEW v AS SELECT TO_DATE(k, 'x') FROM s", 'INVALID_ARGUMENT'],
  ['CREATE VIEW v AS SELECT * FROM v', 'UNKNOWN_SOURCE'],
  ['CREATE VIEW large AS SELECT * FROM s', 'ALREADY_EXISTS'],
  ['CREATE OR REPLACE VIEW s AS SELECT * FROM large', 'ALREADY_EXISTS'],
  ['CREATE OR REPLACE STREAM large AS SELECT * FROM s', 'ALREADY_EXISTS'],
  ['CREATE OR REPLACE VIEW doubled AS SELECT * FROM doubled', 'INVALID_QUERY'],
  ['CREATE OR REPLACE VIEW large AS SELECT * FROM doubled', 'IN_USE'],
  ['DROP VIEW large', 'IN_USE'],
  ['DROP STREAM s', 'IN_USE'],
  ['DROP TYPE amount', 'IN_USE'],
  ['DROP VIEW s', 'UNKNOWN_SOURCE'],
  ['INSERT INTO large SELECT * FROM s', 'WRONG_SOURCE_KIND'],
])('%s is rejected with %s', async (statement, code) => {
  expect((await engine.rejection(statement)).code).toBe(code)
})

it.each([
  ['sources and subqueries', 'SELECT * FROM ? UNION ALL SELECT * FROM ?'],
  ['characters', `SELECT * FROM ? WHERE k <> '${'x'.repeat(20_000)}'`],
])('a chain of views has a limit of %s', async (limit, query) => {
  const chain = Array.from(
    { length: 30 },
    (_, i) => `CREATE VIEW v${i} AS ${query.replaceAll('?', i === 0 ? 's' : `v${i - 1}`)}`,
  )
  expect((await engine.rejection(chain.join(';'))).message).toContain(limit)
})
