import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { compileRowQuery } from '../../engine/row-query.ts'
import type { Literal, StatementOf } from '../../parser/ast.ts'
import { parseStatement } from '../../parser/parse.ts'
import { TestEngine } from '../../testing/test-engine.ts'
import { LookupCache } from './lookup-cache.ts'

const { catalog, runtime } = await TestEngine.of(`
  CREATE SOURCE TABLE users (id STRING PRIMARY KEY, city STRING) WITH (KAFKA_TOPIC = 'users');
  CREATE SOURCE TABLE rates (id INT PRIMARY KEY, rate DOUBLE) WITH (KAFKA_TOPIC = 'rates');`)
const parse = (sql: string) => parseStatement(sql) as StatementOf<'select'>

function cacheOf(...statements: string[]): LookupCache {
  const cache = new LookupCache()
  for (const sql of statements) {
    const statement = parse(sql)
    const query = compileRowQuery(statement.query, catalog, runtime)
    cache.add(sql, catalog, { statement, query }, () => query)
  }
  return cache
}

const users = 'SELECT * FROM users WHERE id = '
const rates = 'SELECT * FROM rates WHERE id = '

it('serves another key until the catalog changes', () => {
  const cache = cacheOf(`${users}'a';`, `${rates}1`)
  expect(cache.find(`${users}'b'`, catalog)?.key).toEqual(['b'])
  expect(cache.find(`${rates}2;`, catalog)?.key).toEqual([2])
  expect(cache.find(`${rates}2;`, { ...catalog })).toBeUndefined()
})

it('finds only the key that the parser finds', async () => {
  const cache = cacheOf(`${users}'a'`, `${rates}1`)
  const unit = fc.constantFrom(..."''a0799 =;-.\n", "'a'", '2147483648', ' OR id = ')
  const lookups = fc.tuple(fc.constantFrom(users, rates), fc.string({ unit, maxLength: 4 }))
  await fc.assert(
    fc.property(lookups, ([prefix, rest]) => {
      const key = cache.find(prefix + rest, catalog)?.key
      if (key === undefined) return
      const literal = parse(prefix + rest).query.where?.operands[1] as Literal
      expect(key).toEqual([literal.value])
    }),
    { numRuns: 2000 },
  )
})

it.each([
  "SELECT * FROM users WHERE city = 'a'",
  "SELECT * FROM users WHERE id >= 'a'",
  "SELECT * FROM users WHERE city = 'b' AND id = 'a'",
  "SELECT * FROM users WHERE id = 'b' -- = 'a'",
])('does not cache %s', (sql) => {
  expect(cacheOf(sql).find(sql, catalog)).toBeUndefined()
})
