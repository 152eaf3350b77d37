import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { connectWorker } from '@naru/connect'
import { schemaRegistry } from '@naru/registry'
import { type RunningService, startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import { type Cluster, startCluster } from '@naru/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { runConsoleExamples, runCurlExamples } from '../support/guide-examples.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { isExtended } from '../support/run-length.ts'
import { callJson } from '../support/service-process.ts'
import { root } from '../support/sources.ts'
import {
  executeSql,
  fromEarliest,
  fromLatest,
  openQuery,
  postJson,
  queryRows,
  setSkip,
  skipping,
} from '../support/sql-client.ts'

const guide = 'docs/guides/SQL.md'
const reference = 'docs/reference/services/sql.md'
const poll = { timeout: 50_000, interval: 150 }
const resources = new AsyncDisposableStack()
let cluster: Cluster
let client: Client
let registry: RunningService
let server: RunningService
let serverCount = 0

function startServer(serviceId: string, config = {}) {
  return startService(sqlServer, {
    config: {
      'bootstrap.servers': cluster.bootstrap,
      'ksql.service.id': serviceId,
      'ksql.schema.registry.url': registry.url,
      'ksql.streams.state.dir': join(cluster.directory, `sql-${++serverCount}`),
      // Each thread loads the engine. Only the shared server has the default number.
      ...(serviceId !== 'default_' && { 'ksql.query.threads': 1 }),
      ...config,
    },
  })
}

const stream = (name: string, format = 'JSON') =>
  `CREATE STREAM ${name} (k STRING KEY, v INT) WITH (KAFKA_TOPIC='${name}', PARTITIONS=2, VALUE_FORMAT='${format}');`
const insert = (name: string, ...rows: [string, number][]) =>
  rows.map(([k, v]) => `INSERT INTO ${name} VALUES ('${k}', ${v});`).join('\n')
const sortedRows = async (sql: string, target = server) => (await queryRows(target, sql)).sort()
const topicsLike = async (pattern: RegExp) =>
  (await client.admin.listTopics()).map(({ name }) => name).filter((name) => pattern.test(name))
const groupsLike = async (pattern: RegExp) =>
  (await client.admin.groups.list()).map(({ groupId }) => groupId).filter((id) => pattern.test(id))

beforeAll(async () => {
  cluster = resources.use(await startCluster({ config: smallInternalTopics }))
  client = resources.use(await connect(cluster.bootstrap))
  registry = resources.use(
    await startService(schemaRegistry, { config: { 'bootstrap.servers': cluster.bootstrap } }),
  )
  const extensions = join(cluster.directory, 'extensions')
  mkdirSync(extensions)
  const [, module = ''] =
    /^```js\n(.*?)^```/ms.exec(readFileSync(join(root, reference), 'utf8')) ?? []
  writeFileSync(join(extensions, 'functions.mjs'), module)
  server = resources.use(await startServer('default_', { 'ksql.extension.dir': extensions }))
})
afterAll(() => resources.disposeAsync())

// Runs first, because the guide shows the id of a server's first query.
it('the guide has commands that print what it shows', { timeout: 180_000 }, async () => {
  await runConsoleExamples(guide, {
    PATH: process.env['PATH'],
    NARU_SQL_URL: server.url,
    INIT_CWD: cluster.directory,
  })
  await runCurlExamples(reference, { 'http://localhost:8088': server.url })
  await executeSql(
    server,
    'CREATE TABLE udf AS SELECT customer, LONGEST(SHOUT(item)) AS item FROM purchases GROUP BY customer;',
    fromEarliest,
  )
  await expect
    .poll(() => sortedRows('SELECT * FROM udf'), poll)
    .toEqual([
      ['ada', 'CAKE!'],
      ['bob', 'TEA!'],
    ])
  await executeSql(server, 'DROP TABLE udf;')

  const scripts = readFileSync(join(root, guide), 'utf8').match(/(?<=^```sql\n)CREATE[^`]*/gm)!
  await executeSql(server, scripts.join(''))
  for (const source of [
    'STREAM hourly_revenue',
    'STREAM converted',
    'STREAM payments',
    'TABLE rates',
  ]) {
    await executeSql(server, `DROP ${source} DELETE TOPIC;`)
  }
})

it('a rejected write is skipped, is a dead letter or stops its query, as the policy says', async () => {
  await client.admin.createTopic('dead_letters')
  const copy = (name: string, policy: string) => `SET 'naru.query.failure.policy' = '${policy}';
    CREATE OR REPLACE STREAM ${name} AS SELECT * FROM clocks;`
  const now = Date.now()
  await executeSql(
    server,
    `CREATE STREAM clocks (ts BIGINT)
       WITH (KAFKA_TOPIC='clocks', PARTITIONS=1, VALUE_FORMAT='JSON', TIMESTAMP='ts');
     ${[now, now * 1000, now + 1].map((ts) => `INSERT INTO clocks VALUES (${ts});`).join('')}
     SET 'naru.query.dead.letter.topic' = 'dead_letters';
     SET 'producer.compression.type' = 'gzip';
     ${copy('lettered', 'dead-letter')}
     SET 'naru.query.max.future.ms' = '-1';
     ${copy('stopped', 'stop')}`,
    fromEarliest,
  )
  const expectGoodRows = (name: string) =>
    expect.poll(() => sortedRows(`SELECT * FROM ${name}`), poll).toEqual([[now], [now + 1]])
  await expectGoodRows('lettered')
  const letters = client.consume('dead_letters', { from: 'earliest', untilEnd: true })
  expect(await Array.fromAsync(letters, ({ value }) => `${value}`)).toEqual([`{"TS":${now}000}`])
  await expect
    .poll(async () => JSON.stringify(await executeSql(server, 'SHOW QUERIES;')), poll)
    .toMatch(/Failed to write the result of clocks-0 at offset 1: A timestamp for STOPPED/)
  expect(await sortedRows('SELECT * FROM stopped')).toEqual([[now]])
  const lettering = { 'naru.query.failure.policy': 'dead-letter' }
  const dividing = queryRows(server, 'SELECT 1 / (ts - ts) FROM clocks', lettering)
  // The error is the response, or its last line if the header was already sent.
  expect(await dividing.catch((error) => [error])).toMatchObject([
    { error_code: 40001, message: expect.stringContaining('clocks-0 at offset 0') },
  ])
  await executeSql(server, copy('stopped', 'skip'))
  await expectGoodRows('stopped')
  await executeSql(server, 'DROP STREAM lettered; DROP STREAM stopped; DROP STREAM clocks;')
})

it('a persistent stream can have several sources', async () => {
  await executeSql(
    server,
    `${stream('lhs')} ${stream('rhs')} ${insert('lhs', ['a', 1])} ${insert('rhs', ['a', 2])}
     CREATE STREAM paired AS SELECT l.k, l.v + r.v AS v
       FROM lhs l JOIN rhs r WITHIN 1 HOUR ON l.k = r.k;`,
    fromEarliest,
  )
  await expect.poll(() => sortedRows('SELECT v FROM paired'), poll).toEqual([[3]])
  await executeSql(server, 'DROP STREAM paired;')
})

it('running queries learn of a wider column, another writer and a join of their table', async () => {
  const time = Math.floor(Date.now() / 1000 - 7200) * 1000
  await using producer = client.producer()
  const send = (topic: string, ...rows: [offsetMs: number, v: number][]) =>
    producer.sendAll(
      rows.map(([offsetMs, v]) => ({
        topic,
        key: 'k',
        value: JSON.stringify({ v }),
        timestamp: BigInt(time + offsetMs),
      })),
    )
  const execute = (sql: string) => executeSql(server, sql, fromEarliest)
  const expectRows = (sql: string, rows: unknown[][]) =>
    expect.poll(() => sortedRows(sql), poll).toEqual(rows)
  await execute(`${stream('fast')} ${stream('slow')} ${stream('merged')} ${stream('asked')}
    CREATE TABLE sums AS SELECT k, SUM(v) AS total FROM fast GROUP BY k;
    INSERT INTO merged WITH (QUERY_ID = 'fast') SELECT * FROM fast;
    CREATE TABLE seconds AS SELECT k, COUNT(*) AS n FROM merged
      WINDOW TUMBLING (SIZE 1 SECOND, RETENTION 1 DAY, GRACE PERIOD 0 SECONDS) GROUP BY k;
    INSERT INTO merged WITH (QUERY_ID = 'slow') SELECT * FROM slow; PAUSE slow;`)
  await send('fast', [0, 1])
  await expectRows('SELECT total FROM sums', [[1]])
  await execute(`ALTER STREAM merged ALTER v TYPE DOUBLE; ALTER STREAM fast ALTER v TYPE DOUBLE;
    CREATE STREAM enriched AS SELECT asked.k, total FROM asked JOIN sums ON asked.k = sums.k;`)
  await send('asked', [1, 0])
  await expectRows('SELECT total FROM enriched', [[1]])
  await send('slow', [0, 1], [4000, 1])
  await send('fast', [2000, 0.5], [4000, 0.25])
  const pushed = queryRows(
    server,
    `SELECT COUNT(*) FROM merged WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY k EMIT FINAL LIMIT 1`,
    fromEarliest,
  )
  await send('asked', [3000, 0])
  await expectRows('SELECT total FROM enriched', [[1], [1.5]])
  await expectRows(`SELECT n FROM seconds WHERE WINDOWSTART = ${time}`, [[1]])
  await execute('RESUME slow;')
  await expectRows('SELECT n FROM seconds', [[1], [2], [2]])
  expect(await pushed).toEqual([[2]])
  await execute(`TERMINATE slow; TERMINATE fast;
    DROP STREAM enriched; DROP TABLE sums DELETE TOPIC; DROP TABLE seconds;`)
})

it('a chain of queries counts an ordered backlog exactly, and waits for a paused query', async () => {
  const size = isExtended ? 4000 : 1200
  const source = (name: string) => stream(name).replace('PARTITIONS=2', 'PARTITIONS=4')
  await executeSql(server, `${source('early')} ${source('held')}`)
  const start = Math.floor(Date.now() / 1000 - 7200) * 1000
  await using producer = client.producer()
  const load = (topic: string) =>
    producer.sendAll(
      Array.from({ length: size }, (_, index) => ({
        topic,
        partition: index % 4,
        key: `k${index}`,
        value: JSON.stringify({ v: index % 7 }),
        timestamp: BigInt(start + index * 10),
      })),
    )
  const [created] = await executeSql(
    server,
    'CREATE STREAM held_by_v AS SELECT * FROM held PARTITION BY v;',
    fromEarliest,
  )
  const [queryId] = /CSAS_HELD_BY_V_\d+/.exec(JSON.stringify(created)) ?? []
  await executeSql(server, `PAUSE ${queryId};`)
  await Promise.all([load('early'), load('held')])
  await executeSql(
    server,
    `CREATE STREAM early_copy AS SELECT * FROM early;
     CREATE TABLE per_second AS SELECT v, COUNT(*) AS n
       FROM (SELECT v, k FROM early_copy UNION ALL SELECT v, k FROM held_by_v)
       WINDOW TUMBLING (SIZE 1 SECOND, RETENTION 1 DAY, GRACE PERIOD 0 SECONDS) GROUP BY v;`,
    fromEarliest,
  )
  const total = async (sql: string) =>
    (await queryRows(server, sql)).reduce((sum, [n]) => sum + Number(n), 0)
  // A query that starts later, and waits for idle partitions too, shows that a timeout has passed.
  await executeSql(
    server,
    `CREATE TABLE witness AS SELECT v % 2 AS parity, COUNT(*) AS n FROM early_copy
       WINDOW TUMBLING (SIZE 1 SECOND, RETENTION 1 DAY, GRACE PERIOD 0 SECONDS) GROUP BY v % 2;`,
    fromEarliest,
  )
  await expect.poll(() => total('SELECT n FROM witness'), poll).toBe(size)
  await executeSql(server, `RESUME ${queryId};`)
  await expect.poll(() => total('SELECT n FROM per_second'), poll).toBe(2 * size)
  const dropped = ['TABLE witness', 'TABLE per_second', 'STREAM early_copy', 'STREAM held_by_v']
  await executeSql(server, dropped.map((name) => `DROP ${name};`).join(''))
})

describe('statements', () => {
  it('stop at the first error, which has a position and a suggestion', async () => {
    const script = `${stream('typo')}\nCREATE STREAM typo2 AS SELECT k, UCASSE(k) FROM typo;\n${stream('typo3')}`
    await expect(executeSql(server, script)).rejects.toMatchObject({
      error_code: 40001,
      message: expect.stringMatching(/^line 2:34: .*\n.*\n +\^+\nHint: Did you mean UCASE\?$/),
      entities: [{ commandId: 'stream/`TYPO`/create' }],
    })
    expect(await topicsLike(/^typo/i)).toEqual(['typo'])
    expect(await callJson(server, 'GET /status/stream/TYPO/create')).toMatchObject({
      status: 'SUCCESS',
    })
  })

  it('leave no topic behind if the registry rejects the schema', async () => {
    await callJson(registry, 'PUT /mode/REJECTED-value', { mode: 'READONLY' })
    const script = `${stream('plain')} CREATE STREAM rejected WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM plain;`
    await expect(executeSql(server, script)).rejects.toMatchObject({ error_code: 40001 })
    expect([await topicsLike(/REJECTED/), await groupsLike(/REJECTED/)]).toEqual([[], []])
    expect(JSON.stringify(await executeSql(server, 'SHOW STREAMS; SHOW QUERIES;'))).not.toContain(
      'REJECTED',
    )
  })

  it('cannot write or delete internal topics', async () => {
    await executeSql(
      server,
      "CREATE STREAM commands (k STRING KEY, v STRING) WITH (KAFKA_TOPIC='_naru-sql.default_.commands', FORMAT='KAFKA');",
    )
    for (const statement of [
      "INSERT INTO commands VALUES ('a', 'b');",
      "CREATE STREAM mirror WITH (KAFKA_TOPIC='_schemas') AS SELECT * FROM commands;",
      'DROP STREAM commands DELETE TOPIC;',
    ]) {
      await expect(executeSql(server, statement)).rejects.toMatchObject({ reason: 'READ_ONLY' })
    }
    await executeSql(server, 'DROP STREAM commands;')
  })

  it('drop nothing if the topic to delete is protected', async () => {
    await executeSql(server, stream('guarded'))
    await client.admin.alterTopicConfigs('guarded', { 'naru.protected': 'true' })
    const drop = executeSql(server, 'DROP STREAM guarded DELETE TOPIC;')
    await expect(drop).rejects.toThrow('Topic guarded is protected')
    await executeSql(server, 'DROP STREAM guarded;')
  })

  it('report a deleted topic', async () => {
    await executeSql(server, stream('gone'))
    await client.admin.deleteTopic('gone')
    const describeGone = () => executeSql(server, 'DESCRIBE gone;')
    await expect.poll(describeGone, poll).toMatchObject([{ sourceDescription: { partitions: 0 } }])
    await Promise.all(
      [executeSql(server, insert('gone', ['a', 1])), queryRows(server, 'SELECT * FROM gone')].map(
        (result) => expect(result).rejects.toMatchObject({ reason: 'UNKNOWN_TOPIC' }),
      ),
    )
  })

  it('reject a ROWTIME that is out of range', async () => {
    const script = `${stream('late')} INSERT INTO late (ROWTIME, v) VALUES (9223372036854775807, 1);`
    await expect(executeSql(server, script)).rejects.toMatchObject({ reason: 'INVALID_VALUE' })
  })

  it('stop when the response is too large', async () => {
    const reason = await executeSql(server, 'SHOW FUNCTIONS;'.repeat(5000)).then(
      () => undefined,
      (error) => error.reason,
    )
    expect(reason).toBe('LIMIT_EXCEEDED')
  })

  it('take a deeply nested variable of a query as a string', async () => {
    await executeSql(server, `${stream('deep')} ${insert('deep', ['a', 1])}`)
    const nested = `${'{"a":'.repeat(20_000)}1${'}'.repeat(20_000)}`
    const response = await fetch(`${server.url}/query-stream`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: `{"sql":"SELECT v + \${n} FROM deep","sessionVariables":{"n":2,"x":${nested}}}`,
    })
    expect((await response.text()).trim().split('\n').at(-1)).toBe('[3]')
    await executeSql(server, 'DROP STREAM deep DELETE TOPIC;')
  })

  it('reject an unknown property', async () => {
    await expect(executeSql(server, "SET 'auto.ofset.reset'='earliest';")).rejects.toThrow(
      'Did you mean auto.offset.reset?',
    )
    await expect(executeSql(server, '', { 'ksql.extension.dir': '/tmp' })).rejects.toThrow(
      'not a property',
    )
  })

  it('list and describe what exists', async () => {
    const statements = [
      'SHOW STREAMS EXTENDED',
      'SHOW TABLES',
      'SHOW TOPICS EXTENDED',
      'SHOW QUERIES EXTENDED',
      'SHOW FUNCTIONS',
      'SHOW PROPERTIES',
      'SHOW TYPES',
      'DESCRIBE FUNCTION topk',
      'DESCRIBE listed',
      'EXPLAIN SELECT * FROM listed',
      'ASSERT TOPIC listed WITH (PARTITIONS=2)',
    ]
    const [, ...entities] = await executeSql(server, stream('listed') + statements.join(';'))
    expect(entities).toHaveLength(statements.length)
    expect(entities[2].topics).toContainEqual(
      expect.objectContaining({ name: 'listed', consumerCount: 0 }),
    )
    expect(entities[8].sourceDescription).toMatchObject({
      partitions: 2,
      fields: [{ name: 'K', type: 'KEY' }, { name: 'V' }],
    })
    expect(await callJson(server, 'GET /healthcheck')).toMatchObject({ isHealthy: true })
  })

  it('manage connectors', async () => {
    const path = join(cluster.directory, 'lines.txt')
    writeFileSync(path, 'first\n')
    await using worker = await startService(connectWorker, {
      config: { 'bootstrap.servers': cluster.bootstrap, 'file.allowed.paths': [cluster.directory] },
    })
    await using linked = await startServer('connectors', { 'ksql.connect.url': worker.url })
    const create = `CREATE SOURCE CONNECTOR IF NOT EXISTS lines WITH ('connector.class'='FileStreamSource', 'file'='${path}', 'topic'='lines');`
    expect(await executeSql(linked, create + create)).toMatchObject([
      { '@type': 'connector_info' },
      { '@type': 'warning_entity' },
    ])
    await expect
      .poll(() => executeSql(linked, 'SHOW CONNECTORS; DESCRIBE CONNECTOR lines;'), poll)
      .toMatchObject([
        { connectors: [{ name: 'LINES', state: 'RUNNING (1/1 tasks RUNNING)' }] },
        { topics: ['lines'] },
      ])
    await executeSql(linked, 'DROP CONNECTOR lines;')
    await expect(executeSql(linked, 'DROP CONNECTOR lines;')).rejects.toMatchObject({
      error_code: 40001,
    })
  })
})

