/** Translates what MariaDB's information schema says of a column to what MySQL's would say. */
import { type ColumnDefinition, labelsOf } from './column-definition.ts'

/** The binlog has these types as plain bytes. */
const storedTypes = new Map([
  ['uuid', 'binary(16)'],
  ['inet6', 'binary(16)'],
  ['inet4', 'binary(4)'],
])

/** A default is SQL there: a quoted string, a number, `NULL` or an expression. */
export function fromMariaDb(column: ColumnDefinition): ColumnDefinition {
  const { default: text } = column
  const translated = { ...column, type: storedTypes.get(column.type) ?? column.type }
  if (typeof text !== 'string' || text === 'NULL') return { ...translated, default: null }
  if (/^'([^']|'')*'$/s.test(text)) return { ...translated, default: labelsOf(text)[0] }
  const isLiteral = /^(-?[\d.]+(e[+-]?\d+)?|b'[01]*')$/.test(text)
  return isLiteral ? translated : { ...translated, isComputed: true }
}

/** The hash of a long unique key is in the binlog, but no query can select it. */
export const isHiddenColumn = (name: string) => /^DB_ROW_HASH_\d+$/.test(name)
