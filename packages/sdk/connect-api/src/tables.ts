/**
 * What a source and a sink implement for `naru connect verify`, which compares a source table with
 * its copy. The source yields each row as a record. The sink tells which row that record must
 * result in (`rowOf`), and which rows it really has (`scan`). To repair a difference, the worker
 * asks the source to *resend* rows.
 */

import type { SourceOffset } from './offsets.ts'
import type { ConnectRecord, SinkRecord } from './record.ts'

/**
 * The values of a row's key columns, as text: numbers without exponents or trailing zeros, bytes in
 * lower-case hexadecimal, and times as in `2026-01-31 23:59:59.5`, in UTC.
 */
export type RowKey = readonly (string | null)[]

/** The tables that a source captures. The worker never overlaps calls. */
export interface SourceTables {
  /** Returns their qualified names. */
  list(): Promise<readonly string[]>
  /** Returns the tables that the config selects, but whose changes the source does not get. */
  listUncaptured?(): Promise<readonly UncapturedTable[]>
  /** Describes a table as it is now. */
  open(name: string): Promise<SourceTable>
  /**
   * Returns a test of the connector's committed offsets. It passes once the topics have every
   * change that a read can see now, and no snapshot is pending. Without `table`, the test ignores
   * the reloads of the tables in `setAside`, which cannot complete.
   * @param table Its DDL must have been followed too. The reloads of other tables do not matter.
   * @param resendId The id of a `ResendRequest` that must be complete.
   */
  watermark(
    table?: string,
    resendId?: string,
  ): Promise<(offsets: readonly SourceOffset[], setAside?: readonly string[]) => Promise<boolean>>
}

/** A table that was requested, and of which no copy can be complete. */
export interface UncapturedTable {
  readonly table: string
  /** The topic that its records would have, before any transform. */
  readonly topic: string
  readonly reason: string
}

/** One version of a captured table. */
export interface SourceTable {
  /** Only for reporting progress. 0 if it is unknown. */
  readonly estimatedRows: number
  /**
   * Records of one imaginary row, which differ in everything that is not part of the row, such as
   * the operation and the time. They show where the table is routed, even if it is empty.
   */
  readonly samples: readonly [ConnectRecord, ConnectRecord]
  /** The columns that its records lack, which are reported as not compared. */
  readonly omittedColumns?: readonly string[]
  /**
   * Describes what the config requests, but the records lack or misstate, such as a column of an
   * unsupported type. Covers the rows that `scan` has yielded so far.
   */
  losses?(): readonly string[]
  /** Why the table cannot be compared, if it cannot. */
  readonly problem?: string | undefined
  /**
   * Yields all rows, or at least those with the `keys`, in batches of bounded size. The batches may
   * be from different times.
   * @throws RetriableError if the table's definition has changed.
   */
  scan(keys?: readonly RowKey[]): AsyncIterable<readonly SourceRow[]>
}

/** A row of a `SourceTable`. */
export interface SourceRow {
  /** The record that a snapshot would produce. */
  readonly record: ConnectRecord
  /** What finds the row in `scan` and in a `ResendRequest`. Undefined if nothing does. */
  readonly key: RowKey | undefined
}

/** Asks a source to produce rows again, in order with their changes. */
export interface ResendRequest {
  readonly id: string
  readonly table: string
  /** A key without a row produces a deletion. Default: all rows. */
  readonly keys?: readonly RowKey[] | undefined
}

/** The tables that a sink writes. */
export interface SinkTables {
  /**
   * Returns the name of the table that a record is written to, if any.
   * @throws ConnectError if the config does not keep one row for each key.
   */
  tableOf(record: SinkRecord): string | undefined
  /** Describes the table of a record as it is now. One that does not exist has no rows. */
  open(sample: SinkRecord): Promise<SinkTable>
}

/** One version of a table that a sink writes, as far as it has the fields of the sample. */
export interface SinkTable {
  readonly keyFields: readonly string[]
  readonly valueFields: readonly string[]
  /** The columns that no field is written to. */
  readonly otherColumns: readonly string[]
  /** The fields that have no column. All of them if the table does not exist. */
  readonly missingColumns: readonly string[]
  /**
   * Returns the row that a record must result in, or undefined if it concerns no row of this table.
   * @throws DataError if the record is invalid.
   */
  rowOf(record: SinkRecord): SinkRow | undefined
  /**
   * Like `SourceTable.scan`.
   * @throws RetriableError if the table's definition has changed.
   */
  scan(keys?: readonly RowKey[]): AsyncIterable<readonly SinkRow[]>
}

/** A row of a `SinkTable`, in which two values have the same text only if they are equal. */
export interface SinkRow {
  readonly key: RowKey
  /** Undefined after a deletion. A value is false if its column does not exist. */
  readonly values: readonly (string | null | false)[] | undefined
}
