/** What the shell says about results that are empty or incomplete, at default settings. */
import { join } from 'node:path'
import { connect, type Producer } from '@naru/client'
import { type RunningService, startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { naru, startNaru } from '../support/naru.ts'
import { executeSql, postJson, queryRows, setSkip, skipping } from '../support/sql-client.ts'

const poll = { timeout: 60_000, interval: 500 }
const resources = new AsyncDisposableStack()
let server: RunningService
let producer: Producer

beforeAll(async () => {
  const cluster = resources.use(await startCluster({ config: smallInternalTopics }))
  producer = resources.use(await connect(cluster.bootstrap)).producer()
  const config = {
    'bootstrap.servers': cluster.bootstrap,
    'ksql.streams.state.dir': join(cluster.directory, 'sql'),
    'ksql.query.threads': 1,
  }
  server = resources.use(await startService(sqlServer, { config }))
})
afterAll(() => resources.disposeAsync())

const json = (topic: string, partitions = 1) =>
  `WITH (KAFKA_TOPIC='${topic}', PARTITIONS=${partitions}, VALUE_FORMAT='JSON')`
const argumentsOf = (sql: string) => ['sql', '--server', server.url, '--format', 'csv', '-e', sql]
const shell = (sql: string) => naru(argumentsOf(sql), { timeoutMs: 60_000 })
const earliest = "SET 'auto.offset.reset' = 'earliest';"

/** Runs a push query until the shell has printed a notice. */
async function expectNotice(sql: string, notice: RegExp): Promise<void> {
  const { child, exited } = startNaru(argumentsOf(sql), { timeoutMs: 120_000 })
  let stderr = ''
  child.stderr.on('data', (text) => (stderr += text))
  try {
    await expect.poll(() => stderr, poll).toMatch(notice)
  } finally {
    child.kill()
    await exited
  }
}

it('existing rows are counted, and join a table that was loaded afterwards', async () => {
  const orders = Array.from({ length: 20 }, (_, id) => `(${id}, '${'ab'[id % 2]}')`)
  await executeSql(
    server,
    `CREATE STREAM orders (id INT, customer STRING) ${json('orders', 2)};
     CREATE TABLE customers (id STRING PRIMARY KEY, name STRING) ${json('customers', 2)};
     INSERT INTO orders VALUES ${orders};
     INSERT INTO customers VALUES ('a', 'Ada'), ('b', 'Bo');
     CREATE TABLE totals AS SELECT c.name, COUNT(*) AS n
       FROM orders o JOIN customers c ON o.customer = c.id GROUP BY c.name;`,
  )
  const totals = async () => (await queryRows(server, 'SELECT * FROM totals')).map(String).sort()
  await expect.poll(totals, poll).toEqual(['Ada,10', 'Bo,10'])
  expect(await shell('SELECT * FROM totals')).toMatchObject({ code: 0, stderr: '' })
  await executeSql(server, 'DROP TABLE totals;')
})

it('a join whose keys have different formats shows a key without a match', async () => {
  await executeSql(
    server,
    `CREATE STREAM visits (page INT) ${json('visits')};
     CREATE TABLE pages (id INT PRIMARY KEY, title STRING) ${json('pages')};
     INSERT INTO visits VALUES (1000);`,
  )
  // These four characters can also be read as a binary integer.
  await producer.send({ topic: 'pages', key: '1000', value: '{"title":"Home"}' })
  await expectNotice(
    `${earliest} SELECT title FROM visits JOIN pages ON page = id EMIT CHANGES`,
    /PAGES has no match for the key 1000/,
  )
})

it('a query that starts after the existing rows says so', async () => {
  await executeSql(server, `CREATE STREAM old (n INT) ${json('old')}; INSERT INTO old VALUES (1);`)
  await expectNotice('SELECT * FROM old EMIT CHANGES', /reads only new rows.*'earliest'/)
  const { stderr } = await shell(`SET 'naru.query.semantics' = 'ksqldb';
    CREATE STREAM newer AS SELECT * FROM old; DROP STREAM newer;`)
  expect(stderr).toContain('ignores the rows that OLD already has')
})

it('unreadable keys are counted, explained and logged with every offset', async () => {
  await executeSql(server, `CREATE STREAM texts (id INT KEY, n INT) ${json('texts')};`)
  await producer.sendAll(Array(500).fill({ topic: 'texts', key: 'first', value: '{"n":1}' }))
  const notice = /500 skipped rows.*texts-0 at offset 499: Expected a number of 4 bytes/
  expect(await shell(`${setSkip} SELECT * FROM texts`)).toMatchObject({
    code: 0,
    stdout: 'ID,N\n',
    stderr: expect.stringMatching(notice),
  })
  await executeSql(server, `${setSkip} CREATE STREAM copies AS SELECT * FROM texts;`)
  await expectNotice('SELECT * FROM copies EMIT CHANGES', notice)
  expect((await shell('SHOW QUERIES')).stderr).toMatch(notice)
  const metrics = await (await fetch(`${server.url}/metrics`)).text()
  expect(metrics).toMatch(/^naru_sql_query_skipped_rows\{query="CSAS_COPIES_\d+"\} 500$/m)
  const log = `SELECT message->deserializationError->errorMessage FROM ksql_processing_log
    WHERE logger LIKE '%COPIES%'`
  const countLogged = async () =>
    (await queryRows(server, log))
      .map((row) => /for the offsets (\d+)-(\d+)$/.exec(String(row)))
      .reduce((sum, range) => sum + (range ? Number(range[2]) - Number(range[1]) + 1 : 1), 0)
  await expect.poll(countLogged, poll).toBe(500)
  await executeSql(server, 'DROP STREAM copies;')
})

it('a client gets no notices unless it asks for them', async () => {
  await executeSql(
    server,
    `CREATE STREAM zero (n INT) ${json('zero')}; INSERT INTO zero VALUES (0);`,
  )
  const sql = 'SELECT 1 / n FROM zero'
  expect(await queryRows(server, sql, skipping)).toEqual([[null]])
  const response = await postJson(server, '/query-stream?notices=true', {
    sql,
    properties: skipping,
  })
  expect(JSON.parse((await response.text()).trim().split('\n').at(-1)!)).toMatchObject({
    notice: { subject: 'failedExpressions' },
  })
})

it('a record of a table without a key can be skipped', async () => {
  const columns = `(id STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='keyless', VALUE_FORMAT='JSON')`
  await executeSql(
    server,
    `CREATE STREAM keyless (n INT) ${json('keyless')}; INSERT INTO keyless VALUES (1);
     ${setSkip} CREATE TABLE declared ${columns}; CREATE SOURCE TABLE kept ${columns};`,
  )
  const notice = /1 skipped row.*keyless-0 at offset 0: The record has no key/
  await expectNotice(`${earliest} ${setSkip} SELECT * FROM declared EMIT CHANGES`, notice)
  await expect.poll(async () => (await shell('SELECT * FROM kept')).stderr, poll).toMatch(notice)
})

it('a window that is still open says what it waits for', async () => {
  await executeSql(
    server,
    `CREATE STREAM clicks (page STRING) ${json('clicks')}; INSERT INTO clicks VALUES ('a');`,
  )
  const select = `SELECT page, COUNT(*) AS n FROM clicks WINDOW TUMBLING (SIZE 1 MINUTE)
    GROUP BY page EMIT FINAL`
  const notice = /watermark.* CLICKS partition 0: no newer rows.*naru.query.idle.watermark.lag.ms/
  await expectNotice(`${earliest} ${select}`, notice)
  await executeSql(server, `CREATE TABLE minutes AS ${select};`)
  await expect.poll(async () => (await shell('SELECT * FROM minutes')).stderr, poll).toMatch(notice)
})
