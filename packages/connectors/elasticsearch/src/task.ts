import {
  DataError,
  type PartitionOffset,
  type SinkRecord,
  type SinkTask,
  type SinkTaskContext,
  type TopicPartition,
} from '@naru/connect-api'
import { loadKeyStores } from '@naru/connect-api/internal'
import { BulkWriter, versionConflict } from './bulk-writer.ts'
import { Cluster, describe } from './cluster.ts'
import type { keys } from './keys.ts'
import { mappingOf } from './mapping.ts'
import { type Operation, operationOf } from './operations.ts'
import { TopicGuard } from './topic-guard.ts'

/** Transforms can derive any number of index names from the data. */
const maxKnownIndices = 10_000

export class IndexingTask implements SinkTask {
  readonly #context: SinkTaskContext<typeof keys>
  readonly #cluster: Cluster
  readonly #writer: BulkWriter
  readonly #guard: TopicGuard
  readonly #knownIndices = new Set<string>()
  #buffer: Operation[] = []
  #bufferedBytes = 0
  #lingersUntil = 0

  private constructor(context: SinkTaskContext<typeof keys>, cluster: Cluster) {
    this.#context = context
    this.#cluster = context.resources.use(cluster)
    this.#writer = new BulkWriter((text) => this.#cluster.bulk(text), context)
    this.#guard = new TopicGuard(context, this.#cluster)
  }

  static async start(context: SinkTaskContext<typeof keys>): Promise<SinkTask> {
    const cluster = new Cluster(context.config, await loadKeyStores(context), context.signal)
    const task = new IndexingTask(context, cluster)
    await task.#writer.retrying(() => task.#cluster.authenticate())
    // Without `preCommit`, a restart after a failure repeats only the failed `put`. An alias may
    // have moved by then, and older documents would be written to both of its indices.
    return context.config['linger.ms'] > 0 ? task : { put: (records) => task.put(records) }
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const { config, clock } = this.#context
    if (this.#buffer.length === 0) this.#lingersUntil = clock.monotonic() + config['linger.ms']
    for (const record of records) {
      try {
        this.#add(record, operationOf(record, config))
      } catch (error) {
        if (!(error instanceof DataError)) throw error
        await this.#report(record, error, config['drop.invalid.message'])
      }
    }
    const isFull =
      this.#buffer.length >= config['batch.size'] ||
      this.#bufferedBytes >= config['bulk.size.bytes']
    if (isFull || clock.monotonic() >= this.#lingersUntil) await this.#flush()
  }

  async preCommit(consumed: readonly PartitionOffset[]): Promise<readonly PartitionOffset[]> {
    await this.#flush()
    return consumed
  }

  async close(partitions: readonly TopicPartition[]): Promise<void> {
    const revoked = new Set(partitions.map(({ topic, partition }) => `${topic}-${partition}`))
    this.#buffer = this.#buffer.filter(
      ({ record }) => !revoked.has(`${record.originalTopic}-${record.partition}`),
    )
  }

  #add(record: SinkRecord, operation: Operation | undefined): void {
    if (operation === undefined) {
      this.#context.reportDropped(record, 'null value')
      return
    }
    this.#buffer.push(operation)
    this.#bufferedBytes += operation.text.length
  }

  /** Keeps the buffer on failure, so that `preCommit` cannot succeed without it. */
  async #flush(): Promise<void> {
    const dropsMalformed = this.#context.config['behavior.on.malformed.documents'] !== 'fail'
    for (const operation of this.#buffer) {
      // A tombstone has no schema to map its index by.
      if (operation.record.value.value !== null && !this.#knownIndices.has(operation.index))
        await this.#prepareIndex(operation)
    }
    if (this.#context.config['external.version.header'] === '') {
      const versioned = this.#buffer.filter(({ isVersioned }) => isVersioned)
      await this.#writer.retrying(() => this.#guard.check(versioned))
    }
    for (const { operation, error } of await this.#writer.write(this.#buffer)) {
      if (error.type === versionConflict) {
        this.#context.reportDropped(
          operation.record,
          'the document has the same or a higher version',
        )
        continue
      }
      const message = `The index ${operation.index} rejected the document: ${describe(error)}`
      const hint = 'Correct the mapping, or set errors.tolerance=all and a dead-letter topic.'
      await this.#report(operation.record, new DataError(message, { hint }), dropsMalformed)
    }
    this.#buffer = []
    this.#bufferedBytes = 0
  }

  async #prepareIndex({ index, record: { topic, value } }: Operation): Promise<void> {
    const { config } = this.#context
    const ignoresSchema = config['schema.ignore'] || config['topic.schema.ignore'].includes(topic)
    const { schema } = value
    const mapping = schema?.type === 'struct' && !ignoresSchema ? mappingOf(schema) : undefined
    await this.#writer.retrying(() => this.#cluster.prepareIndex(index, mapping))
    if (this.#knownIndices.size >= maxKnownIndices) this.#knownIndices.clear()
    this.#knownIndices.add(index)
  }

  /** Always reports, so that the record reaches the dead-letter topic if there is one. */
  async #report(record: SinkRecord, error: DataError, mayDrop: boolean) {
    try {
      await this.#context.reportError(record, error)
    } catch (failure) {
      if (!mayDrop || !(failure instanceof DataError)) throw failure
      this.#context.reportDropped(record, 'invalid document')
    }
  }
}
