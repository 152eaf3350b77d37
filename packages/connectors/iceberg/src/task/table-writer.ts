import { DataError, RetriableError, type SinkTaskContext } from '@naru/connect-api'
import type { DataSchema, SchemaAndValue } from '@naru/data'
import { Append } from '../commit/append.ts'
import { type OffsetRange, type SourcePartition, TableOffsets } from '../commit/offsets.ts'
import type { Table } from '../commit/table.ts'
import { type IcebergConfig, tableSettings } from '../keys.ts'
import { evolveSchema } from '../records/evolution.ts'
import { currentSchema, defaultSpec } from '../spec/metadata.ts'
import { hasSameColumns } from '../spec/schema.ts'
import type { MemoryUsage } from './data-file-writer.ts'
import { Layout, type PreparedRow } from './layout.ts'
import { PendingFiles } from './pending-files.ts'

interface Progress {
  /** The offset that the table stores, as far as this writer knows. */
  stored: bigint | undefined
  /** The offset of the last uncommitted record. */
  last: bigint | undefined
}

/** Writes the records of one task to one table. */
export class TableWriter implements AsyncDisposable {
  readonly table: Table
  readonly #config: IcebergConfig
  readonly #usage: MemoryUsage
  readonly #offsets: TableOffsets
  readonly #progress = new Map<SourcePartition, Progress>()
  /** The record schemas that need no change to the layout's schema. */
  #evolvedFor = new WeakSet<DataSchema>()
  /** Changes only while there are no pending files. */
  #layout: Layout
  #pending: PendingFiles | undefined
  /** The batch for which the metadata was last loaded. */
  #freshFor: unknown

  constructor(table: Table, config: IcebergConfig, usage: MemoryUsage) {
    this.table = table
    this.#config = config
    this.#usage = usage
    this.#offsets = new TableOffsets(table.context.connectorName)
    this.#layout = this.#currentLayout()
  }

  get hasPendingFiles(): boolean {
    return this.#pending !== undefined
  }

  /** The offset of the first record of a partition that the table lacks, if it has any. */
  storedOffset(source: SourcePartition): bigint | undefined {
    return this.#progressOf(source).stored
  }

  knows(source: SourcePartition): boolean {
    return this.#progress.has(source)
  }

  /** Call it first for each partition: its offset could skip the records of a restored cluster. */
  async check(source: SourcePartition, context: Pick<SinkTaskContext<unknown>, 'checkOffset'>) {
    const { topic, partition } = source
    const offset = this.storedOffset(source) ?? 0n
    const history = this.#offsets.readHistory(this.table.metadata.properties, source)
    await context.checkOffset({ topic, partition, offset, history })
  }

  forget(source: SourcePartition): void {
    this.#progress.delete(source)
  }

  /**
   * Converts a record for `add`, after evolving the schema if that is enabled and necessary.
   * @param batch Identifies the records that were fetched together. Those that do not fit cause one
   *   reload between them, which finds the columns that another writer has added.
   * @throws DataError, and then the record has not changed the table.
   */
  async prepare(data: SchemaAndValue, batch: unknown): Promise<PreparedRow> {
    const evolves = this.#config['iceberg.tables.evolve-schema-enabled']
    try {
      if (!evolves || data.schema === null || this.#evolvedFor.has(data.schema))
        return this.#layout.prepare(data)
    } catch (error) {
      if (!(error instanceof DataError)) throw error
    }
    if (this.#freshFor !== batch) await this.table.refresh()
    this.#freshFor = batch
    if (evolves) await this.#evolve(data)
    if (!hasSameColumns(currentSchema(this.table.metadata), this.#layout.definition.schema))
      await this.commit()
    if (data.schema !== null) this.#evolvedFor.add(data.schema)
    return this.#layout.prepare(data)
  }

  add(row: PreparedRow, source: SourcePartition, offset: bigint): Promise<void> {
    this.#progressOf(source).last = offset
    this.#pending ??= new PendingFiles(this.table, this.#layout, this.#usage)
    return this.#pending.add(row)
  }

  /** Frees memory until the task's usage is at most `bytes`, or this table holds no rows. */
  async spill(bytes: number): Promise<void> {
    await this.#pending?.spill(bytes)
  }

  /** Commits the pending files, and adopts the table's current schema and spec. */
  async commit(): Promise<void> {
    if (this.#pending !== undefined) {
      const ranges: OffsetRange[] = [...this.#progress].flatMap(([source, { stored, last }]) =>
        last === undefined ? [] : { source, from: stored, to: last + 1n },
      )
      await new Append(this.table, {
        branch: tableSettings(this.#config, this.table.name).branch,
        schema: this.#layout.definition.schema,
        format: this.#layout.manifestFormat,
        files: await this.#pending.finish(),
        ranges,
      }).commit()
      for (const { source, to } of ranges)
        this.#progress.set(source, { stored: to, last: undefined })
      await this.#pending.release()
      this.#pending = undefined
    }
    this.#layout = this.#currentLayout()
    this.#evolvedFor = new WeakSet()
  }

  /** @throws RetriableError unless the table still stores the offsets that this writer knows. */
  async verify(): Promise<void> {
    const { properties } = await this.table.refresh()
    for (const [source, { stored }] of this.#progress) {
      const actual = this.#offsets.read(properties, source)
      if (actual === stored) continue
      const subject = `The offset of ${source.topic}-${source.partition} in ${this.table.name}`
      throw new RetriableError(`${subject} changed from ${stored ?? 'none'} to ${actual ?? 'none'}`)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#pending?.release()
    this.#pending = undefined
    this.table.files[Symbol.dispose]()
  }

  async #evolve(data: SchemaAndValue): Promise<void> {
    const nextChange = () => {
      const { metadata } = this.table
      const evolution = evolveSchema(metadata, data, this.#layout.evolutionOptions)
      if (evolution === undefined) return undefined
      const { schema, change } = evolution
      const definition = { schema, spec: defaultSpec(metadata), properties: metadata.properties }
      // A record that is invalid for another reason must not leave columns behind.
      new Layout(definition, this.#config).prepare(data)
      return change
    }
    if (nextChange() === undefined) return
    await this.commit()
    // Whatever the outcome of a commit, the next attempt finds out whether the change is there.
    await this.table.update(async () => {
      const change = nextChange()
      if (change !== undefined) await this.table.commit(change)
      return change === undefined
    })
  }

  #currentLayout(): Layout {
    const { metadata } = this.table
    const { properties } = metadata
    const definition = { schema: currentSchema(metadata), spec: defaultSpec(metadata), properties }
    return new Layout(definition, this.#config)
  }

  #progressOf(source: SourcePartition): Progress {
    let progress = this.#progress.get(source)
    if (progress === undefined) {
      const stored = this.#offsets.read(this.table.metadata.properties, source)
      progress = { stored, last: undefined }
      this.#progress.set(source, progress)
    }
    return progress
  }
}
