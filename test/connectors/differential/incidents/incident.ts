/**
 * An *incident* is a history after which the right result may be a failed task. It therefore has a
 * database and connectors of its own, which it controls as an operator would.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { SerialQueue } from '@naru/async'
import { eventually } from '../../../support/eventually.ts'
import type { ConnectCluster, Settings, TaskStatus } from '../../connect-cluster.ts'
import { printerOf, rowDifference } from '../sql-oracle.ts'
import type { SqlStore } from '../sql-store.ts'
import { type Choices, markerTable } from '../subject.ts'

const timeoutMs = 120_000
const pollIntervalMs = 400

/** What the incidents of a round share. */
export interface Stage {
  readonly cluster: ConnectCluster
  readonly isExactlyOnce: boolean
  /** The database of the copies. */
  readonly target: SqlStore
  /** The target has one connection. */
  readonly reads: SerialQueue
}

export class Incident {
  readonly kind: string
  /** The kind of its source's database. */
  readonly database: string
  readonly choices: Choices
  /** The name of its source connector and its copy, and the prefix of its topics. */
  readonly name: string
  readonly script: string[] = []
  /** Which of the right results it has had. */
  outcome = 'unfinished'
  failure: string | undefined
  readonly #stage: Stage
  readonly #connectors = new Set<string>()
  #markers = 0

  constructor(stage: Stage, kind: string, database: string, choices: Choices) {
    this.#stage = stage
    this.kind = kind
    this.database = database
    this.choices = choices
    this.name = `${kind.replaceAll('-', '_')}_${database}_${choices.id}`
  }

  /** Runs a part of the incident, unless an earlier one has failed. */
  async attempt(part: () => Promise<unknown>): Promise<void> {
    if (this.failure !== undefined) return
    await part().catch((error: Error) => {
      this.failure = error.message
    })
  }

  async run(store: SqlStore, ...statements: string[]): Promise<void> {
    for (const statement of statements) {
      this.script.push(`${statement};`)
      await store.database.sql(statement)
    }
  }

  /** Creates or updates the source. Resolves with the reason if its config is refused. */
  async putSource(store: SqlStore, config: Settings): Promise<string | undefined> {
    const { sourceConfig } = store.database.dialect
    const connector = this.database === 'postgres' ? 'PostgresSource' : 'MySqlSource'
    const all = { ...sourceConfig, 'connector.class': connector, 'topic.prefix': this.name }
    this.script.push(`-- the source's config: ${JSON.stringify(config)}`)
    return this.#put(this.name, { ...all, ...config }).then(() => undefined, String)
  }

  /** Starts the sink that copies a topic. */
  putSink(topic: string): Promise<void> {
    return this.#put(`${this.name}-copy`, {
      ...this.#stage.target.sinkConfig(),
      topics: topic,
      'transforms.route.replacement': this.name,
      'consumer.override.metadata.max.age.ms': '1500',
    })
  }

  async stop(): Promise<void> {
    this.script.push('-- the source stops')
    await this.#stage.cluster.call(`PUT /connectors/${this.name}/stop`)
    await this.waitFor('the source to stop', async () => (await this.task()) === undefined)
  }

  async resume(): Promise<void> {
    this.script.push('-- the source resumes')
    await this.#stage.cluster.call(`PUT /connectors/${this.name}/resume`)
  }

  /** Unlike a restart of the task, this leaves no earlier status. */
  async restart(): Promise<void> {
    await this.stop()
    await this.resume()
  }

  async task(connector = this.name): Promise<TaskStatus | undefined> {
    return (await this.#stage.cluster.tasks(connector))?.[0]
  }

  async hasFailed(): Promise<boolean> {
    return (await this.task())?.state === 'FAILED'
  }

  /** Why a task has failed, or has set a table aside. */
  async problem(): Promise<string | undefined> {
    for (const connector of this.#connectors) {
      const task = await this.task(connector)
      if (task?.state === 'FAILED') return task.trace
      const table = task?.tables?.find(({ state }) => state === 'SET_ASIDE')
      if (table !== undefined) return `${table.table}: ${table.reason}`
    }
    return undefined
  }

  /** Resolves when the source has failed, or has sent all that was written before the call. */
  async settle(store: SqlStore): Promise<void> {
    const { cluster } = this.#stage
    const id = ++this.#markers
    const topic = this.topicOf(store, markerTable)
    await this.run(store, `INSERT INTO ${markerTable} VALUES (${id})`)
    await this.waitFor(`the marker ${id}`, async () => {
      const { state, tables = [] } = (await this.task()) ?? {}
      const isMarkerAside = tables.some(
        ({ table, state }) => table.endsWith(markerTable) && state === 'SET_ASIDE',
      )
      if (state === 'FAILED' || isMarkerAside) return true
      if (tables.length === 0 || tables.some(({ state }) => state === 'LOADING')) return false
      return (await cluster.records(topic)).some(({ key }) => String(key).includes(`"id":${id}}`))
    })
  }

  topicOf(store: SqlStore, table: string): string {
    return `${this.name}.${store.database.dialect.namespace}.${table}`
  }

  /** Resolves when the copy equals the table in these columns, or a status has a problem. */
  async waitForCopy(store: SqlStore, table: string, columns: readonly string[]): Promise<void> {
    const { target, reads } = this.#stage
    let difference: string | undefined
    const isEqual = async () => {
      // The sink can alter the copy between the two queries of a read.
      const copy = await reads.run(() => target.read(this.name)).catch(() => null)
      if (copy === null) return false
      const rows = (await store.read(table))?.rows ?? []
      difference = rowDifference(columns, printerOf([]), rows, copy?.rows ?? [])
      return difference === undefined || (await this.problem()) !== undefined
    }
    await this.waitFor(() => `an equal copy, but ${difference}`, isEqual)
  }

  async waitFor(subject: string | (() => string), check: () => Promise<boolean>): Promise<void> {
    const poll = async () => (await check()) || pause(pollIntervalMs, undefined)
    await eventually(subject, poll, timeoutMs).catch(async ({ message }: Error) => {
      throw new Error(`${message}\nThe source's status: ${JSON.stringify(await this.task())}`)
    })
  }

  async deleteConnectors(): Promise<void> {
    for (const name of this.#connectors)
      await this.#stage.cluster.call(`DELETE /connectors/${name}`)
  }

  describeFailure(withScript = false): string {
    const flags = `--database ${this.database} --kind ${this.kind} --seed ${this.choices.seed}`
    return [
      `FAILED npm run fuzz:connect -- ${flags} --scenarios 1`,
      this.failure,
      `features: ${[...this.choices.features].join(', ')}`,
      ...(withScript ? this.script : []),
    ].join('\n')
  }

  async #put(name: string, config: Settings): Promise<void> {
    await this.#stage.cluster.put(name, config)
    this.#connectors.add(name)
  }
}
