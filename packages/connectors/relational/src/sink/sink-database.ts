import type { ColumnLimits } from './column-limits.ts'
import type { SqlType, SqlValue } from './sql-values.ts'

export interface TableName {
  /** Undefined for the connection's default schema. */
  readonly schema: string | undefined
  readonly name: string
}

export interface SinkColumn {
  readonly name: string
  /** The type, as the database prints it. */
  readonly type: string
  /** For an array, the limits of its elements. */
  readonly limits: ColumnLimits
  /** Whether different texts can be equal, as in a collation that ignores case. */
  readonly isInsensitive?: boolean
  /** Needed only with `swapping`. */
  readonly isGenerated?: boolean
}

export interface UniqueKey {
  readonly name: string
  readonly columns: readonly string[]
  readonly isPrimary: boolean
}

/** An index other than the primary key. */
export interface Index {
  readonly name: string
  /** A keyword such as `UNIQUE`, or empty. */
  readonly kind: string
  /** The columns and options, as the database prints them. */
  readonly definition: string
}

export interface TableDescription {
  /** None if the table does not exist. */
  readonly columns: readonly SinkColumn[]
  readonly uniqueKeys: readonly UniqueKey[]
}

export interface ColumnDefinition {
  /** Unquoted. */
  readonly name: string
  readonly type: string
  readonly isKey: boolean
  /** The expression after `DEFAULT`. */
  readonly initial?: string | undefined
}

/**
 * A connection, and the SQL dialect that it speaks. A table or column given as a string is quoted.
 * Methods throw `DataError` if values were rejected, `LockTimeout` after waiting for a lock for
 * about a second, and otherwise a `ConnectError`.
 */
export interface SinkDatabase {
  /** Returns the number of matched rows. */
  execute(sql: string, parameters?: readonly SqlValue[]): Promise<number>
  describe(table: TableName): Promise<TableDescription>
  select(sql: string, parameters?: readonly SqlValue[]): Promise<Record<string, unknown>[]>
  /** Whether the table exists, and the user has been granted access to it. */
  isAccessible(table: TableName): Promise<boolean>
  /** The table's qualified name, if a source holds `lock` where the table is. */
  nameInSource(table: TableName, lock: bigint): Promise<string | undefined>
  /** The table's foreign keys that delete or change its rows when their parent is deleted. */
  cascadingKeys(table: TableName): Promise<string[]>
  /** Runs `action` while no other task does so for this lock. Do not nest it in a transaction. */
  exclusively<T>(lock: bigint, action: () => Promise<T>): Promise<T>
  /** Within `exclusively`, undoes the statements of an `action` that fails. */
  atomically<T>(action: () => Promise<T>): Promise<T>
  /**
   * Starts a transaction. Either it shares these locks until it ends, or `shareClause` makes a
   * SELECT share the locks of its rows.
   */
  begin(locks: readonly bigint[]): Promise<void>
  readonly shareClause: string
  /** Whether one of the transactions that `Blocker`s have named is still open. */
  isAnyRunning?(transactions: readonly string[]): Promise<boolean>
  /** The clauses of ALTER TABLE that give a column a new type, and cast or discard its values. */
  retyping(column: ColumnDefinition, values: 'cast' | 'discard'): string[]
  /** The SQL that creates an empty `table` like `model`, or with only these `key` columns of it. */
  cloning(table: string, model: string, key?: readonly string[]): string
  /** For a database that cannot change the columns and the rows of a table in one transaction. */
  readonly swapping?: {
    /** Whether a clone is known to have all that the table has, which excludes triggers. */
    isPossible(table: TableName): Promise<boolean>
    /** Atomically renames `table` to `retired`, and `clone` to `table`. */
    swap(table: string, clone: string, retired: string): Promise<void>
  }
  indexes(table: TableName): Promise<Index[]>
  /**
   * The statement that gives a table an index, or undefined if `present` will do. That is the
   * table's index of the same name, if it has one.
   */
  indexing(table: string, index: Index, present: Index | undefined): string | undefined
  /** The clause of ALTER TABLE that removes a primary key. */
  keyRemoval(key: UniqueKey): string
  /** The statement that changes only a column's type. Undefined if no type has these limits. */
  widening(table: string, column: SinkColumn, limits: ColumnLimits): Promise<string | undefined>
  /** What follows `DEFAULT` in the definition of a column of `type`. */
  defaultExpression(value: SqlValue, type: string): Promise<string>
  quote(identifier: string): string
  /** The name that an unquoted identifier stands for. */
  fold(identifier: string): string
  /** The parameter that equals what such a column stores for `value`, if that is another one. */
  comparand?(value: SqlValue, limits: ColumnLimits): SqlValue
  /** Makes text compare by its bytes, as a column of `type` would store them. */
  exactText(expression: string, type: string): string
  /** The marker of a parameter, counted from 1. */
  parameter(position: number): string
  /** The expression for JSON text, if a parameter could change it. `bind` adds a parameter. */
  jsonExpression?(text: string, bind: (value: SqlValue) => string): string
  /**
   * The clause after `INSERT ... VALUES` that makes it an upsert. The statement must fail if a row
   * conflicts with one that has another key.
   */
  upsertClause(key: readonly string[], others: readonly string[]): string
  /** Whether an error blames a unique or a foreign key, which depend on the order of rows. */
  isKeyViolation(error: Error): boolean
  /** Whether the database rejects an upsert if no unique key has its columns. */
  readonly checksUpsertKey: boolean
  /** Whether one upsert applies several rows with the same key, in order. */
  readonly upsertsRepeatedKeys: boolean
  /**
   * Whether only the last state of each row matters: the table has one unique key, and no foreign
   * key or trigger. Omitted if the database may hide those from the user.
   */
  hasIndependentRows?(table: string): Promise<boolean>
  columnType(type: SqlType, isKey: boolean): string
  /** Narrows the columns of a new table's key, if an index could not hold them together. */
  fitKey?(key: readonly ColumnDefinition[]): readonly ColumnDefinition[]
}

export function quoteTable(database: SinkDatabase, { schema, name }: TableName): string {
  const parts = schema === undefined ? [name] : [schema, name]
  return parts.map((part) => database.quote(part)).join('.')
}

/** The part of a column's definition that follows its name. */
export function typeClause({ type, initial }: ColumnDefinition): string {
  return initial === undefined ? type : `${type} DEFAULT ${initial}`
}
