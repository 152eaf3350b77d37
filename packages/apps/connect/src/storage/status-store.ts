/** The status topic: the state of each task, and the topics that each connector uses (KIP-558). */
import type { Producer } from '@naru/client'
import {
  CompactedTopic,
  compileParser,
  type Static,
  type StoreRecord,
  Type,
} from '@naru/service-kit'
import type { WorkerContext } from '../config/worker-keys.ts'
import type { TableSummary } from '../tasks/table-statuses.ts'

const optionalText = Type.Optional(Type.String())
const tableShape = Type.Object({
  table: Type.String(),
  state: Type.String(),
  reason: optionalText,
  remedy: optionalText,
  key: optionalText,
  column: optionalText,
  lag: Type.Optional(Type.Number()),
})
const statusShape = Type.Object({
  state: Type.String(),
  trace: Type.Union([Type.String(), Type.Null()]),
  worker_id: Type.String(),
  generation: Type.Integer(),
  /** The version of the connector that the task runs. Kafka's records lack it. */
  version: Type.Optional(Type.Integer()),
  tables: Type.Optional(Type.Array(tableShape)),
  table_counts: Type.Optional(Type.Record(Type.String(), Type.Integer())),
  warning: optionalText,
  retrying: Type.Optional(Type.Object({ reason: Type.String(), since: Type.String() })),
})
const parseStatus = compileParser(statusShape)

export type StoredStatus = Omit<Static<typeof statusShape>, keyof TableSummary> & TableSummary

/** By connector, then by task id or topic. */
type Table<Key, Value> = Map<string, Map<Key, Value>>

export class StatusStore {
  readonly #context: WorkerContext
  readonly #producer: Producer
  readonly #tasks: Table<number, StoredStatus> = new Map()
  readonly #topics: Table<string, true> = new Map()

  private constructor(context: WorkerContext) {
    this.#context = context
    this.#producer = context.client.producer({ tracing: false })
  }

  static async open(context: WorkerContext): Promise<StatusStore> {
    const { config, resources } = context
    const store = new StatusStore(context)
    resources.use(
      await CompactedTopic.open(context, {
        name: config['status.storage.topic'],
        partitions: config['status.storage.partitions'],
        replicationFactor: config['status.storage.replication.factor'],
        apply: (record) => store.#apply(record),
      }),
    )
    return store
  }

  /** The statuses of a connector's tasks, by task id. */
  tasks(connector: string): ReadonlyMap<number, StoredStatus> {
    return this.#tasks.get(connector) ?? new Map()
  }

  topics(connector: string): string[] {
    return [...(this.#topics.get(connector)?.keys() ?? [])].sort()
  }

  /** Null means that the task is unassigned. A failure is only logged. */
  publish(connector: string, task: number, status: StoredStatus | null): Promise<void> {
    const key = `status-task-${connector}-${task}`
    return this.#write([{ key, value: status && JSON.stringify(status) }]).catch(this.#logFailure)
  }

  trackTopic(connector: string, task: number, name: string): void {
    if (this.#topics.get(connector)?.has(name)) return
    const topic = { name, connector, task, discoverTimestamp: this.#context.clock.now() }
    const record = { key: topicKey(name, connector), value: JSON.stringify({ topic }) }
    this.#apply(record)
    this.#write([record]).catch(this.#logFailure)
  }

  async resetTopics(connector: string): Promise<void> {
    const records = this.topics(connector).map((name) => ({
      key: topicKey(name, connector),
      value: null,
    }))
    await this.#write(records)
    for (const record of records) this.#apply(record)
  }

  async #write(records: readonly StoreRecord[]): Promise<void> {
    const topic = this.#context.config['status.storage.topic']
    await this.#producer.sendAll(records.map((record) => ({ ...record, topic })))
  }

  readonly #logFailure = (err: unknown) => this.#context.logger.warn('status-write-failed', { err })

  #apply({ key, value }: StoreRecord): void {
    const [, connector, task] = /^status-task-(.*)-(\d+)$/s.exec(key) ?? []
    if (connector !== undefined) {
      put(
        this.#tasks,
        connector,
        Number(task),
        value === null ? null : parseStatus(JSON.parse(value)),
      )
    }
    const [, topic = '', user] = /^status-topic-([^:]*):connector-(.*)$/s.exec(key) ?? []
    if (user !== undefined) put(this.#topics, user, topic, value === null ? null : true)
  }
}

function topicKey(topic: string, connector: string): string {
  return `status-topic-${topic}:connector-${connector}`
}

function put<Key, Value>(
  table: Table<Key, Value>,
  connector: string,
  key: Key,
  value: Value | null,
): void {
  const row = table.get(connector) ?? new Map<Key, Value>()
  if (value === null) row.delete(key)
  else row.set(key, value)
  if (row.size === 0) table.delete(connector)
  else table.set(connector, row)
}
