import { expect, it } from 'vitest'
import { compilePersistentQuery } from '../../packages/apps/sql/src/engine/compile-query.ts'
import { TestEngine } from '../../packages/apps/sql/src/testing/test-engine.ts'
import { TaskSimulator } from '../../packages/sdk/streams/src/testing/task-simulator.ts'

const rowCount = 600
const tumbling = (aggregate: string) => `CREATE STREAM out AS SELECT ${aggregate} AS n
  FROM TUMBLE(TABLE s, DESCRIPTOR(ts), INTERVAL '1' SECOND) GROUP BY g, window_start, window_end`
const updating = (aggregate: string, properties = '') =>
  `CREATE TABLE out ${properties} AS SELECT g, ${aggregate} AS n FROM s GROUP BY g`

it.each([
  [tumbling('SUM(v)'), true, true, 600],
  [tumbling('AVG(v) FILTER (WHERE v > 0)'), false, true, 1.5],
  [tumbling('COUNT(DISTINCT v)'), true, false, 3],
  [tumbling('MAX(CAST(v AS STRING))'), true, false, '2'],
  [updating('SUM(v)'), true, true, 600],
  [updating('SUM(v)'), false, false, 600],
  [updating('SUM(v)', 'WITH (ORDERED = TRUE)'), true, false, 600],
  [updating('LATEST_BY_OFFSET(v)'), true, false, 0],
])('%s, with caching %s, combines its rows: %s', async (statement, caching, isCombined, result) => {
  const engine = await TestEngine.of(`CREATE STREAM s (g INT, v INT, ts TIMESTAMP,
    WATERMARK FOR ts AS ts) WITH (KAFKA_TOPIC = 's')`)
  const { topology, driver } = await engine.start(statement, [])
  using _ = driver
  using simulator = new TaskSimulator(topology, { seed: 1, partitions: 1, caching })
  simulator.produce(
    Array.from({ length: rowCount + 1 }, (_, index) => {
      const ts = index < rowCount ? index : 60_000
      const value = Buffer.from(JSON.stringify({ g: 1, v: index % 3, ts }))
      return { topic: 's', key: null, value, timestamp: ts }
    }),
  )
  await simulator.run()
  expect(JSON.parse(`${simulator.records('OUT').at(-1)?.value}`)).toEqual({ N: result })
  expect(simulator.metrics.processedRecords < 1.5 * rowCount).toBe(isCombined)
})

it.each([true, false])(
  'with a topic for late rows, rows are combined if allowed: %s',
  async (allowed) => {
    const engine = await TestEngine.of(`CREATE STREAM s (g INT, v INT, ts TIMESTAMP,
    WATERMARK FOR ts AS ts) WITH (KAFKA_TOPIC = 's'); ${tumbling('SUM(v)')}`)
    const [query] = engine.catalog.queries.values()
    const runtime = { ...engine.runtime, combinesLateRows: allowed }
    const { topology } = compilePersistentQuery(query!, runtime)
    using simulator = new TaskSimulator(topology, {
      seed: 1,
      partitions: 1,
      lateRecordTopic: 'late',
    })
    const times = [...Array(rowCount).keys(), 60_000, 1, 2]
    simulator.produce(
      times.map((ts) => {
        const value = Buffer.from(JSON.stringify({ g: 1, v: 1, ts }))
        return { topic: 's', key: null, value, timestamp: ts }
      }),
    )
    await simulator.run()
    expect(JSON.parse(`${simulator.records('OUT').at(-1)?.value}`)).toEqual({ N: rowCount })
    expect(simulator.records('late')).toHaveLength(2)
    expect(simulator.metrics.processedRecords < 1.5 * rowCount).toBe(allowed)
  },
)

it.each([
  ['no key', null],
  ['a key that producers partition differently', Buffer.from('"a"')],
])('gives one result for the rows with %s, although it groups by the key', async (_title, key) => {
  const engine = await TestEngine.of(`CREATE STREAM s (g STRING KEY, ts TIMESTAMP,
    WATERMARK FOR ts AS ts) WITH (KAFKA_TOPIC = 's')`)
  const { topology, driver } = await engine.start(tumbling('COUNT(*)'), [])
  using _ = driver
  using simulator = new TaskSimulator(topology, { seed: 1, partitions: 4 })
  for (const ts of [0, 60_000]) {
    const record = { topic: 's', key, value: Buffer.from(JSON.stringify({ ts })), timestamp: ts }
    simulator.produce([0, 1, 2, 3].map((partition) => ({ ...record, partition })))
  }
  await simulator.run()
  expect(simulator.records('OUT').map(({ value }) => JSON.parse(`${value}`))).toEqual([{ N: 4 }])
})
