// A failed expression stops a query, so none may be evaluated for a row that its guard excludes.
import { expect, it } from 'vitest'
import { type Input, TestEngine } from '../testing/test-engine.ts'

const sources = `
  CREATE STREAM s (k STRING KEY, a INT, b INT, text STRING) WITH (KAFKA_TOPIC='s');
  CREATE TABLE t (k STRING PRIMARY KEY, a INT, b INT, text STRING) WITH (KAFKA_TOPIC='t');`
const inputs = (topics: string): Input[] =>
  [...topics].flatMap((topic): Input[] => [
    [topic, 'x', { a: 1, b: 0, text: 'n/a' }],
    [topic, 'y', { a: 6, b: 2, text: '3' }],
  ])

it.each([
  ['STREAM', 's', 'k, a / b AS v FROM s WHERE b <> 0'],
  ['STREAM', 's', 'k, 3 AS v FROM s WHERE b <> 0 AND a / b > 1'],
  ['STREAM', 's', 'k, 3 AS v FROM s WHERE b = 0 OR a / b > 1'],
  ['STREAM', 's', 'k, IF(b = 0, 0, a / b) AS v FROM s'],
  ['STREAM', 's', 'k, COALESCE(NULLIF(a, 6), a / b) AS v FROM s'],
  ['STREAM', 's', 'k, NVL(NULLIF(a, 6), a / b) AS v FROM s'],
  ['STREAM', 's', 'k, a / b AS v FROM (SELECT * FROM s WHERE b <> 0)'],
  [
    'STREAM',
    's',
    'CAST(text AS INT) AS id, 3 AS v FROM s WHERE b <> 0 PARTITION BY CAST(text AS INT)',
  ],
  ['STREAM', 'ts', 's.k, s.a / t.b AS v FROM s JOIN t ON s.k = t.k WHERE t.b <> 0'],
  ['TABLE', 's', 'k, SUM(a / b) FILTER (WHERE b <> 0) AS v FROM s GROUP BY k'],
  ['TABLE', 's', 'k, SUM(DISTINCT a / b) FILTER (WHERE b <> 0) AS v FROM s GROUP BY k'],
  ['TABLE', 's', 'k, SUM(a) / SUM(b) AS v FROM s GROUP BY k HAVING SUM(b) > 0'],
  ['TABLE', 's', 'k, CASE WHEN SUM(b) > 0 THEN SUM(a) / SUM(b) END AS v FROM s GROUP BY k'],
  ['TABLE', 't', 'k, a / b AS v FROM t WHERE b <> 0'],
  ['TABLE', 't', 'a / b AS id, 3 * COUNT(*) AS v FROM t WHERE b <> 0 GROUP BY a / b'],
])('a %s of %s passes the row that fails in SELECT %s', async (kind, topics, query) => {
  const engine = await TestEngine.of(sources)
  const rows = await engine.run(`CREATE ${kind} result AS SELECT ${query};`, inputs(topics))
  expect(rows.at(-1)).toMatch(/ \{V:3\}$/)
  expect(engine.log).toEqual([])
})
