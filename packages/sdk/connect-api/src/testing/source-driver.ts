import type { ConfigKeys, ConfigOf, RawConfig } from '../config.ts'
import type { DataError } from '../errors.ts'
import type { SourcePosition } from '../offsets.ts'
import { parsePositions, stringifyPositions } from '../positions.ts'
import type { ConnectRecord } from '../record.ts'
import type { SourceBatch, SourceConnector, TopicRecord } from '../source.ts'
import type { TableStatus } from '../table-status.ts'
import { configure, type DriverOptions, taskContext } from './task-context.ts'

interface RunningTask {
  readonly batches: AsyncIterator<SourceBatch>
  readonly stopping: AbortController
  readonly resources: AsyncDisposableStack
}

/**
 * Runs one source task in the test's process, without brokers. The first read starts it.
 *
 * @example
 * ```ts
 * import type { SourceConnector } from '@naru/connect-api'
 * import { SourceDriver } from '@naru/connect-api/testing'
 *
 * declare const fileSource: SourceConnector
 * await using driver = new SourceDriver(fileSource, { file: 'in.txt', topic: 'lines' })
 * const records = await driver.read(2)
 * await driver.commit()
 * await driver.stop() // The next read resumes from the committed offsets.
 * ```
 */
export class SourceDriver<Keys extends ConfigKeys = ConfigKeys> implements AsyncDisposable {
  /** The input that was skipped under `tolerance: 'all'`. */
  readonly errors: DataError[] = []
  /** The input that the task passed to `reportDropped`. */
  readonly dropped: { readonly subject: string; readonly reason: string }[] = []
  /** What the task has passed to `reportTable` since its last start. */
  readonly tables = new Map<string, TableStatus>()
  readonly #connector: SourceConnector<Keys>
  readonly #config: ConfigOf<Keys>
  readonly #options: DriverOptions
  readonly #offsets = new Map<string, string>()
  readonly #topics = new Map<string, TopicRecord[]>()
  #uncommitted: SourceBatch[] = []
  #isCommitRequested = false
  #task: RunningTask | undefined

  /**
   * Validates the config.
   *
   * @throws ConnectError if the config is invalid.
   */
  constructor(connector: SourceConnector<Keys>, config: RawConfig, options: DriverOptions = {}) {
    this.#connector = connector
    this.#config = configure(connector, config)
    this.#options = options
  }

  /** Waits for one batch. Undefined if the source is exhausted. Rejects if the task fails. */
  async next(): Promise<SourceBatch | undefined> {
    this.#task ??= this.#start()
    const { done, value: batch } = await this.#task.batches.next()
    if (done) return undefined
    this.#uncommitted.push(batch)
    if (this.#isCommitRequested) await this.commit()
    return batch
  }

  /**
   * Reads whole batches until they have at least `count` records, or the source is exhausted.
   * Without a `count`, it never resolves for an endless source. Rejects if the task fails.
   */
  async read(count = Infinity): Promise<ConnectRecord[]> {
    const batches: (readonly ConnectRecord[])[] = []
    for (let total = 0; total < count;) {
      const batch = await this.next()
      if (batch === undefined) break
      batches.push(batch.records)
      total += batch.records.length
    }
    return batches.flat()
  }

  /** Stores the offsets of the batches that were read, and calls their `onCommit`. */
  async commit(): Promise<void> {
    this.#isCommitRequested = false
    const batches = this.#uncommitted.splice(0)
    for (const { partition, offset } of batches.flatMap(({ offsets = [] }) => offsets)) {
      this.setOffset(partition, offset)
    }
    for (const batch of batches) await batch.onCommit?.()
  }

  /** The committed offset of a source partition, or undefined if it has none. */
  offset(partition: SourcePosition): SourcePosition | undefined {
    const text = this.#offsets.get(stringifyPositions(partition)) ?? 'null'
    return (parsePositions(text) as SourcePosition | null) ?? undefined
  }

  /** Replaces the committed offset of a source partition, as an operator would. Null deletes it. */
  setOffset(partition: SourcePosition, offset: SourcePosition | null): void {
    this.#offsets.set(stringifyPositions(partition), stringifyPositions(offset))
  }

  /** Appends a record to partition 0 of a topic that the task reads with `readTopic`. */
  produce(topic: string, key: string, value: string): void {
    const records = this.#topics.get(topic) ?? []
    const offset = BigInt(records.length)
    records.push({ partition: 0, offset, key: Buffer.from(key), value: Buffer.from(value) })
    this.#topics.set(topic, records)
  }

  /** Stops the task without committing. The next read resumes from the committed offsets. */
  async stop(): Promise<void> {
    const task = this.#task
    this.#task = undefined
    this.#uncommitted = []
    this.#isCommitRequested = false
    await using _resources = task?.resources
    task?.stopping.abort()
    await task?.batches.return?.()
  }

  /** Calls `stop`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  #start(): RunningTask {
    const stopping = new AbortController()
    this.tables.clear()
    const context = taskContext(this.#config, stopping.signal, this.#options, this.tables)
    const batches = this.#connector.read({
      ...context,
      exactlyOnce: this.#options.exactlyOnce ?? false,
      offset: async (partition) => this.offset(partition),
      requestCommit: () => {
        this.#isCommitRequested = true
      },
      readTopic: async (topic, offsets) =>
        this.#topics.get(topic)?.slice(Number(offsets.get(0) ?? 0)) ?? [],
      reportDropped: (subject, reason) => void this.dropped.push({ subject, reason }),
      reportError: (error) => {
        if (this.#options.tolerance !== 'all') throw error
        this.errors.push(error)
      },
    })
    return { batches: batches[Symbol.asyncIterator](), stopping, resources: context.resources }
  }
}
