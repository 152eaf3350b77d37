import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, connect, serdes } from '@naru/client'
import { type Airport, type Flight, loadFlights } from '@naru/demo/flights'
import type { RestoreProgress, StreamsOptions, TaskStatus } from '@naru/streams'
import { beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { hasJavaTools } from '../support/java-tools.ts'
import { uniqueName } from '../support/naru-and-kafka.ts'
import { isExtended } from '../support/run-length.ts'
import { sharedKafka, suiteSettings } from '../support/shared-kafka.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { weekMs } from './flights/week.ts'

const partitions = 3
const tasksPerInstance = 4
let flights: Flight[]
let airports: Airport[]

class Instance implements AsyncDisposable {
  tasks: TaskStatus[] = []
  restores: RestoreProgress[] = []
  readonly #options: StreamsOptions
  #child!: ChildProcess

  constructor(options: StreamsOptions) {
    this.#options = options
    this.start()
  }

  get running(): TaskStatus[] {
    expect(this.#child.exitCode, 'the exit code of an instance').toBeNull()
    return this.tasks.filter(({ state }) => state === 'running')
  }

  start(): void {
    this.tasks = []
    this.restores = []
    const main = join(import.meta.dirname, 'flights/main.ts')
    this.#child = fork(main, [JSON.stringify(this.#options)], {
      execArgv: [],
      serialization: 'advanced',
    })
    this.#child.on('message', (report: { tasks?: TaskStatus[]; restore?: RestoreProgress }) => {
      this.tasks = report.tasks ?? this.tasks
      if (report.restore) this.restores.push(report.restore)
    })
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  async kill(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'close')
  }

  wipe(): void {
    rmSync(this.#options.stateDir!, { recursive: true })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill()
  }
}

function batchResult() {
  const states = new Map(airports.map(({ iata, state }) => [iata, state]))
  const groups = Map.groupBy(flights, ({ origin, destination, time }) =>
    [states.get(origin), states.get(destination), time - (time % weekMs)].join(' '),
  )
  const delayOf = (group: Flight[]) => group.reduce((sum, { delay }) => sum + delay, 0)
  return Object.fromEntries(
    groups.entries().map(([key, group]) => [key, { flights: group.length, delay: delayOf(group) }]),
  )
}

/** Reads a topic up to its high watermarks, which waits for open transactions. */
async function readCommitted<V>(client: Client, topic: string): Promise<[string, V][]> {
  const ends = [...(await client.offsets(topic, 'latest'))].map(([partition, end]) => ({
    topic,
    partition,
    end,
  }))
  await using consumer = client.partitionConsumer({
    isolationLevel: 'read_committed',
    autoOffsetReset: 'earliest',
    valueDeserializer: serdes.json<V>(),
  })
  await consumer.assign(ends)
  const entries: [string, V][] = []
  while (ends.some((source) => consumer.position(source) < source.end)) {
    for (const { records } of await consumer.poll()) {
      for (const { key, value } of records) entries.push([String(key), value!])
    }
  }
  return entries
}

async function runWithFaults(bootstrap: string, brokerFaults: (() => Promise<unknown>)[]) {
  const applicationId = uniqueName('flights')
  const topic = (name: string) => `${applicationId}.${name}`
  await using client = await connect(bootstrap)
  const replicas = (await client.admin.cluster.describe()).brokers.length
  for (const name of ['flights', 'origins', 'destinations', 'joined', 'weekly']) {
    await client.admin.createTopic(topic(name), {
      partitions,
      replicas,
      configs: { 'retention.ms': '-1' },
    })
  }
  const producer = client.producer({ valueSerializer: serdes.json() })
  for (const name of ['origins', 'destinations']) {
    await producer.sendAll(
      airports.map((value) => ({ topic: topic(name), key: value.iata, value })),
    )
  }

  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-flights-'))
  const launch = (name: string) =>
    new Instance({
      applicationId,
      bootstrap,
      stateDir: join(directory.path, name),
      replicationFactor: replicas,
      sessionTimeoutMs: 3000,
      transactionTimeoutMs: 4000,
      maintenanceIntervalMs: 2000,
      cacheMaxBytes: 1 << 20,
    })
  await using a = launch('a')
  await using b = launch('b')
  await using c = launch('c')
  const until = (description: string, check: () => boolean) =>
    eventually(description, () => check() || undefined)
  const balanced = () =>
    until('balanced tasks', () =>
      [a, b, c].every(({ running }) => running.length === tasksPerInstance),
    )
  const faults = [
    async () => {
      // A checkpoint is not observable, and the first kill may precede it.
      await eventually('a store that resumes from its checkpoint', async () => {
        await Promise.all([a.kill(), b.kill()])
        b.wipe()
        for (const instance of [a, b]) instance.start()
        await balanced()
        const resumed = a.restores.filter(({ startOffset }) => startOffset > 0n)
        if (resumed.some((restore) => restore.topic.endsWith('-changelog'))) return true
        await sendForOneSecond()
        return undefined
      })
      expect(b.restores[0]?.startOffset).toBe(0n)
    },
    ...brokerFaults,
    async () => {
      c.signal('SIGSTOP')
      await until('a takeover', () => a.running.length + b.running.length === 3 * tasksPerInstance)
      c.signal('SIGCONT')
    },
  ]

  const unsent = flights.map((value) => ({ topic: topic('flights'), key: `${value.id}`, value }))
  const sendForOneSecond = async () => {
    for (let chunk = 0; chunk < 20; chunk++) {
      const count = Math.floor(flights.length / (2 * faults.length + 1) / 20)
      await Promise.all([producer.sendAll(unsent.splice(0, count)), sleep(50)])
    }
  }
  for (const fault of faults) {
    await balanced()
    await sendForOneSecond()
    await Promise.all([fault(), sendForOneSecond()])
  }
  await producer.sendAll(unsent)

  const weekly = async () =>
    Object.fromEntries(await readCommitted<{ flights: number }>(client, topic('weekly')))
  const counted = async () =>
    Object.values(await weekly()).reduce((sum, total) => sum + total.flights, 0)
  await expect
    .poll(counted, { timeout: 90_000, interval: 500 })
    .toBeGreaterThanOrEqual(flights.length)
  await balanced()
  expect(await weekly()).toEqual(batchResult())
  const joined = await readCommitted<number>(client, topic('joined'))
  expect(joined.map(([, id]) => id).sort((x, y) => x - y)).toEqual(flights.map(({ id }) => id))
}

describe('joined and windowed flights equal a batch computation', { timeout: 280_000 }, () => {
  beforeAll(async () => {
    ;({ flights, airports } = await loadFlights())
    if (!isExtended) flights = flights.slice(0, 5000)
  }, 360_000)

  it('on Naru, while instances are killed, wiped and paused, and brokers are killed', async () => {
    const settings = Object.fromEntries(suiteSettings.map((setting) => setting.split('=')))
    await using cluster = await TestCluster.start({
      size: 3,
      settings: { ...settings, ...smallInternalTopics },
    })
    const victims = cluster.brokers.slice(0, isExtended ? 3 : 2)
    const brokerKills = victims.map((broker) => async () => {
      await broker.kill()
      await broker.start()
    })
    await runWithFaults(cluster.bootstrap, brokerKills)
  })

  it.runIf(hasJavaTools())(
    'on Apache Kafka, while instances are killed, wiped and paused',
    async () => {
      await using kafka = await sharedKafka()
      await runWithFaults(kafka.bootstrap, [])
    },
  )
})
