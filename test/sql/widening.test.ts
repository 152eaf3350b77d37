// Columns that are widened while the queries downstream run.
import { SeededRandom } from '@naru/fakes'
import * as naru from '@naru/sql'
import { expect, it } from 'vitest'
import { TestEngine } from '../../packages/apps/sql/src/testing/test-engine.ts'
import { TaskSimulator } from '../../packages/sdk/streams/src/testing/task-simulator.ts'

const sources = (type: string) => `
  CREATE STREAM s (id INT KEY, g INT, a ${type}, WATERMARK FOR ROWTIME AS ROWTIME)
    WITH (KAFKA_TOPIC = 's');
  CREATE TABLE t (id INT PRIMARY KEY, g INT, a ${type}) WITH (KAFKA_TOPIC = 't');`
const alter = (type: string) =>
  `ALTER STREAM s ALTER COLUMN a TYPE ${type}; ALTER TABLE t ALTER a TYPE ${type}`

const chains = [
  `CREATE STREAM c AS SELECT * FROM s WHERE a > 1;
   CREATE TABLE out AS SELECT g, SUM(a), MIN(a), MAX(a * 2), AVG(a), COUNT(a) FROM c GROUP BY g`,
  `CREATE TABLE c AS SELECT id, LATEST_BY_OFFSET(a) AS a, COLLECT_SET(a) AS b FROM s GROUP BY id;
   CREATE TABLE out AS SELECT * FROM c WHERE a > 2`,
  `CREATE TABLE out AS SELECT g, SUM(a) FROM s WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY g`,
  `CREATE STREAM out AS SELECT x.g, x.a + y.a AS a FROM s x JOIN s y WITHIN 5 MILLISECONDS ON x.g = y.g`,
  `CREATE STREAM out AS SELECT g, window_start, SUM(a) AS a
   FROM TABLE(TUMBLE(TABLE s, DESCRIPTOR(ROWTIME), INTERVAL '7' MILLISECOND))
   GROUP BY g, window_start, window_end`,
  `CREATE TABLE out AS SELECT g, COUNT(a), AVG(a) FROM t GROUP BY g`,
  `CREATE TABLE c AS SELECT id, COUNT(*) AS n FROM s GROUP BY id;
   CREATE TABLE out AS SELECT t.id, a, n FROM t JOIN c ON t.id = c.id`,
]
const widenings = [
  ['INT', 'BIGINT', 2 ** 40],
  ['INT', 'DOUBLE', 0.25],
  ['BIGINT', 'DOUBLE', 0.5],
  ['INT', 'DECIMAL(16, 2)', 0.75],
  ['DECIMAL(8, 0)', 'DECIMAL(12, 2)', 0.25],
] as const

/** The final rows, if the column has the type `from` for the first half of the input. */
async function run(chain: string, from: string, [, to, extra]: (typeof widenings)[number]) {
  const engine = new TestEngine()
  for (const topic of ['s', 't', 'C', 'OUT'])
    engine.topics.set(topic, { partitions: 2, replicas: 1 })
  await engine.execute(sources(from) + chain)
  const topologies = () =>
    [...engine.catalog.queries.values()].map(
      (query) => naru.compilePersistentQuery(query, engine.runtime).topology,
    )
  const random = new SeededRandom(chain.length)
  using simulator = new TaskSimulator(topologies(), { seed: from.length, partitions: 2 })
  for (const half of [0, 1]) {
    for (let time = 20 * half; time < 20 * half + 20; time++) {
      const row = { G: random.below(3), A: random.below(9) + half * extra * random.below(2) }
      const [key, value] = [random.below(12), row].map((it) => Buffer.from(JSON.stringify(it)))
      simulator.produce(
        ['s', 't'].map((topic) => ({ topic, key: key!, value: value!, timestamp: time })),
      )
    }
    await simulator.run()
    await engine.execute(alter(to))
    simulator.replace(topologies())
  }
  expect(engine.log).toEqual([])
  const { kind, columns } = engine.catalog.sources.get('OUT')!
  const rows = simulator
    .records('OUT')
    .map(
      ({ key, value }) => [key?.toString('hex'), JSON.stringify(JSON.parse(`${value}`))] as const,
    )
  const latest = kind === 'TABLE' ? [...new Map(rows)] : rows
  return { columns, rows: latest.filter(([, value]) => value !== 'null').sort() }
}

