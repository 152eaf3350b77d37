/** What a database provides to capture-changes.ts. */
import type { ConnectError, ConnectRecord, SourcePosition } from '@naru/connect-api'
import type { ChunkSession } from '../incremental/chunk-session.ts'
import type { LogCursor } from './log-cursor.ts'
import type { Snapshot } from './snapshot-events.ts'
import type { TableVersions } from './table-versions.ts'
import type { TransactionMetadata } from './transaction-metadata.ts'

export interface ChangeLog {
  /** Advances the cursor to the end of each batch. Yields empty batches while the log is idle. */
  readonly batches: AsyncIterable<ConnectRecord[]>
  /** Everything before `position` is durable, so the server may discard it. */
  acknowledge?(position: SourcePosition): void
}

/** What a log's reader keeps up to date, and offsets store. */
export interface LogState {
  readonly cursor: LogCursor
  readonly transactions: TransactionMetadata
  readonly versions: TableVersions
}

/** A database. Its connections belong to the task's resources. */
export interface ChangeSource<Raw> {
  /** The patterns of `column.exclude.list` that matched no captured column on connecting. */
  readonly unmatchedExclusions?: readonly string[]
  /** The server's time, in epoch milliseconds. */
  now(): Promise<number>
  /** Returns the reason if the log cannot be resumed from `position`. */
  findGap(position: SourcePosition): Promise<ConnectError | undefined>
  /** Where to start without a snapshot. */
  initialPosition(): Promise<SourcePosition>
  snapshot(): Promise<Snapshot<Raw>>
  /**
   * Returns the offset that continues the log from `offset` after the rows of a later snapshot are
   * sent. `findGap` must then also report a server that lacks those rows.
   */
  withSnapshot(offset: SourcePosition, snapshot: SourcePosition): SourcePosition
  /** The names that the tables of the catalog have in events. */
  listTables(): Promise<readonly string[]>
  openLog(state: LogState): Promise<ChangeLog>
  /** Connects for incremental snapshots. */
  openChunks(cursor: LogCursor): Promise<ChunkSession<Raw>>
  execute(statement: string): Promise<unknown>
}
