/**
 * What a column can hold. Databases round numbers and times, and cut trailing spaces, without an
 * error, so values are checked before they are written.
 */
import { type DataSchema, Decimal } from '@naru/data'
import { formatFloat32 } from '@naru/data/internal'
import { parseInterval, type SqlValue } from './sql-values.ts'

export type ColumnLimits =
  | { readonly kind: 'integer'; readonly min: bigint; readonly max: bigint }
  /** The digits before and after the point. Either can be infinite. */
  | { readonly kind: 'decimal'; readonly whole: number; readonly scale: number }
  | { readonly kind: 'float'; readonly bits: 32 | 64; readonly scale?: number | undefined }
  /** `padded` bytes always have this length. */
  | { readonly kind: 'characters' | 'bytes' | 'padded'; readonly length: number }
  /** `digits` of fractional seconds. */
  | { readonly kind: 'time' | 'timestamp'; readonly digits: number; readonly dropsZone?: boolean }
  /** An interval that drops what is less than a `unit`. */
  | { readonly kind: 'interval'; readonly unit: IntervalUnit }
  /** `json` keeps numbers as 64-bit integers or doubles. `unlimited` needs no check. */
  | { readonly kind: 'date' | 'json' | 'unlimited' }

type IntervalUnit = 'year' | 'month' | 'day' | 'hour' | 'minute'

export function integerLimits(bits: number, isUnsigned = false): ColumnLimits {
  const count = 2n ** BigInt(bits)
  const min = isUnsigned ? 0n : -count / 2n
  return { kind: 'integer', min, max: min + count - 1n }
}

