/** Starts every service, and passes numbered records through each. */
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@naru/client'
import { connectWorker } from '@naru/connect'
import { webConsole } from '@naru/console'
import { type MirrorStatus, mirrorWorker } from '@naru/mirror'
import { schemaRegistry } from '@naru/registry'
import { restProxy } from '@naru/rest-proxy'
import type { ServiceConfig, ServiceDefinition, ServiceKeys } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import type * as Streams from '@naru/streams'
import { expect } from 'vitest'
import { recordsIn } from '../support/mirrors.ts'
import { embedded, RestClient } from '../support/rest-client.ts'
import { executeSql, fromEarliest, postJson, queryRows } from '../support/sql-client.ts'

/** A path through a service. Ids start at 1. */
export interface Pipeline {
  readonly name: string
  /** Whether each id must arrive exactly once and in order, rather than at least once. */
  readonly isExact: boolean
  /** Whether its reader holds a session that ends with the service's process. */
  readonly hasSession?: boolean
  /** Called again with the same id after a failure. */
  write(id: number): Promise<unknown>
  /** The ids that have arrived. */
  read(): Promise<number[]> | number[]
  /** Rejects while the service reports a problem. */
  checkHealth?(): Promise<void> | void
  /** Called while no broker is available. */
  checkDuringOutage?(): Promise<void>
}

export interface TestedCluster {
  readonly bootstrap: string
  /** Retries for longer than any outage, so that the test's own writes are exact. */
  readonly client: Client
}

/** Decides where the services and applications run, and in which version. */
export interface Host {
  /** Returns the service's URL. */
  startService<Keys extends ServiceKeys>(
    definition: ServiceDefinition<Keys>,
    settings: Partial<ServiceConfig<NoInfer<Keys>>>,
  ): Promise<string>
  /** Returns a getter of the running instance. */
  startStreams(
    define: (library: typeof Streams) => Streams.Topology,
    options: Streams.StreamsOptions,
  ): Promise<() => Streams.KafkaStreams>
}

export interface Environment extends TestedCluster {
  /** The source of the mirrors. */
  readonly source: TestedCluster
  readonly directory: string
  readonly resources: AsyncDisposableStack
  readonly host: Host
}

export async function startPipelines(environment: Environment): Promise<Pipeline[]> {
  const starts = [registry, proxy, connect, sql, mirror, consoleServer, streams]
  return (await Promise.all(starts.map((start) => start(environment)))).flat()
}

async function registry(environment: Environment): Promise<Pipeline[]> {
  const api = await start(environment, schemaRegistry, {})
  const schemaOf = (id: number) => JSON.stringify({ type: 'fixed', name: 'id', size: id })
  return [
    {
      name: 'registry',
      isExact: false,
      write: (id) => call(api, `POST /subjects/${id}/versions`, { schema: schemaOf(id) }),
      read: async () => (await call(api, 'GET /subjects')).map(Number),
      checkHealth: () => checkReady(api),
    },
  ]
}

async function proxy(environment: Environment): Promise<Pipeline[]> {
  const api = await start(environment, restProxy, {})
  const produced = await topic(environment, 'rest-produced')
  const consumed = await topic(environment, 'rest-consumed')
  const streamed = await topic(environment, 'rest-streamed')
  const instance = await api.consumer('rest')
  await call(instance, 'POST /subscription', { topics: [consumed.name] })
  const polled: number[] = []
  const poll = async () => {
    const records: { value: number }[] = await call(instance, 'GET /records')
    polled.push(...records.map(({ value }) => value))
  }
  const polling = new AbortController()
  environment.resources.defer(() => polling.abort())
  void (async () => {
    while (!polling.signal.aborted) await poll().catch(() => sleep(100))
  })()
  const { id: eventId } = await api.events(streamed.name, 'limit=0')
  // A single response, which must stay open.
  const events = eventsOf(
    await fetch(`${api.url}/topics/${streamed.name}/events?format=json&from=earliest`),
  )
  return [
    {
      name: 'REST producer',
      isExact: false,
      write: (value) =>
        call(api, `POST /topics/${produced.name}`, { records: [{ value }] }, embedded('json')).then(
          ({ offsets }) => expect(offsets).toMatchObject([{ error: null }]),
        ),
      read: produced.read,
      checkHealth: () => checkReady(api),
    },
    {
      name: 'REST consumer',
      isExact: false,
      hasSession: true,
      write: consumed.write,
      read: () => polled,
    },
    {
      name: 'REST event stream',
      isExact: true,
      hasSession: true,
      write: streamed.write,
      read: () => events.filter(Array.isArray).flatMap((data) => data.map(({ value }) => value)),
      async checkDuringOutage() {
        // An EventSource would never reconnect after an error status.
        const { status, text } = await api.events(streamed.name, '', eventId)
        expect({ status, text }).toEqual({ status: 200, text: expect.stringContaining('50003') })
      },
    },
  ]
}

