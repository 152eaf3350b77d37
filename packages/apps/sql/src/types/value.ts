import { Decimal as DataDecimal } from '@naru/data'
import { EvaluationError } from '../errors.ts'
import { type DecimalType, formatType, maxPrecision } from './sql-type.ts'

/**
 * Values do not carry their type, which is always known statically. They are never mutated.
 *
 * | Type | Value |
 * | --- | --- |
 * | BOOLEAN, STRING, BYTES | `boolean`, `string`, `Buffer` |
 * | INTEGER, DOUBLE | `number` |
 * | BIGINT | `bigint` |
 * | DECIMAL | `Decimal`; its scale is that of the type |
 * | DATE | `number`: days since the epoch |
 * | TIME, TIMESTAMP | `number`: milliseconds since midnight, or since the epoch |
 * | ARRAY | array |
 * | MAP | `Map` |
 * | STRUCT | array of the fields' values, in the order of the type |
 */
export type SqlValue =
  null | boolean | number | bigint | string | Buffer | Decimal | readonly SqlValue[] | SqlMap

export type SqlMap = ReadonlyMap<SqlValue, SqlValue>

/** The values of a list of columns. */
export type Row = readonly SqlValue[]

/** Has enough digits that sums and products of any two DECIMAL values are exact. */
export const Decimal = DataDecimal.clone({
  precision: 2 * maxPrecision + 2,
  rounding: DataDecimal.ROUND_HALF_UP,
})
export type Decimal = DataDecimal

/** Rounds half up to the scale of `type`. Throws if the integer part does not fit. */
export function fitDecimal(value: Decimal, type: DecimalType): Decimal {
  const rounded = value.decimalPlaces() > type.scale ? value.toDecimalPlaces(type.scale) : value
  if (rounded.isZero()) return rounded.abs()
  if (rounded.e < type.precision - type.scale) return rounded
  throw new EvaluationError(`${value} is out of range for ${formatType(type)}`)
}

/** Throws unless the integer `value` has 32 bits. */
export function fitInteger(value: number | bigint): number {
  if (value >= -(2 ** 31) && value < 2 ** 31) return Number(value) | 0
  throw new EvaluationError(`${value} is out of range for INTEGER`)
}

/** Throws unless `value` has 64 bits. */
export function fitBigint(value: bigint): bigint {
  if (BigInt.asIntN(64, value) === value) return value
  throw new EvaluationError(`${value} is out of range for BIGINT`)
}

/** The double that equals the number in `text` or is printed as it, if there is one. */
export function exactDouble(text: string): number | undefined {
  const double = Number(text)
  if (text.length <= 15 && !text.includes('e')) return double
  const exact = new Decimal(text)
  const isEqual = exact.eq(double) || (Number.isInteger(double) && exact.eq(`${BigInt(double)}`))
  return isEqual ? double : undefined
}

export const millisPerDay = 86_400_000
