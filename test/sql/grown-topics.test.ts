// Queries of a topic that has gained partitions, so that a key has records in two of them.
import { crc32 } from 'node:zlib'
import { partitionForKey } from '@naru/client'
import { compilePersistentQuery } from '@naru/sql'
import { describe, expect, it } from 'vitest'
import { TestEngine } from '../../packages/apps/sql/src/testing/test-engine.ts'
import { TaskSimulator } from '../../packages/sdk/streams/src/testing/task-simulator.ts'

const keys = Array.from({ length: 20 }, (_, key) => key)
const [deleted, kept] = [keys.slice(0, 3), keys.slice(3)]
const json = (value: unknown) => Buffer.from(JSON.stringify(value))

/** The column `TS` falls with each update. */
const write = (ids: number[], v: number | null, timestamp: number, count: number, topic = 't') =>
  ids.map((id) => ({
    topic,
    key: json(id),
    value: v === null ? null : json({ v, ts: 100 - timestamp }),
    timestamp,
    partition: partitionForKey(json(id), count),
  }))

const before = keys.flatMap((round) => write(keys, 2, round, 2))
const after = [...write(kept, 3, 30, 5), ...write(deleted, null, 30, 5)]
const backlog = [...before, ...after]

const table = (options = '') =>
  `CREATE TABLE t (k INT PRIMARY KEY, v INT, ts BIGINT) WITH (KAFKA_TOPIC = 't'${options});`
const copy = 'CREATE TABLE out AS SELECT k, v FROM t;'
const groups = 'CREATE TABLE out AS SELECT v, COUNT(*) AS n FROM t GROUP BY v;'
const latest = Object.fromEntries(kept.map((key) => [key, { V: 3 }]))

async function simulate(script: string, seed: number, count = 5, records = backlog) {
  const engine = new TestEngine()
  Object.assign(engine.runtime.properties, { 'naru.query.failure.policy': 'stop' })
  const partitions = (topic: string) => (topic === 's' ? 2 : count)
  for (const topic of ['s', 't'])
    engine.topics.set(topic, { partitions: partitions(topic), replicas: 1 })
  await engine.execute(script)
  const [query] = engine.catalog.queries.values()
  const { topology } = compilePersistentQuery(query!, engine.runtime)
  const simulator = new TaskSimulator(topology, { seed, partitions })
  simulator.produce(records)
  return simulator
}

async function rowsOf(simulator: TaskSimulator) {
  await simulator.run()
  const rows = new Map(simulator.records('OUT').map(({ key, value }) => [`${key}`, value]))
  return Object.fromEntries(
    rows.entries().flatMap(([key, value]) => (value ? [[key, JSON.parse(`${value}`)]] : [])),
  )
}

