import { expect, it } from 'vitest'
import { type Input, TestEngine } from '../testing/test-engine.ts'

const schema = `
  CREATE STREAM s (k STRING KEY, ns ARRAY<INT>, m MAP<STRING, INT>, items ARRAY<STRUCT<sku STRING, qs ARRAY<INT>>>)
    WITH (KAFKA_TOPIC = 's');
  CREATE TABLE t (id INT PRIMARY KEY, tags ARRAY<STRING>) WITH (KAFKA_TOPIC = 't');`
const inputs: Input[] = [
  ['s', 'a', { ns: [7, null], m: { x: 1 }, items: [{ sku: 'p', qs: [1, 2] }, null] }],
  ['s', 'b', { ns: [], m: {}, items: [] }],
  ['s', 'c', {}],
]

it.each([
  ['n FROM s CROSS JOIN UNNEST(ns) AS u (n)', 'a {N:7}; a {N:null}'],
  ['n FROM s, LATERAL UNNEST(s.ns) n WHERE n > 0', 'a {N:7}'],
  ['UNNEST(ns) AS n FROM s', 'a {N:7}; a {N:null}'],
  ['i FROM s JOIN UNNEST(ns) WITH ORDINALITY u (n, i) ON n IS NULL', 'a {I:2}'],
  [
    'i FROM s LEFT JOIN UNNEST(ns) WITH ORDINALITY u (n, i) ON TRUE',
    'a {I:1}; a {I:2}; b {I:null}; c {I:null}',
  ],
  ['u.* FROM s, UNNEST(m) u', 'a {KEY:x,VALUE:1}'],
  ['sku FROM s, UNNEST(items)', 'a {SKU:p}; a {SKU:null}'],
  ['item->sku FROM s, UNNEST(items) u (item)', 'a {SKU:p}; a {SKU:null}'],
  ['x, q FROM s, UNNEST(items) u (x, y), UNNEST(u.y) q', 'a {X:p,Q:1}; a {X:p,Q:2}'],
])('SELECT k, %s yields %s', async (query, expected) => {
  const engine = await TestEngine.of(schema)
  const rows = await engine.run(`CREATE STREAM out AS SELECT k, ${query}`, inputs)
  expect(rows.join('; ')).toBe(expected)
  expect(engine.log).toEqual([])
})

it('an element can look up a row, whose array is then unnested', async () => {
  const engine = await TestEngine.of(schema)
  const statement = `CREATE STREAM out AS SELECT n, tag FROM s CROSS JOIN UNNEST(ns) n
    JOIN t FOR SYSTEM_TIME AS OF PROCTIME() ON n = id CROSS JOIN UNNEST(tags) tag`
  const rows = await engine.run(statement, [['t', 7, { tags: ['x', 'y'] }], ...inputs])
  expect(rows).toEqual(['7 {TAG:x}', '7 {TAG:y}'])
})

it('* with PARTITION BY selects no system columns', async () => {
  const statement = 'CREATE STREAM out AS SELECT * FROM s, UNNEST(ns) n PARTITION BY n'
  const { catalog } = await TestEngine.of(schema + statement)
  const names = catalog.sources.get('OUT')?.columns.map(({ name }) => name)
  expect(names).toEqual(['N', 'NS', 'M', 'ITEMS', 'K'])
})

it('a replacement cannot aggregate the elements of another array', async () => {
  const create = (array: string) =>
    `CREATE OR REPLACE TABLE out AS SELECT k, SUM(n) FROM s, UNNEST(${array}) n GROUP BY k;`
  const engine = await TestEngine.of(schema + create('ns') + create('ns'))
  expect((await engine.rejection(create('MAP_VALUES(m)'))).code).toBe('INCOMPATIBLE_UPGRADE')
})

it.each([
  ['UNNEST(ARRAY[1])', 'must follow a stream'],
  ['t, UNNEST(tags)', 'requires a stream'],
  ['s, UNNEST(k)', 'an ARRAY or a MAP'],
  ['s, UNNEST(COLLECT_LIST(k))', 'cannot be used in UNNEST'],
  ['s, UNNEST(m) u (a)', 'requires 2 column names, got 1'],
  ['s, UNNEST(m) u (a, a)', 'Duplicate'],
  ['s LEFT JOIN UNNEST(ns) n ON n > 1', 'left join ON TRUE'],
  ['s FULL JOIN UNNEST(ns) n ON TRUE', 'left join ON TRUE'],
  ['s CROSS JOIN t', 'requires an equality'],
])('FROM %s is rejected', async (from, message) => {
  const engine = await TestEngine.of(schema)
  const error = await engine.rejection(`CREATE STREAM out AS SELECT * FROM ${from}`)
  expect(error.message).toContain(message)
})
