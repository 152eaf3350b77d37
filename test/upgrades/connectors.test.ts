// Connectors that the released version has created and run, on a worker of this version.
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { serviceFlagsOf } from '@naru/runtime/v8-flags'
import { MongoClient } from 'mongodb'
import { beforeAll, describe, expect, it, onTestFailed } from 'vitest'
import { ConnectCluster, longTimeouts, type Settings } from '../connectors/connect-cluster.ts'
import {
  createMySqlDatabase,
  createPostgresDatabase,
  type TestDatabase,
} from '../connectors/relational/test-database.ts'
import { installMongoDb, startMongoDb } from '../connectors/servers/mongodb.ts'
import { installMySql, startMySql } from '../connectors/servers/mysql.ts'
import { installPostgres, startPostgres } from '../connectors/servers/postgres.ts'
import { executable } from '../support/naru.ts'
import { run } from '../support/run.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { executableOf, hasGitHistory, releasedCommit, sourcesOf } from './installed-commit.ts'

/** A source connector. Each of its records has the text `rowN`. */
interface Source {
  readonly config: Settings
  readonly topic: string
  write(n: number): Promise<unknown>
}

const poll = { timeout: 120_000, interval: 250 }

async function postgresSources(database: TestDatabase): Promise<Record<string, Source>> {
  const { sql, dialect } = database
  await sql(`CREATE TABLE 주문 (id int PRIMARY KEY, name text, term interval, bits varbit, ssn text);
    CREATE TABLE outbox (id serial PRIMARY KEY, aggregatetype text, aggregateid text, payload text)`)
  const capture = { ...dialect.sourceConfig, 'connector.class': 'PostgresSource' }
  return {
    postgres: {
      config: {
        ...capture,
        'table.include.list': 'public.주문',
        'column.exclude.list': 'public.주문.ssn',
      },
      topic: 'cdc.public.__',
      write: (n) =>
        sql(`INSERT INTO 주문 VALUES (${n}, 'row${n}', '${n}:30:00.000001', '101', 'secret')`),
    },
    outbox: {
      config: {
        ...capture,
        'topic.prefix': 'relay',
        'slot.name': 'relay',
        'publication.name': 'relay',
        'table.include.list': 'public.outbox',
        transforms: 'outbox',
        'transforms.outbox.type': 'io.debezium.transforms.outbox.EventRouter',
      },
      topic: 'outbox.event.order',
      write: (n) =>
        sql(`DELETE FROM outbox; INSERT INTO outbox VALUES (DEFAULT, 'order', 'key', 'row${n}')`),
    },
  }
}

async function jdbcSource({ sql, dialect }: TestDatabase): Promise<Source> {
  await sql('CREATE TABLE polled (id serial PRIMARY KEY, name text, at timestamp NOT NULL)')
  return {
    config: {
      ...dialect.sinkConfig,
      'connector.class': 'io.confluent.connect.jdbc.JdbcSourceConnector',
      'table.whitelist': 'polled',
      mode: 'timestamp+incrementing',
      'timestamp.column.name': 'at',
      'poll.interval.ms': '200',
    },
    topic: 'polled',
    write: (n) =>
      sql(`INSERT INTO polled VALUES (DEFAULT, 'row${n}', '2020-01-01 0:0:0.00100${n}')`),
  }
}

async function mysqlSource(database: TestDatabase): Promise<Source> {
  await database.sql('CREATE TABLE items (id int PRIMARY KEY, name text, at datetime(6))')
  return {
    config: {
      ...database.dialect.sourceConfig,
      'connector.class': 'MySqlSource',
      'topic.prefix': 'my',
    },
    topic: `my.${database.name}.items`,
    write: (n) => database.sql(`INSERT INTO items VALUES (${n}, 'row${n}', NOW(6))`),
  }
}

function mongoSource(uri: string, client: MongoClient): Source {
  return {
    config: {
      'connector.class': 'MongoSource',
      'connection.uri': uri,
      database: 'shop',
      collection: 'carts',
      'startup.mode': 'copy_existing',
      pipeline: '[{"$match": {"operationType": "insert"}}]',
    },
    topic: 'shop.carts',
    write: (n) =>
      client
        .db('shop')
        .collection('carts')
        .insertOne({ name: `row${n}` }),
  }
}

function fileSource(file: string): Source {
  return {
    config: { 'connector.class': 'FileStreamSource', file, topic: 'lines' },
    topic: 'lines',
    write: (n) => appendFile(file, `row${n}\n`),
  }
}

