// Compares a chain of queries with one query, in which views stand in for the streams. The clock
// never closes a window, so both must have emitted the same rows after each part of the input.
import { SeededRandom } from '@naru/fakes'
import { compilePersistentQuery } from '@naru/sql'
import { expect, it } from 'vitest'
import { TestEngine } from '../../packages/apps/sql/src/testing/test-engine.ts'
import {
  type SimulatedInput,
  TaskSimulator,
} from '../../packages/sdk/streams/src/testing/task-simulator.ts'
import { roundCount, seed } from '../support/run-length.ts'
import { simulatedUpstreamOf } from './simulated-upstream.ts'

const partitions = 3
const lagMs = 2000
const start = 3_600_000
const phaseMs = 30_000

const declare = (name: string, topic = name) =>
  `CREATE STREAM ${name} (k INT KEY, v INT, ts TIMESTAMP,
     WATERMARK FOR ts AS ts - INTERVAL '2' SECOND) WITH (KAFKA_TOPIC = '${topic}');`

const tumble = (from: string, seconds = 5, time = 'ts') =>
  `FROM TUMBLE(TABLE ${from}, DESCRIPTOR(${time}), INTERVAL '${seconds}' SECOND)`
const count = (from: string, seconds?: number, time?: string) =>
  `SELECT window_start AS w, COUNT(*) AS n, SUM(v) AS v ${tumble(from, seconds, time)}
   GROUP BY window_start, window_end`
const joined = (type: string) =>
  `SELECT a.k, a.v, a.ts AS ts FROM a ${type} JOIN b
   ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '3' SECOND`
/** Leaves only rows of the first two phases. */
const rare = (from: string) => `SELECT * FROM ${from} WHERE v % 3 = 0 AND v < 200`
const union = 'SELECT * FROM a UNION ALL SELECT * FROM b'

/** The queries `s1`, `s2` and so on. One may start with the properties of its stream. */
const chains: Record<string, string[]> = {
  'a filter': [rare('a'), count('s1')],
  'two filters': ['SELECT * FROM a WHERE v % 2 = 0', rare('s1'), count('s2')],
  'a repartitioning': [`${rare('a')} PARTITION BY v`, count('s1')],
  'an ordered repartitioning': [`WITH (ORDERED = TRUE) ${rare('a')} PARTITION BY v`, count('s1')],
  'a union': [union, rare('s1'), count('s2')],
  'two filters and a union': [
    rare('a'),
    rare('b'),
    'SELECT * FROM s1 UNION ALL SELECT * FROM s2',
    count('s3'),
  ],
  'a lookup': ['SELECT a.k, a.v, ts FROM a JOIN t ON a.k = t.k', rare('s1'), count('s2')],
  'a join': [`WITH (TIMESTAMP = 'ts') ${joined('')}`, rare('s1'), count('s2')],
  'an outer join': [`WITH (TIMESTAMP = 'ts') ${joined('LEFT')}`, count('s1')],
  'a filter before an outer join': [rare('b'), joined('LEFT').replace('JOIN b', 'JOIN s1 b')],
  'a window': [
    `SELECT k, window_time AS ts, SUM(v) AS v ${tumble('a')}
     GROUP BY k, window_start, window_end, window_time HAVING MIN(v) < 200`,
    count('s1', 10),
  ],
  'a filter before OVER': [
    rare('a'),
    'SELECT k, v, LAG(v) OVER (PARTITION BY k ORDER BY ts) AS p FROM s1',
  ],
}

function scriptOf(queries: readonly string[], isChain: boolean): string {
  const statements = queries.map((query, index) => {
    const [, properties = '', select] = /^(WITH \(.*?\))?(.*)/s.exec(query) ?? []
    if (index === queries.length - 1) return `CREATE STREAM result AS ${select};`
    return `CREATE ${isChain ? `STREAM s${index + 1} ${properties}` : `VIEW s${index + 1}`} AS ${select};`
  })
  return statements.join('\n')
}

async function simulate(script: string, simulationSeed: number) {
  const engine = new TestEngine()
  for (const topic of ['a', 'b', 't', 'both', 'S1', 'S2', 'S3', 'RESULT'])
    engine.topics.set(topic, { partitions, replicas: 1 })
  await engine.execute(`${declare('a')} ${declare('b')}
    CREATE TABLE t (k INT PRIMARY KEY, w INT) WITH (KAFKA_TOPIC = 't'); ${script}`)
  const queries = [...engine.catalog.queries.values()]
  return new TaskSimulator(
    queries.map((query) => compilePersistentQuery(query, engine.runtime).topology),
    {
      seed: simulationSeed,
      partitions,
      initialWallClockTime: 2 * start,
      upstreamOf: simulatedUpstreamOf(engine.catalog),
    },
  )
}

