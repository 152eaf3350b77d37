import { type Span, SqlError } from '../errors.ts'
import { BIGINT, DOUBLE, decimalOf, INTEGER, type SqlType } from '../types/sql-type.ts'
import { Decimal, millisPerDay, type SqlValue } from '../types/value.ts'
import type { Interval, Literal } from './ast.ts'

export function literal(type: SqlType, value: SqlValue, at: Span): Literal {
  return { kind: 'literal', type, value, operands: [], at }
}

/** INTEGER or BIGINT without a point, DOUBLE with an exponent, otherwise DECIMAL. */
export function numberLiteral(text: string, at: Span): Literal {
  const outOfRange = (type: string) =>
    new SqlError('INVALID_VALUE', `${text.slice(0, 40)} is out of range for ${type}`, { at })
  if (/e/i.test(text)) {
    if (!Number.isFinite(Number(text))) throw outOfRange('DOUBLE')
    return literal(DOUBLE, Number(text), at)
  }
  const [whole = '', fraction] = text.replace(/^[+-]?0*/, '').split('.')
  if (fraction !== undefined) {
    const type = decimalOf(Math.max(1, whole.length) + fraction.length, fraction.length)
    return literal(type, new Decimal(text), at)
  }
  const value = whole.length > 19 ? undefined : BigInt(text)
  if (value === undefined || BigInt.asIntN(64, value) !== value) throw outOfRange('BIGINT')
  if (BigInt.asIntN(32, value) === value) return literal(INTEGER, Number(value), at)
  return literal(BIGINT, value, at)
}

const timeUnits: ReadonlyMap<string, number> = new Map([
  ['MILLISECOND', 1],
  ['SECOND', 1000],
  ['MINUTE', 60_000],
  ['HOUR', 3_600_000],
  ['DAY', millisPerDay],
])

const singularOf = (unit: string) => unit.toUpperCase().replace(/S$/, '')

/** The length in milliseconds of a unit such as `DAY` or `SECONDS`. */
const timeUnitMs = (name: string) => timeUnits.get(singularOf(name))

export function durationMs(count: number, unit: string, at: Span): number {
  const unitMs = timeUnitMs(unit)
  if (unitMs === undefined) {
    const hint = 'Use MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS.'
    throw new SqlError('INVALID_VALUE', `Unknown time unit ${unit}`, { at, hint })
  }
  // Leaves room to add durations to timestamps without loss of precision.
  if (count * unitMs <= 2 ** 50) return count * unitMs
  throw new SqlError('INVALID_VALUE', `A duration of ${count} ${unit} is too long`, { at })
}

const maxIntervalYears = 10_000
const maxIntervalMs = maxIntervalYears * 366 * millisPerDay

const monthUnits: ReadonlyMap<string, number> = new Map([
  ['MONTH', 1],
  ['QUARTER', 3],
  ['YEAR', 12],
])

export type UnitLength = Pick<Interval, 'months' | 'millis'>

/** The length of a unit from `MILLISECOND` to `YEAR`, or of its plural. */
export function unitLengthOf(name: string): UnitLength | undefined {
  const unit = singularOf(name)
  const months = monthUnits.get(unit) ?? 0
  const millis = unit === 'WEEK' ? 7 * millisPerDay : (timeUnits.get(unit) ?? 0)
  return months + millis > 0 ? { months, millis } : undefined
}

/** Parses integers with units, such as `1 day -2 hours`, or seconds with a fraction. */
export function intervalOf(text: string, at: Span): Interval {
  const invalid = (expectation: string) =>
    new SqlError('INVALID_VALUE', `An INTERVAL must ${expectation}, got '${text.slice(0, 40)}'`, {
      at,
      hint: "The units are MILLISECOND to DAY, WEEK, MONTH, QUARTER and YEAR: INTERVAL '90' MINUTE.",
    })
  const [, seconds] = /^([+-]?\d{1,12}\.\d{1,3})\s*seconds?$/i.exec(text) ?? []
  if (seconds !== undefined) return intervalOf(`${Math.round(+seconds * 1000)} milliseconds`, at)
  if (text.length > 200 || !/^(\s*[+-]?\d+\s*[a-z]+)+\s*$/i.test(text))
    throw invalid('consist of integers with units')
  let [months, millis] = [0, 0]
  for (const [, count, name = ''] of text.matchAll(/([+-]?\d+)\s*([a-z]+)/gi)) {
    const unit = unitLengthOf(name)
    if (unit === undefined) throw invalid('have known units')
    months += Number(count) * unit.months
    millis += Number(count) * unit.millis
    if (Math.abs(months) > 12 * maxIntervalYears || Math.abs(millis) > maxIntervalMs)
      throw invalid(`be at most ${maxIntervalYears} years`)
  }
  return { kind: 'interval', months, millis, operands: [], at }
}