it.each(chains)('the result is as if the column had always been wide: %s', async (chain) => {
  for (const widening of widenings) {
    const [from, to] = widening
    const expected = await run(chain, to, widening)
    expect(expected.rows).not.toEqual([])
    expect(await run(chain, from, widening), `${from} to ${to}`).toEqual(expected)
  }
})

it.each([
  ['TABLE out AS SELECT a, COUNT(*) FROM s GROUP BY a', 'part of a key'],
  ['STREAM out AS SELECT * FROM s PARTITION BY a', 'part of a key'],
  ['TABLE out AS SELECT g, SUM(a / 2) FROM s GROUP BY g', 'as computed with the old type'],
  ['TABLE out AS SELECT id, CAST(a AS STRING) FROM t', 'as computed with the old type'],
  ['TABLE out AS SELECT g, COUNT_DISTINCT(a) FROM s GROUP BY g', 'the old type'],
  ['TABLE out AS SELECT g, COUNT(DISTINCT a) FROM s GROUP BY g', 'the old type'],
  ['TABLE out AS SELECT g, SUM(a) FROM t GROUP BY g', 'depends on the old type'],
  ['TABLE out AS SELECT g, MAX(a) FROM t GROUP BY g', 'depends on the old type'],
  ["STREAM out AS SELECT id, SUBSTRING('abc', a) FROM s", 'SUBSTRING'],
])('a query whose state would not be exact is named: %s', async (query, reason) => {
  const engine = await TestEngine.of(`${sources('INT')} CREATE ${query}`)
  const { message, hint } = await engine.rejection(alter('DOUBLE'))
  expect(message).toMatch(/^Query C[ST]AS_OUT_0 cannot continue/)
  expect(message).toContain(reason)
  expect(hint).toContain('Drop OUT')
})

it('the target of INSERT INTO is widened before its source', async () => {
  const engine = await TestEngine.of(`${sources('INT')}
    CREATE STREAM u (id INT KEY, g INT, a INT) WITH (KAFKA_TOPIC = 'u');
    INSERT INTO u SELECT * FROM s`)
  const replace = `CREATE OR REPLACE STREAM s (id INT KEY, g INT, a BIGINT,
    WATERMARK FOR ROWTIME AS ROWTIME) WITH (KAFKA_TOPIC = 's')`
  expect((await engine.rejection(replace)).hint).toContain('Widen the column of U first')
  const plan = await engine.execute(`ALTER STREAM u ALTER a TYPE BIGINT; ${replace}`)
  expect(plan!.message).toBe('Stream created. Updated INSERTQUERY_0')
})

it('a sum that is cast or inserted keeps its type', async () => {
  const engine = await TestEngine.of(`${sources('INT')}
    CREATE SINK TABLE u (g INT PRIMARY KEY, a INT) WITH (KAFKA_TOPIC = 'u');
    INSERT INTO u SELECT g, SUM(a) FROM s GROUP BY g;
    CREATE TABLE out AS SELECT g, CAST(SUM(a) AS BIGINT) AS a FROM s GROUP BY g`)
  await engine.execute(alter('BIGINT'))
  const typeOf = (name: string) => engine.catalog.sources.get(name)?.columns.at(-1)?.type.kind
  expect(['S', 'U', 'OUT'].map(typeOf)).toEqual(['BIGINT', 'INTEGER', 'BIGINT'])
})

it.each(['id TYPE BIGINT', 'a TYPE STRING', 'a TYPE DECIMAL(5, 0)'])(
  'a key does not widen, and nothing narrows: %s',
  async (change) => {
    const engine = await TestEngine.of(sources('INT'))
    const { code } = await engine.rejection(`ALTER STREAM s ALTER ${change}`)
    expect(code).toBe('INCOMPATIBLE_UPGRADE')
  },
)