describe('persistent queries', () => {
  it('with latest, start at the end as of their statement, and can be paused and replaced', async () => {
    const sums = (where: string) =>
      `CREATE OR REPLACE TABLE sums AS SELECT k, SUM(v) AS total FROM numbers WHERE ${where} GROUP BY k;`
    const [, { commandStatus }] = await executeSql(
      server,
      stream('numbers', 'AVRO') +
        insert('numbers', ['a', 100]) +
        sums('v > 0') +
        insert('numbers', ['a', 1]),
      fromLatest,
    )
    const total = () => queryRows(server, "SELECT total FROM sums WHERE k = 'a'")
    await expect.poll(total, poll).toEqual([[1]])

    await executeSql(
      server,
      `PAUSE ${commandStatus.queryId}; ${insert('numbers', ['a', 2], ['a', 30])}`,
    )
    const lag = async () => {
      const [{ queryDescription }] = await executeSql(server, `EXPLAIN ${commandStatus.queryId};`)
      return queryDescription.tasksMetadata.reduce(
        (sum: number, task: { lag: number }) => sum + task.lag,
        0,
      )
    }
    await expect.poll(lag, poll).toBe(2)
    expect(await total()).toEqual([[1]])

    await executeSql(server, `${sums('v > 10')} RESUME ALL;`)
    await expect.poll(total, poll).toEqual([[31]])

    await executeSql(server, 'DROP TABLE sums DELETE TOPIC;')
    expect([await topicsLike(/SUMS/), await groupsLike(/SUMS/)]).toEqual([[], []])
    expect(await callJson(registry, 'GET /subjects')).not.toContain('SUMS-value')
  })

  it('start at a time, or where the query that they replace was paused', async () => {
    const [, { commandStatus }] = await executeSql(
      server,
      `${stream('marks')}
       INSERT INTO marks (ROWTIME, k, v) VALUES (${Date.now() - 60_000}, 'a', 100);
       ${insert('marks', ['a', 10])}
       CREATE TABLE best WITH (START_FROM=${Date.now() - 30_000})
         AS SELECT k, SUM(v) AS v FROM marks GROUP BY k;`,
    )
    const best = () => queryRows(server, "SELECT v FROM best WHERE k = 'a'")
    await expect.poll(best, poll).toEqual([[10]])
    const { queryId } = commandStatus
    await executeSql(server, `PAUSE ${queryId};`)
    const [{ warnings }] = await executeSql(
      server,
      `${insert('marks', ['a', 3], ['a', 2])}
       CREATE OR REPLACE TABLE best WITH (START_FROM='${queryId}')
         AS SELECT k, MAX(CAST(v AS BIGINT)) AS v FROM marks GROUP BY k;`,
    )
    expect(JSON.stringify(warnings)).toMatch(/already has rows.*without state/)
    await expect.poll(best, poll).toEqual([[3]])
    expect(await groupsLike(/BEST/)).toHaveLength(1)
    await executeSql(server, 'DROP TABLE best DELETE TOPIC;')
  })

  it('warn if rows since their start time may have been deleted', async () => {
    const before = Date.now()
    await executeSql(server, `${stream('trimmed')} ${insert('trimmed', ['a', 1])}`)
    await client.admin.deleteRecords('trimmed', await client.offsets('trimmed', 'latest'))
    const [{ warnings }] = await executeSql(
      server,
      `CREATE STREAM remains WITH (START_FROM=${before}) AS SELECT * FROM trimmed;
       DROP STREAM remains DELETE TOPIC;`,
    )
    expect(warnings).toEqual([{ message: expect.stringContaining('below 1 were deleted') }])
  })

  it('keep the results of a replay of old rows, or warn that brokers will not', async () => {
    const [, kept, brief] = await executeSql(
      server,
      `CREATE STREAM annals (k STRING KEY, ts BIGINT)
         WITH (KAFKA_TOPIC='annals', PARTITIONS=1, VALUE_FORMAT='JSON', TIMESTAMP='ts');
       INSERT INTO annals (k, ts) VALUES ('a', ${Date.UTC(2021, 0)});
       CREATE STREAM kept_annals AS SELECT * FROM annals;
       CREATE STREAM brief_annals WITH (RETENTION_MS=60000) AS SELECT * FROM annals;`,
    )
    expect([kept.warnings, brief.warnings]).toEqual([[], []])
    await expect.poll(() => queryRows(server, 'SELECT k FROM kept_annals'), poll).toEqual([['a']])
    expect(await client.admin.describeTopicConfigs('KEPT_ANNALS')).toContainEqual(
      expect.objectContaining({ name: 'retention.ms', source: 'default' }),
    )
    const logged = `SELECT message->recordProcessingError->errorMessage FROM ksql_processing_log
      WHERE logger LIKE '%ANNALS%'`
    await expect
      .poll(() => queryRows(server, logged), poll)
      .toEqual([[expect.stringContaining('beyond the retention.ms of BRIEF_ANNALS')]])
    const brokers = { kind: 'broker', name: '' } as const
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(() => client.admin.configs.alter(brokers, { 'log.retention.ms': undefined }))
    await client.admin.alterTopicConfigs('annals', { 'retention.ms': '-1' })
    await client.admin.configs.alter(brokers, { 'log.retention.ms': '604800000' })
    const [lifted] = await executeSql(
      server,
      'CREATE STREAM lifted_annals AS SELECT * FROM annals;',
    )
    expect(JSON.stringify(lifted.warnings)).toMatch(/without a time limit.*2021-01-01/)
    expect(await client.admin.describeTopicConfigs('LIFTED_ANNALS')).toContainEqual(
      expect.objectContaining({ name: 'retention.ms', value: '-1' }),
    )
    for (const name of ['kept', 'brief', 'lifted'])
      await executeSql(server, `DROP STREAM ${name}_annals DELETE TOPIC;`)
  })

  it('take over from a paused query with PARTITION BY, and write each row once', async () => {
    const select = (factor: number) =>
      `AS SELECT k, v, v * ${factor} AS n FROM moves PARTITION BY v;`
    const [, { commandStatus }] = await executeSql(
      server,
      `${stream('moves')}
       CREATE STREAM moved ${select(1)}
       ${insert('moves', ['a', 1], ['b', 2])}`,
      fromEarliest,
    )
    const { queryId } = commandStatus
    const moved = async () => (await sortedRows('SELECT n FROM moved')).flat()
    await expect.poll(moved, poll).toEqual([1, 2])
    await executeSql(server, `PAUSE ${queryId};`)
    const [{ warnings }] = await executeSql(
      server,
      `CREATE OR REPLACE STREAM moved WITH (START_FROM='${queryId}') ${select(10)}
       ${insert('moves', ['a', 3], ['b', 4])}`,
    )
    expect(warnings).toEqual([])
    await expect.poll(moved, poll).toEqual([1, 2, 30, 40])
    await executeSql(server, 'DROP STREAM moved DELETE TOPIC;')
  })

  it('maintain a top-N of a subquery, in which a lookup finds each row', async () => {
    await executeSql(
      server,
      `${stream('bids')} ${insert('bids', ['a', 1], ['b', 5], ['c', 3], ['a', 6])}
      CREATE TABLE leaders AS WITH totals AS (SELECT k, SUM(v) total FROM bids GROUP BY k)
        SELECT * FROM (SELECT *, ROW_NUMBER() OVER (ORDER BY total DESC) n FROM totals) WHERE n <= 2;`,
      fromEarliest,
    )
    const lookUp = () => sortedRows('SELECT n, k FROM (SELECT * FROM leaders WHERE n IN (1, 2, 3))')
    await expect.poll(lookUp, poll).toEqual([
      [1, 'a'],
      [2, 'b'],
    ])
    await executeSql(server, 'DROP TABLE leaders;')
  })

  it('fail instead of recreating a deleted sink topic', async () => {
    const [, { commandStatus }] = await executeSql(
      server,
      `${stream('copied')} CREATE STREAM copies AS SELECT * FROM copied; ${insert('copied', ['a', 1])}`,
    )
    await expect.poll(() => queryRows(server, 'SELECT v FROM copies'), poll).toEqual([[1]])
    await client.admin.deleteTopic('COPIES')
    await executeSql(server, insert('copied', ['a', 2]))

    const explain = async () => (await executeSql(server, `EXPLAIN ${commandStatus.queryId};`))[0]
    await expect.poll(explain, poll).toMatchObject({ queryDescription: { state: 'ERROR' } })
    expect(JSON.stringify(await explain())).toContain('Output topic COPIES does not exist')
    expect(await topicsLike(/^COPIES$/)).toEqual([])
    await executeSql(server, 'DROP STREAM copies;')
  })

  it('send a bad record to the processing log with its offset', async () => {
    await executeSql(
      server,
      `${stream('dirty')} ${setSkip} CREATE STREAM clean AS SELECT * FROM dirty;`,
    )
    const values = ['{"v":1}', '{oops', '{"v":3}']
    await client
      .producer()
      .sendAll(values.map((value) => ({ topic: 'dirty', partition: 1, key: 'k', value })))
    expect(
      await queryRows(server, 'SELECT v FROM clean EMIT CHANGES LIMIT 2', fromEarliest),
    ).toEqual([[1], [3]])
    const sql =
      "SELECT message->deserializationError->offset FROM ksql_processing_log WHERE message->deserializationError->topic = 'dirty' EMIT CHANGES LIMIT 1"
    expect(await queryRows(server, sql, fromEarliest)).toEqual([[1]])
  })

  it('close windows on an idle source, and report late rows', async () => {
    const query = `CREATE TABLE finals AS SELECT v, COUNT(*) AS n FROM timed
      WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY v EMIT FINAL;`
    const options = (topic: string) => `SET 'naru.query.idle.watermark.lag.ms' = '100';
      SET 'naru.query.late.rows.topic' = '${topic}';`
    await client.admin.createTopic('tardy', { partitions: 1 })
    await executeSql(server, stream('timed'))
    await expect(executeSql(server, options('_schemas') + query)).rejects.toThrow('is internal')
    await expect(executeSql(server, options('tardi') + query)).rejects.toThrow('does not exist')
    const send = (timestamp: bigint) =>
      client.producer().send({ topic: 'timed', key: 'k', value: '{"v":7}', timestamp })
    const now = BigInt(Date.now())
    await send(now)
    await executeSql(server, `SET 'auto.offset.reset' = 'earliest'; ${options('tardy')} ${query}`)
    const ends = async (topic: string) => [...(await client.offsets(topic, 'latest')).values()]
    await expect.poll(async () => (await ends('FINALS')).some(Boolean), poll).toBe(true)
    await send(now - 1n)
    const logged = `SELECT logger FROM ksql_processing_log
      WHERE message->recordProcessingError->errorMessage LIKE '% is late%' EMIT CHANGES LIMIT 1`
    expect(await queryRows(server, logged, fromEarliest)).toEqual([
      [expect.stringMatching(/FINALS/)],
    ])
    expect(await (await fetch(`${server.url}/metrics`)).text()).toContain('late_rows_total 1')
    await expect.poll(async () => (await ends('tardy')).some(Boolean), poll).toBe(true)
    const listing = async () => JSON.stringify(await executeSql(server, 'SHOW QUERIES;'))
    await expect.poll(listing, poll).toContain('"lateRecords":1')
    // The query would follow the clock, and commit, for the rest of the file.
    await executeSql(server, 'DROP TABLE finals;')
  })

  it('are created once by competing servers, and survive the loss of both', async () => {
    {
      await using a = await startServer('pair')
      await using b = await startServer('pair')
      const table = 'CREATE TABLE counts AS SELECT k, COUNT(*) AS n FROM shared GROUP BY k;'
      await Promise.all([executeSql(a, stream('shared')), executeSql(b, stream('other'))])
      const outcomes = await Promise.allSettled([executeSql(a, table), executeSql(b, table)])
      expect(
        outcomes
          .map((outcome) => (outcome.status === 'rejected' ? outcome.reason.reason : 'created'))
          .sort(),
      ).toEqual(['ALREADY_EXISTS', 'created'])
      expect(await topicsLike(/^COUNTS$/)).toHaveLength(1)
      await executeSql(b, insert('shared', ['a', 1], ['d', 1]))
      await expect
        .poll(() => sortedRows('SELECT * FROM counts', a), poll)
        .toEqual([
          ['a', 1],
          ['d', 1],
        ])
    }
    await using restarted = await startServer('pair')
    await executeSql(restarted, insert('shared', ['a', 1]))
    await expect
      .poll(() => sortedRows('SELECT * FROM counts', restarted), poll)
      .toEqual([
        ['a', 2],
        ['d', 1],
      ])
  })
})

