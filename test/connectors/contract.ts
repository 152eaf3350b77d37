/**
 * The contract of every connector: under continuous writes, it loses nothing while its worker is
 * killed, a broker is killed and its server restarts, and duplicates nothing if it promises so.
 *
 * Starting processes is most of the cost, so concurrent tests share a cluster and its faults, and
 * fail together. They need distinct topics, which allows one sink among them.
 */

import { setTimeout as delay } from 'node:timers/promises'
import { SerialQueue } from '@naru/async'
import { expect } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { isExtended, roundCount } from '../support/run-length.ts'
import { ConnectCluster, type Settings, throwIfFailed } from './connect-cluster.ts'

export interface Restartable {
  /** Kills the server, and resolves when it is ready again. */
  restart(): Promise<void>
}

interface Fixture {
  /** The connector's config, with its `connector.class`. */
  readonly config: Settings
  readonly guarantee: 'at-least-once' | 'exactly-once'
  /** Additional worker settings, such as `file.allowed.paths`. */
  readonly workerSettings?: Settings
  /**
   * Whether a killed broker's partitions fail over to two others. Otherwise, the only broker
   * restarts, which is cheaper. The worker hides both from a connector. Default: `isExtended`.
   */
  readonly isReplicated?: boolean
  readonly server?: Restartable
  /** Restores the test's own connections after a restart of the server. */
  reconnect?(): unknown
}

export interface SourceFixture extends Fixture {
  /** The topic that the source writes. */
  readonly topic: string
  /** Durably adds one item per id. Never called while the server restarts. */
  write(ids: number[]): Promise<void>
  /** The id in a record's value, which is plain JSON. Tombstones are skipped. */
  idOf(value: ReturnType<typeof JSON.parse>): number | undefined
}

/**
 * The sink consumes three partitions of the topic `contract`. Keys are structs `{id: int32}`, and
 * values `{id: int32, text: string}`.
 */
export interface SinkFixture extends Fixture {
  /** All ids in the target system, with duplicates. May throw while the server is down. */
  read(): Promise<number[]>
}

interface Workload {
  write(ids: number[]): Promise<unknown>
  read(): Promise<number[]>
}

interface Contract extends Fixture {
  /** Also the name of the connector. */
  readonly topic: string
  /** Whether the workload's `write` needs the server. */
  readonly writesToServer: boolean
  workloadOf(cluster: ConnectCluster): Workload
}

const idsPerWrite = 10
const writeIntervalMs = isExtended ? 25 : 100
/** Each read starts from the beginning. */
const readIntervalMs = 250
const rounds = roundCount({ short: 1, extended: 3 })

export function checkSourceContract(fixture: SourceFixture): Promise<void> {
  const isExact = fixture.guarantee === 'exactly-once'
  return join({
    ...fixture,
    workerSettings: {
      'exactly.once.source.support': isExact ? 'enabled' : 'disabled',
      ...fixture.workerSettings,
    },
    config: {
      'key.converter.schemas.enable': 'false',
      'value.converter.schemas.enable': 'false',
      'exactly.once.support': isExact ? 'required' : 'requested',
      ...fixture.config,
    },
    writesToServer: true,
    workloadOf: (cluster) => ({
      write: (ids) => fixture.write(ids),
      read: async () =>
        (await cluster.records(fixture.topic)).flatMap(({ value }) =>
          value === null ? [] : (fixture.idOf(JSON.parse(String(value))) ?? []),
        ),
    }),
  })
}

export function checkSinkContract(fixture: SinkFixture): Promise<void> {
  const topic = 'contract'
  const idField = { field: 'id', type: 'int32', optional: false }
  const textField = { field: 'text', type: 'string', optional: false }
  const envelope = (schemaName: string, fields: object[], payload: object) =>
    JSON.stringify({
      schema: { type: 'struct', name: schemaName, fields, optional: false },
      payload,
    })
  const recordOf = (id: number) => ({
    topic,
    key: envelope('Key', [idField], { id }),
    value: envelope('Item', [idField, textField], { id, text: `item ${id}` }),
  })
  return join({
    ...fixture,
    topic,
    config: { topics: topic, ...fixture.config },
    writesToServer: false,
    workloadOf({ client }) {
      const producer = client.producer()
      return { write: (ids) => producer.sendAll(ids.map(recordOf)), read: () => fixture.read() }
    },
  })
}

/** Runs take turns, because each restarts the servers. */
const runs = new SerialQueue()
/** The run whose brokers are not ready yet. Its first contract decides their number. */
let nextRun: { readonly contracts: Contract[]; readonly result: Promise<void> } | undefined

