// A query without state waits for nothing, so the queries that read it must restore the order.
import { compilePersistentQuery } from '@naru/sql'
import { expect, it } from 'vitest'
import { TestEngine } from '../../packages/apps/sql/src/testing/test-engine.ts'
import { TaskSimulator } from '../../packages/sdk/streams/src/testing/task-simulator.ts'
import { roundCount, seed } from '../support/run-length.ts'

const hour = 3_600_000
const partitions = 3

const script = (ordered: string, reader: string) => `
  CREATE STREAM events (id INT KEY, g INT, h INT, WATERMARK FOR ROWTIME AS ROWTIME)
    WITH (KAFKA_TOPIC = 'events');
  CREATE STREAM probes (g INT KEY, n INT) WITH (KAFKA_TOPIC = 'probes');
  CREATE TABLE versions (g INT PRIMARY KEY, v INT) WITH (KAFKA_TOPIC = 'versions');
  CREATE STREAM moved ${ordered} AS SELECT * FROM events PARTITION BY g;
  ${reader};`

const counts = (key: string) => `SELECT ${key}, COUNT(*) AS n FROM moved GROUP BY ${key}`
const hourly = `SELECT h, COUNT(*) AS n FROM moved WINDOW TUMBLING (SIZE 5 HOURS) GROUP BY h`
const lookUp = (key: string) =>
  `SELECT m.${key}, id, v FROM moved m JOIN versions t ON m.${key} = t.g`
const probe = (table: string, key: string) =>
  `CREATE STREAM result AS SELECT p.g, p.n, c.n FROM probes p JOIN ${table} c ON p.g = c.${key}`

const readers = {
  'a final window': `CREATE TABLE result AS ${hourly} EMIT FINAL`,
  'a join with a table': `CREATE STREAM result AS ${lookUp('g')}`,
  'a join after a repartitioning': `CREATE STREAM result AS ${lookUp('h')}`,
  'a window after a join': `CREATE TABLE result AS SELECT v, COUNT(*) AS n FROM (${lookUp('h')})
    WINDOW TUMBLING (SIZE 5 HOURS) GROUP BY v`,
  LATEST_BY_OFFSET: `CREATE TABLE result AS
    SELECT h, EARLIEST_BY_OFFSET(id) AS a, LATEST_BY_OFFSET(id) AS z FROM moved GROUP BY h`,
  'a list in a window': `CREATE TABLE result AS SELECT g, ARRAY_AGG(id) AS ids FROM moved
    WINDOW TUMBLING (SIZE 20 HOURS) GROUP BY g`,
  'a TTL': `CREATE TABLE result WITH (STATE_TTL = '5 HOURS') AS ${counts('h')}`,
  'a TTL over windows': `CREATE TABLE result WITH (STATE_TTL = '20 HOURS') AS
    SELECT h, SUM(n) AS n FROM (${hourly}) GROUP BY h`,
  deduplication: `CREATE STREAM result WITH (STATE_TTL = '5 HOURS') AS SELECT h, id
    FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY h) AS n FROM moved) WHERE n = 1`,
  LAG: `CREATE STREAM result AS
    SELECT h, id, LAG(id) OVER (PARTITION BY h ORDER BY ROWTIME) AS previous FROM moved`,
  'the versions of a subquery': probe(`(${counts('g')}) FOR SYSTEM_TIME AS OF p.ROWTIME`, 'g'),
  'the versions of a table': `CREATE TABLE sums AS ${counts('h')}; ${probe('sums', 'h')}`,
}

const recordOf = (topic: string, key: number, value: object, timestamp: number) => ({
  topic,
  key: Buffer.from(`${key}`),
  value: Buffer.from(JSON.stringify(value)),
  timestamp,
})

/** Five days, which is more than the retained versions of a join. */
const times = Array.from({ length: 120 }, (_, id) => id)
const events = times.map((id) => ({
  ...recordOf('events', id, { g: id % 5, h: (id * id) % 7 }, id * hour + 1),
  partition: id % partitions,
}))
const others = times.flatMap((n) => [
  recordOf('versions', n % 7, { v: n }, n * hour),
  recordOf('probes', n % 5, { n }, n * hour + 2),
])

async function topologiesOf(engine: TestEngine, statements: string) {
  for (const topic of ['events', 'probes', 'versions', 'MOVED', 'SUMS', 'RESULT'])
    engine.topics.set(topic, { partitions, replicas: 1 })
  await engine.execute(statements)
  return [...engine.catalog.queries.values()].map(
    (query) => compilePersistentQuery(query, engine.runtime).topology,
  )
}

function resultOf(simulator: TaskSimulator, isTable: boolean) {
  const entries = simulator.records('RESULT').map(({ key, value }, index) => {
    const id = key?.toString('hex')
    return [isTable ? id : index, value && `${id} ${value}`] as const
  })
  const rows = [...new Map(entries).values()].filter(Boolean).sort()
  return { rows, lateRecords: simulator.metrics.lateRecords }
}

async function run(ordered: string, reader: string, round: number) {
  const topologies = await topologiesOf(new TestEngine(), script(ordered, reader))
  using simulator = new TaskSimulator(topologies, { seed: seed * 100 + round, partitions })
  simulator.produce([...others, ...events])
  await simulator.run()
  // If the watermark arrives after the last row, a timer deletes the keys that have expired.
  if (reader.includes('STATE_TTL')) await simulator.advanceWallClockTime(5_000)
  return resultOf(simulator, reader.includes('TABLE result'))
}

it.each(Object.entries(readers))('an unordered writer does not change %s', async (_, reader) => {
  const expected = await run('WITH (ORDERED = TRUE)', reader, 0)
  expect([expected.rows.length > 1, expected.lateRecords]).toEqual([true, 0])
  for (let round = 0; round < roundCount({ short: 1, extended: 30 }); round++)
    expect(await run('', reader, round), `round ${round}`).toEqual(expected)
})

it('a window over the rows of a terminated writer is exact', async () => {
  const reader = readers['a final window']
  const engine = new TestEngine()
  const writer = await topologiesOf(engine, script('', 'SHOW STREAMS'))
  using simulator = new TaskSimulator(writer, { seed, partitions })
  for (let partition = 0; partition < partitions; partition++) {
    simulator.produce(events.filter((event) => event.partition === partition))
    await simulator.run()
  }
  simulator.replace(await topologiesOf(engine, `TERMINATE ALL; ${reader}`))
  await simulator.run()
  expect(resultOf(simulator, true)).toEqual(await run('WITH (ORDERED = TRUE)', reader, 0))
})

it.each([
  'SELECT * FROM events PARTITION BY g',
  'SELECT id, g FROM events UNION ALL SELECT g, n FROM probes',
])('no row waits for a quiet partition in %s', async (query) => {
  const statements = script('', `CREATE STREAM result AS ${query}`)
  const topologies = await topologiesOf(new TestEngine(), statements)
  const options = { seed, partitions, idleTimeoutMs: hour }
  using simulator = new TaskSimulator(topologies.slice(1), options)
  simulator.produce(events.slice(0, 1))
  await simulator.run()
  expect(simulator.records('RESULT')).toHaveLength(1)
  expect(simulator.now).toBeLessThan(hour)
})
