import type { QueryOptions, TypeCast } from 'mysql2'
import { quote } from '../connection.ts'
import type { ColumnDefinition } from './column-definition.ts'

type Column = Pick<ColumnDefinition, 'name' | 'type'>

/** The driver's own parsers round doubles, and drop the type and the SRID of geometries. */
const lossyTypes = /^(float|double|geom|multi|point|line|poly)/

export const exactValues: TypeCast = (field, next) => {
  if (field.type === 'DOUBLE') return field.string('ascii')
  return field.type === 'GEOMETRY' ? field.buffer() : next()
}

/** The server prints a FLOAT with only six digits, and a DOUBLE(M,D) with D decimals. */
export function exactExpression({ name, type }: Column): string {
  // MariaDB's UUID and INET types would be text.
  if (/^binary\((4|16)\)$/.test(type)) return `CAST(${quote(name)} AS ${type})`
  return /^(float|double\()/.test(type) ? `CAST(${quote(name)} AS DOUBLE)` : quote(name)
}

/** An entry of a select list. The driver rejects names such as `__proto__`. */
export function selectItem(column: Column, index: number): string {
  return `${exactExpression(column)} AS naru_column_${index}`
}

/** The query for the rows of a FROM item, with the raw values that `mapColumn` converts. */
export function selectAll(from: string, columns: readonly Column[]): QueryOptions {
  return { sql: `SELECT ${columns.map(selectItem).join(', ')} FROM ${from}`, ...castsOf(columns) }
}

/** The driver's compiled parser is faster without a function. */
export function castsOf(columns: readonly Column[]): Pick<QueryOptions, 'typeCast'> {
  return { typeCast: columns.some(({ type }) => lossyTypes.test(type)) ? exactValues : true }
}
