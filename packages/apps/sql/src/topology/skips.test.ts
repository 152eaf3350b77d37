import { serdes } from '@naru/client'
import { type ProcessingError, TopologyTestDriver } from '@naru/streams'
import { beforeEach, describe, expect, it } from 'vitest'
import type { PersistentQuery } from '../catalog/catalog.ts'
import { compilePersistentQuery } from '../engine/compile-query.ts'
import { feed, type Input, TestEngine } from '../testing/test-engine.ts'
import { skipIdOf } from './skips.ts'

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(`
    CREATE STREAM s (k STRING KEY, g STRING, n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts)
      WITH (KAFKA_TOPIC = 's');
    CREATE TABLE t (k STRING PRIMARY KEY, g STRING, n INT) WITH (KAFKA_TOPIC = 't');`)
})

const event = (g: string | null, n: unknown, ts = 0): Input => ['s', 'k', { g, n, ts }]
const row = (k: string, g: string | null, n: number): Input => ['t', k, { g, n }]
const query = () => engine.catalog.queries.values().next().value as PersistentQuery

/** Runs the query from the start of its input, with its caches, and returns the output's values. */
async function attempt(inputs: readonly Input[]): Promise<string[]> {
  const { topology, onError } = compilePersistentQuery(query(), engine.runtime)
  using driver = new TopologyTestDriver(topology, { onError, caching: true })
  await feed(driver, inputs)
  const records = await driver
    .output('OUT', { keySerde: serdes.bytes, valueSerde: serdes.string })
    .read()
  return records.map(({ value }) => String(value).replaceAll('"', ''))
}

/** Skips the failure at which the query stops, and returns its id. */
async function skipNext(inputs: readonly Input[]): Promise<string> {
  const error = await attempt(inputs).then(
    (output) => expect.unreachable(`The query has written ${output}`),
    (failure: ProcessingError) => failure,
  )
  const id = skipIdOf(error)
  await engine.execute(`RESUME ${query().id} WITH (SKIP = '${id}')`)
  return id
}

const tumbling = "TABLE(TUMBLE(TABLE s, DESCRIPTOR(ts), INTERVAL '1' SECOND))"