function join(contract: Contract): Promise<void> {
  if (nextRun === undefined) {
    const contracts: Contract[] = []
    const brokers = (contract.isReplicated ?? isExtended) ? 3 : 1
    const result = runs.run(async () => {
      await using cluster = await ConnectCluster.start({ brokers, workers: 0 }).finally(() => {
        nextRun = undefined
      })
      await check(cluster, contracts).catch((error) => {
        console.error(cluster.workers.map(({ tail }) => tail).join('\n---\n'))
        throw error
      })
    })
    nextRun = { contracts, result }
  }
  nextRun.contracts.push(contract)
  return nextRun.result
}

interface Pipeline extends Contract {
  readonly workload: Workload
  readonly writer: Writer
}

async function check(cluster: ConnectCluster, contracts: readonly Contract[]): Promise<void> {
  const settings = Object.assign({}, ...contracts.map(({ workerSettings }) => workerSettings))
  const servers = new Set(contracts.flatMap(({ server }) => server ?? []))
  const replicas = cluster.brokers.brokers.length
  await cluster.startWorker({}, settings)
  for (const { topic } of contracts)
    await cluster.client.admin.createTopic(topic, { partitions: 3, replicas })
  await using writers = new AsyncDisposableStack()
  const pipelines = contracts.map((contract): Pipeline => {
    const workload = contract.workloadOf(cluster)
    return { ...contract, workload, writer: writers.use(new Writer(workload)) }
  })
  const forAll = (action: (pipeline: Pipeline) => unknown) => Promise.all(pipelines.map(action))
  const arrivals = (after: string) => forAll((pipeline) => arrival(cluster, pipeline, after))

  // What exists before a connector is created exercises its snapshot.
  await forAll(({ writer }) => writer.nextWrite())
  for (const { topic, config } of contracts) await cluster.put(topic, config)
  await arrivals('the start')
  for (let round = 0; round < rounds; round++) {
    await forAll(({ writer }) => writer.nextWrite())
    await cluster.worker.terminate('SIGKILL')
    await cluster.startWorker({}, settings)
    await arrivals('killing the worker')
    const victim = await leaderOf(cluster, contracts[round % contracts.length]!.topic)
    await cluster.brokers.kill(victim)
    if (replicas === 1) await cluster.brokers.restart(victim)
    await arrivals('killing a broker')
    if (replicas > 1 && round < rounds - 1) await cluster.brokers.restart(victim)
    if (servers.size === 0) continue
    await forAll(({ writer, writesToServer }) => writesToServer && writer.pause())
    for (const server of servers) await server.restart()
    await forAll(({ reconnect }) => reconnect?.())
    for (const { writer } of pipelines) writer.resume()
    await arrivals('restarting the server')
  }
  await forAll(async (pipeline) => {
    const { writer, guarantee, topic } = pipeline
    await writer.pause()
    const ids = (await arrival(cluster, pipeline, 'the last write')).sort((a, b) => a - b)
    const expected = Array.from({ length: writer.count }, (_, id) => id)
    expect(guarantee === 'exactly-once' ? ids : [...new Set(ids)], topic).toEqual(expected)
  })
}

/** Resolves with all ids when everything that was written before the call has arrived. */
async function arrival(
  cluster: ConnectCluster,
  { topic, workload, writer }: Pipeline,
  after: string,
): Promise<number[]> {
  const count = await writer.nextWrite()
  let readError: unknown = 'none'
  const describe = () => `${count} ids of ${topic} after ${after} (last read error: ${readError})`
  const read = async () => {
    await delay(readIntervalMs)
    throwIfFailed(await cluster.tasks(topic))
    const ids = await workload.read().catch((error) => {
      readError = error
      return []
    })
    return new Set(ids.filter((id) => id < count)).size === count ? ids : undefined
  }
  return eventually(describe, read)
}

async function leaderOf({ client }: ConnectCluster, topic: string): Promise<number> {
  return (await client.admin.describeTopic(topic)).partitions[0]?.leader as number
}

/** Writes consecutive ids in the background. */
class Writer implements AsyncDisposable {
  /** The number of ids whose write has completed. */
  count = 0
  readonly #workload: Workload
  #isPaused = true
  #running: Promise<void> = Promise.resolve()

  constructor(workload: Workload) {
    this.#workload = workload
    this.resume()
  }

  /** Resolves with `count` after one more write, or at once while paused. */
  async nextWrite(): Promise<number> {
    const { count } = this
    const isWritten = () => this.count > count || this.#isPaused || undefined
    await eventually('a write completes', isWritten)
    if (this.#isPaused) await this.#running
    return this.count
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#running = this.#run()
    this.#running.catch(() => {
      this.#isPaused = true
    })
  }

  pause(): Promise<void> {
    this.#isPaused = true
    return this.#running
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pause().catch(() => {})
  }

  async #run(): Promise<void> {
    while (!this.#isPaused) {
      await this.#workload.write(
        Array.from({ length: idsPerWrite }, (_, index) => this.count + index),
      )
      this.count += idsPerWrite
      await delay(writeIntervalMs)
    }
  }
}
