import type { ColumnType } from '../capture/column-types.ts'

export interface ListedTable {
  readonly database: string
  /** Null in MySQL. */
  readonly schema: string | null
  readonly name: string
  /** One of `table.types`. */
  readonly type: string
  /** Whether `catalog.pattern` and `schema.pattern` select the table. */
  readonly isInScope: boolean
}

export interface PolledType extends ColumnType {
  /** Carries the microseconds that this type drops (time-precision.ts). */
  readonly precise?: ColumnType
}

export interface PolledColumn {
  readonly name: string
  /** Selects the column in a form that `type` converts without loss. */
  readonly expression: string
  readonly type: PolledType
  readonly optional: boolean
  /** How the column can order rows. A `local` time is in `db.timezone`, an `instant` in UTC. */
  readonly kind: 'integer' | 'local' | 'instant' | 'other'
  /** Whether the database numbers the rows, and whether it does so in the order of time. */
  readonly generated?: 'ordered' | 'unordered' | undefined
}

export type TextRow = readonly (string | null)[]

/** Returns a description of each awaited transaction that has not ended yet. */
export type Barrier = () => Promise<readonly string[]>

/** One read-only session in UTC, at READ COMMITTED. */
export interface PolledDatabase {
  listTables(): Promise<ListedTable[]>
  /** The columns of a FROM item. In a transaction, they then cannot change until it ends. */
  describe(from: string): Promise<PolledColumn[]>
  query(sql: string): Promise<TextRow[]>
  /** Applies backpressure to the server. */
  stream(sql: string): AsyncIterable<readonly TextRow[]>
  /** The server's time, in epoch milliseconds. */
  now(): Promise<number>
  /**
   * Starts to wait for every transaction that could still commit a generated id, or with a
   * timestamp mode a current time, that it drew before this call.
   */
  barrier(): Promise<Barrier>
  /** The highest id that a table's generator has given out. Undefined if that is not visible. */
  lastId(from: string, column: string): Promise<bigint | undefined>
  quote(identifier: string): string
}
