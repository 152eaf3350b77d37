import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { Decimal, SchemaRegistryClient, schemaSerde } from '@naru/serdes'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { runConsoleExamples } from '../support/guide-examples.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { naru, startNaruOnTerminal } from '../support/naru.ts'
import { ServiceProcess } from '../support/service-process.ts'

const resources = new AsyncDisposableStack()
const env = { NARU_BOOTSTRAP: '', SCHEMA_REGISTRY_URL: '', INIT_CWD: '', TMPDIR: '' }
let client: Client

const batch = (sql: string, ...flags: string[]) =>
  naru(['sql', '--batch', '-e', sql, ...flags], { env, timeoutMs: 60_000 })

async function csvOf(sql: string): Promise<string[]> {
  const { code, stdout, stderr } = await batch(sql, '--format', 'csv')
  expect(code, stderr).toBe(0)
  return stdout.trimEnd().split('\n')
}

async function write(topic: string, values: readonly (string | Buffer | null)[]): Promise<void> {
  await using producer = client.producer()
  await Promise.all(
    values.map((value, n) => producer.send({ topic, partition: 0, key: `k${n}`, value })),
  )
}

beforeAll(async () => {
  const { bootstrap, directory } = resources.use(
    await startCluster({ config: smallInternalTopics }),
  )
  const { url } = resources.use(await ServiceProcess.start('registry', bootstrap))
  client = resources.use(await connect(bootstrap))
  Object.assign(env, {
    NARU_BOOTSTRAP: bootstrap,
    SCHEMA_REGISTRY_URL: url,
    INIT_CWD: directory,
    TMPDIR: directory,
  })
})
afterAll(() => resources.disposeAsync())

it('the guide has commands that print what it shows', async () => {
  await runConsoleExamples('docs/guides/SQL.md', env, { section: 'Batch queries' })
  expect(readdirSync(env.TMPDIR).filter((name) => name.startsWith('naru-sql-'))).toEqual([])
})

it('writes no formula to CSV, and leaves numbers and the order of rows alone', async () => {
  const query = `SELECT * FROM (VALUES ('=1+1', -1.5e-7), ('\u00a0@a', -2), ('-12', NULL), (NULL, 4), ('a=b', 3))
    AS t ("+text", n) ORDER BY n NULLS LAST`
  const expected = (small: string, unit: string) => [
    "'+text,n",
    `'\u00a0@a,-2${unit}`,
    `'=1+1,${small}`,
    `a=b,3${unit}`,
    `,4${unit}`,
    '-12,',
  ]
  expect(await csvOf(query)).toEqual(expected('-1.5e-7', ''))
  const { code, stderr } = await batch(query, '-o', 'formulas.csv')
  expect(code, stderr).toBe(0)
  const file = readFileSync(join(env.TMPDIR, 'formulas.csv'), 'utf8')
  expect(file.trimEnd().split('\n')).toEqual(expected('-1.5e-07', '.0'))
})

it('infers the columns of JSON, and keeps records that are not JSON', async () => {
  const values = ['{"id":\n9007199254740993}', '{"id":2,"rowkey":"a,b"}', null, '{}', '1},"k":"x']
  await write('mixed.values', values)
  const { stdout, stderr } = await batch(
    'SELECT * EXCLUDE (ROWTIME, ROWPARTITION) FROM "mixed.values" ORDER BY ROWOFFSET',
    '--format=csv',
  )
  expect(stdout.split('\n')).toEqual([
    'ROWKEY,ROWOFFSET,id,rowkey_1,ROWVAL',
    'k0,0,9007199254740993,,',
    'k1,1,2,"a,b",',
    'k2,2,,,',
    'k3,3,,,',
    'k4,4,,,"1},""k"":""x"',
    '',
  ])
  expect(stderr).toContain('first at mixed.values:0@4')
})

