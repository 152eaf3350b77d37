/** Changes of a type under which its values, and their internal encoding, stay valid. */
import { isCoercible } from './coercion.ts'
import {
  arrayOf,
  BIGINT,
  isNumeric,
  mapOf,
  type SqlType,
  sameType,
  structOf,
  sumPrecision,
} from './sql-type.ts'

/** A sum keeps its precision when its argument gains decimal places. */
const isWider = (from: SqlType, to: SqlType) =>
  isCoercible(from, to) ||
  (from.kind === 'DECIMAL' &&
    to.kind === 'DECIMAL' &&
    from.precision === sumPrecision &&
    to.precision >= sumPrecision &&
    to.scale >= from.scale)

/**
 * Whether `to` is `from`, or has wider numbers in the same places.
 * @param isWiderNumber Default: as for an implicit conversion, or for the result of a sum.
 */
export function widensTo(from: SqlType, to: SqlType, isWiderNumber = isWider): boolean {
  const widens = (a: SqlType, b: SqlType) => widensTo(a, b, isWiderNumber)
  if (isNumeric(from) && isNumeric(to)) return isWiderNumber(from, to)
  if (from.kind === 'ARRAY' && to.kind === 'ARRAY') return widens(from.item, to.item)
  if (from.kind === 'MAP' && to.kind === 'MAP')
    return sameType(from.key, to.key) && widens(from.value, to.value)
  if (from.kind !== 'STRUCT' || to.kind !== 'STRUCT') return sameType(from, to)
  return (
    from.fields.length === to.fields.length &&
    to.fields.every(({ name, type }, index) => {
      const before = from.fields[index]
      return before?.name === name && widens(before.type, type)
    })
  )
}

/** Replaces each INTEGER with a BIGINT. */
export function withBigints(type: SqlType): SqlType {
  if (type.kind === 'ARRAY') return arrayOf(withBigints(type.item))
  if (type.kind === 'MAP') return mapOf(type.key, withBigints(type.value))
  if (type.kind !== 'STRUCT') return type.kind === 'INTEGER' ? BIGINT : type
  return structOf(type.fields.map((field) => ({ ...field, type: withBigints(field.type) })))
}
