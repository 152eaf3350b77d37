// The results of the other rows must be the same with and without the rows of wrong clocks.
import { SeededRandom } from '@naru/fakes'
import { compilePersistentQuery } from '@naru/sql'
import { expect, it } from 'vitest'
import { TestEngine } from '../../packages/apps/sql/src/testing/test-engine.ts'
import { TaskSimulator } from '../../packages/sdk/streams/src/testing/task-simulator.ts'
import { roundCount, seed } from '../support/run-length.ts'

interface Row {
  readonly id: number
  readonly g: string
  readonly ts: number
}

const [minute, hour] = [60_000, 3_600_000]
const now = 100 * hour
const wrongRows = [
  { g: 'removed', ts: 1e13 },
  { g: 'wrong', ts: now + 50 * minute },
  { g: 'beyond', ts: 1e13 },
]

const sources = `
  CREATE STREAM events (id INT KEY, g STRING, ts BIGINT, WATERMARK FOR ts AS ts)
    WITH (KAFKA_TOPIC = 'events');
  CREATE TABLE versions (id INT PRIMARY KEY, v INT) WITH (KAFKA_TOPIC = 'versions');`
const valid = "(SELECT * FROM events WHERE g <> 'removed')"

const statements = {
  'a final window': `CREATE TABLE result AS SELECT g, COUNT(*) AS n FROM events
    WINDOW TUMBLING (SIZE 5 SECONDS) WHERE g <> 'removed' GROUP BY g EMIT FINAL`,
  'a window over another query': `
    CREATE STREAM moved AS SELECT * FROM events WHERE g <> 'removed' PARTITION BY g;
    CREATE TABLE result AS SELECT g, COUNT(*) AS n FROM moved
    WINDOW TUMBLING (SIZE 5 SECONDS) GROUP BY g`,
  'a window over EXPLODE': `CREATE TABLE result AS SELECT g, SUM(x) AS n
    FROM (SELECT g, EXPLODE(ARRAY[1, 2, 3]) AS x FROM events)
    WINDOW TUMBLING (SIZE 5 SECONDS) WHERE g <> 'removed' AND x > 1 GROUP BY g`,
  'a window over a subquery without a key': `CREATE TABLE result AS SELECT g, COUNT(*) AS n
    FROM (SELECT g FROM events) WINDOW TUMBLING (SIZE 5 SECONDS) WHERE g <> 'removed' GROUP BY g`,
  'a TTL': `CREATE TABLE result WITH (STATE_TTL = '10 MINUTES') AS
    SELECT g, COUNT(*) AS n FROM events WHERE g <> 'removed' GROUP BY g`,
  'a join with a table': `CREATE STREAM result AS SELECT e.id, g, ts, v
    FROM events e JOIN versions t ON e.id = t.id WHERE g <> 'removed'`,
  'a join of streams': `CREATE STREAM result AS SELECT a.g, a.ts, b.ts
    FROM ${valid} a JOIN ${valid} b WITHIN 2 SECONDS ON a.g = b.g`,
  'a session in FROM': `CREATE STREAM result AS WITH valid AS ${valid}
    SELECT g, window_start, COUNT(*) AS n
    FROM TABLE(SESSION(TABLE valid PARTITION BY g, DESCRIPTOR(ts), INTERVAL '2' SECOND))
    GROUP BY g, window_start, window_end`,
  LAG: `CREATE STREAM result AS SELECT g, ts, LAG(ts) OVER (PARTITION BY g ORDER BY ts) AS previous
    FROM events WHERE g <> 'removed'`,
}

const recordOf = (topic: string, id: number, value: object, timestamp: number) => ({
  topic,
  key: Buffer.from(`${id}`),
  value: Buffer.from(JSON.stringify(value)),
  timestamp,
})

async function run(statement: string, rows: readonly Row[], random: SeededRandom) {
  const engine = await TestEngine.of(sources)
  for (const topic of ['events', 'versions'])
    engine.topics.set(topic, { partitions: 3, replicas: 1 })
  await engine.execute(statement)
  const queries = [...engine.catalog.queries.values()]
  const compiled = queries.map((query) => compilePersistentQuery(query, engine.runtime))
  using simulator = new TaskSimulator(
    compiled.map(({ topology }) => topology),
    {
      seed: random.uint32(),
      partitions: 3,
      onError: () => 'continue',
      initialWallClockTime: now,
      maxFutureMs: hour,
    },
  )
  const versions = Array.from({ length: 60 }, (_, v) =>
    recordOf('versions', v % 6, { v }, hour + v * 1000),
  )
  simulator.produce([
    ...versions,
    ...rows.map(({ id, ...row }) => recordOf('events', id, row, now)),
  ])
  await simulator.run()
  const isTable = queries.at(-1)?.sink?.kind === 'TABLE'
  const entries = simulator.records('RESULT').map(({ key, value }, index) => {
    const text = `${key?.toString('latin1')} ${value}`
    return [isTable ? key?.toString('latin1') : index, text] as const
  })
  const results = [...new Map(entries).values()].filter((text) => !text.includes('wrong'))
  return { results: results.sort(), metrics: simulator.metrics }
}

it.each(Object.entries(statements))(
  'a wrong clock affects no other row of %s',
  async (_, statement) => {
    for (let round = 0; round < roundCount({ short: 1, extended: 30 }); round++) {
      const random = new SeededRandom(seed * 1000 + round)
      const clean = Array.from({ length: 60 }, (_, index) => ({
        id: random.below(6),
        g: `g${random.below(3)}`,
        ts: hour + index * 1001,
      }))
      const dirty = clean.flatMap((row) =>
        random.chance(0.3) ? [{ ...row, ...random.pick(wrongRows) }, row] : row,
      )
      const expected = await run(statement, clean, random)
      const { results, metrics } = await run(statement, dirty, random)
      // Only a query that does not follow event time can remove such a row before it fails.
      const isFiltered = (g: string) => g === 'removed' && statement.includes('CREATE STREAM moved')
      const failedRecords = dirty.filter(({ g, ts }) => ts === 1e13 && !isFiltered(g)).length
      expect(expected.results.length).toBeGreaterThan(0)
      expect(results, `round ${round}`).toEqual(expected.results)
      expect(metrics, `round ${round}`).toMatchObject({ lateRecords: 0, failedRecords })
    }
  },
)

it.each([
  ['the start', []],
  ['a pause', [{ id: 0, g: 'idle', ts: now - hour }]],
])('a TTL keeps the rows of a fast clock that follow %s', async (_, earlier) => {
  const rows = [now + 4000, now + 5000, now].map((ts) => ({ id: 0, g: 'a', ts }))
  const { results } = await run(statements['a TTL'], [...earlier, ...rows], new SeededRandom(1))
  expect(results).toContain('"a" {"N":3}')
})
