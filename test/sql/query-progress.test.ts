/** What two servers show of the event time of their queries. */
import { join } from 'node:path'
import { type Logger, silentLogger } from '@naru/base'
import { type Client, connect, type Producer } from '@naru/client'
import { type RunningService, startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { executeSql, fromEarliest, queryRows, setSkip } from '../support/sql-client.ts'

const poll = { timeout: 60_000, interval: 500 }
const resources = new AsyncDisposableStack()
const start = Math.floor(Date.now() / 60_000) * 60_000 - 3_600_000
/** The default partitioner puts these into partitions 0 and 1. */
const keys = ['a', 'd']
const servers: RunningService[] = []
const loggedSilences: unknown[] = []
let server: RunningService
let client: Client
let producer: Producer

beforeAll(async () => {
  const cluster = resources.use(await startCluster({ config: smallInternalTopics }))
  client = resources.use(await connect(cluster.bootstrap))
  producer = client.producer()
  const logger: Logger = {
    ...silentLogger,
    child: () => logger,
    warn(event, fields) {
      if (event === 'streams-silent-source') loggedSilences.push(fields)
    },
  }
  for (const name of ['first', 'second']) {
    const config = {
      'bootstrap.servers': cluster.bootstrap,
      'ksql.streams.state.dir': join(cluster.directory, name),
      'ksql.query.threads': 1,
    }
    server = resources.use(await startService(sqlServer, { config, logger }))
    servers.push(server)
  }
})
afterAll(() => resources.disposeAsync())

const stream = (name: string) =>
  `CREATE STREAM ${name} (k STRING KEY, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '5' SECOND)
     WITH (KAFKA_TOPIC='${name}', PARTITIONS=2, VALUE_FORMAT='JSON');`

async function send(topic: string, partition: number, second: number | 'malformed') {
  const value = second === 'malformed' ? '{' : JSON.stringify({ ts: start + 1000 * second })
  expect(await producer.send({ topic, key: keys[partition]!, value })).toMatchObject({ partition })
}

/** The query that writes `sink`, as each server describes it. */
function descriptionsOf(sink: string) {
  return Array.fromAsync(servers, async (each) => {
    const [{ queryDescriptions }] = await executeSql(each, 'SHOW QUERIES EXTENDED;')
    return queryDescriptions.find(({ sinks }: { sinks: string[] }) => sinks.includes(sink))
  })
}

const expectOnBoth = (sink: string, expected: object) =>
  expect.poll(() => descriptionsOf(sink), poll).toMatchObject([expected, expected])

/** The value of a series on each server that has it. */
async function valuesOf(name: string, labels: string): Promise<number[]> {
  const pages = await Array.fromAsync(servers, async ({ url }) =>
    (await fetch(`${url}/metrics`)).text(),
  )
  const prefix = `naru_sql_query_${name}{${labels}} `
  const lines = pages.flatMap((page) => page.split('\n')).filter((line) => line.startsWith(prefix))
  return lines.map((line) => Number(line.slice(prefix.length)))
}

it('a busy partition on one server closes the windows of a silent one on another', async () => {
  await executeSql(
    server,
    `${stream('clicks')} ${setSkip} CREATE TABLE counts AS SELECT k, COUNT(*) AS n
       FROM clicks WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY k EMIT FINAL;`,
    fromEarliest,
  )
  // Each server reads one partition before the first row, so neither sees the other's rows.
  const inputs = [expect.objectContaining({ topic: 'clicks' })]
  const tasksMetadata = expect.arrayContaining([expect.objectContaining({ inputs })])
  const divided = { tasksMetadata, missingTasks: 0 }
  await expectOnBoth('COUNTS', {
    ...divided,
    watermark: null,
    heldBackBy: { reason: 'no rows yet' },
  })
  await send('clicks', 1, 10)
  await send('clicks', 0, 70)
  await expect
    .poll(() => queryRows(server, 'SELECT k, n FROM counts'), poll)
    .toEqual([[keys[1], 1]])

  for (const partition of [0, 1]) await send('clicks', partition, 20)
  await send('clicks', 1, 'malformed')
  await expectOnBoth('COUNTS', {
    ...divided,
    watermark: start + 65_000,
    heldBackBy: { source: 'CLICKS', partition: 0, reason: 'no newer rows' },
    lateRecords: 2,
    skippedRecords: 1,
    notices: expect.arrayContaining([
      expect.objectContaining({ message: expect.stringMatching(/1 skipped row.*clicks-1/) }),
    ]),
  })
  const [{ id }] = await descriptionsOf('COUNTS')
  const query = `query="${id}"`
  const sumOf = async (name: string, labels = query) =>
    (await valuesOf(name, labels)).reduce((sum, value) => sum + value, 0)
  const watermarks = () => valuesOf('watermark_seconds', query)
  await expect.poll(watermarks, poll).toEqual(servers.map(() => start / 1000 + 65))
  await expect
    .poll(() => sumOf('held_back', `${query},source="CLICKS",cause="silence"`), poll)
    .toBe(2)
  await expect.poll(() => sumOf('late_rows'), poll).toBe(2)
  await expect.poll(() => sumOf('skipped_rows'), poll).toBe(1)
  await executeSql(server, 'DROP TABLE counts;')
  await expect.poll(watermarks, poll).toEqual([])
})

it('a silent stream that holds back a join or a union is named once', {
  timeout: 240_000,
}, async () => {
  const outerJoin = (name: string, left: string) =>
    `CREATE STREAM ${name} AS SELECT l.k, p.ts FROM ${left} l
       LEFT JOIN payments p WITHIN 5 SECONDS ON l.k = p.k;`
  await executeSql(server, ['orders', 'payments', 'refunds'].map(stream).join(''))
  await send('payments', 1, 0)
  await send('refunds', 0, 100)
  await executeSql(
    server,
    `${outerJoin('quiet', 'refunds')} ${outerJoin('paid', 'orders')}
     CREATE STREAM copied AS SELECT * FROM payments;
     CREATE STREAM united AS
       WITH events AS (SELECT k, ts FROM orders UNION ALL SELECT k, ts FROM copied)
       SELECT window_start, COUNT(*) AS n
       FROM TUMBLE(TABLE events, DESCRIPTOR(ts), INTERVAL '1' MINUTE)
       GROUP BY window_start, window_end;`,
    fromEarliest,
  )
  let second = 100
  const orderAndCount = async () => {
    await send('orders', 0, second++)
    return loggedSilences.length
  }
  await expect.poll(orderAndCount, { timeout: 150_000, interval: 1000 }).toBeGreaterThan(1)
  const watermark = start - 5000
  await expectOnBoth('PAID', { watermark, heldBackBy: { source: 'PAYMENTS', cause: 'silence' } })
  await expectOnBoth('UNITED', { watermark, heldBackBy: { source: 'COPIED', cause: 'upstream' } })
  const log = 'SELECT logger, message->recordProcessingError->errorMessage FROM ksql_processing_log'
  await expect
    .poll(
      async () =>
        (await queryRows(server, log))
          .map(String)
          .filter((row) => !row.includes('COUNTS'))
          .sort(),
      poll,
    )
    .toEqual([
      expect.stringMatching(/PAID.*,PAYMENTS has .* naru.query.idle.watermark.lag.ms/),
      expect.stringMatching(/UNITED.*,COPIED has /),
    ])
  const reason = expect.stringContaining('idleWatermarkLagMs')
  expect(loggedSilences).toMatchObject([
    { time: start, reason },
    { time: start, reason },
  ])
})
