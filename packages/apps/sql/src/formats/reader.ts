/** Reads what a format decoded as a SQL value. Scalars are converted where nothing is lost. */
import {
  Decimal as DataDecimal,
  stringifyJson,
  Temporal,
  toEpochDays,
  toMillisOfDay,
} from '@naru/data'
import { EvaluationError } from '../errors.ts'
import {
  type DecimalType,
  formatType,
  type PrimitiveKind,
  type SqlType,
  type StructType,
} from '../types/sql-type.ts'
import * as text from '../types/text.ts'
import { Decimal, exactDouble, fitDecimal, millisPerDay, type SqlValue } from '../types/value.ts'

export type Reader = (value: unknown) => SqlValue
/** Returns undefined for a value of the wrong kind. */
type Attempt = (value: NonNullable<unknown>) => SqlValue | undefined

const isNumber = (value: unknown) =>
  typeof value === 'number' || typeof value === 'bigint' || DataDecimal.isDecimal(value)

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' &&
  (Object.getPrototypeOf(value) ?? Object.prototype) === Object.prototype

function readBigint(value: unknown): bigint | undefined {
  if (Number.isSafeInteger(value)) return BigInt(value as number)
  if (typeof value === 'string') return text.parseBigint(value)
  if (value instanceof Temporal.Instant) return BigInt(value.epochMilliseconds)
  if (typeof value === 'bigint') return BigInt.asIntN(64, value) === value ? value : undefined
  const decimal = isNumber(value) ? new Decimal(String(value)) : undefined
  return decimal?.isInteger() && decimal.e < 19 ? readBigint(BigInt(decimal.toFixed())) : undefined
}

/** Text with a fraction or an exponent stands for the nearest double. An integer must be exact. */
function readDouble(value: unknown): number | undefined {
  if (typeof value === 'number') return value
  if (typeof value !== 'string' && !isNumber(value)) return undefined
  const written = String(value).trim()
  if (/^(NaN|-?Infinity)$/.test(written)) return Number(written)
  if (/^[+-]?\d+$/.test(written)) return exactDouble(written)
  const double = text.parseDouble(written)
  return double === 0 && !new Decimal(written).isZero() ? undefined : double
}

function readInteger(value: unknown): number | undefined {
  if (typeof value === 'number' && (value | 0) === value) return value | 0
  if (value instanceof Temporal.PlainDate) return toEpochDays(value)
  if (value instanceof Temporal.PlainTime) return toMillisOfDay(value)
  const integer = readBigint(value)
  return integer !== undefined && BigInt.asIntN(32, integer) === integer
    ? Number(integer)
    : undefined
}

/** Accepts a count of days or milliseconds, or ISO 8601 text. */
function temporal(parse: (text: string) => number, min: number, max: number): Attempt {
  return (value) => {
    if (typeof value === 'string' && !/^-?\d+$/.test(value)) return parse(value)
    const count = Number.isSafeInteger(value)
      ? (value as number)
      : Number(readBigint(value) ?? readInteger(value))
    return count >= min && count <= max ? count : undefined
  }
}

/** The JSON text of a decoded value. NaN and infinities are strings, as in the format JSON. */
export function documentOf(value: unknown): string {
  const quoted = (item: unknown): unknown => {
    if (typeof item === 'number') return Number.isFinite(item) ? item : String(item)
    if (Array.isArray(item)) return item.map(quoted)
    if (item === null || !isObject(item)) return item
    return Object.fromEntries(Object.entries(item).map(([name, field]) => [name, quoted(field)]))
  }
  return stringifyJson(quoted(value))
}

function readString(value: unknown): string {
  if (typeof value === 'string') return value
  if (Buffer.isBuffer(value)) return value.toString('base64')
  return Array.isArray(value) || isObject(value) ? documentOf(value) : String(value)
}

