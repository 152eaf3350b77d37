import { expect, it } from 'vitest'
import { compileRowQuery } from '../engine/row-query.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { type Input, TestEngine } from '../testing/test-engine.ts'

const schema = `
  CREATE STREAM s (k STRING KEY, n INT) WITH (KAFKA_TOPIC = 'rows');
  CREATE TABLE t (k STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC = 'rows');`
const inputs: Input[] = [
  ['rows', 'a', { n: 2 }],
  ['rows', 'b', { n: 3 }],
  ['rows', 'a', null],
  ['rows', 'b', null],
]

it.each([
  ['SUM(n) AS x FROM s', '1 {X:5}'],
  ['x + 1 AS x FROM (SELECT SUM(n) AS x FROM s)', '1 {X:6}'],
  ['SUM(n) AS x FROM s HAVING COUNT(*) < 2', '1 null'],
  ['SUM(n) AS x FROM s WINDOW TUMBLING (SIZE 1 HOUR)', '1@0 {X:5}'],
  ['COUNT(*) AS c, SUM(n) AS x, MAX(n) AS y FROM t', '1 {C:0,X:null,Y:null}'],
])('SELECT %s ends with %s', async (query, last) => {
  const engine = await TestEngine.of(schema)
  expect((await engine.run(`CREATE TABLE out AS SELECT ${query}`, inputs)).at(-1)).toBe(last)
  expect(engine.catalog.sources.get('OUT')?.columns[0]?.name).toBe('ROWKEY')
})

it('has no row until a row is aggregated, unlike a batch query', async () => {
  const engine = await TestEngine.of(schema)
  expect(
    await engine.run('CREATE TABLE out AS SELECT COUNT(*) FROM s WHERE n > 9', inputs),
  ).toEqual([])
})

it('a selected column does not become the key of the group', async () => {
  const engine = await TestEngine.of(schema)
  const { message } = await engine.rejection('CREATE TABLE out AS SELECT k, COUNT(*) FROM s')
  expect(message).toBe('K is neither in GROUP BY nor aggregated')
})

it.each(['COUNT(*) FROM t', '* FROM v'])('the pull query SELECT %s is rejected', async (text) => {
  const { catalog, runtime } = await TestEngine.of(
    `${schema} CREATE VIEW v AS SELECT SUM(n) FROM t`,
  )
  const { query } = parseStatement(`SELECT ${text}`) as StatementOf<'select'>
  expect(() => compileRowQuery(query, catalog, runtime)).toThrow('A pull query cannot have')
})
