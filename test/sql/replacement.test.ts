// A lookup is replaced while rows keep arriving, and two servers write each row exactly once.
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { type Client, connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { executeSql, fromEarliest, queryRows } from '../support/sql-client.ts'

const poll = { timeout: 120_000, interval: 300 }
const customers = Array.from({ length: 12 }, (_, index) => `c${index}`)
const resources = new AsyncDisposableStack()
let client: Client
let survivor: ServiceProcess
let victim: ServiceProcess

beforeAll(async () => {
  const config = { ...smallInternalTopics, 'group.min.session.timeout.ms': 1000 }
  const cluster = resources.use(await startCluster({ config }))
  client = resources.use(await connect(cluster.bootstrap))
  const start = (name: string) =>
    ServiceProcess.start('sql', cluster.bootstrap, [
      `state.dir=${join(cluster.directory, name)}`,
      'session.timeout.ms=6000',
      'ksql.query.threads=1',
    ])
  survivor = resources.use(await start('a'))
  victim = resources.use(await start('b'))
}, 120_000)
afterAll(() => resources.disposeAsync())

/** Orders that look up their customer, and a producer that writes both until it is stopped. */
class Pipeline implements AsyncDisposable {
  sent = 0
  readonly #name: string
  #isRunning = true
  #traffic: Promise<void> | undefined

  constructor(name: string) {
    this.#name = name
  }

  /** @param lagSeconds How long each order waits, in a repartition topic, for a late customer. */
  async start(lagSeconds: number): Promise<void> {
    const name = this.#name
    const topic = (kind: string) =>
      `WITH (KAFKA_TOPIC = '${name}_${kind}', PARTITIONS = 3, VALUE_FORMAT = 'JSON')`
    await executeSql(
      survivor,
      `CREATE STREAM ${name}_orders (n INT, customer STRING, note STRING) ${topic('orders')};
       CREATE TABLE ${name}_customers (id STRING PRIMARY KEY, name STRING, country STRING,
         WATERMARK FOR ROWTIME AS ROWTIME - INTERVAL '${lagSeconds}' SECOND) ${topic('customers')};
       ${this.statement('')}`,
    )
    const producer = client.producer()
    const update = (key: string) => {
      const value = JSON.stringify({ name: key, country: `${key}-country` })
      return producer.send({ topic: `${name}_customers`, key, value })
    }
    await Promise.all(customers.map(update))
    const send = async () => {
      for (; this.#isRunning; await delay(20)) {
        const n = this.sent++
        const value = JSON.stringify({ n, customer: customerOf(n), note: `note-${n}` })
        await producer.send({ topic: `${name}_orders`, partition: n % 3, value })
        await update(customerOf(n + 5))
      }
    }
    this.#traffic = send()
  }

  statement(columns: string, clause = ''): string {
    const name = this.#name
    return `CREATE OR REPLACE STREAM ${name} ${clause} AS SELECT o.n, c.name ${columns}
      FROM ${name}_orders o JOIN ${name}_customers c ON o.customer = c.id;`
  }

  async query(): Promise<{ id: string; state: string }> {
    const [{ queries }] = await executeSql(survivor, 'SHOW QUERIES;')
    const [query, ...others] = queries.filter(({ id }: { id: string }) =>
      id.includes(this.#name.toUpperCase()),
    )
    expect(others).toEqual([])
    return query
  }

  /** Waits for the result of an order that has yet to be sent. */
  async awaitOutput(): Promise<void> {
    const select = `SELECT n FROM ${this.#name} WHERE n > ${this.sent} LIMIT 1`
    await expect.poll(() => queryRows(survivor, select), poll).toHaveLength(1)
  }

  /** Stops the producer, and expects one result for each order. Returns them in order. */
  async results(columns: string): Promise<unknown[][]> {
    await this[Symbol.asyncDispose]()
    const read = () => queryRows(survivor, `SELECT n, ${columns} FROM ${this.#name}`)
    await expect
      .poll(async () => new Set((await read()).map(([n]) => n)).size, poll)
      .toBe(this.sent)
    const rows = (await read()).sort(([a], [b]) => Number(a) - Number(b))
    expect(rows.map(([n]) => n)).toEqual(Array.from({ length: this.sent }, (_, n) => n))
    return rows.map((row) => row.slice(1))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isRunning = false
    await this.#traffic
  }
}

const customerOf = (n: number) => customers[(n * 7) % customers.length] as string

/** A column is right for all orders from `since` on. An earlier result may lack it. */
function expectGained(values: unknown[], since: number, valueAt: (n: number) => string): void {
  const expected = values.map((value, n) => (n < since && value === null ? null : valueAt(n)))
  expect(values).toEqual(expected)
  expect([values[0], values.length > since]).toEqual([null, true])
}

it('a lookup gains a column of its table, and then one of its stream', {
  timeout: 300_000,
}, async () => {
  await using pipeline = new Pipeline('named')
  await pipeline.start(1)
  await pipeline.awaitOutput()

  await executeSql(survivor, pipeline.statement(', c.country'))
  const countriesSince = pipeline.sent
  await pipeline.awaitOutput()

  const { id } = await pipeline.query()
  const replacement = pipeline.statement(', c.country, o.note', `WITH (START_FROM = '${id}')`)
  await executeSql(victim, `PAUSE ${id}; ${replacement}`)
  const notesSince = pipeline.sent
  await pipeline.awaitOutput()

  const rows = await pipeline.results('country, note')
  const [countries, notes] = [0, 1].map((index) => rows.map((row) => row[index]))
  expectGained(countries!, countriesSince, (n) => `${customerOf(n)}-country`)
  expectGained(notes!, notesSince, (n) => `note-${n}`)
  await executeSql(survivor, 'DROP STREAM named;')
})

it('a query continues if its drain cannot finish, or if the server that asked for it dies', {
  timeout: 400_000,
}, async () => {
  await using stuck = new Pipeline('stuck')
  await using pipeline = new Pipeline('resumed')
  await stuck.start(3600)
  await pipeline.start(8)
  await pipeline.awaitOutput()
  const [stuckQuery, query] = [await stuck.query(), await pipeline.query()]

  const failure = executeSql(survivor, stuck.statement(', c.country')).catch((error) => error)
  const abandoned = executeSql(victim, pipeline.statement(', c.country')).catch((error) => error)
  await expect.poll(() => pipeline.query(), poll).toMatchObject({ state: 'PAUSED' })
  await victim.terminate('SIGKILL')
  expect(await abandoned).toBeInstanceOf(Error)
  expect((await failure).message).toMatch(/has not taken all of them from .*-repartition/)
  expect(await stuck.query()).toMatchObject({ id: stuckQuery.id, state: 'RUNNING' })
  await stuck[Symbol.asyncDispose]()

  await expect.poll(() => pipeline.query(), poll).toMatchObject({ id: query.id, state: 'RUNNING' })
  await executeSql(survivor, pipeline.statement(', c.country'))
  const since = pipeline.sent
  await pipeline.awaitOutput()
  const countries = (await pipeline.results('country')).flat()
  expectGained(countries, since, (n) => `${customerOf(n)}-country`)
})

it('no row is late for a window if the lookup before it is replaced during a backlog', {
  timeout: 300_000,
}, async () => {
  const topic = (name: string) =>
    `WITH (KAFKA_TOPIC = '${name}', PARTITIONS = 4, VALUE_FORMAT = 'JSON')`
  await executeSql(
    survivor,
    `CREATE STREAM backlog (customer STRING, ts TIMESTAMP, WATERMARK FOR ts AS ts) ${topic('backlog')};
     CREATE TABLE buyers (id STRING PRIMARY KEY, name STRING, country STRING) ${topic('buyers')};
     INSERT INTO buyers VALUES ${customers.map((id) => `('${id}', 'a', 'b')`)};`,
  )
  const [minutes, perMinute] = [30, 600]
  const start = (Math.floor(Date.now() / 60_000) - minutes - 2) * 60_000
  const records = Array.from({ length: minutes * perMinute + 1 }, (_, n) => ({
    topic: 'backlog',
    partition: n % 4,
    value: JSON.stringify({ customer: customerOf(n), ts: start + (n * 60_000) / perMinute }),
  }))
  await client.producer().sendAll(records)
  const lookup = (columns: string) => `CREATE OR REPLACE STREAM bought AS
    SELECT o.ts, ${columns} FROM backlog o JOIN buyers b ON o.customer = b.id;`
  await executeSql(
    survivor,
    `${lookup('name')} CREATE STREAM minutes AS SELECT COUNT(*) AS n
       FROM TUMBLE(TABLE bought, DESCRIPTOR(ts), INTERVAL '1' MINUTE) GROUP BY window_start;`,
  )
  await queryRows(survivor, 'SELECT name FROM bought EMIT CHANGES LIMIT 1', fromEarliest)
  await executeSql(survivor, lookup('name, country'))

  const counts = async () => (await queryRows(survivor, 'SELECT n FROM minutes')).flat()
  await expect.poll(counts, poll).toHaveLength(minutes)
  expect(await counts()).toEqual(Array(minutes).fill(perMinute))
})
