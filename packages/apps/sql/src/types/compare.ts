import { isContainer, type SqlType } from './sql-type.ts'
import type { Decimal, Row, SqlMap, SqlValue } from './value.ts'

/** Orders two values that are not NULL. */
export type Comparator = (a: SqlValue, b: SqlValue) => number

/** The order of a type's values. Arrays, maps and structs have none. */
export function comparatorOf(type: SqlType): Comparator | undefined {
  if (isContainer(type)) return undefined
  if (type.kind === 'DECIMAL') return (a, b) => (a as Decimal).comparedTo(b as Decimal)
  if (type.kind === 'BYTES') return (a, b) => Buffer.compare(a as Buffer, b as Buffer)
  if (type.kind === 'STRING') return (a, b) => compareStrings(a as string, b as string)
  if (type.kind === 'DOUBLE') return (a, b) => compareDoubles(a as number, b as number)
  return (a, b) => ((a as number) < (b as number) ? -1 : (a as number) > (b as number) ? 1 : 0)
}

/**
 * Orders by code point, as a sort key does. JavaScript's `<` compares UTF-16 code units, which
 * would put an emoji such as U+1F600 before a fullwidth letter such as U+FF21.
 */
function compareStrings(a: string, b: string): number {
  let index = 0
  while (index < a.length && a.charCodeAt(index) === b.charCodeAt(index)) index++
  return Math.sign((a.codePointAt(index) ?? -1) - (b.codePointAt(index) ?? -1))
}

/** NaN is the greatest, as in a sort key. Otherwise MAX would depend on the order of its rows. */
function compareDoubles(a: number, b: number): number {
  return a < b ? -1 : a > b ? 1 : Number(Number.isNaN(a)) - Number(Number.isNaN(b))
}

/** Deep equality of two values of one type. NULL equals NULL. */
export function valuesEqual(a: SqlValue, b: SqlValue): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b
  return fingerprint(a) === fingerprint(b)
}

/** A text that is equal exactly for equal values of one type, for use in a `Set` or `Map`. */
export function fingerprint(value: SqlValue): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (Buffer.isBuffer(value)) return `x${value.toString('hex')}`
  if (Array.isArray(value)) return `[${(value as Row).map(fingerprint)}]`
  if (value instanceof Map) return `{${[...(value as SqlMap)].map(fingerprint).sort()}}`
  return String(value)
}
