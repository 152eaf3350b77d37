// A stream looks up a table that is computed from rows that are out of order.
import { compilePersistentQuery } from '@naru/sql'
import { expect, it } from 'vitest'
import { TestEngine } from '../../packages/apps/sql/src/testing/test-engine.ts'
import { TaskSimulator } from '../../packages/sdk/streams/src/testing/task-simulator.ts'

type Update = [topic: string, k: number, v: number | null, timestamp: number]

const sources = ['STREAM events', 'STREAM s', 'TABLE t', 'TABLE u'].map((source) => {
  const [kind, name] = source.split(' ')
  const key = kind === 'TABLE' ? 'PRIMARY KEY' : 'KEY'
  return `CREATE ${source} (k BIGINT ${key}, v BIGINT) WITH (KAFKA_TOPIC = '${name}');`
})

/** Processes the updates one by one, and then looks up the key 1 of `r` at the times 9 and 11. */
async function lookUp(script: string, updates: Update[], on = 'e.k = r.k') {
  const engine = await TestEngine.of(`${sources.join('')} ${script};
    CREATE STREAM out AS SELECT e.k, e.v AS ts, r.v AS v FROM events e LEFT JOIN r ON ${on}`)
  const topologies = [...engine.catalog.queries.values()].map(
    (query) => compilePersistentQuery(query, engine.runtime).topology,
  )
  using simulator = new TaskSimulator(topologies, {
    seed: 1,
    partitions: 1,
    lateRecordTopic: 'late',
  })
  const lookups = [9, 11].map((time): Update => ['events', 1, time, time])
  for (const [topic, k, v, timestamp] of [...updates, ...lookups]) {
    const value = v === null ? null : Buffer.from(JSON.stringify({ v }))
    simulator.produce([{ topic, key: Buffer.from(`${k}`), value, timestamp }])
    await simulator.run()
  }
  const rows = simulator.records('OUT').map(({ value }) => JSON.parse(`${value}`))
  const late = simulator.records('late').map(({ headers }) => {
    const detail = (name: string) => headers.find(({ key }) => key === `__streams.late.${name}`)
    return `${detail('reason')?.value} ${detail('timestamp')?.value}`
  })
  return [...rows.map(({ TS, V }) => `${TS}:${V}`), ...new Set(late.sort())]
}

const counts = 'SELECT k, COUNT(*) AS v FROM s GROUP BY k'
const overtaken: Update[] = [
  ['s', 1, 0, 10],
  ['s', 1, 0, 8],
]

it.each([
  `CREATE TABLE r AS ${counts} HAVING COUNT(*) > 1`,
  `CREATE TABLE c WITH (ORDERED = TRUE) AS ${counts};
    CREATE TABLE r (k BIGINT PRIMARY KEY, v BIGINT) WITH (KAFKA_TOPIC = 'C')`,
  `CREATE SINK TABLE r (k BIGINT PRIMARY KEY, v BIGINT) WITH (KAFKA_TOPIC = 'r');
    INSERT INTO r ${counts}`,
])('a row is late where no version is exact: %s', async (script) => {
  expect(await lookUp(script, overtaken)).toEqual(['11:2', 'versionUnknown 9'])
})

it('a row is late where a join in another query has no exact version', async () => {
  const script = 'CREATE TABLE r AS SELECT t.k AS k, t.v + u.v AS v FROM t JOIN u ON t.k = u.k'
  const updates: Update[] = [
    ['t', 1, 10, 5],
    ['t', 1, 20, 10],
    ['u', 1, 1, 8],
  ]
  expect(await lookUp(script, updates)).toEqual(['11:21', 'versionUnknown 9'])
})

it.each([
  `CREATE TABLE r AS SELECT v AS k, COUNT(*) AS v FROM (${counts}) GROUP BY 1`,
  `CREATE TABLE c AS ${counts}; CREATE TABLE r AS SELECT v + 0 AS k, COUNT(*) AS v FROM c GROUP BY v + 0`,
  `CREATE TABLE r AS SELECT v AS k, COUNT(*) AS v FROM (SELECT k, COUNT(*) AS v FROM s
    WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k) GROUP BY 1`,
])('a nested aggregate reports a row that is out of order: %s', async (script) => {
  expect(await lookUp(script, overtaken)).toContain('versionSkipped 8')
})

it('the rank of a table reports a row that changes only an earlier result', async () => {
  const script = `CREATE TABLE r AS SELECT n AS k, v
    FROM (SELECT v, ROW_NUMBER() OVER (ORDER BY v DESC) AS n FROM t) WHERE n = 1`
  const updates: Update[] = [
    ['t', 1, 1, 5],
    ['t', 2, 9, 10],
    ['t', 3, 4, 8],
  ]
  expect(await lookUp(script, updates)).toEqual(['9:1', '11:9', 'versionSkipped 8'])
})

it('a standard join of tables reports a row whose match has gone', async () => {
  const script = `CREATE TABLE r AS SELECT t.v AS k, COUNT(*) AS v
    FROM t JOIN u ON t.v = u.v GROUP BY t.v`
  const updates: Update[] = [
    ['t', 7, 1, 5],
    ['t', 7, null, 10],
    ['u', 8, 1, 8],
  ]
  expect(await lookUp(script, updates)).toEqual(['9:null', '11:null', 'versionSkipped 8'])
})