describe.each([1, 2, 3])('with seed %i', (seed) => {
  it('a copy that was running continues', async () => {
    using simulator = await simulate(table() + copy, seed, 2, before)
    await simulator.run()
    simulator.addPartitions('t', 5)
    simulator.produce(after)
    expect(await rowsOf(simulator)).toEqual(latest)
  })

  it('a row that librdkafka has written can be replaced and deleted by another client', async () => {
    const rows = write(keys, 2, 1, 5).map((it) => ({ ...it, partition: crc32(it.key) % 5 }))
    using simulator = await simulate(table() + copy, seed, 5, [...rows, ...after])
    expect(await rowsOf(simulator)).toEqual(latest)
  })

  it.each(['', ", TIMESTAMP = 'ts'"])('a grown table%s has the latest rows', async (time) => {
    using simulator = await simulate(table(time) + copy, seed)
    expect(await rowsOf(simulator)).toEqual(latest)
    expect(simulator.records('OUT').flatMap(({ headers }) => headers)).toEqual([])
    // An older record replaces a row only from the same partition.
    const moved = keys.filter((id) => partitionForKey(json(id), 2) !== partitionForKey(json(id), 5))
    simulator.produce([...write(moved, 2, 25, 2), ...write([3], 4, 1, 5)])
    simulator.addPartitions('t', 7)
    simulator.produce(write([4], 5, 40, 7))
    expect(await rowsOf(simulator)).toEqual({ ...latest, 3: { V: 4 }, 4: { V: 5 } })
  })

  it('the groups of a grown table count each row once', async () => {
    using simulator = await simulate(table() + groups, seed)
    const { 2: emptied = { N: 0 }, ...rows } = await rowsOf(simulator)
    expect([emptied, rows]).toEqual([{ N: 0 }, { 3: { N: 17 } }])
  })

  it('a source table that has grown stores each row once', async () => {
    using simulator = await simulate(table().replace('TABLE', 'SOURCE TABLE'), seed)
    await simulator.run()
    const stores = simulator.stores<[number], unknown[]>('result')
    const found = await Promise.all(keys.flatMap((key) => stores.map((store) => store.get([key]))))
    expect(found.flatMap((row) => row?.[0] ?? [])).toEqual(kept.map(() => 3))
  })

  it.each(['', 'FOR SYSTEM_TIME AS OF PROCTIME()'])(
    'a stream with fewer partitions joins a grown table %s',
    async (asOf) => {
      const script = `${table()} CREATE STREAM s (k INT KEY, v INT) WITH (KAFKA_TOPIC = 's');
        CREATE STREAM out AS SELECT s.k, t.v AS v FROM s JOIN t ${asOf} ON s.k = t.k;`
      using simulator = await simulate(script, seed)
      simulator.produce(write(keys, 0, 50, 2, 's'))
      expect(await rowsOf(simulator)).toEqual(latest)
    },
  )

  it('a grown stream is aggregated in the order of time', async () => {
    const script = `CREATE STREAM t (k INT KEY, v INT) WITH (KAFKA_TOPIC = 't');
      CREATE TABLE out AS SELECT k, LATEST_BY_OFFSET(v) AS v FROM t WHERE k > 2 GROUP BY k;`
    using simulator = await simulate(script, seed)
    expect(await rowsOf(simulator)).toEqual(latest)
  })
})

describe('a query repartitions each input of its state once, and no other', () => {
  const join = 'CREATE STREAM out WITH (ORDERED = FALSE) AS SELECT * FROM s JOIN'
  it.each([
    ['CREATE STREAM out AS SELECT * FROM s WHERE v > 1', 0],
    ['CREATE TABLE out AS SELECT k, COUNT(*) FROM s GROUP BY k', 1],
    ['CREATE TABLE out AS SELECT v, COUNT(*) FROM s GROUP BY v', 1],
    [copy, 1],
    ['CREATE STREAM out AS SELECT * FROM s JOIN t ON s.k = t.k', 2],
    ['CREATE STREAM out AS SELECT * FROM s JOIN t ON s.v = t.k', 2],
    ['CREATE STREAM out AS SELECT * FROM s JOIN other o WITHIN 1 HOUR ON s.k = o.k', 2],
    [`${join} pairs p ON s.k = p.a AND s.v = p.b`, 2],
    [`${join} latest l ON s.k = l.k`, 2],
  ])('%s', async (query, count) => {
    const engine = new TestEngine()
    for (const name of [...'stop', 'OUT']) engine.topics.set(name, { partitions: 3, replicas: 1 })
    await engine.execute(`${table()}
      CREATE STREAM s (k INT KEY, v INT) WITH (KAFKA_TOPIC = 's');
      CREATE STREAM other (k INT KEY, v INT) WITH (KAFKA_TOPIC = 'o');
      CREATE TABLE latest (k INT PRIMARY KEY, v INT) WITH (KAFKA_TOPIC = 's');
      CREATE TABLE pairs (a INT PRIMARY KEY, b INT PRIMARY KEY, v INT) WITH (KAFKA_TOPIC = 'p');
      ${query}`)
    const [created] = engine.catalog.queries.values()
    const { topology } = compilePersistentQuery(created!, engine.runtime)
    expect([...topology.plan('q').repartitionTopics.keys()]).toHaveLength(count)
  })
})