it('takes exact types from every version of a schema, and joins topics', async () => {
  const registry = new SchemaRegistryClient({ urls: env.SCHEMA_REGISTRY_URL })
  const amount = { type: 'bytes', logicalType: 'decimal', precision: 30, scale: 2 }
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'amount', type: amount },
  ]
  const send = async (extra: object[], value: object) => {
    const schema = JSON.stringify({
      type: 'record',
      name: 'Payment',
      fields: [...fields, ...extra],
    })
    const valueSerializer = schemaSerde<object>(registry, {
      schema: { schemaType: 'AVRO', schema },
    })
    await using producer = client.producer({ valueSerializer })
    await producer.send({ topic: 'Payments', value })
  }
  await send([], { id: 1n, amount: new Decimal('12345678901234567890.10') })
  const receipt = { name: 'receipt', type: ['null', 'bytes'], default: null }
  await send([receipt], { id: 1n, amount: new Decimal('0.20'), receipt: Buffer.from([0, 255]) })
  await write('customers', ['{"id":1,"name":"Ada"}'])
  expect(
    await csvOf(`SELECT name, sum(amount) AS total, hex(max(receipt)) AS receipt
      FROM payments JOIN customers USING (id) GROUP BY ALL`),
  ).toEqual(['name,total,receipt', 'Ada,12345678901234567890.30,00FF'])
})

it('follows aliases and defaults across versions, and rounds no number', async () => {
  const registry = new SchemaRegistryClient({ urls: env.SCHEMA_REGISTRY_URL })
  const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
  const send = async (fields: object[], value: object) => {
    const lines = { name: 'lines', type: { type: 'array', items: record('Line', ...fields) } }
    const schema = JSON.stringify(record('Fee', ...fields, lines))
    const valueSerializer = schemaSerde<object>(registry, { schema: { schema } })
    await using producer = client.producer({ valueSerializer })
    await producer.send({ topic: 'fees', partition: 0, value: { ...value, lines: [value] } })
  }
  const first = [{ name: 'amount', type: 'long' }]
  await send(first, { amount: 16_777_217n })
  const total = { name: 'total', aliases: ['amount'], type: 'double' }
  await send([total, { name: 'unit', type: 'string', default: "E'R" }], { total: 0.5, unit: 'USD' })
  const query = 'SELECT amount, total, unit, lines[1].total, lines[1].unit FROM fees'
  expect((await csvOf(`${query} ORDER BY ROWOFFSET`)).slice(1)).toEqual([
    "16777217,16777217,E'R,16777217,E'R",
    '0.5,0.5,USD,0.5,USD',
  ])
  await send(first, { amount: 2n ** 53n + 1n })
  expect((await batch(query)).stderr).toContain('cannot hold 9007199254740993')
})

it('reads schemas of another context, and those that a header names', async () => {
  const registry = new SchemaRegistryClient({ urls: env.SCHEMA_REGISTRY_URL })
  const fields = [{ name: 'n', type: 'int' }]
  const schema = { schema: JSON.stringify({ type: 'record', name: 'Staged', fields }) }
  const prefix = Buffer.of(0, 0, 0, 0, await registry.register(':.staging:staged-value', schema))
  await write('staged', [Buffer.concat([prefix, Buffer.of(2)])])
  await using producer = client.producer()
  // The Avro encoding of 25 is also valid JSON.
  await producer.send({ topic: 'staged', value: '2', headers: { __value_schema_id: prefix } })
  expect(await csvOf('SELECT n FROM staged ORDER BY n')).toEqual(['n', '1', '25'])
})

