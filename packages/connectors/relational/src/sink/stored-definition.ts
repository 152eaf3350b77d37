/**
 * Validates the column definitions that the sink reads from its state table, and uses in DDL for a
 * copy. Whoever can write the state table must not be able to run SQL as the sink's user.
 */
import { ConnectError } from '@naru/connect-api'
import type { ColumnDefinition, SinkDatabase } from './sink-database.ts'
import type { SqlType } from './sql-values.ts'

type PlainKind = Exclude<SqlType['kind'], 'array'>

const kinds = Object.keys({
  boolean: 0,
  int8: 0,
  int16: 0,
  int32: 0,
  int64: 0,
  float32: 0,
  float64: 0,
  decimal: 0,
  string: 0,
  bytes: 0,
  date: 0,
  time: 0,
  timetz: 0,
  interval: 0,
  timestamp: 0,
  timestamptz: 0,
  uuid: 0,
  json: 0,
  xml: 0,
} satisfies Record<PlainKind, 0>) as PlainKind[]

/** The results of `defaultExpression`. Each is a constant, or a syntax error, in either dialect. */
const constants = [
  /^(true|false|-?\d+(\.\d+)?(e[+-]\d+)?)$/,
  /^('[^'\\]*')+$/,
  /^E('[^'\\]*(\\\\[^'\\]*)*')+$/,
  /^\(UNHEX\('[\da-f]*'\)\)$/,
  /^\(CONVERT\(UNHEX\('[\da-f]*'\) USING utf8mb4\)\)$/,
]

/** @throws ConnectError unless the sink itself could have written this type and default. */
export function requireOwnDefinition(
  { columnType }: Pick<SinkDatabase, 'columnType'>,
  { name, type, initial }: ColumnDefinition,
): void {
  const base = String(type).replace(/(\[\])+$/, '')
  const isType =
    /^(numeric|DECIMAL)\(\d+, -?\d+\)$/.test(base) ||
    kinds.some((kind) => [true, false].some((isKey) => columnType({ kind }, isKey) === base))
  if (isType && (initial === undefined || constants.some((it) => it.test(initial)))) return
  throw new ConnectError(
    `naru_table_versions has a definition of column ${name} that the sink did not write`,
    {
      hint: "Allow only the sink's user to write that table. Then drop the copy, and reset the sink's offsets.",
    },
  )
}
