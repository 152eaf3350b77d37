import { addAbortListener } from 'node:events'
import { mkdtempDisposable } from 'node:fs/promises'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type DuckDBConnection,
  DuckDBInstance,
  DuckDBTypeId,
  type DuckDBValueConverter,
  JsonDuckDBValueConverter,
  ResultReturnType,
} from '@duckdb/node-api'
import { quoteText } from './column-types.ts'
import { withoutFormulas } from './csv-export.ts'
import { toBatchError } from './errors.ts'
import { type TopicSource, TopicTables } from './topic-tables.ts'

/** Each thread needs buffers of its own, which count against the memory limit. */
const bytesPerThread = 128 << 20

export interface BatchOptions extends TopicSource {
  /** Beyond this, DuckDB spills to the temporary directory. */
  readonly maxMemoryBytes: number
}

export interface BatchResult {
  readonly columns: readonly string[]
  /** Chunks of rows of JSON values. 64-bit integers and decimals are `JSON.rawJSON` numbers. */
  readonly rows: AsyncIterable<readonly (readonly unknown[])[]>
}

/**
 * A temporary DuckDB database in which every topic, stream and table is a table. Each is copied
 * when a statement first refers to it, and keeps that content for the rest of the session.
 */
export class BatchSession implements AsyncDisposable {
  readonly #connection: DuckDBConnection
  readonly #tables: TopicTables
  readonly #resources: AsyncDisposable

  static async open(options: BatchOptions): Promise<BatchSession> {
    const { maxMemoryBytes } = options
    await using resources = new AsyncDisposableStack()
    const { path } = resources.use(await mkdtempDisposable(join(tmpdir(), 'naru-sql-')))
    const threads = Math.min(availableParallelism(), Math.ceil(maxMemoryBytes / bytesPerThread))
    const instance = await DuckDBInstance.create(join(path, 'naru_batch.duckdb'), {
      memory_limit: `${maxMemoryBytes}B`,
      threads: String(threads),
      autoinstall_known_extensions: 'false',
    })
    resources.defer(() => instance.closeSync())
    const connection = resources.adopt(await instance.connect(), (open) => open.closeSync())
    await connection.run('SET errors_as_json = true')
    await connection.run('PRAGMA disable_checkpoint_on_shutdown')
    const tables = new TopicTables(connection, path, options)
    return new BatchSession(connection, tables, resources.move())
  }

  private constructor(
    connection: DuckDBConnection,
    tables: TopicTables,
    resources: AsyncDisposable,
  ) {
    this.#connection = connection
    this.#tables = tables
    this.#resources = resources
  }

  /**
   * Runs one statement, and passes its rows, if it has any, to `consume`.
   * @throws BatchError if the statement is invalid or fails.
   */
  execute(
    sql: string,
    signal: AbortSignal,
    consume: (result: BatchResult) => Promise<void>,
  ): Promise<void> {
    return this.#withTopics(sql, signal, async () => {
      const result = await this.#connection.stream(sql)
      try {
        if (result.returnType !== ResultReturnType.QUERY_RESULT) return
        const columns = result.deduplicatedColumnNames()
        await consume({ columns, rows: result.yieldConvertedRows(toExactJson) })
      } finally {
        result.closeSync()
      }
    })
  }

  /** Writes the result of a query to a file, and returns the number of rows. */
  export(
    query: string,
    signal: AbortSignal,
    { path, format }: { path: string; format: 'parquet' | 'csv' },
  ): Promise<number> {
    return this.#withTopics(query, signal, async () => {
      try {
        const rows = format === 'csv' ? await withoutFormulas(this.#connection, query) : query
        const copy = `COPY (${rows}\n) TO ${quoteText(path)} (FORMAT ${format})`
        return (await this.#connection.run(copy)).rowsChanged
      } catch (error) {
        throw toBatchError(error, { context: `Cannot export to ${path}: ` })
      }
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#resources[Symbol.asyncDispose]()
  }

  async #withTopics<T>(sql: string, signal: AbortSignal, run: () => Promise<T>): Promise<T> {
    using _ = addAbortListener(signal, () => this.#connection.interrupt())
    try {
      await this.#tables.loadFor(sql, signal)
      signal.throwIfAborted()
      return await run()
    } catch (error) {
      signal.throwIfAborted()
      throw toBatchError(error, { sql })
    }
  }
}

const { BIGINT, UBIGINT, HUGEINT, UHUGEINT, DECIMAL } = DuckDBTypeId
const exactTypes = new Set([BIGINT, UBIGINT, HUGEINT, UHUGEINT, DECIMAL])
const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

const toExactJson: DuckDBValueConverter<unknown> = (value, type, converter) =>
  value !== null && exactTypes.has(type.typeId)
    ? rawJSON(String(value))
    : (JsonDuckDBValueConverter as DuckDBValueConverter<unknown>)(value, type, converter)
