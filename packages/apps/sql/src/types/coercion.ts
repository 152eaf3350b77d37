/** The conversions that need no `CAST`. `castBetween` performs them. */
import {
  arrayOf,
  type DecimalType,
  decimalOf,
  type Field,
  isNumeric,
  isTemporal,
  mapOf,
  maxPrecision,
  numericKinds,
  type SqlType,
  type StructType,
  sameType,
  structOf,
} from './sql-type.ts'

/** The DECIMAL type that holds every value of an INTEGER, BIGINT or DECIMAL type. */
export function asDecimalType(type: SqlType): DecimalType {
  if (type.kind === 'DECIMAL') return type
  return decimalOf(type.kind === 'INTEGER' ? 10 : 19, 0)
}

/** Whether a value of type `from` is accepted where `to` is expected. */
export function isCoercible(from: SqlType, to: SqlType): boolean {
  if (from.kind === 'STRING' && isTemporal(to)) return true
  const common = commonType(from, to)
  return common !== undefined && sameType(common, to)
}

/** The number of decimal places of an INTEGER, BIGINT or DECIMAL. */
const exactScaleOf = (type: SqlType) =>
  isNumeric(type) && type.kind !== 'DOUBLE' ? asDecimalType(type).scale : Number.NaN

/**
 * Whether each number of type `from` either converts to `to` without rounding, or is out of its
 * range and fails. This lets a widened sum be used where the type of its argument is expected.
 */
export const narrowsExactly = (from: SqlType, to: SqlType) => exactScaleOf(from) <= exactScaleOf(to)

/** The narrowest type to which both types widen, if there is one. */
export function commonType(a: SqlType, b: SqlType): SqlType | undefined {
  if (a.kind === 'NULL') return b
  if (b.kind === 'NULL' || sameType(a, b)) return a
  if (isNumeric(a) && isNumeric(b)) return commonNumericType(a, b)
  if (a.kind === 'ARRAY' && b.kind === 'ARRAY') {
    const item = commonType(a.item, b.item)
    return item && arrayOf(item)
  }
  if (a.kind === 'MAP' && b.kind === 'MAP') {
    const key = commonType(a.key, b.key)
    const value = commonType(a.value, b.value)
    return key && value && mapOf(key, value)
  }
  return a.kind === 'STRUCT' && b.kind === 'STRUCT' ? commonStructType(a, b) : undefined
}

function commonNumericType(a: SqlType, b: SqlType): SqlType {
  const wider = numericKinds.indexOf(a.kind) > numericKinds.indexOf(b.kind) ? a : b
  if (wider.kind !== 'DECIMAL') return wider
  const [x, y] = [asDecimalType(a), asDecimalType(b)]
  const scale = Math.max(x.scale, y.scale)
  const integerDigits = Math.max(x.precision - x.scale, y.precision - y.scale)
  return decimalOf(Math.min(integerDigits + scale, maxPrecision), scale)
}

function commonStructType(a: StructType, b: StructType): SqlType | undefined {
  const fields = new Map<string, Field>()
  for (const { name, type } of [...a.fields, ...b.fields]) {
    const common = commonType(fields.get(name)?.type ?? type, type)
    if (common === undefined) return undefined
    fields.set(name, { name, type: common })
  }
  return structOf([...fields.values()])
}
