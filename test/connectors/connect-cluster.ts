/** Brokers and Connect worker processes, with short timeouts. */
import { type Client, connect } from '@naru/client'
import type { Retrying, TableSummary } from '@naru/connect'
import { startCluster } from '@naru/testing'
import { eventually } from '../support/eventually.ts'
import { ServiceProcess } from '../support/service-process.ts'

export type Settings = Readonly<Record<string, string>>

export interface TaskStatus extends TableSummary {
  readonly id: number
  readonly state: string
  readonly worker_id: string | null
  readonly trace?: string
  readonly retrying?: Retrying
}

export interface ConnectClusterOptions {
  /** Default: 1. */
  readonly brokers?: number
  /** Default: 1. */
  readonly workers?: number
  /** Worker settings. */
  readonly settings?: Settings
}

const workerDefaults: Settings = {
  'session.timeout.ms': '2000',
  'heartbeat.interval.ms': '200',
  'offset.flush.interval.ms': '200',
  'offset.storage.partitions': '2',
  'scheduled.rebalance.max.delay.ms': '0',
}

/** For a test that kills no worker, and expects no repeated records even on a slow machine. */
export const longTimeouts: Settings = {
  'session.timeout.ms': '60s',
  'task.shutdown.graceful.timeout.ms': '60s',
}

/** Speeds up the restarts of tasks. */
const connectorDefaults: Settings = {
  'errors.task.restart.backoff.ms': '100',
  'errors.task.restart.backoff.max.ms': '500',
}

export class ConnectCluster implements AsyncDisposable {
  readonly brokers: Awaited<ReturnType<typeof startCluster>>
  readonly client: Client
  /** Includes the workers that have exited. */
  readonly workers: ServiceProcess[] = []
  readonly #settings: Settings

  private constructor(brokers: ConnectCluster['brokers'], client: Client, settings: Settings) {
    this.brokers = brokers
    this.client = client
    this.#settings = { ...workerDefaults, 'file.allowed.paths': brokers.directory, ...settings }
  }

  static async start(options: ConnectClusterOptions = {}): Promise<ConnectCluster> {
    const { brokers: count = 1, workers = 1, settings = {} } = options
    await using onFailure = new AsyncDisposableStack()
    const config = {
      'default.replication.factor': Math.min(count, 3),
      'group.min.session.timeout.ms': 100,
      'offsets.topic.num.partitions': 3,
      'transaction.state.log.num.partitions': 3,
    }
    const brokers = onFailure.use(await startCluster({ brokers: count, config }))
    const cluster = onFailure.use(
      new ConnectCluster(brokers, await connect(brokers.bootstrap), settings),
    )
    await Promise.all(Array.from({ length: workers }, () => cluster.startWorker()))
    onFailure.move()
    return cluster
  }

  /** A temporary directory in which connectors may open files. */
  get directory(): string {
    return this.brokers.directory
  }

  /** The running worker that was started last. */
  get worker(): ServiceProcess {
    return this.workers.findLast(({ isRunning }) => isRunning) as ServiceProcess
  }

  async startWorker(env?: NodeJS.ProcessEnv, overrides: Settings = {}): Promise<ServiceProcess> {
    const entries = Object.entries({ ...this.#settings, ...overrides })
    const settings = entries.map(([name, value]) => `${name}=${value}`)
    const worker = await ServiceProcess.start('connect', this.brokers.bootstrap, settings, 0, env)
    this.workers.push(worker)
    return worker
  }

  /** Sends a request such as `GET /connectors`. */
  async call(line: string, body?: unknown, worker = this.worker) {
    const [method, path] = line.split(' ') as [string, string]
    const response = await fetch(worker.url + path, {
      method,
      headers: { 'content-type': 'application/json' },
      body: body === undefined ? null : typeof body === 'string' ? body : JSON.stringify(body),
    })
    const text = await response.text()
    return { status: response.status, text, body: text === '' ? undefined : JSON.parse(text) }
  }

  /** Creates or updates a connector. Rejects if its config is invalid. */
  async put(name: string, config: Settings): Promise<void> {
    const { status, text } = await this.call(`PUT /connectors/${name}/config`, {
      ...connectorDefaults,
      ...config,
    })
    if (status >= 300) throw new Error(`Cannot create connector ${name}: ${text}`)
  }

  async tasks(name: string): Promise<TaskStatus[]> {
    return (await this.call(`GET /connectors/${name}/status`)).body.tasks
  }

  /** Resolves when all tasks of a connector are in the state. Rejects if one fails instead. */
  waitForState(name: string, state: string): Promise<TaskStatus[]> {
    return eventually(`the tasks of ${name} are ${state}`, async () => {
      const tasks = await this.tasks(name)
      if (state !== 'FAILED') throwIfFailed(tasks)
      return tasks.length > 0 && tasks.every((task) => task.state === state) ? tasks : undefined
    })
  }

  /** The committed records of a topic, up to its current end. None if it does not exist. */
  async records(topic: string) {
    if ((await this.client.admin.findTopic(topic)) === undefined) return []
    const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_committed' } as const
    return Array.fromAsync(this.client.consume(topic, options))
  }

  /** Resolves with the values of a topic as text, once it has at least `count`. */
  waitForValues(topic: string, count: number): Promise<string[]> {
    return eventually(`${count} records in ${topic}`, async () => {
      const records = await this.records(topic)
      return records.length >= count ? records.map(({ value }) => String(value)) : undefined
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.workers.map((worker) => worker.terminate('SIGKILL')))
    await this.client.destroy()
    await this.brokers.close()
  }
}

export function throwIfFailed(tasks: readonly TaskStatus[]): void {
  const failed = tasks.find(({ state }) => state === 'FAILED')
  if (failed !== undefined) throw new Error(`Task ${failed.id} failed: ${failed.trace}`)
}
