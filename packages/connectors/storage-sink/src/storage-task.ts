import {
  DataError,
  type PartitionOffset,
  type SinkRecord,
  type SinkTask,
  type SinkTaskContext,
  type TopicPartition,
} from '@naru/connect-api'
import { SchemaError, SerializationError } from '@naru/data'
import { CommitLog } from './commit-log.ts'
import { escapeSegment, joinPath } from './layout/layout.ts'
import { PartitionWriter, type WriterOptions } from './partition-writer.ts'
import { callForEach } from './store-calls.ts'

export interface StorageTaskOptions extends WriterOptions {
  /** The directory that contains the commit logs. */
  readonly root: string
  /** The memory of all open files. */
  readonly maxBufferedBytes: number
  /** What to do with a tombstone. `write` needs companions. */
  readonly onTombstone: 'fail' | 'ignore' | 'write'
  /** Replaces each record before it is written. */
  readonly prepare?: (record: SinkRecord) => SinkRecord
}

export type StorageContext = Pick<
  SinkTaskContext<unknown>,
  | 'connectorName'
  | 'clock'
  | 'logger'
  | 'resources'
  | 'reportError'
  | 'reportDropped'
  | 'checkOffset'
>

/** Writes each record to exactly one visible file. */
export class StorageTask implements SinkTask {
  readonly #options: StorageTaskOptions
  readonly #context: StorageContext
  readonly #writers = new Map<string, PartitionWriter>()

  constructor(options: StorageTaskOptions, context: StorageContext) {
    this.#options = options
    this.#context = context
    context.resources.defer(() => this.#discard([...this.#writers.keys()]))
  }

  async open(partitions: readonly TopicPartition[]): Promise<PartitionOffset[]> {
    const { store, root } = this.#options
    const { connectorName, clock } = this.#context
    const offsets = await callForEach(partitions, async ({ topic, partition }) => {
      const key = keyOf(topic, partition)
      // Query engines skip directories that start with an underscore.
      const directory = joinPath(root, '_commits', escapeSegment(connectorName), key)
      const log = await CommitLog.open(store, directory)
      const { nextOffset: offset = 0n, history } = log
      log.history = await this.#context.checkOffset({ topic, partition, offset, history })
      this.#writers.set(key, new PartitionWriter(this.#options, log, clock))
      return log.nextOffset === undefined ? [] : [{ topic, partition, offset }]
    })
    return offsets.flat()
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const due = this.#writers.values().filter((writer) => writer.isScheduledCommitDue)
    await callForEach(due, (writer) => writer.commit())

    let bufferedBytes = this.#bufferedBytes()
    for (const record of records) {
      const key = keyOf(record.originalTopic, record.partition)
      const writer = this.#writers.get(key) as PartitionWriter
      const bytesBefore = writer.bufferedBytes
      await this.#write(writer, record)
      bufferedBytes += writer.bufferedBytes - bytesBefore
      while (bufferedBytes > this.#options.maxBufferedBytes) {
        await this.#commitLargest()
        bufferedBytes = this.#bufferedBytes()
      }
    }
  }

  async preCommit(consumed: readonly PartitionOffset[]): Promise<PartitionOffset[]> {
    return consumed.map(({ topic, partition, offset }) => {
      const uncommitted = this.#writers.get(keyOf(topic, partition))?.firstUncommittedOffset
      return { topic, partition, offset: uncommitted ?? offset }
    })
  }

  close(partitions: readonly TopicPartition[]): Promise<void> {
    return this.#discard(partitions.map(({ topic, partition }) => keyOf(topic, partition)))
  }

  async #write(writer: PartitionWriter, consumed: SinkRecord): Promise<void> {
    try {
      const record = this.#options.prepare?.(consumed) ?? consumed
      const { onTombstone } = this.#options
      if (record.value.value !== null || onTombstone === 'write') await writer.write(record)
      else if (onTombstone === 'ignore') this.#context.reportDropped(consumed, 'a tombstone')
      else {
        const hint = 'Set behavior.on.null.values=ignore to skip tombstones.'
        throw new DataError('The record has a null value', { hint })
      }
    } catch (error) {
      await this.#context.reportError(consumed, toDataError(error))
    }
  }

  #bufferedBytes(): number {
    return this.#writers.values().reduce((sum, writer) => sum + writer.bufferedBytes, 0)
  }

  #commitLargest(): Promise<void> {
    return this.#writers
      .values()
      .reduce((largest, next) => (next.bufferedBytes > largest.bufferedBytes ? next : largest))
      .commit()
  }

  async #discard(keys: readonly string[]): Promise<void> {
    await callForEach(keys, async (key) => {
      const writer = this.#writers.get(key)
      this.#writers.delete(key)
      // An abandoned upload is invisible, so this only frees space.
      await writer?.discard().catch((error: Error) => {
        this.#context.logger.warn('upload-abort-failed', { partition: key, error: error.message })
      })
    })
  }
}

/** Rethrows an error that is not the record's fault. */
function toDataError(error: unknown): DataError {
  if (error instanceof DataError) return error
  if (!(error instanceof SerializationError || error instanceof SchemaError)) throw error
  return new DataError(error.message, { cause: error })
}

function keyOf(topic: string, partition: number): string {
  return `${topic}-${partition}`
}
