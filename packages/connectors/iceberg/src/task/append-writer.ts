import { DataError, type SinkRecord } from '@naru/connect-api'
import type { DataSchema, SchemaAndValue } from '@naru/data'
import { append } from '../commit/append.ts'
import type { OffsetRange } from '../commit/offsets.ts'
import type { Table } from '../commit/table.ts'
import { tableSettings } from '../keys.ts'
import { evolveSchema } from '../records/evolution.ts'
import { currentSchema, defaultSpec } from '../spec/metadata.ts'
import { hasSameColumns } from '../spec/schema.ts'
import { Layout, type PreparedRow } from './layout.ts'
import { PendingFiles } from './pending-files.ts'
import { type PreparedWrite, TableWriter, type WriterContext } from './table-writer.ts'

/** Appends each record as a row. */
export class AppendWriter extends TableWriter {
  /** The record schemas that need no change to the layout's schema. */
  #evolvedFor = new WeakSet<DataSchema>()
  /** Changes only while there are no pending files. */
  #layout: Layout
  #pending: PendingFiles | undefined

  constructor(table: Table, context: WriterContext) {
    super(table, context)
    this.#layout = this.#currentLayout()
  }

  async prepare({ value }: SinkRecord, batch: unknown): Promise<PreparedWrite> {
    const row = await this.#convert(value, batch)
    return () => {
      this.#pending ??= new PendingFiles(this.table, this.#layout, this.context.usage)
      return this.#pending.add(row)
    }
  }

  override async spill(bytes: number): Promise<void> {
    await this.#pending?.spill(bytes)
  }

  /** Also adopts the table's current schema and spec. */
  override async commit(): Promise<void> {
    await super.commit()
    this.#layout = this.#currentLayout()
    this.#evolvedFor = new WeakSet()
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.#release()
    await super[Symbol.asyncDispose]()
  }

  protected async commitRecords(ranges: readonly OffsetRange[]): Promise<void> {
    await append(this.table, {
      branch: tableSettings(this.context.config, this.table.name).branch,
      schema: this.#layout.definition.schema,
      format: this.#layout.manifestFormat,
      files: (await this.#pending?.finish()) ?? [],
      ranges,
    })
    await this.#release()
  }

  async #convert(data: SchemaAndValue, batch: unknown): Promise<PreparedRow> {
    const evolves = this.context.config['iceberg.tables.evolve-schema-enabled']
    try {
      if (!evolves || data.schema === null || this.#evolvedFor.has(data.schema))
        return this.#layout.prepare(data)
    } catch (error) {
      if (!(error instanceof DataError)) throw error
    }
    await this.refreshOnce(batch)
    if (evolves) await this.#evolve(data)
    if (!hasSameColumns(currentSchema(this.table.metadata), this.#layout.definition.schema))
      await this.commit()
    if (data.schema !== null) this.#evolvedFor.add(data.schema)
    return this.#layout.prepare(data)
  }

  async #evolve(data: SchemaAndValue): Promise<void> {
    const nextChange = () => {
      const { metadata } = this.table
      const evolution = evolveSchema(metadata, data, this.#layout.evolutionOptions)
      if (evolution === undefined) return undefined
      const { schema, change } = evolution
      const definition = { schema, spec: defaultSpec(metadata), properties: metadata.properties }
      // A record that is invalid for another reason must not leave columns behind.
      new Layout(definition, this.context.config).prepare(data)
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
    return new Layout(definition, this.context.config)
  }

  async #release(): Promise<void> {
    await this.#pending?.release()
    this.#pending = undefined
  }
}