it("sees the catalog's streams and tables, with their declared types", async () => {
  await using server = await ServiceProcess.start('sql', env.NARU_BOOTSTRAP, [
    `ksql.streams.state.dir=${join(env.TMPDIR, 'state')}`,
    'ksql.query.threads=1',
  ])
  const named = ['--server', server.url, '--format', 'csv']
  const online = (sql: string) => naru(['sql', '-e', sql, ...named], { env, timeoutMs: 60_000 })
  await client.admin.createTopic('stock', { partitions: 2 })
  await using producer = client.producer()
  const records = [
    ['tea', '1.50,7000,AP8='],
    ['cake', '2.00,1000,'],
    ['tea', '9007199254740993.25,5000,AP8='],
    ['cake', null],
    ['pie', 'not,a,row'],
    [null, '3.00,2000,'],
  ] as const
  for (const [key, value] of records) await producer.send({ topic: 'stock', key, value })
  const rest = `price DECIMAL(20, 2), seen TIMESTAMP, tag BYTES)
    WITH (KAFKA_TOPIC = 'stock', VALUE_FORMAT = 'DELIMITED', TIMESTAMP = 'seen');`
  const created = await online(`
    CREATE TABLE stock (rowkey STRING PRIMARY KEY, ${rest}
    CREATE STREAM changes (item STRING KEY, ${rest}
    CREATE TABLE nothing (id INT PRIMARY KEY, tags ARRAY<INT>)
      WITH (KAFKA_TOPIC = 'unused', PARTITIONS = 1, VALUE_FORMAT = 'JSON');
    SET 'naru.query.failure.policy' = 'skip';
    WITH cheap AS (SELECT * FROM changes WHERE price < 2) SELECT item FROM cheap;`)
  expect(created.stdout, created.stderr).toContain('ITEM\ntea\n')
  const { stdout, stderr } = await batch(
    `SELECT rowkey, price, hex(tag) AS tag, rowtime FROM stock;
     SELECT count(*) AS n, count(item) AS items, min(seen) AS first FROM changes;
     SELECT count(tags) AS n FROM nothing`,
    ...named,
  )
  expect(stdout.split('\n'), stderr).toEqual([
    ...['ROWKEY,PRICE,tag,ROWTIME', 'tea,9007199254740993.25,00FF,5000'],
    ...['n,items,first', '4,3,1970-01-01 00:00:01', 'n', '0', ''],
  ])
  expect(stderr).toContain('1 of the 6 records of STOCK cannot be read')
  const raw = await batch('SELECT count(*) AS n FROM stock', '--no-catalog', ...named)
  expect(raw.stdout).toBe('n\n6\n')
  await server[Symbol.asyncDispose]()
  expect((await batch('SELECT * FROM stock', ...named)).stderr).toContain('NARU-SQL-001')
})

it('reads only committed records, and does not wait for an open transaction', async () => {
  const topic = 'ledger'
  await client.admin.createTopic(topic, { partitions: 1 })
  await client.admin.createTopic('empty', { partitions: 2 })
  await using producer = client.producer({ transactionalId: 'ledger' })
  await producer.transaction((tx) => tx.send({ topic, value: '1' }))
  const aborted = producer.transaction(async (tx) => {
    await tx.send({ topic, value: '10' })
    throw new Error('abort')
  })
  await expect(aborted).rejects.toThrow('abort')
  await producer.transaction(async (tx) => {
    await tx.send({ topic, value: '100' })
    const sql = 'SELECT sum(ROWVAL) AS n FROM ledger; SELECT count(*) AS n FROM empty'
    expect(await csvOf(sql)).toEqual(['n', '1', 'n', '0'])
  })
})

it('reports the position of an error in the script, with a suggestion', async () => {
  await write('invoices', ['{"total":1}'])
  const { code, stderr } = await batch("SELECT 1;\nSELECT 'é'\n  FROM invoises")
  expect(code).toBe(1)
  expect(stderr).toContain(
    'line 3:8: Topic invoises does not exist\n        FROM invoises\n             ^',
  )
  expect(stderr).toContain('Did you mean "invoices"?')
})

it('the shell survives errors and keeps a history of statements', async () => {
  await write('visitors', ['{"n":41}'])
  const history = join(env.TMPDIR, 'history')
  const { child, until, exited } = startNaruOnTerminal(['sql', '--batch'], {
    env: { ...env, NARU_SQL_HISTORY: history },
    timeoutMs: 60_000,
  })
  await until('sql>')
  child.stdin.write('SELECT missing FROM visitors;\r')
  await until('NARU-SQL-002')
  child.stdin.write('SELECT n + 1 AS "password" FROM visitors;\r')
  await until('1 row')
  child.stdin.write('SELECT n * 100 -- scaled\rFROM visitors;\r')
  await until('4100')
  child.stdin.write('exit\r')
  expect((await exited).code).toBe(0)
  expect(readFileSync(history, 'utf8').split('\n')).toEqual([
    'SELECT missing FROM visitors;',
    'SELECT n * 100 FROM visitors;',
    '',
  ])
})
