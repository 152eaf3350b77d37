import type { Statement } from './statements.ts'

export interface ResultSet {
  readonly columns: readonly string[]
  /** Chunks of rows of JSON values, in which `JSON.rawJSON` keeps numbers exact. */
  readonly rows: AsyncIterable<Rows> | Iterable<Rows>
  /** The rows arrive over time, so each is printed at once. */
  readonly isLive?: boolean
}

export type Rows = readonly (readonly unknown[])[]

export interface ResultPrinter {
  rows(result: ResultSet): Promise<void>
  /** Confirms a statement that has no rows. */
  message(text: string): Promise<void>
}

/** Where the statements of `naru sql` run: on a server, or in this process. */
export interface SqlEngine {
  /** Throws `Failure`, with a position in `script`. Ends a query when `signal` aborts. */
  execute(statement: Statement, script: string, signal: AbortSignal): Promise<void>
  /** The names of sources, columns and functions, for completion. */
  names(): Promise<readonly string[]>
}
