import type { TopicPartition } from '@naru/model'
import type { ConfigKeys, ConfigOf, RawConfig } from '../config.ts'
import type { DataError } from '../errors.ts'
import type { ConnectRecord, SinkRecord } from '../record.ts'
import type { PartitionOffset, SinkConnector, SinkTask } from '../sink.ts'
import type { TableStatus } from '../table-status.ts'
import { configure, type DriverOptions, taskContext } from './task-context.ts'

/** By default a record has a null key, and belongs to partition 0 of the topic `test`. */
export type SinkInput = Partial<ConnectRecord> & Pick<ConnectRecord, 'value'>

interface PartitionLog extends TopicPartition {
  readonly records: SinkRecord[]
  committed: bigint
}

interface RunningTask {
  readonly task: SinkTask
  /** The next offset to deliver from each open partition. */
  readonly positions: Map<PartitionLog, bigint>
  /** The actions of `afterBacklog`. */
  readonly actions: Map<string, () => Promise<void>>
}

/**
 * Runs one sink task in the test's process, on partitions that are kept in memory.
 *
 * @example
 * ```ts
 * import type { SinkConnector } from '@naru/connect-api'
 * import { SinkDriver } from '@naru/connect-api/testing'
 *
 * declare const fileSink: SinkConnector
 * await using driver = new SinkDriver(fileSink, { file: 'out.txt' })
 * await driver.put([{ value: { schema: null, value: 'hello' } }])
 * console.log(await driver.commit()) // [{ topic: 'test', partition: 0, offset: 1n }]
 * ```
 */
export class SinkDriver<Keys extends ConfigKeys = ConfigKeys> implements AsyncDisposable {
  /** The records that were skipped under `tolerance: 'all'`. */
  readonly errors: { readonly record: SinkRecord; readonly error: DataError }[] = []
  /** The records that the task passed to `reportDropped`. */
  readonly dropped: { readonly record: SinkRecord; readonly reason: string }[] = []
  /** What a connector with `reportsResults` passed to `reportResult`. */
  readonly results: { readonly record: SinkRecord; readonly response: string }[] = []
  /** What the task has passed to `reportTable` since its last start. */
  readonly tables = new Map<string, TableStatus>()
  readonly #connector: SinkConnector<Keys>
  readonly #config: ConfigOf<Keys>
  readonly #options: DriverOptions
  readonly #logs = new Map<string, PartitionLog>()
  #running: RunningTask | undefined
  #cleanup = new AsyncDisposableStack()

  /**
   * Validates the config. The first `put` starts the task.
   *
   * @throws ConnectError if the config is invalid.
   */
  constructor(connector: SinkConnector<Keys>, config: RawConfig, options: DriverOptions = {}) {
    this.#connector = connector
    this.#config = configure(connector, config)
    this.#options = options
  }

  /**
   * Appends records to their partitions, and delivers all that the task has not received, in one
   * call. Starts the task and opens partitions as necessary. Rejects if the task fails.
   */
  async put(inputs: readonly SinkInput[] = []): Promise<void> {
    for (const input of inputs) this.#append(input)
    this.#running ??= await this.#start()
    const { task, positions } = this.#running
    const added = [...this.#logs.values()].filter((log) => !positions.has(log))
    const overrides = added.length === 0 ? [] : ((await task.open?.(added.map(partitionOf))) ?? [])
    for (const log of added) positions.set(log, log.committed)
    for (const override of overrides) positions.set(this.#logOf(override), override.offset)
    await task.put([...positions].flatMap(([log, offset]) => log.records.slice(Number(offset))))
    for (const [log, offset] of positions) {
      positions.set(log, BigInt(Math.max(Number(offset), log.records.length)))
    }
  }

  /**
   * Commits what the task allows. If that is everything, runs the actions of `afterBacklog` first,
   * and otherwise commits nothing while one waits. Returns the committed offsets of all partitions.
   */
  async commit(): Promise<PartitionOffset[]> {
    const { task, positions = [], actions = new Map() } = this.#running ?? {}
    const consumed = [...positions].map(([log, offset]) => ({ ...partitionOf(log), offset }))
    const allowed = (await task?.preCommit?.(consumed)) ?? consumed
    const drained = allowed.filter((it) => it.offset >= this.#logOf(it).records.length)
    for (const [id, action] of drained.length === consumed.length ? actions : []) {
      await action()
      actions.delete(id)
    }
    if (actions.size === 0) for (const each of allowed) this.#logOf(each).committed = each.offset
    return [...this.#logs.values()].map((log) => ({ ...partitionOf(log), offset: log.committed }))
  }

  /** Stops the task without committing. The next `put` redelivers from the committed offsets. */
  async stop(): Promise<void> {
    const { task, positions } = this.#running ?? {}
    this.#running = undefined
    await using _cleanup = this.#cleanup.move()
    this.#cleanup = new AsyncDisposableStack()
    if (positions?.size) await task?.close?.([...positions.keys()].map(partitionOf))
  }

  /** Calls `stop`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #start(): Promise<RunningTask> {
    const stopping = new AbortController()
    this.tables.clear()
    const context = taskContext(this.#config, stopping.signal, this.#options, this.tables)
    this.#cleanup.use(context.resources)
    this.#cleanup.defer(() => stopping.abort())
    const actions: RunningTask['actions'] = new Map()
    const task = await this.#connector.start({
      ...context,
      afterBacklog: ({ topic }, id, action) => void actions.set(`${topic} ${id}`, action),
      reportError: async (record, error) => {
        if (this.#options.tolerance !== 'all') throw error
        this.errors.push({ record, error })
      },
      reportResult: this.#connector.reportsResults
        ? async (record, response) => void this.results.push({ record, response })
        : undefined,
      reportDropped: (record, reason) => void this.dropped.push({ record, reason }),
      topicId: async (topic) => `id-of-${topic}`,
      partitionCount: async (topic) =>
        [...this.#logs.values()]
          .filter((log) => log.topic === topic)
          .reduce((count, log) => Math.max(count, log.partition + 1), 0),
      checkOffset: async () => 0,
    })
    return { task, positions: new Map(), actions }
  }

  #append(input: SinkInput): void {
    const { topic = 'test', partition = 0, key = { schema: null, value: null } } = input
    const { records } = this.#logOf({ topic, partition })
    const offset = BigInt(records.length)
    records.push({ ...input, topic, originalTopic: topic, partition, key, offset })
  }

  #logOf({ topic, partition }: TopicPartition): PartitionLog {
    const name = `${topic}-${partition}`
    const log = this.#logs.get(name) ?? { topic, partition, records: [], committed: 0n }
    this.#logs.set(name, log)
    return log
  }
}

function partitionOf({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition }
}