async function startWorker(cluster: ConnectCluster, program: string): Promise<void> {
  const settings = {
    ...longTimeouts,
    'file.allowed.paths': cluster.directory,
    'offset.flush.interval.ms': '200',
    'offset.storage.partitions': '2',
    'scheduled.rebalance.max.delay.ms': '0',
    'key.converter.schemas.enable': 'true',
    'value.converter.schemas.enable': 'true',
  }
  const flags = Object.entries(settings).map(([key, value]) => `--set=${key}=${value}`)
  const worker = new ServiceProcess(['-b', cluster.brokers.bootstrap, '--port=0', ...flags], {
    program: [program, 'connect', 'start'],
    execArgv: serviceFlagsOf('connect'),
  })
  cluster.workers.push(worker)
  worker.url = (await worker.ready).url as string
}

describe.runIf(hasGitHistory)(`the connectors of ${releasedCommit}`, () => {
  beforeAll(async () => {
    await Promise.all([installPostgres(), installMySql(), installMongoDb()])
    // An installed commit lacks the connectors' drivers.
    await run(join(await sourcesOf(releasedCommit), 'dev/install'), [], { timeoutMs: 900_000 })
  })

  it('continue with nothing skipped or repeated, and keep their topics and schemas', async () => {
    await using resources = new AsyncDisposableStack()
    const postgres = resources.use(await startPostgres())
    const origin = resources.use(await createPostgresDatabase(postgres.connection, '', ''))
    const copy = resources.use(await createPostgresDatabase(postgres.connection))
    const mysql = resources.use(await startMySql())
    const { uri } = resources.use(await startMongoDb())
    const cluster = resources.use(await ConnectCluster.start({ workers: 0 }))
    onTestFailed(() => console.error(cluster.workers.map(({ tail }) => tail).join('\n---\n')))
    const sources = Object.entries({
      ...(await postgresSources(origin)),
      jdbc: await jdbcSource(copy),
      mysql: await mysqlSource(resources.use(await createMySqlDatabase(mysql.connection))),
      mongodb: mongoSource(uri, resources.use(new MongoClient(uri))),
      file: fileSource(join(cluster.directory, 'lines')),
    })
    const rows: string[] = []
    const write = async () => {
      rows.push(`row${rows.length + 1}`)
      for (const [, source] of sources) await source.write(rows.length)
    }
    const read = (database: TestDatabase, table: string) =>
      database.sql(`SELECT id, name, term::text FROM ${table} ORDER BY id`)
    const expectAllRows = async () => {
      for (const [name, { topic }] of sources) {
        const received = async () =>
          (await cluster.records(topic)).map(({ value }) => /row\d/.exec(String(value))?.[0])
        await expect.poll(received, { ...poll, message: name }).toEqual(rows)
      }
      await expect.poll(() => read(copy, 'orders'), poll).toEqual(await read(origin, '주문'))
    }

    await startWorker(cluster, await executableOf(releasedCommit))
    await write()
    for (const [name, { config }] of sources) await cluster.put(name, config)
    await cluster.put('copy', {
      ...copy.dialect.sinkConfig,
      'connector.class': 'PostgresSink',
      topics: 'cdc.public.__',
      'table.name.format': 'orders',
      'insert.mode': 'upsert',
      'delete.enabled': 'true',
      'schema.evolution': 'basic',
      'consumer.override.metadata.max.age.ms': '1000',
    })
    await expectAllRows()
    await write()
    await expectAllRows()

    expect(await cluster.worker.terminate('SIGTERM')).toBe(0)
    await write()
    await write()
    await startWorker(cluster, executable)
    await expectAllRows()
    const jdbcWarning = async () => (await cluster.tasks('jdbc'))[0]?.warning
    await expect.poll(jdbcWarning, poll).toMatch(/^Microseconds are dropped.*polled\.at$/)
    await write()
    await expectAllRows()

    // The offsets that this version has stored must lead to the same topics and schemas.
    expect(await cluster.worker.terminate('SIGTERM')).toBe(0)
    await write()
    await startWorker(cluster, executable)
    await expectAllRows()

    for (const [name, { topic }] of sources) {
      const records = await cluster.records(topic)
      const schemas = records.map(({ key, value }) =>
        [key, value].map((part) => JSON.parse(String(part))?.schema),
      )
      expect(schemas[0]?.[1], name).toHaveProperty('type')
      expect(schemas, name).toEqual(rows.map(() => schemas[0]))
      expect(records.map(({ value }) => String(value)).join()).not.toContain('secret')
    }
    for (const name of ['copy', ...sources.map(([name]) => name)]) {
      const [task] = await cluster.waitForState(name, 'RUNNING')
      expect(task?.tables?.filter(({ state }) => state === 'SET_ASIDE') ?? []).toEqual([])
    }
  }, 600_000)
})
