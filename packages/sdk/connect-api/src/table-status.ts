/**
 * The types with which connectors keep copies of a database's tables
 * (docs/internals/TABLE-STATES.md).
 *
 * A problem in one table must not stop the others, so a task sets that table aside and goes on. If
 * the records in the topic cannot bring the copy up to date, the source reloads the table.
 */
import type { ConnectError } from './errors.ts'
import type { SinkRecord } from './record.ts'

/** Why a table waits, or is set aside. */
export interface TableProblem {
  /** What has happened. */
  readonly reason: string
  /** What the operator should do. */
  readonly remedy: string
  /** The key of the row at fault, as in `id=7`, if the problem is that of one row. */
  readonly key?: string | undefined
  /** The column at fault, if it is known. */
  readonly column?: string | undefined
}

/**
 * What a task does with one table.
 *
 * - `LOADING`: a snapshot or a reload is in progress, or a sink has yet to catch up after a start
 *   or a stop. A copy may lack rows or have stale ones.
 * - `FOLLOWING`: the task passes on each change.
 * - `WAITING`: a lock or a transaction of another session holds up the table until it ends.
 * - `SET_ASIDE`: a problem keeps the table from being copied.
 *
 * In the last two states, the task's other tables go on.
 */
export type TableStatus = (
  | { readonly state: 'LOADING' | 'FOLLOWING' }
  | ({ readonly state: 'WAITING' | 'SET_ASIDE' } & TableProblem)
) & {
  /** In a sink, the number of offsets in the table's partitions that the task has yet to store. */
  readonly lag?: number | undefined
}

/** A point in the life of a source table. Versions never fall within a partition. */
export interface TableRevision {
  /** Distinguishes the tables of one name in several sources. */
  readonly server: string
  readonly table: string
  readonly version: number
  /**
   * The latest version at which a copy can start without any earlier record, or 0. That is the
   * version of a truncation, or of a reload after which sinks delete the rows that it has not sent.
   */
  readonly baseline: number
}

/** What the committed offsets of a source say about one of its tables. */
export interface SourceTableState extends TableRevision {
  /** The topic of its records, before any transform. */
  readonly topic: string
  /** Whether the source has yet to send some rows of a snapshot or a reload. */
  readonly isLoading: boolean
  /** Whether it has yet to send the record that shows `version`, such as the end of a reload. */
  readonly isAnnouncing?: boolean
  /** The version at which the latest reload began, even if that is no baseline, or 0. */
  readonly reloaded: number
  readonly isDropped: boolean
  readonly canReload: boolean
  /** Whether the table is empty, and sends a record with its present columns only on request. */
  readonly isUndescribed?: boolean
  /** Whether no two rows share a record key, so that compaction keeps each row's latest change. */
  readonly isKeyedByRow?: boolean
}

/** A permanent failure of a sink, or a wait for a lock, that concerns only one table. */
export interface TableFailure {
  /** The qualified name in the source database. */
  readonly table: string
  /**
   * A `DataError` blames the row of `record`, and a `BlockedError` makes the table wait. The hint
   * becomes the remedy.
   */
  readonly error: ConnectError
  readonly record: SinkRecord
  /** The offset of the first record in the partition of `record` that the task has not stored. */
  readonly offset: bigint
  readonly column?: string | undefined
  /**
   * After a `DataError`, tests whether the task can store a later record with the same key, without
   * advancing its offsets. The worker requests a reload only if that passes.
   */
  accepts?(record: SinkRecord): Promise<boolean>
}