async function connect(environment: Environment): Promise<Pipeline[]> {
  const { directory } = environment
  const startWorker = (name: string, isExact: boolean) =>
    start(environment, connectWorker, {
      'group.id': name,
      'config.storage.topic': `${name}-configs`,
      'offset.storage.topic': `${name}-offsets`,
      'offset.storage.partitions': 1,
      'status.storage.topic': `${name}-status`,
      'file.allowed.paths': [directory],
      'exactly.once.source.support': isExact ? 'enabled' : 'disabled',
    })
  const create = async (api: RestClient, name: string, config: object) => {
    const converters = { 'key.converter': 'StringConverter', 'value.converter': 'StringConverter' }
    const backoff = { 'errors.task.restart.backoff.max.ms': '2000' }
    await call(api, `PUT /connectors/${name}/config`, { ...converters, ...backoff, ...config })
    return async () => {
      await checkReady(api)
      const { tasks } = await call(api, `GET /connectors/${name}/status`)
      expect(tasks).toMatchObject([{ state: 'RUNNING' }])
    }
  }
  const source = async (api: RestClient, name: string, isExact: boolean): Promise<Pipeline> => {
    const file = join(directory, name)
    await writeFile(file, '')
    const { read } = await topic(environment, name)
    const checkHealth = await create(api, name, {
      'connector.class': 'FileStreamSource',
      file,
      topic: name,
      'exactly.once.support': isExact ? 'required' : 'requested',
    })
    return { name, isExact, write: (id) => appendFile(file, `${id}\n`), read, checkHealth }
  }
  const sink = async (api: RestClient, name: string): Promise<Pipeline> => {
    const file = join(directory, name)
    const { write } = await topic(environment, name)
    const config = { 'connector.class': 'FileStreamSink', file, topics: name }
    const read = async () => (await readFile(file, 'utf8')).trimEnd().split('\n').map(Number)
    return { name, isExact: false, write, read, checkHealth: await create(api, name, config) }
  }
  const [plain, exact] = await Promise.all([startWorker('plain', false), startWorker('eos', true)])
  return Promise.all([
    sink(plain, 'connect-sink'),
    source(plain, 'connect-source', false),
    source(exact, 'connect-exactly-once-source', true),
  ])
}

async function sql(environment: Environment): Promise<Pipeline[]> {
  const stateDir = join(environment.directory, 'sql')
  const api = await start(environment, sqlServer, { 'ksql.streams.state.dir': stateDir })
  const copied = await topic(environment, 'sql-copied')
  const counted = await topic(environment, 'sql-counted')
  const output = await topic(environment, 'sql-output')
  const format = "VALUE_FORMAT='DELIMITED'"
  await executeSql(
    api,
    `CREATE STREAM copied (id INT) WITH (KAFKA_TOPIC='${copied.name}', ${format});
     CREATE STREAM counted (id INT) WITH (KAFKA_TOPIC='${counted.name}', ${format});
     CREATE STREAM copies WITH (KAFKA_TOPIC='${output.name}') AS SELECT id FROM copied;
     CREATE TABLE counts AS SELECT id, COUNT(*) AS n FROM counted GROUP BY id;`,
    fromEarliest,
  )
  return [
    {
      name: 'SQL command log',
      isExact: false,
      write: (id) => executeSql(api, `CREATE TYPE IF NOT EXISTS t${id} AS INT;`),
      async read() {
        const [{ types }] = await executeSql(api, 'SHOW TYPES;')
        return Object.keys(types).map((name) => Number(name.slice(1)))
      },
      async checkHealth() {
        await checkReady(api)
        const [{ queries }] = await executeSql(api, 'SHOW QUERIES;')
        expect(queries).toMatchObject([{ state: 'RUNNING' }, { state: 'RUNNING' }])
      },
    },
    { name: 'SQL stream', isExact: true, write: copied.write, read: output.read },
    {
      name: 'SQL table',
      isExact: true,
      write: counted.write,
      read: async () => repeated(await queryRows(api, 'SELECT id, n FROM counts')),
    },
  ]
}

