import type { SqlType, SqlValue } from './sql-values.ts'

export interface TableName {
  /** Undefined for the connection's default schema. */
  readonly schema: string | undefined
  readonly name: string
}

/** A connection, and the SQL dialect that it speaks. */
export interface SinkDatabase {
  /**
   * Returns the number of matched rows.
   * @throws DataError if the values were rejected, and otherwise a `ConnectError`.
   */
  execute(sql: string, parameters?: readonly SqlValue[]): Promise<number>
  /** The column names, or none if the table does not exist. */
  columnsOf(table: TableName): Promise<string[]>
  quote(identifier: string): string
  /** The name that an unquoted identifier stands for. */
  fold(identifier: string): string
  /** The marker of a parameter, counted from 1. */
  parameter(position: number): string
  /** The clause after `INSERT ... VALUES` that makes it an upsert. The names are quoted. */
  upsertClause(key: readonly string[], others: readonly string[]): string
  columnType(type: SqlType, isKey: boolean): string
}