describe('SKIP passes one failure', () => {
  it.each<[string, string, Input[], RegExp[], string[]]>([
    [
      'an unreadable record, or a failed expression',
      'STREAM out AS SELECT 6 / n AS x FROM s',
      [event('a', 1), event('a', 'many'), event('a', 0), event('a', 2)],
      [/^s-0@1$/, /^s-0@2$/],
      ['{X:6}', '{X:3}'],
    ],
    [
      'a row that has waited in a repartition topic and a sort',
      'STREAM out AS SELECT 6 / SUM(n) OVER (PARTITION BY g ORDER BY ts) AS x FROM s',
      [event('a', 0, 1), event('b', 2, 2), event('c', 1, 9000)],
      [/^s-0@0/],
      ['{X:3}'],
    ],
    [
      'an aggregate that is emitted at a commit, whose state keeps the row',
      'TABLE out AS SELECT g, COUNT(*) AS c, 6 / SUM(n) AS x FROM s GROUP BY g',
      [event('a', 0), event('a', 2)],
      [/^s-0@0#/],
      ['{C:2,X:3}'],
    ],
    [
      'each of the windows that one record closes',
      `STREAM out AS SELECT 6 / SUM(n) AS x FROM ${tumbling} GROUP BY g, window_start, window_end`,
      [event('a', 0), event('b', 0), event('c', 3), event('d', 1, 9000)],
      [/#/, /#/],
      ['{X:2}'],
    ],
    [
      'the row of a table, which keeps its previous one',
      'TABLE out AS SELECT k, 6 / n AS x FROM t WHERE 6 / n > 0',
      [row('a', 'g', 1), row('a', 'g', 0), row('a', 'g', 2)],
      [/^t-0@1/],
      ['{X:6}', '{X:3}'],
    ],
    [
      'an aggregate of a table',
      'TABLE out AS SELECT g, 6 / SUM(n) AS x FROM t GROUP BY g',
      [row('a', 'g', 0), row('b', 'g', 2)],
      [/^t-0@0/],
      ['{X:3}'],
    ],
    [
      'a condition on an aggregate',
      'TABLE out AS SELECT g, SUM(n) AS x FROM s GROUP BY g HAVING 6 / SUM(n) > 0',
      [event('a', 0), event('a', 2)],
      [/^s-0@0/],
      ['{X:2}'],
    ],
  ])('%s', async (_, statement, inputs, ids, output) => {
    await engine.execute(`CREATE ${statement}`)
    for (const id of ids) expect(await skipNext(inputs)).toMatch(id)
    engine.log.length = 0
    expect(await attempt(inputs)).toEqual(output)
    expect(engine.log.filter(({ stage }) => stage !== 'hint')).toHaveLength(ids.length)
  })
})

it.each<[string, string, Input[]]>([
  ['a tombstone', 'STREAM out AS SELECT 6 / n AS x FROM s', [['s', 'k', null]]],
  ['a record without a key', 'STREAM out AS SELECT * FROM s', [['s', null, { ts: 0 }]]],
  ['a NULL group', 'TABLE out AS SELECT g, SUM(n) FROM s GROUP BY g', [event(null, null)]],
  [
    'a NULL join key',
    'STREAM out AS SELECT s.g, t.n FROM s LEFT JOIN t ON s.g = t.k',
    [event(null, 1)],
  ],
  [
    'a NULL key in a full join',
    'TABLE out AS SELECT * FROM (SELECT g, SUM(n) AS x FROM t GROUP BY g) a FULL JOIN (SELECT g, COUNT(*) AS y FROM s GROUP BY g) b ON a.g = b.g',
    [row('a', null, 1), event(null, 1)],
  ],
  ['a row that WHERE removes', 'STREAM out AS SELECT 6 / n FROM s WHERE n <> 0', [event('a', 0)]],
  [
    'a row that AND guards',
    'STREAM out AS SELECT n FROM s WHERE n <> 0 AND 6 / n > 1',
    [event('a', 0)],
  ],
  [
    'a row that CASE guards',
    'STREAM out AS SELECT CASE WHEN n <> 0 THEN 6 / n END, COALESCE(n, 6 / n) FROM s',
    [event('a', 0)],
  ],
  [
    'a row that FILTER removes',
    'TABLE out AS SELECT g, SUM(6 / n) FILTER (WHERE n <> 0) FROM s GROUP BY g',
    [event('a', 0)],
  ],
  [
    'a group that HAVING removes',
    'TABLE out AS SELECT g, 6 / SUM(n) FROM s GROUP BY g HAVING SUM(n) <> 0',
    [event('a', 0)],
  ],
  [
    'a group that loses its last row',
    'TABLE out AS SELECT g, 6 / COUNT(*) FROM t GROUP BY g',
    [row('a', 'g', 1), row('a', 'h', 1), ['t', 'a', null]],
  ],
  [
    'an update of a row, between whose retraction and addition the sum is 0',
    'TABLE out AS SELECT g, 6 / SUM(n) FROM t GROUP BY g',
    [row('a', 'g', 1), row('b', 'g', 0), row('a', 'g', 2)],
  ],
  [
    'an update of a row in a join, between whose retraction and addition the sum is 0',
    'TABLE out AS SELECT a.g, 6 / SUM(a.n) FROM t a JOIN t b ON a.g = b.g GROUP BY a.g',
    [row('a', 'g', 1), row('a', 'g', 2)],
  ],
])('%s does not stop a query', async (_, statement, inputs) => {
  await engine.execute(`CREATE ${statement}`)
  await attempt(inputs)
  expect(engine.log.filter(({ stage }) => stage !== 'hint')).toEqual([])
})

describe('RESUME ... WITH', () => {
  const statement = 'CREATE OR REPLACE STREAM out AS SELECT * FROM s'

  beforeEach(() => engine.execute(statement))

  it('has the topic for dead letters created, and outlasts a script that is run again', async () => {
    const topic = 'dlq.CSAS_OUT_0'
    engine.topics.set(topic, undefined)
    expect(
      await engine.execute(
        "RESUME CSAS_OUT_0 WITH (FAILURE_POLICY = 'dead-letter', SKIP = 's-0@1')",
      ),
    ).toMatchObject({ createDeadLetterTopic: { name: topic }, writes: [topic] })
    engine.topics.clear()
    await engine.execute(statement)
    expect(compilePersistentQuery(query(), engine.runtime).deadLetterTopic).toBe(topic)
    expect(query().skips).toEqual([{ id: 's-0@1' }])
  })

  it.each([
    ["ALL WITH (FAILURE_POLICY = 'skip')", 'requires a query id'],
    ["CSAS_OUT_0 WITH (FAILURE_POLICY = 'ignore')", 'one of skip, stop, dead-letter'],
    ["CSAS_OUT_0 WITH (SKIP = 's-0')", 'TOPIC-PARTITION@OFFSET'],
    ["CSAS_OUT_0 WITH (SKIP = 't-0@1')", 'in a source of CSAS_OUT_0'],
    ["CSAS_OUT_0 WITH (DEAD_LETTER_TOPIC = 'd')", 'requires FAILURE_POLICY'],
    ["CSAS_OUT_0 WITH (FAILURE_POLICY = 'dead-letter', DEAD_LETTER_TOPIC = 's')", 'a source'],
  ])('rejects %s', async (text, message) => {
    expect((await engine.rejection(`RESUME ${text}`)).message).toContain(message)
  })
})
