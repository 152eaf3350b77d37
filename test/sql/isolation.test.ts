// Hostile queries beside innocent ones, with one thread per group so that they must share it.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, connect } from '@naru/client'
import { type Cluster, startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { callJson, ServiceProcess } from '../support/service-process.ts'
import { executeSql, fromEarliest, openQuery, postJson, queryRows } from '../support/sql-client.ts'

const poll = { timeout: 100_000, interval: 50 }
/** Unpaced requests would take the CPU time that a hostile query needs to reach its limit. */
const paceMs = 100
const long = { timeout: 240_000 }
const resources = new AsyncDisposableStack()
let cluster: Cluster
let client: Client
let server: ServiceProcess
let counted = 0

const extension = `
const leaked = []
const scalar = (name, evaluate) => ({ name, parameters: ['INT'], returns: 'INT', evaluate })
export const functions = [
  scalar('SPIN', (n) => { while (n < 0); return n }),
  scalar('LEAK', (n) => leaked.push(Buffer.allocUnsafeSlow(n << 20))),
]`
/** Takes hours, but passes a checkpoint now and then. */
const endless = (n: string) =>
  `ARRAY_LENGTH(TRANSFORM(GENERATE_SERIES(1, ${n}), x => ARRAY_LENGTH(FILTER(GENERATE_SERIES(1, 100000), y => y < x))))`
const cpuLimit = 'ksql.query.max.step.cpu.ms'

const declare = (name: string, partitions = 1) =>
  `CREATE STREAM ${name} (k STRING KEY, v INT) WITH (KAFKA_TOPIC='${name}', PARTITIONS=${partitions}, VALUE_FORMAT='JSON');`
const send = async (topic: string, values: readonly number[]) => {
  await using producer = client.producer()
  await producer.sendAll(values.map((v, i) => ({ topic, key: `k${i % 4}`, value: `{"v":${v}}` })))
}
const metric = async (name: string) =>
  RegExp(`^naru_sql_${name} (\\d+)`, 'm').exec(
    await (await fetch(`${server.url}/metrics`)).text(),
  )?.[1]
const lookUp = () => queryRows(server, "SELECT n FROM counts WHERE k = 'k0'")
const queryOf = async (sink: string) =>
  (await executeSql(server, 'SHOW QUERIES;'))[0].queries.find(
    ({ sinks }: { sinks: string[] }) => sinks[0] === sink,
  )

/** Feeds and reads the innocent table until the query of `sink` has failed. */
async function awaitFailure(sink: string) {
  for (;;) {
    await send('events', [1])
    counted++
    expect(await lookUp()).toHaveLength(1)
    const query = await queryOf(sink)
    if (query.state === 'ERROR') return query
    await sleep(paceMs)
  }
}

async function expectInnocentTable() {
  await expect.poll(lookUp, poll).toEqual([[counted]])
  const { id } = await queryOf('COUNTS')
  const [{ queryDescription }] = await executeSql(server, `EXPLAIN ${id};`)
  expect(queryDescription).toMatchObject({ state: 'RUNNING', queryErrors: [] })
}

beforeAll(async () => {
  cluster = resources.use(await startCluster({ config: smallInternalTopics }))
  client = resources.use(await connect(cluster.bootstrap))
  const extensions = join(cluster.directory, 'extensions')
  mkdirSync(extensions)
  writeFileSync(join(extensions, 'functions.mjs'), extension)
  server = resources.use(
    await ServiceProcess.start('sql', cluster.bootstrap, [
      `state.dir=${join(cluster.directory, 'sql')}`,
      `ksql.extension.dir=${extensions}`,
      'ksql.query.threads=1',
      `${cpuLimit}=1s`,
      'ksql.query.max.memory.bytes=128MiB',
      // A query that waited for the member of a lost thread would time out.
      'session.timeout.ms=300s',
    ]),
  )
  await executeSql(server, declare('events', 2))
  expect(await metric('query_threads')).toBe('0')
  await executeSql(server, 'CREATE TABLE counts AS SELECT k, COUNT(*) AS n FROM events GROUP BY k;')
  await send('events', [1])
  counted++
  await eventually('the first row', async () => (await lookUp())[0])
}, 240_000)
afterAll(() => resources.disposeAsync())

it('a persistent query that never yields is stopped alone, with a reason', long, async () => {
  await executeSql(
    server,
    `${declare('sizes')} CREATE STREAM greedy AS SELECT k, ${endless('v')} AS n FROM sizes;`,
  )
  await send('sizes', [1, 100_000])
  const { id, error } = await awaitFailure('GREEDY')
  expect(error).toMatch(RegExp(`stopped at offset 1 of sizes-0, because .*${cpuLimit}`))
  const logged = `SELECT message->recordProcessingError->errorMessage FROM ksql_processing_log WHERE logger = 'processing.${id}' EMIT CHANGES LIMIT 1`
  expect(await queryRows(server, logged, fromEarliest)).toEqual([[error]])
  await expectInnocentTable()
  expect(server.events('query-moved').map(({ queryId }) => queryId)).toEqual([id])
  expect(server.events('query-failed')).toHaveLength(1)

  await executeSql(server, 'CREATE OR REPLACE STREAM greedy AS SELECT k, v AS n FROM sizes;')
  await expect.poll(() => queryRows(server, 'SELECT n FROM greedy'), poll).toContainEqual([100_000])
  await executeSql(server, 'DROP STREAM greedy;')
})

it('a table stays exact when the thread that it shares has to be ended', long, async () => {
  await executeSql(
    server,
    `${declare('signs')} CREATE STREAM stuck AS SELECT k, SPIN(v) FROM signs;`,
  )
  await send('signs', [-1])
  expect((await awaitFailure('STUCK')).error).toContain(cpuLimit)
  await expectInnocentTable()
  await executeSql(server, 'DROP STREAM stuck;')
})

it('a query that retains memory over many rows is stopped', long, async () => {
  await executeSql(
    server,
    `${declare('drips')} CREATE STREAM leaky AS SELECT k, LEAK(v) FROM drips;`,
  )
  let query = await queryOf('LEAKY')
  for (; query.state !== 'ERROR'; query = await queryOf('LEAKY')) {
    // The buffers are never written, so they take no physical memory.
    await send('drips', [8])
    await expect.poll(lookUp, poll).toEqual([[counted]])
  }
  expect(query.error).toContain('ksql.query.max.memory.bytes')
  await expectInnocentTable()
  await executeSql(server, 'DROP STREAM leaky;')
})

it('lookups and probes respond while statements of clients are stopped', long, async () => {
  const hog =
    "ARRAY_LENGTH(TRANSFORM(GENERATE_SERIES(1, 100000), x => TO_BYTES(LPAD('', 4000000, 'x'), 'utf8')))"
  let pending = 0
  const failures = [
    executeSql(server, `INSERT INTO events VALUES ('k0', ${endless('100000')});`),
    queryRows(server, `SELECT n FROM counts WHERE k = CAST(${endless('100000')} AS STRING)`),
    queryRows(server, `SELECT ${hog} FROM counts`),
  ].map((result) => {
    pending++
    return result.catch((error) => error.message).finally(() => pending--)
  })
  while (pending > 0) {
    expect(await lookUp()).toEqual([[counted]])
    expect(await callJson(server, 'GET /healthz/live')).toEqual({ status: 'live' })
    await sleep(paceMs)
  }
  // On a slow machine, allocating can reach the limit of CPU time first.
  expect(await Promise.all(failures)).toEqual(
    [cpuLimit, cpuLimit, 'ksql.query.max.'].map((key) => expect.stringContaining(key)),
  )
})

it(
  'push queries and PRINT continue after their last row when their thread is ended',
  long,
  async () => {
    await executeSql(server, declare('counts_to', 2))
    const sizes = [300, 200, 100, 400]
    await send('counts_to', sizes)
    // The rows exceed the buffers of the socket, so the thread ends in the middle of a record.
    const sql =
      "SELECT v, EXPLODE(GENERATE_SERIES(1, v)), LPAD('', 20000, 'x') FROM counts_to EMIT CHANGES LIMIT 1001"
    const push = await postJson(server, '/query-stream', { sql, properties: fromEarliest })
    const print = await postJson(server, '/query', {
      ksql: 'PRINT counts_to FROM BEGINNING LIMIT 5;',
    })
    using stuck = await openQuery(server, 'SELECT SPIN(-v) FROM events EMIT CHANGES', fromEarliest)
    expect(await stuck.rows()).toMatchObject([{ message: expect.stringContaining(cpuLimit) }])
    await send('counts_to', [1])
    const rows = (await push.text()).trim().split('\n').slice(1)
    expect(rows.map((line) => JSON.parse(line).slice(0, 2).join()).sort()).toEqual(
      [...sizes, 1].flatMap((v) => Array.from({ length: v }, (_, i) => `${v},${i + 1}`)).sort(),
    )
    expect((await print.text()).match(/"v":\d+/g)?.sort()).toEqual(
      [...sizes, 1].map((v) => `"v":${v}`).sort(),
    )
  },
)
