/** Converts the values of records to the primitive types of columns, exactly or not at all. */
import { copyBytes } from '@naru/base'
import { type DataSchema, Decimal, isStruct, stringifyJson, type Value } from '@naru/data'
import { formatFloat32, formatVariableDecimal, isVariableDecimal } from '@naru/data/internal'
import type { DecimalType, Literal, Primitive } from '../spec/schema.ts'
import { toDays, toMicrosOfDay, toTimestamp } from './times.ts'

/** Receives no null. Returns undefined if the column cannot hold the value exactly. */
export type ScalarConverter = (value: Value) => Literal | undefined

/** Bounds the exponent too, because a decimal is expanded to its digits. */
const numberPattern = /^[+-]?\d{1,400}(\.\d{1,400})?(e[+-]?\d{1,3})?$/i
const uuidPattern = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i

/** @param source The schema of the values, if they have one. */
export function scalarConverter(type: Primitive, source: DataSchema | undefined): ScalarConverter {
  if (isVariableDecimal(source)) return fromVariableDecimal(type)
  switch (type.kind) {
    case 'boolean':
      return toBoolean
    case 'int':
      return toInt
    case 'long':
      return toLong
    case 'float':
      return source?.type === 'float32' ? fromFloat32 : toFloat
    case 'double':
      return toDouble
    case 'decimal':
      return decimalConverter(type)
    case 'date':
      return (value) => toDays(value, source)
    case 'time':
      return (value) => toMicrosOfDay(value, source)
    case 'timestamp':
    case 'timestamptz':
      return (value) => toTimestamp(value, source, type.kind === 'timestamptz')
    case 'string':
      return toText
    case 'uuid':
      return toUuid
    case 'fixed':
      return (value) => ofLength(toBytes(value), type.length)
    case 'binary':
      return toBytes
  }
}

function fromVariableDecimal(type: Primitive): ScalarConverter {
  const convert = scalarConverter(type, undefined)
  // Digits can look like base64.
  if (type.kind === 'binary' || type.kind === 'fixed') return () => undefined
  return (struct) => {
    let text: string
    try {
      text = formatVariableDecimal(struct)
    } catch {
      return undefined
    }
    return convert(text)
  }
}

function toBoolean(value: Value): boolean | undefined {
  if (typeof value === 'boolean') return value
  return value === 'true' || value === 'false' ? value === 'true' : undefined
}

export function toDecimal(value: Value): Decimal | undefined {
  if (value instanceof Decimal) return value.isFinite() ? value : undefined
  const text = typeof value === 'object' ? '' : String(value)
  return numberPattern.test(text) ? new Decimal(text) : undefined
}

export function toLong(value: Value): bigint | undefined {
  if (Number.isSafeInteger(value)) return BigInt(value as number)
  if (typeof value === 'bigint') return BigInt.asIntN(64, value) === value ? value : undefined
  const decimal = toDecimal(value)
  return decimal?.isInteger() ? toLong(BigInt(decimal.toFixed())) : undefined
}

export function toInt(value: Value): number | undefined {
  const number = typeof value === 'number' ? value : Number(toLong(value))
  return (number | 0) === number ? number | 0 : undefined
}

/** A double holds a decimal if it prints as that decimal, as it does for 0.1. */
export function toDouble(value: Value): number | undefined {
  if (typeof value === 'number') return value
  if (typeof value === 'bigint') {
    const number = Number(value)
    return Number.isFinite(number) && BigInt(number) === value ? number : undefined
  }
  if (value === 'NaN' || value === 'Infinity' || value === '-Infinity') return Number(value)
  const decimal = toDecimal(value)
  return decimal?.equals(decimal.toNumber()) ? decimal.toNumber() : undefined
}

/**
 * Accepts a number that a float holds exactly, or that the nearest float prints as, such as 0.1. A
 * safe integer must be held exactly, because rounding would store a different integer.
 */
export function toFloat(value: Value): number | undefined {
  const double = toDouble(value)
  if (double === undefined) return undefined
  const float = Math.fround(double)
  if (Object.is(float, double)) return float
  return !Number.isSafeInteger(double) && Number(formatFloat32(float)) === double
    ? float
    : undefined
}

/**
 * Rounds a value that its schema declares as `float32`. Parsing text such as `0.1` yields a double,
 * whose extra precision was never part of the value.
 */
function fromFloat32(value: Value): number | undefined {
  return typeof value === 'number' ? Math.fround(value) : undefined
}

function decimalConverter({ precision, scale }: DecimalType): ScalarConverter {
  const limit = 10n ** BigInt(precision)
  return (value) => {
    const decimal = toDecimal(value)
    if (decimal === undefined || decimal.decimalPlaces() > scale) return undefined
    const unscaled = BigInt(decimal.toFixed(scale).replace('.', ''))
    return -limit < unscaled && unscaled < limit ? unscaled : undefined
  }
}

/** Objects and arrays become JSON. UTF-8 cannot encode a lone surrogate. */
function toText(value: Value): string | undefined {
  if (typeof value === 'string') return value.isWellFormed() ? value : undefined
  if (value instanceof Buffer) return undefined
  if (!Array.isArray(value) && !isStruct(value)) return String(value)
  return hasJsonForm(value) ? stringifyJson(value) : undefined
}

function hasJsonForm(value: Value, depth = 0): boolean {
  if (typeof value === 'number') return Number.isFinite(value)
  if (!Array.isArray(value) && !isStruct(value)) return true
  return depth < 100 && Object.values(value).every((item) => hasJsonForm(item as Value, depth + 1))
}

/** JSON carries bytes as base64. */
function toBytes(value: Value): Buffer | undefined {
  // A copy, because a view would keep a whole fetch response in memory.
  if (value instanceof Buffer) return copyBytes(value)
  if (typeof value !== 'string') return undefined
  const bytes = Buffer.from(value, 'base64')
  return bytes.toString('base64') === value ? bytes : undefined
}

function toUuid(value: Value): Buffer | undefined {
  if (typeof value !== 'string') return ofLength(toBytes(value), 16)
  return uuidPattern.test(value) ? Buffer.from(value.replaceAll('-', ''), 'hex') : undefined
}

function ofLength(bytes: Buffer | undefined, length: number): Buffer | undefined {
  return bytes?.length === length ? bytes : undefined
}
