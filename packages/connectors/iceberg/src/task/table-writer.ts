import { RetriableError, type SinkRecord, type SinkTaskContext } from '@naru/connect-api'
import { type OffsetRange, type SourcePartition, TableOffsets } from '../commit/offsets.ts'
import type { Table } from '../commit/table.ts'
import type { IndexBudget } from '../copy/key-index.ts'
import type { icebergKeys } from '../keys.ts'
import type { MemoryUsage } from './data-file-writer.ts'

/** What the writers of a task share. */
export interface WriterContext
  extends Pick<
    SinkTaskContext<typeof icebergKeys>,
    'config' | 'reportDropped' | 'partitionCount' | 'checkNewCopy'
  > {
  readonly usage: MemoryUsage
  readonly indexBudget: IndexBudget
}

/** Adds a record that is known to fit to the next commit. */
export type PreparedWrite = () => Promise<void> | void

/** A load that the source has finished. */
export interface EndingLoad {
  readonly topic: string
  readonly source: string
  readonly load: number
}

interface Progress {
  /** The offset that the table stores, as far as this writer knows. */
  stored: bigint | undefined
  /** The offset of the last uncommitted record. */
  last: bigint | undefined
}

/** Writes the records of one task to one table, and tracks their offsets. */
export abstract class TableWriter implements AsyncDisposable {
  readonly table: Table
  protected readonly context: WriterContext
  protected readonly offsets: TableOffsets
  readonly #progress = new Map<SourcePartition, Progress>()
  /** The batch for which the metadata was last loaded. */
  #freshFor: unknown

  constructor(table: Table, context: WriterContext) {
    this.table = table
    this.context = context
    this.offsets = new TableOffsets(table.context.connectorName)
  }

  get hasPendingRecords(): boolean {
    return this.#progress.values().some(({ last }) => last !== undefined)
  }

  /** The offset of the first record of a partition that the table lacks, if it has any. */
  storedOffset(source: SourcePartition): bigint | undefined {
    return this.#progressOf(source).stored
  }

  knows(source: SourcePartition): boolean {
    return this.#progress.has(source)
  }

  /**
   * Checks that the table's offset for a partition is still valid. Call this before using it: after
   * a restore of the cluster, the offset may lie beyond new records, which would be skipped.
   */
  async check(source: SourcePartition, context: Pick<SinkTaskContext<unknown>, 'checkOffset'>) {
    const { topic, partition } = source
    const offset = this.storedOffset(source) ?? 0n
    const history = this.offsets.readHistory(this.table.metadata.properties, source)
    await context.checkOffset({ topic, partition, offset, history })
  }

  forget(source: SourcePartition): void {
    this.#progress.delete(source)
  }

  /**
   * Converts a record for `add`, after evolving the schema if that is enabled and necessary.
   * @param batch Identifies the records that were fetched together. If a record does not fit, the
   * table's metadata is read again to find newly added columns, but only once for each batch.
   * @throws DataError, and then the record has not changed the table.
   */
  abstract prepare(record: SinkRecord, batch: unknown): Promise<PreparedWrite>

  async add(write: PreparedWrite, source: SourcePartition, offset: bigint): Promise<void> {
    this.#progressOf(source).last = offset
    await write()
  }

  /**
   * Frees memory without a commit, if that is possible, until the task's usage is at most `bytes`.
   */
  async spill(_bytes: number): Promise<void> {}

  get endingLoads(): readonly EndingLoad[] {
    return []
  }

  /** Shows readers the result of a load, once all tasks have stored its records. */
  async completeLoad(_load: EndingLoad): Promise<void> {}

  async commit(): Promise<void> {
    const ranges: OffsetRange[] = [...this.#progress].flatMap(([source, { stored, last }]) =>
      last === undefined ? [] : { source, from: stored, to: last + 1n },
    )
    if (ranges.length > 0) await this.commitRecords(ranges)
    for (const { source, to } of ranges) this.#progress.set(source, { stored: to, last: undefined })
  }

  /** @throws RetriableError unless the table still stores the offsets that this writer knows. */
  async verify(): Promise<void> {
    const { properties } = await this.table.refresh()
    for (const [source, { stored }] of this.#progress) {
      const actual = this.offsets.read(properties, source)
      if (actual === stored) continue
      const subject = `The offset of ${source.topic}-${source.partition} in ${this.table.name}`
      throw new RetriableError(`${subject} changed from ${stored ?? 'none'} to ${actual ?? 'none'}`)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.table.files[Symbol.dispose]()
  }

  /** Commits the pending records together with their offsets. */
  protected abstract commitRecords(ranges: readonly OffsetRange[]): Promise<void>

  protected async refreshOnce(batch: unknown): Promise<void> {
    if (this.#freshFor !== batch) await this.table.refresh()
    this.#freshFor = batch
  }

  #progressOf(source: SourcePartition): Progress {
    let progress = this.#progress.get(source)
    if (progress === undefined) {
      const stored = this.offsets.read(this.table.metadata.properties, source)
      progress = { stored, last: undefined }
      this.#progress.set(source, progress)
    }
    return progress
  }
}