const recordOf = (topic: string, k: number, value: object, timestamp: number) => ({
  topic,
  key: Buffer.from(`${k}`),
  value: Buffer.from(JSON.stringify(value)),
  timestamp,
})

/** Rows within the lag. In a phase, a source may use a single key, or be behind the other. */
function phasesOf(random: SeededRandom): SimulatedInput[][] {
  const table = [0, 1, 2, 3, 4].map((k) => recordOf('t', k, { w: k }, 0))
  const sent = { a: 0, b: 0 }
  return [0, 1, 2, 3].map((phase) => [
    ...(phase === 0 ? table : []),
    ...(['a', 'b'] as const).flatMap((topic) => {
      const keys = random.pick([1, 6, 6])
      const records = []
      const end = (phase + 1) * phaseMs - random.pick([0, 0, 0.5, 1]) * phaseMs
      for (; sent[topic] < end; sent[topic] += 1000) {
        const ts = start + sent[topic] - random.below(lagMs / 10) * 10 + ((sent[topic] / 1000) % 10)
        const v = Math.floor(sent[topic] / phaseMs) * 100 + random.below(100)
        records.push(recordOf(topic, random.below(keys), { v, ts }, start))
      }
      return records
    }),
  ])
}

async function resultsOf(script: string, phases: SimulatedInput[][], simulationSeed: number) {
  using simulator = await simulate(script, simulationSeed)
  const results: string[][] = []
  for (const records of phases) {
    simulator.produce(records)
    await simulator.run(true)
    results.push(
      simulator
        .records('RESULT')
        .map(({ value }) => `${value}`)
        .sort(),
    )
  }
  return { results, lateRecords: simulator.metrics.lateRecords }
}

async function compare(single: string, chain: string): Promise<void> {
  for (let round = 0; round < roundCount({ short: 2, extended: 40 }); round++) {
    const roundSeed = seed * 100 + round
    const phases = phasesOf(new SeededRandom(roundSeed))
    const expected = await resultsOf(single, phases, roundSeed)
    expect([expected.results.flat().length > 0, expected.lateRecords]).toEqual([true, 0])
    expect(await resultsOf(chain, phases, roundSeed), `seed ${roundSeed}`).toEqual(expected)
  }
}

it.each(Object.entries(chains))(
  'a split after %s changes no result, nor when it is due',
  (_, queries) => compare(scriptOf(queries, false), scriptOf(queries, true)),
)

it('two queries that insert into a stream are like their union', () =>
  compare(
    scriptOf([union, rare('s1'), count('s2')], false),
    `${declare('merged', 'both')} INSERT INTO merged ${rare('a')}; INSERT INTO merged ${rare('b')};
     CREATE STREAM result AS ${count('merged')};`,
  ))

it('the rows of another producer close windows while the writer of their stream is silent', async () => {
  using simulator = await simulate(
    `${declare('merged', 'both')} INSERT INTO merged SELECT * FROM a;
     CREATE STREAM result AS ${count('merged')};`,
    seed,
  )
  simulator.produce([recordOf('a', 1, { v: 1, ts: start }, start)])
  await simulator.run()
  simulator.produce([recordOf('both', 1, { v: 2, ts: start + 7000 }, start)])
  await simulator.run()
  expect(simulator.records('RESULT')).toHaveLength(1)
})

it('a stream with another event time does not adopt that of its writer', async () => {
  using simulator = await simulate(
    `CREATE STREAM s1 AS SELECT k, v, ts - INTERVAL '1' MINUTE AS ts FROM a;
     ${declare('earlier', 'S1')} CREATE STREAM result AS ${count('earlier')};`,
    seed,
  )
  for (const offsetMs of [0, 1000, 2000, 9000]) {
    simulator.produce([recordOf('a', 1, { v: 1, ts: start + offsetMs }, start)])
    await simulator.run()
  }
  const counts = simulator.records('RESULT').map(({ value }) => JSON.parse(`${value}`).N)
  expect([counts, simulator.metrics.lateRecords]).toEqual([[3], 0])
})