describe('push queries', () => {
  it('with state see the records after their header, and leave nothing behind', async () => {
    await executeSql(server, stream('clicks') + insert('clicks', ['a', 100]))
    using query = await openQuery(server, 'SELECT SUM(v) FROM clicks EMIT CHANGES LIMIT 1')
    await executeSql(server, insert('clicks', ['a', 1]))
    expect(await query.rows()).toEqual([[1]])
    const leftovers = async () => [
      ...(await topicsLike(RegExp(query.queryId))),
      ...(await groupsLike(RegExp(query.queryId))),
    ]
    await expect.poll(leftovers, poll).toEqual([])
  })

  it('are limited, and end by request, by disconnect and at shutdown', async () => {
    const limited = await startServer('limited', { 'ksql.max.concurrent.push.queries': 1 })
    await executeSql(limited, stream('idle'))
    const open = () => openQuery(limited, 'SELECT * FROM idle EMIT CHANGES')
    const running = async () =>
      (await (await fetch(`${limited.url}/metrics`)).text()).match(
        /^naru_sql_push_queries (\d)/m,
      )?.[1]
    const first = await open()
    await expect(open()).rejects.toMatchObject({ error_code: 40003 })
    await postJson(limited, '/close-query', { queryId: first.queryId })
    expect(await first.rows()).toEqual([])
    const second = await open()
    second[Symbol.dispose]()
    await expect.poll(running, poll).toBe('0')
    const third = await open()
    const [rows] = await Promise.all([third.rows(), limited[Symbol.asyncDispose]()])
    expect(rows).toMatchObject([{ error_code: 50304 }])
  })

  it('wait for a client that does not read, until it times out', async () => {
    await using patient = await startServer('slow')
    await using strict = await startServer('slow', { 'idle.timeout.ms': 8000 })
    await executeSql(patient, stream('wide'))
    const records = Array.from({ length: 5000 }, () => ({ topic: 'wide', value: '{"v":1}' }))
    await client.producer().sendAll(records)
    const responses = await Promise.all(
      ['', 'PARTITION BY v'].map((clause) => {
        const sql = `SELECT v, LPAD('', 20000, 'x') FROM wide ${clause} EMIT CHANGES`
        return postJson(strict, '/query-stream', { sql, properties: fromEarliest })
      }),
    )
    const metrics = async () => (await fetch(`${strict.url}/metrics`)).text()
    await expect.poll(metrics, poll).toContain('naru_sql_push_queries 0')
    for (const response of responses) await expect(response.text()).rejects.toThrow()
  })

  it('send a failed expression to the processing log with its offset', async () => {
    await executeSql(server, stream('zeros') + insert('zeros', ['a', 1], ['a', 0]))
    expect(await queryRows(server, 'SELECT 1 / v FROM zeros', skipping)).toEqual([[1], [null]])
    const sql =
      "SELECT message->recordProcessingError->offset FROM ksql_processing_log WHERE message->recordProcessingError->topic = 'zeros' EMIT CHANGES LIMIT 1"
    expect(await queryRows(server, sql, fromEarliest)).toEqual([[1]])
  })

  it('PRINT decodes registry formats', async () => {
    await executeSql(
      server,
      `${stream('printed', 'PROTOBUF')} INSERT INTO printed (ROWTIME, k, v) VALUES (1000, 'a', 7);`,
    )
    const response = await postJson(server, '/query', {
      ksql: 'PRINT printed FROM BEGINNING LIMIT 1;',
    })
    expect(await response.text()).toBe(
      'rowtime: 1970/01/01 00:00:01.000 Z, key: a, value: {"V":7}, partition: 0\n',
    )
  })
})

