/** What happens to records that fail and to late rows, at default settings. */
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { type RunningService, startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { naru } from '../support/naru.ts'
import { executeSql, fromEarliest, postJson, queryRows } from '../support/sql-client.ts'

const poll = { timeout: 50_000, interval: 150 }
const resources = new AsyncDisposableStack()
let client: Client
let config: Record<string, string | number>
let server: RunningService

beforeAll(async () => {
  const cluster = resources.use(await startCluster({ config: smallInternalTopics }))
  client = resources.use(await connect(cluster.bootstrap))
  config = {
    'bootstrap.servers': cluster.bootstrap,
    'ksql.streams.state.dir': join(cluster.directory, 'sql'),
    'ksql.query.threads': 1,
  }
  server = await startService(sqlServer, { config })
  resources.defer(() => server[Symbol.asyncDispose]())
})
afterAll(() => resources.disposeAsync())

const json = (topic: string) => `WITH (KAFKA_TOPIC='${topic}', PARTITIONS=1, VALUE_FORMAT='JSON')`
const shell = (sql: string) => naru(['sql', '--server', server.url, '-e', sql])
const expectRows = (sql: string, rows: unknown[][]) =>
  expect.poll(async () => (await queryRows(server, sql)).sort(), poll).toEqual(rows)

async function send(topic: string, ...values: (object | string)[]): Promise<void> {
  await using producer = client.producer()
  const textOf = (value: object | string) =>
    typeof value === 'string' ? value : JSON.stringify(value)
  await producer.sendAll(values.map((value) => ({ topic, key: 'k', value: textOf(value) })))
}

async function create(script: string): Promise<string> {
  return (await executeSql(server, script)).at(-1).commandStatus.queryId
}

async function summaryOf(queryId: string) {
  const [{ queries }] = await executeSql(server, 'SHOW QUERIES;')
  return queries.find(({ id }: { id: string }) => id === queryId)
}

/** Waits for a stop, and returns the statements of its error. */
async function statementsAt(queryId: string, reason: RegExp) {
  await expect.poll(async () => (await summaryOf(queryId)).error ?? '', poll).toMatch(reason)
  const [, skip, deadLetter] = (await summaryOf(queryId)).error.split('\n')
  return { skip, deadLetter } as { skip: string; deadLetter: string }
}

it('a query stops at each record that fails, and continues with its state', async () => {
  const id = await create(`CREATE STREAM sales (g STRING, n INT) ${json('sales')};
    CREATE TABLE totals AS SELECT g, SUM(n) AS total FROM sales GROUP BY g;`)
  await send('sales', { g: 'a', n: 1 }, { g: 'a', n: 2.5 }, { g: 'a', n: 2 }, '{', { g: 'a', n: 4 })
  const { skip } = await statementsAt(id, /sales-0 at offset 1/)
  await expect(queryRows(server, 'SELECT * FROM totals')).rejects.toThrow(`${id} has failed`)
  expect((await shell('SHOW QUERIES')).stderr).toContain(skip)

  await executeSql(server, skip)
  await statementsAt(id, /sales-0 at offset 3/)
  await server[Symbol.asyncDispose]()
  server = await startService(sqlServer, { config })
  const { deadLetter } = await statementsAt(id, /sales-0 at offset 3/)

  await executeSql(server, deadLetter)
  await expectRows('SELECT * FROM totals', [['a', 7]])
  const letters = client.consume(`dlq.${id}`, { from: 'earliest', untilEnd: true })
  expect(await Array.fromAsync(letters, ({ value }) => `${value}`)).toEqual(['{'])
})

it('a source table passes a record, and an insertion a gap and a recreated topic', async () => {
  await executeSql(
    server,
    `CREATE STREAM a (n INT) ${json('a')}; CREATE STREAM b (n INT) ${json('b')};`,
  )
  await send('a', '{', { n: 1 })
  const table = await create(`CREATE SOURCE TABLE kept (k STRING PRIMARY KEY, n INT) ${json('a')};`)
  const id = await create('INSERT INTO b SELECT * FROM a;')
  for (const each of [table, id])
    await executeSql(server, (await statementsAt(each, /a-0 at offset 0/)).skip)
  await expectRows('SELECT n FROM kept', [[1]])
  await expectRows('SELECT n FROM b', [[1]])
  await executeSql(server, 'DROP TABLE kept;')

  await send('a', '{', { n: 2 }, { n: 3 })
  await statementsAt(id, /a-0 at offset 2/)
  await client.admin.deleteRecords('a', new Map([[0, 4n]]))
  await executeSql(server, `RESUME ${id};`)
  await executeSql(server, (await statementsAt(id, /a-0@2\.\.4/)).skip)
  await expectRows('SELECT n FROM b', [[1], [3]])

  await client.admin.deleteTopic('a')
  await client.admin.createTopic('a', { partitions: 1 })
  await send('a', '{', { n: 4 })
  await executeSql(server, (await statementsAt(id, /a@recreated/)).skip)
  // The first skip had the same offset.
  await executeSql(server, (await statementsAt(id, /a-0@0'/)).skip)
  await expectRows('SELECT n FROM b', [[1], [3], [4]])
})

it('late rows are kept, and a final result that fails is passed', async () => {
  const id = await create(`
    CREATE STREAM ticks (g STRING, n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts) ${json('ticks')};
    CREATE STREAM ratios AS SELECT g, 6 / SUM(n) AS x
      FROM TABLE(TUMBLE(TABLE ticks, DESCRIPTOR(ts), INTERVAL '1' SECOND))
      GROUP BY g, window_start, window_end;`)
  const ts = Date.now() - 60_000
  await send('ticks', { g: 'a', n: 0, ts }, { g: 'b', n: 2, ts }, { g: 'c', n: 1, ts: ts + 9000 })
  await executeSql(server, (await statementsAt(id, /ticks-0 at .*Division by zero/)).skip)
  await expectRows('SELECT * FROM ratios', [['b', 3]])

  await send('ticks', { g: 'b', n: 5, ts })
  const topic = `_naru-sql.default_.late.${id}`
  await expect
    .poll(async () => JSON.stringify((await summaryOf(id)).notices), poll)
    .toContain(`kept in the topic ${topic}`)
  const offsets = () =>
    Array.fromAsync(client.consume(topic, { from: 'earliest', untilEnd: true }), ({ headers }) =>
      String(headers.find(({ key }) => key === '__streams.late.offset')?.value),
    )
  await expect.poll(offsets, poll).toEqual(['3'])
  await executeSql(server, 'DROP STREAM ratios;')
  await expect.poll(() => client.admin.findTopic(topic), poll).toBeUndefined()
})

it('a response that has begun ends with the error', async () => {
  await executeSql(server, `CREATE STREAM long (n INT) ${json('long')};`)
  await send('long', ...Array(4000).fill({ n: 1_000_000 }), '{')
  const sql = 'SELECT n FROM long;'
  const error = {
    error_code: 40001,
    message: expect.stringMatching(/long-0 at offset 4000.*\nHint: .*'skip'/),
  }
  expect((await queryRows(server, sql)).at(-1)).toMatchObject(error)
  const headers = { 'content-type': 'application/json', accept: 'application/json' }
  const body = JSON.stringify({ sql })
  const array = await fetch(`${server.url}/query-stream`, { method: 'POST', headers, body })
  expect(JSON.parse(await array.text()).at(-1)).toMatchObject(error)
  const v1 = await postJson(server, '/query', { ksql: sql })
  expect(JSON.parse(await v1.text()).at(-1)).toMatchObject({ errorMessage: error })
  const counting = 'SELECT n, COUNT(*) FROM long GROUP BY n EMIT CHANGES'
  expect((await queryRows(server, counting, fromEarliest)).at(-1)).toMatchObject(error)
  expect(await shell(sql)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('offset 4000'),
  })
  expect(await queryRows(server, 'SELECT n FROM long LIMIT 4000')).toHaveLength(4000)
})
