import { ConnectError, DataError, RetriableError, type SinkRecord } from '@naru/connect-api'
import { Table, type TableContext } from '../commit/table.ts'
import { keepsCopies, tableSettings } from '../keys.ts'
import { AppendWriter } from './append-writer.ts'
import { checkFirstRecord, defineCopy } from './copy-table.ts'
import { CopyWriter } from './copy-writer.ts'
import type { MemoryUsage } from './data-file-writer.ts'
import { defineTable } from './layout.ts'
import type { TableWriter, WriterContext } from './table-writer.ts'

type Context = TableContext & Omit<WriterContext, 'usage' | 'indexBudget'>

/** The writers of the tables that a task has loaded or created. */
export class OpenTables implements AsyncDisposable {
  readonly usage: MemoryUsage = { bytes: 0 }
  readonly #context: Context & WriterContext
  readonly #writers = new Map<string, TableWriter>()

  constructor(context: Context) {
    const indexBudget = { bytes: context.config['buffer.max.bytes'] / 2 }
    this.#context = { ...context, usage: this.usage, indexBudget }
  }

  get writers(): TableWriter[] {
    return [...this.#writers.values()]
  }

  get count(): number {
    return this.#writers.size
  }

  get(name: string): TableWriter | undefined {
    return this.#writers.get(name)
  }

  /**
   * Loads a table afresh. Returns undefined if it does not exist yet, but may be created.
   * @throws ConnectError if it is missing otherwise: a `DataError` if a record named it.
   */
  async load(name: string): Promise<TableWriter | undefined> {
    const { catalog, config } = this.#context
    const open = this.#writers.get(name)
    if (open !== undefined) {
      await open.table.refresh()
      return open
    }
    const metadata = await catalog.load(name)
    if (metadata !== undefined) {
      const Writer = keepsCopies(config) ? CopyWriter : AppendWriter
      const writer = new Writer(new Table(name, metadata, this.#context), this.#context)
      this.#writers.set(name, writer)
      return writer
    }
    if (config['iceberg.tables.auto-create-enabled']) return undefined
    const Failure = config['iceberg.tables.dynamic-enabled'] ? DataError : ConnectError
    throw new Failure(`The table ${name} does not exist`, {
      hint: 'Create it, or set iceberg.tables.auto-create-enabled.',
    })
  }

  /**
   * Returns undefined if the table is missing, and the record only deletes from it.
   * @throws DataError if the table is missing, and cannot be created from this record.
   */
  async loadOrCreate(name: string, record: SinkRecord): Promise<TableWriter | undefined> {
    const { catalog, config, logger } = this.#context
    const existing = await this.load(name)
    if (existing !== undefined) return existing
    const definition = keepsCopies(config)
      ? await defineCopy(name, record, this.#context)
      : defineTable(record.value, tableSettings(config, name).partitionBy, config)
    if (definition === undefined) return undefined
    if (keepsCopies(config)) await checkFirstRecord(name, record, this.#context)
    logger.info('iceberg-table-creating', { table: name })
    await catalog.create(name, definition)
    // Another task may have created the table first, with other columns.
    const writer = await this.load(name)
    if (writer !== undefined) return writer
    throw new RetriableError(`The table ${name} does not exist after its creation`)
  }

  async close(writer: TableWriter): Promise<void> {
    this.#writers.delete(writer.table.name)
    await writer[Symbol.asyncDispose]()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const writer of this.writers) await this.close(writer)
  }
}