describe('pull queries', () => {
  beforeAll(async () => {
    const rows = [...'abcdef'].map((k, index) => `INSERT INTO stock VALUES ('${k}', ${index});`)
    await executeSql(
      server,
      `CREATE TABLE stock (k STRING PRIMARY KEY, v INT) WITH (KAFKA_TOPIC='stock', PARTITIONS=3, VALUE_FORMAT='JSON');
      CREATE TABLE copy AS SELECT * FROM stock; ${rows.join('')}`,
    )
    await eventually('six rows', async () => (await sortedRows('SELECT k FROM copy'))[5])
  })

  it.each([
    ["k = 'b'", 'b', false],
    ["'c' = k AND v = 0", '', false],
    ["k IN ('e', 'x', 'a', 'e') OR k = LCASE('F')", 'aef', false],
    ["k > 'd' AND v < 5", 'e', false],
    ["k > 'b' AND k <= 'd'", 'cd', true],
    ["k BETWEEN 'b' AND 'c'", 'bc', true],
    ["k = 'f' OR (k IN ('a', 'b') AND k <> 'a')", 'bf', true],
    ["k = 'a' OR v > 4", 'af', true],
    ["NOT k = 'a'", 'bcdef', true],
  ])('select %s', async (where, keys, needsScan) => {
    const sql = `SELECT k FROM copy WHERE ${where}`
    expect((await sortedRows(sql)).join('')).toBe(keys)
    const withoutScan = await postJson(server, '/query-stream', {
      sql,
      properties: { 'ksql.query.pull.table.scan.enabled': false },
    })
    expect(withoutScan.status).toBe(needsScan ? 400 : 200)
  })

  it('have the semantics of their own session, whichever plan is cached', async () => {
    const sql = "SELECT ROUND(v - 2.5e0) FROM copy WHERE k = 'a'"
    for (const semantics of ['ksqldb', 'standard', 'standard', 'ksqldb']) {
      const properties = { 'naru.query.semantics': semantics }
      expect(await queryRows(server, sql, properties)).toEqual([[semantics === 'ksqldb' ? -2 : -3]])
      const [{ queryDescription }] = await executeSql(server, `EXPLAIN ${sql};`, properties)
      expect(queryDescription.executionPlan).toContain(`SEMANTICS ${semantics}`)
    }
  })

  it('find the NULL group, and a range of computed keys', async () => {
    await executeSql(
      server,
      `CREATE TABLE labels AS
      SELECT CASE WHEN v < 2 THEN 'a ' || k END AS label, COUNT(*) AS n FROM stock GROUP BY 1;`,
    )
    await expect.poll(() => sortedRows('SELECT n FROM labels'), poll).toEqual([[1], [1], [4]])
    expect(await sortedRows('SELECT n FROM labels WHERE label IS NULL')).toEqual([[4]])
    expect(await sortedRows("SELECT n FROM labels WHERE label >= 'a'")).toEqual([[1], [1]])
    await executeSql(server, 'DROP TABLE labels;')
  })

  it('that differ only in their last literal each get their own result', async () => {
    const results = []
    for (const where of [
      "k = 'a'",
      "k = 'b'",
      "k = 'x'",
      "k = 'c' -- = 'a'",
      "k = 'c' -- = 'b'",
      "k >= 'f'",
      "k >= 'e'",
    ]) {
      results.push((await sortedRows(`SELECT v FROM copy WHERE ${where}`)).join())
    }
    expect(results).toEqual(['0', '1', '', '2', '2', '5', '4,5'])
    await expect(queryRows(server, 'SELECT v FROM copy WHERE k = 1')).rejects.toThrow(
      'Cannot compare',
    )
  })

  it('stop at the limit', async () => {
    expect(await queryRows(server, 'SELECT * FROM copy LIMIT 2')).toHaveLength(2)
  })

  it('explain why a table without state cannot be read', async () => {
    await expect(queryRows(server, 'SELECT * FROM stock')).rejects.toThrow('CREATE SOURCE TABLE')
  })
})