async function mirror(environment: Environment): Promise<Pipeline[]> {
  const { source, client } = environment
  const api = await start(environment, mirrorWorker, {})
  const create = async (mode: string, targetTopic: string): Promise<Pipeline> => {
    const { name, write } = await topic(source, `mirror-${mode}`)
    await call(api, 'POST /mirrors', { name: mode, mode, source: source.bootstrap, topics: [name] })
    return {
      name,
      isExact: true,
      write,
      read: () => idsIn(client, targetTopic),
      async checkHealth() {
        await checkReady(api)
        const status: MirrorStatus = await call(api, `GET /mirrors/${mode}`)
        expect(status.lag).toBe(0)
        expect(JSON.stringify(status)).not.toMatch(/"errors?":\[?"/)
      },
    }
  }
  return [
    await create('preserve', 'mirror-preserve'),
    await create('prefixed', 'prefixed.mirror-prefixed'),
  ]
}

async function consoleServer(environment: Environment): Promise<Pipeline[]> {
  const api = await start(environment, webConsole(), {})
  const { name } = await topic(environment, 'console')
  return [
    {
      name: 'console',
      isExact: false,
      write: (id) =>
        call(api, `POST /api/topics/${name}/records`, { key: null, value: { text: String(id) } }),
      async read() {
        const response = await postJson(api, `/api/topics/${name}/search`, { from: 'oldest' })
        return [...(await response.text()).matchAll(/"text":"(\d+)"/g)].map(([, id]) => Number(id))
      },
      async checkHealth() {
        expect(await call(api, 'GET /api/cluster')).toMatchObject({ isStale: false })
      },
    },
  ]
}

async function streams(environment: Environment): Promise<Pipeline[]> {
  const { bootstrap, directory, host } = environment
  const create = async (processingGuarantee: 'at_least_once' | 'exactly_once') => {
    const { name, write } = await topic(environment, `streams-${processingGuarantee}`)
    const define = ({ StreamsBuilder }: typeof Streams) => {
      const builder = new StreamsBuilder()
      builder
        .stream<string, number>(name)
        .groupBy((_, id) => String(id), { name: 'by-id' })
        .count({ store: 'counts' })
      return builder.build()
    }
    const instance = await host.startStreams(define, {
      applicationId: name,
      bootstrap,
      processingGuarantee,
      stateDir: join(directory, 'streams'),
    })
    const counts = () =>
      Array.fromAsync(instance().store('counts').range(), ({ key, value }) => [key, value])
    return {
      name,
      isExact: processingGuarantee === 'exactly_once',
      write,
      read: async () => repeated(await counts()),
      checkHealth: () => expect(instance().state).toBe('running'),
    }
  }
  return Promise.all([create('at_least_once'), create('exactly_once')])
}

/** Starts a service with its default timeouts. */
async function start<Keys extends ServiceKeys>(
  { host }: Environment,
  definition: ServiceDefinition<Keys>,
  settings: Partial<ServiceConfig<NoInfer<Keys>>>,
): Promise<RestClient> {
  return new RestClient(await host.startService(definition, settings))
}

/** Returns the body of the response. Rejects unless the request succeeds. */
async function call(api: RestClient, ...request: Parameters<RestClient['call']>) {
  const { status, text, body } = await api.call(...request)
  if (status >= 300) throw new Error(`${request[0]} returned ${status}: ${text}`)
  return body
}

async function checkReady({ url }: RestClient): Promise<void> {
  expect((await fetch(`${url}/healthz/ready`)).status, 'readiness').toBe(200)
}

async function topic({ client }: TestedCluster, name: string) {
  await client.admin.createTopic(name, { partitions: 1 })
  const producer = client.producer()
  return {
    name,
    write: (id: number) => producer.send({ topic: name, value: String(id) }),
    read: () => idsIn(client, name),
  }
}

async function idsIn(client: Client, name: string): Promise<number[]> {
  return (await recordsIn(client, name)).map(({ value }) => Number(value))
}

/** Lists the id of each `[id, count]` row `count` times, in ascending order. */
function repeated(rows: readonly (readonly unknown[])[]): number[] {
  return rows
    .flatMap(([id, count]) => Array<number>(Number(count)).fill(Number(id)))
    .sort((a, b) => a - b)
}

/** The data of the Server-Sent Events of a response. The array grows as they arrive. */
function eventsOf(response: Response): unknown[] {
  const events: unknown[] = []
  createInterface({ input: Readable.from(response.body ?? []) })
    .on('line', (line) => line.startsWith('data: ') && events.push(JSON.parse(line.slice(6))))
    .on('error', () => {})
  return events
}