const int64 = integerLimits(64)
const maxFractionDigits = 6
const numberPattern = /^\s*[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?\s*$/i
const jsonToken = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi

/** False if the column would change the value or overflow. The database checks the rest. */
export function fits(limits: ColumnLimits, value: SqlValue, schema: DataSchema | null): boolean {
  if (value === null || typeof value === 'boolean') return true
  if (Array.isArray(value)) {
    const items = schema?.type === 'array' ? schema.items : null
    return limits.kind === 'json' || value.every((item) => fits(limits, item, items))
  }
  switch (limits.kind) {
    case 'unlimited':
      return true
    case 'integer':
    case 'decimal':
    case 'float':
      return fitsNumber(limits, value, schema)
    case 'characters':
    case 'bytes':
      return lengthOf(limits, value) <= limits.length
    case 'padded':
      return lengthOf(limits, value) === limits.length
    case 'date':
      return typeof value !== 'string' || !/\d[ T][0:.]*[1-9]/.test(value)
    case 'interval':
      return fitsInterval(limits.unit, String(value))
    case 'json':
      return typeof value !== 'string' || value.matchAll(jsonToken).every(([it]) => fitsJson(it))
    default: {
      const text = String(value)
      if (limits.kind === 'time' && /^\d{4,}-\d\d-/.test(text)) return false
      if (limits.dropsZone && /:\d\d(\.\d+)? ?[+-][0:]*[1-9]/.test(text)) return false
      return !/[1-9]/.test(/\.(\d+)/.exec(text)?.[1]?.slice(limits.digits) ?? '')
    }
  }
}

function fitsNumber(
  limits: ColumnLimits & { kind: 'integer' | 'decimal' | 'float' },
  value: SqlValue,
  schema: DataSchema | null,
): boolean {
  if (limits.kind === 'integer' && (typeof value === 'bigint' || Number.isInteger(value))) {
    return (value as bigint) >= limits.min && (value as bigint) <= limits.max
  }
  if (limits.kind === 'float' && limits.scale === undefined && typeof value === 'number') {
    if (limits.bits === 64 || schema?.type === 'float32') return true
    if (Object.is(Math.fround(value), value)) return true
  }
  const number = decimalOf(value, schema)
  if (number === undefined) return true
  if (limits.kind === 'integer') {
    return number.isInteger() && number.gte(`${limits.min}`) && number.lte(`${limits.max}`)
  }
  if (limits.kind === 'decimal') {
    // A negative scale rounds to tens or more.
    const places = limits.scale < 0 ? number.precision() - 1 - number.e : number.decimalPlaces()
    return number.isZero() || (places <= limits.scale && number.e < limits.whole)
  }
  if (number.decimalPlaces() > (limits.scale ?? Infinity)) return false
  const double = number.toNumber()
  return number.eq(limits.bits === 64 ? double : formatFloat32(double))
}

function fitsInterval(unit: IntervalUnit, text: string): boolean {
  const { months = 0n, days = 0n, nanos = 0n } = parseInterval(text) ?? {}
  if (unit === 'hour' || unit === 'minute') {
    return nanos % (unit === 'hour' ? 3_600_000_000_000n : 60_000_000_000n) === 0n
  }
  return nanos === 0n && (unit === 'day' || days === 0n) && (unit !== 'year' || months % 12n === 0n)
}

function fitsJson(token: string): boolean {
  if (token.startsWith('"') || !numberPattern.test(token)) return true
  if (/^-?\d{1,20}$/.test(token) && BigInt(token) >= -(2n ** 63n) && BigInt(token) < 2n ** 64n) {
    return true
  }
  return new Decimal(token).eq(Number(token))
}

/** Undefined unless the value is a finite number, or the text of one. */
function decimalOf(value: SqlValue, schema: DataSchema | null): Decimal | undefined {
  const text = schema?.type === 'float32' ? formatFloat32(value as number) : String(value)
  return numberPattern.test(text) ? new Decimal(text.trim()) : undefined
}

function lengthOf({ kind, length }: { kind: string; length: number }, value: SqlValue): number {
  if (Buffer.isBuffer(value)) return value.length
  const text = String(value)
  if (kind !== 'characters') return Buffer.byteLength(text)
  // A character is one or two UTF-16 code units, so only a long text needs to be counted.
  return text.length <= length || text.length > 2 * length ? text.length : [...text].length
}

/**
 * Returns the limits that hold both the column's values and `value`, best first. Some leave room
 * for the other values of `schema`, because each change can rewrite the table.
 */
export function widen(
  limits: ColumnLimits,
  value: SqlValue,
  schema: DataSchema | null,
): ColumnLimits[] {
  if (Array.isArray(value)) {
    const items = schema?.type === 'array' ? schema.items : null
    return widen(limits, value.find((item) => !fits(limits, item, items)) ?? null, items)
  }
  return candidatesOf(limits, value, schema).filter((wider) => fits(wider, value, schema))
}

function candidatesOf(
  limits: ColumnLimits,
  value: SqlValue,
  schema: DataSchema | null,
): ColumnLimits[] {
  switch (limits.kind) {
    case 'integer': {
      const whole = String(limits.max).length
      const wider = candidatesOf({ kind: 'decimal', whole, scale: 0 }, value, schema)
      return limits.max < 2n ** 63n && schema?.type !== 'decimal' ? [int64, ...wider] : wider
    }
    case 'decimal': {
      const number = decimalOf(value, schema)
      if (number === undefined) return []
      const atLeast = (whole: number, scale: number): ColumnLimits => ({
        kind: 'decimal',
        whole: Math.max(whole, limits.whole, number.e + 1),
        scale: Math.max(scale, limits.scale, number.decimalPlaces()),
      })
      const isDeclared = schema?.type === 'decimal' && schema.precision !== undefined
      const roomy = isDeclared
        ? atLeast(schema.precision - schema.scale, schema.scale)
        : atLeast(Infinity, Infinity)
      return [roomy, atLeast(0, 0)]
    }
    case 'float':
      return [{ kind: 'float', bits: 64 }]
    case 'characters':
    case 'bytes':
    case 'padded': {
      const kind = limits.kind === 'padded' ? 'bytes' : limits.kind
      const needed = Math.max(lengthOf(limits, value), limits.length)
      return [Math.max(needed, 2 * limits.length), needed, Infinity].map((length) => ({
        kind,
        length,
      }))
    }
    case 'date':
      return [{ kind: 'timestamp', digits: maxFractionDigits, dropsZone: true }]
    case 'time':
    case 'timestamp':
      return [{ ...limits, digits: maxFractionDigits }]
    default:
      return []
  }
}