it('a push query never sends a tombstone as a row of NULLs', async () => {
  await executeSql(
    server,
    `CREATE TABLE fleeting (k STRING PRIMARY KEY, v INT) WITH (KAFKA_TOPIC='fleeting', PARTITIONS=1, VALUE_FORMAT='JSON');
      INSERT INTO fleeting VALUES ('a', 1), ('b', NULL);`,
  )
  await client.producer().sendAll([
    { topic: 'fleeting', key: 'a', value: null },
    { topic: 'fleeting', key: 'c', value: '{"v":3}' },
  ])
  const rowsOf = async (path: string) => {
    const sql = 'SELECT * FROM fleeting EMIT CHANGES LIMIT 3'
    const properties = { ...fromEarliest, 'cache.max.bytes.buffering': 0 }
    const response = await postJson(server, path, { sql, properties })
    return (await response.text()).trim().split('\n').slice(1).join(' ')
  }
  expect(await Promise.all(['/query-stream', '/query-stream?tombstones=true'].map(rowsOf))).toEqual(
    ['["a",1] ["b",null] ["c",3]', '["a",1] ["b",null] {"tombstone":["a",null]}'],
  )
})

it('a pull query of a stream hides aborted rows, and ends at an open transaction', async () => {
  await executeSql(server, stream('pending'))
  await using producer = client.producer({ transactionalId: 'pending' })
  const write = async (v: number) => {
    const transaction = await producer.beginTransaction()
    await transaction.send({ topic: 'pending', key: 'k', value: JSON.stringify({ v }) })
    return transaction
  }
  await (await write(1)).abort()
  await (await write(2)).commit()
  const open = await write(3)
  expect(await sortedRows('SELECT v FROM pending')).toEqual([[2]])
  await open.abort()
})