const scalars: Readonly<Record<PrimitiveKind, Attempt>> = {
  NULL: () => null,
  BOOLEAN: (value) => {
    if (typeof value === 'string') return text.parseBoolean(value)
    return typeof value === 'boolean' ? value : undefined
  },
  INTEGER: readInteger,
  BIGINT: readBigint,
  DOUBLE: readDouble,
  STRING: readString,
  BYTES: (value) => {
    if (typeof value !== 'string') return Buffer.isBuffer(value) ? value : undefined
    return text.parseBase64(value)
  },
  DATE: temporal(text.parseDate, -1e8, 1e8),
  TIME: temporal(text.parseTime, 0, millisPerDay - 1),
  TIMESTAMP: temporal(text.parseTimestamp, -1e8 * millisPerDay, 1e8 * millisPerDay),
}

/**
 * Whether the digits of `value` beyond `scale` are the error of binary floating-point arithmetic,
 * as in 352.84999999999997 for 70.57 * 5. Such a number is printed with nearly all 17 digits of a
 * double, and is very close to a number of the scale.
 *
 * The error of a product is relative to the result. That of a difference is relative to the unknown
 * operands (100.1 - 100 is 0.09999999999999432), so a millionth of the last place is always
 * allowed. More than a hundredth never is: the half cent of 12345678901234.565 may be real.
 */
function hasFloatingPointNoise(value: Decimal, scale: number): boolean {
  const digits = value.precision()
  if (digits < 12 || digits > 17) return false
  const lastPlace = 10 ** -scale
  const error = Math.abs(value.minus(value.toDecimalPlaces(scale)).toNumber())
  const tolerance = Math.max(lastPlace / 1e6, Math.abs(value.toNumber()) / 1e15)
  return error < Math.min(tolerance, lastPlace / 100)
}

function decimalAttempt(type: DecimalType): Attempt {
  return (value) => {
    if (typeof value !== 'string' && !isNumber(value)) return undefined
    const decimal = text.parseDecimal(String(value))
    const fits =
      decimal.decimalPlaces() <= type.scale ||
      (typeof value !== 'string' && hasFloatingPointNoise(decimal, type.scale))
    return fits ? fitDecimal(decimal, type) : undefined
  }
}

/** A field is found by its exact name, or else by a name that equals it in upper case. */
function structAttempt({ fields }: StructType): Attempt {
  const readers = fields.map(({ name, type }) => readerOf(type, name))
  const exact = new Map(fields.map(({ name }, index) => [name, index]))
  const positions = new Map(exact)
  const positionOf = (name: string) => {
    const position = exact.get(name.toUpperCase()) ?? -1
    if (positions.size < fields.length + 1000 && name.length < 256) positions.set(name, position)
    return position
  }
  const empty = fields.map((): SqlValue => null)
  return (value) => {
    if (!isObject(value)) return undefined
    const struct = empty.slice()
    for (const name in value) {
      const index = positions.get(name) ?? positionOf(name)
      if (index < 0 || (struct[index] !== null && !exact.has(name))) continue
      struct[index] = (readers[index] as Reader)(value[name])
    }
    return struct
  }
}

function attemptOf(type: SqlType, subject: string): Attempt {
  switch (type.kind) {
    case 'DECIMAL':
      return decimalAttempt(type)
    case 'STRUCT':
      return structAttempt(type)
    case 'ARRAY': {
      const item = readerOf(type.item, subject)
      return (value) => (Array.isArray(value) ? value.map(item) : undefined)
    }
    case 'MAP': {
      const [key, item] = [readerOf(type.key, subject), readerOf(type.value, subject)]
      return (value) => {
        if (isObject(value))
          return new Map(Object.entries(value).map(([k, v]) => [key(k), item(v)]))
        if (!Array.isArray(value) || !value.every((entry) => isObject(entry) && 'key' in entry))
          return undefined
        return new Map(value.map((entry) => [key(entry.key), item(entry.value)]))
      }
    }
    default:
      return scalars[type.kind]
  }
}

/** @param subject Names the value in errors. */
export function readerOf(type: SqlType, subject = 'the record'): Reader {
  const attempt = attemptOf(type, subject)
  return (value) => {
    const result = value === null || value === undefined ? null : attempt(value)
    if (result !== undefined) return result
    const found = readString(value).slice(0, 100)
    throw new EvaluationError(`Expected ${formatType(type)} for ${subject}, got ${found}`)
  }
}
