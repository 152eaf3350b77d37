import { beforeEach, expect, it } from 'vitest'
import { TestEngine } from '../testing/test-engine.ts'
import { lateTopicKey } from './side-topics.ts'

let engine: TestEngine

beforeEach(async () => {
  const stream = (name: string) =>
    `CREATE STREAM ${name} (k STRING KEY, n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts)
       WITH (KAFKA_TOPIC = '${name}');`
  engine = await TestEngine.of(`${stream('s')} ${stream('r')}
    CREATE TABLE t (k STRING PRIMARY KEY, m INT) WITH (KAFKA_TOPIC = 't');`)
})

const windowed = 'TABLE out AS SELECT k, COUNT(*) FROM s WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k'

async function lateTopicNameOf(statement: string) {
  const { queryId = '' } = (await engine.execute(`CREATE OR REPLACE ${statement}`)) ?? {}
  return engine.catalog.queries.get(queryId)?.lateTopicName
}

it.each([
  [windowed, true],
  ['STREAM out AS SELECT k, SUM(n) OVER (PARTITION BY k ORDER BY ts) FROM s', true],
  ['STREAM out AS SELECT s.k, r.n FROM s JOIN r WITHIN 1 HOUR ON s.k = r.k', true],
  ['STREAM out AS SELECT s.k, m FROM s JOIN t FOR SYSTEM_TIME AS OF s.ts ON s.k = t.k', true],
  [
    'STREAM out AS SELECT s.k, m FROM s JOIN t FOR SYSTEM_TIME AS OF PROCTIME() ON s.k = t.k',
    false,
  ],
  ['STREAM out AS SELECT * FROM s WHERE n > 0', false],
  ['TABLE out AS SELECT k, COUNT(*) FROM s GROUP BY k', false],
])('%s has a topic for late rows: %s', async (statement, expected) => {
  expect((await lateTopicNameOf(statement)) !== undefined).toBe(expected)
})

it('a replacement keeps the topic for late rows', async () => {
  expect(await lateTopicNameOf(windowed)).toBe('CTAS_OUT_0')
  expect(await lateTopicNameOf(windowed)).toBe('CTAS_OUT_0')
})

it('a query that was stored without a topic for late rows gets none by a replacement', async () => {
  await lateTopicNameOf(windowed)
  Object.assign(engine.catalog.queries.get('CTAS_OUT_0') ?? {}, { lateTopicName: undefined })
  expect(await lateTopicNameOf(windowed)).toBeUndefined()
})

it.each([{ 'naru.query.semantics': 'ksqldb' }, { [lateTopicKey]: 'tardy' }])(
  'a query with %j has no topic of its own for late rows',
  async (properties) => {
    Object.assign(engine.runtime.properties, properties)
    expect(await lateTopicNameOf(windowed)).toBeUndefined()
  },
)
