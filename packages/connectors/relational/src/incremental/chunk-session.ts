/**
 * What an incremental snapshot needs from a database. Such a snapshot reads a table in chunks while
 * the change log keeps streaming (incremental-snapshots.ts). A query and the log can each be ahead
 * of the other, so two checks, the low and the high *watermark*, surround each read. These are
 * unrelated to Kafka's high watermark.
 */
import type { CapturedTable, Row } from '../capture/captured-table.ts'
import type { EventSource } from '../capture/envelope.ts'
import type { SqlType } from '../sink/sql-values.ts'
import type { QueuedTable } from './snapshot-queue.ts'

export interface KeyColumn {
  readonly name: string
  /** Selects a value as text, from which `literal` makes SQL that sorts like the value. */
  readonly text: string
  literal(text: string): string
  /** The driver's value for the text of a `RowKey`. Undefined if the column has no such value. */
  parse(text: string, kind: SqlType['kind']): unknown
}

/** The present version of a table, whose definition is locked. */
export interface ChunkTable<Raw> {
  readonly table: CapturedTable<Raw>
  readonly source: EventSource
  readonly from: string
  /** A condition for the rows whose changes the log has, such as a publication's row filter. */
  readonly where: string
  /** The names of the columns, and the expressions that select them. */
  readonly columns: ReadonlyMap<string, string>
  /** The columns that the log lacks, such as generated ones. */
  readonly unlogged?: readonly string[]
  readonly key: readonly KeyColumn[]
  /** Selects the id of a row's partition, as a `TableChange` has it. */
  readonly part?: string
}

/** A connection that reads chunks, and relates them to the log. */
export interface ChunkSession<Raw> {
  /** Whether the server uses an index for `(a, b) > (1, 2)`. */
  readonly comparesRows: boolean
  /** Starts a request. The log must have the changes of these tables from now on. */
  listTables(): Promise<readonly QueuedTable[]>
  /** Rejects if `listTables` may lack a table merely because the user has no privilege on it. */
  requireAccess?(table: string): Promise<void>
  /** Receives the `source` block of each change that the log delivers during a request. */
  observe?(source: EventSource): void
  /**
   * The low watermark. Describes the transactions that the log may have delivered, but that a query
   * cannot see yet. If there are none, the next chunk is no older than the delivered changes. It
   * may omit the transactions that have written none of `tables`.
   */
  findInvisible(tables: readonly string[]): Promise<readonly string[]>
  /** Begins a read-only transaction. Undefined if another session holds the table's lock. */
  begin(table: string): Promise<ChunkTable<Raw> | undefined>
  query(sql: string): Promise<Row<Raw>[]>
  /**
   * Runs the query of a chunk, for a database in which appending `LIMIT size` is not enough.
   * Returns the limit that it used, which may be lower, or undefined if the rows are locked.
   */
  queryChunk?(sql: string, size: number): Promise<{ rows: Row<Raw>[]; limit: number } | undefined>
  /** Like `query`, in batches of bounded size. */
  stream(sql: string): AsyncIterable<readonly Row<Raw>[]>
  rollback(): Promise<void>
  /** The high watermark. Its result tells whether the log has delivered all that is visible now. */
  watermark(): Promise<() => Promise<boolean>>
  quote(identifier: string): string
}
