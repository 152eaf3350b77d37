/** No result rests on part of its input, or on work that is not committed. */
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { type RunningService, startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import { type Cluster, startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { naru } from '../support/naru.ts'
import { executeSql, fromEarliest, openQuery, queryRows } from '../support/sql-client.ts'

const poll = { timeout: 50_000, interval: 100 }
const resources = new AsyncDisposableStack()
let cluster: Cluster
let client: Client
let server: RunningService

const stream = (name: string) =>
  `CREATE STREAM ${name} (k STRING KEY, v INT) WITH (KAFKA_TOPIC='${name}', PARTITIONS=1, VALUE_FORMAT='JSON');`
const sortedRows = async (sql: string) => (await queryRows(server, sql)).sort()

function startServer(): Promise<RunningService> {
  const config = {
    'bootstrap.servers': cluster.bootstrap,
    'ksql.streams.state.dir': join(cluster.directory, 'sql'),
    'ksql.query.threads': 1,
  }
  return startService(sqlServer, { config })
}

beforeAll(async () => {
  cluster = resources.use(await startCluster({ config: smallInternalTopics }))
  client = resources.use(await connect(cluster.bootstrap))
  server = await startServer()
  resources.defer(() => server[Symbol.asyncDispose]())
})
afterAll(() => resources.disposeAsync())

it('a stream that is created again has each row once', async () => {
  const create = 'CREATE OR REPLACE STREAM copies AS SELECT * FROM items;'
  const copies = () => sortedRows('SELECT v FROM copies')
  await executeSql(server, `${stream('items')} INSERT INTO items VALUES ('a', 1); ${create}`)
  await expect.poll(copies, poll).toEqual([[1]])
  await executeSql(server, `${create} DROP STREAM copies;`)
  await expect(executeSql(server, create)).rejects.toThrow(/COPIES already has rows/)
  await client.admin.deleteTopic('COPIES')
  await executeSql(server, create)
  await expect.poll(copies, poll).toEqual([[1]])
  await executeSql(server, `DROP STREAM copies DELETE TOPIC; ${create} DROP STREAM copies;`)
})

it.each(['FALSE', 'TRUE'])(
  'the rows of a table stay in their partitions when its topic grows, with ORDERED = %s',
  async (ordered) => {
    const [input, output] = [`IN_${ordered}`, `OUT_${ordered}`]
    const keys = Array.from({ length: 20 }, (_, index) => `key-${index}`)
    await executeSql(
      server,
      `CREATE TABLE ${input} (k STRING PRIMARY KEY, v INT)
         WITH (KAFKA_TOPIC='${input}', PARTITIONS=2, VALUE_FORMAT='JSON');
       CREATE TABLE ${output} WITH (ORDERED = ${ordered}) AS SELECT * FROM ${input};`,
    )
    await using producer = client.producer()
    await using consumer = client.partitionConsumer()
    /** The last value of each key in each partition, which is what compaction leaves. */
    const compacted = new Map()
    async function write(value: string | null, expected: string | null) {
      await producer.sendAll(keys.map((key) => ({ topic: input, key, value })))
      const values = async () => {
        for (const { partition, records } of await consumer.poll({ timeoutMs: 100 }))
          for (const it of records)
            compacted.set(`${partition} ${it.key}`, it.value && `${it.value}`)
        return [...compacted.values()]
      }
      await expect.poll(values, poll).toEqual(keys.map(() => expected))
    }
    const assign = (partitions: number[]) =>
      consumer.assign(partitions.map((it) => ({ topic: output, partition: it, offset: 0n })))
    await assign([0, 1])
    await write('{"v":1}', '{"V":1}')
    await client.admin.createPartitions(output, 5)
    await assign([2, 3, 4])
    await server[Symbol.asyncDispose]()
    server = await startServer()
    await write('{"v":2}', '{"V":2}')
    await write(null, null)
    await executeSql(server, `DROP TABLE ${output};`)
  },
)

it('DESCRIBE shows the precision of times', async () => {
  const sql = `CREATE STREAM times (t TIMESTAMP)
    WITH (KAFKA_TOPIC='times', PARTITIONS=1, VALUE_FORMAT='JSON'); DESCRIBE times;`
  const { stdout } = await naru(['sql', '--server', server.url, '-e', sql])
  expect(stdout).toContain('TIMESTAMP(3)')
})

it('a header whose name is not UTF-8 fails a query of the headers', async () => {
  await executeSql(
    server,
    `CREATE STREAM tagged (v INT, h ARRAY<STRUCT<key STRING, value BYTES>> HEADERS)
       WITH (KAFKA_TOPIC='tagged', PARTITIONS=1, VALUE_FORMAT='JSON');`,
  )
  await using producer = client.producer()
  const headers = [{ key: '\uFFFD', rawKey: Buffer.of(0xff), value: null }]
  await producer.send({ topic: 'tagged', value: '{"v":1}', headers })
  expect(await sortedRows('SELECT v FROM tagged')).toEqual([[1]])
  await expect(sortedRows('SELECT h FROM tagged')).rejects.toThrow(/utf-8/i)
})

it('a push query hides aborted rows, with and without state', async () => {
  await executeSql(server, stream('undone'))
  await using producer = client.producer({ transactionalId: 'undone' })
  for (const v of [1, 2]) {
    const transaction = await producer.beginTransaction()
    await transaction.send({ topic: 'undone', key: 'k', value: JSON.stringify({ v }) })
    await (v === 1 ? transaction.abort() : transaction.commit())
  }
  for (const query of ['v FROM undone', 'SUM(v) FROM undone GROUP BY k']) {
    const sql = `SELECT ${query} EMIT CHANGES LIMIT 1`
    expect(await queryRows(server, sql, fromEarliest)).toEqual([[2]])
  }
})

it('a table that has lost rows is read only if that is accepted, or its topic is compacted', async () => {
  const declaration = `(k STRING PRIMARY KEY, v INT) WITH (KAFKA_TOPIC='expired', VALUE_FORMAT='JSON');`
  await client.admin.createTopic('expired', { partitions: 1 })
  await executeSql(
    server,
    `CREATE TABLE expired ${declaration} CREATE SOURCE TABLE loaded ${declaration}
     INSERT INTO expired VALUES ('a', 1), ('b', 2);`,
  )
  await expect.poll(() => sortedRows('SELECT v FROM loaded'), poll).toEqual([[1], [2]])
  await client.admin.deleteRecords('expired', new Map([[0, 1n]]))
  const push = 'SELECT v FROM expired EMIT CHANGES LIMIT 1'
  const reload = `CREATE SOURCE TABLE reloaded ${declaration}`
  await expect(queryRows(server, push, fromEarliest)).rejects.toThrow(/EXPIRED may lack rows/)
  await expect(executeSql(server, reload)).rejects.toThrow(/RELOADED may lack rows/)
  expect(await sortedRows('SELECT v FROM loaded')).toEqual([[1], [2]])
  const accepted = { ...fromEarliest, 'naru.query.start.checks.enable': 'false' }
  expect(await queryRows(server, push, accepted)).toEqual([[2]])
  const batch = ['sql', '--batch', '-b', cluster.bootstrap, '--server', server.url, '--format=csv']
  const sum = (...flags: string[]) =>
    naru([...batch, '-e', 'SELECT sum(v) AS n FROM expired', ...flags], { timeoutMs: 60_000 })
  expect((await sum()).stderr).toMatch(/EXPIRED may lack rows.*--no-start-checks/s)
  expect((await sum('--no-start-checks')).stdout).toBe('n\n2\n')
  using changes = await openQuery(server, push)
  await executeSql(server, "INSERT INTO expired VALUES ('c', 3);")
  expect(await changes.rows()).toEqual([[3]])
  await client.admin.alterTopicConfigs('expired', { 'cleanup.policy': 'compact' })
  await executeSql(server, `${reload} DROP TABLE reloaded; DROP TABLE loaded;`)
})
