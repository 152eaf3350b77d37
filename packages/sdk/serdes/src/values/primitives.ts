/** Validates input values. Each function throws unless the conversion is exact. */
import { mismatch } from '../errors.ts'
import { Decimal } from './decimal.ts'

export type Struct = Record<string, unknown>

function integer(name: string, min: bigint, max: bigint): (value: unknown) => bigint {
  return (value) => {
    const exact = Number.isSafeInteger(value) ? BigInt(value as number) : value
    if (typeof exact === 'bigint' && exact >= min && exact <= max) return exact
    throw mismatch(name, value)
  }
}

function smallInteger(name: string, min: number, max: number): (value: unknown) => number {
  return (value) => {
    const number = typeof value === 'bigint' ? Number(value) : (value as number)
    if (Number.isInteger(number) && number >= min && number <= max) return number
    throw mismatch(name, value)
  }
}

export const toInt32 = smallInteger('an int32', -(2 ** 31), 2 ** 31 - 1)
export const toUint32 = smallInteger('a uint32', 0, 2 ** 32 - 1)
/** Converts a bigint or a safe integer. Throws a `TypeError` unless it fits in 64 signed bits. */
export const toInt64 = integer('an int64 (bigint or safe integer)', -(2n ** 63n), 2n ** 63n - 1n)
export const toUint64 = integer('a uint64 (bigint or safe integer)', 0n, 2n ** 64n - 1n)

/** Unlike the other conversions, rounds to the nearest representable value. */
export function toDouble(value: unknown): number {
  if (typeof value === 'number') return value
  const number = typeof value === 'bigint' || value instanceof Decimal ? Number(value) : Number.NaN
  if (Number.isFinite(number)) return number
  throw mismatch('a number', value)
}

/** Rounds like `toDouble`, but never to infinity. */
export function toFloat(value: unknown): number {
  const number = toDouble(value)
  if (Number.isFinite(Math.fround(number)) === Number.isFinite(number)) return Math.fround(number)
  throw mismatch('a number in the range of a float', value)
}

/**
 * Converts the input of a `double` field. A fraction is rounded, but not to zero, and a bigint must
 * be a double's exact value or its shortest text.
 */
export function toFloat64(value: unknown): number {
  const number = toDouble(value)
  if (typeof value === 'number') return number
  const isKept =
    typeof value === 'bigint'
      ? BigInt(number) === value || new Decimal(number).equals(`${value}`)
      : number !== 0 || (value as Decimal).isZero()
  if (isKept) return number
  throw mismatch('a number that a double can hold', value)
}

/** Converts the input of a `float` field. It is rounded, but neither to zero nor to infinity. */
export function toFloat32(value: unknown): number {
  const number = toFloat64(value)
  if (toFloat(number) !== 0 || number === 0) return Math.fround(number)
  throw mismatch('a number in the range of a float', value)
}

/** The number with the fewest digits that rounds to a finite float, such as 0.1. */
export function shortestFloat(float: number): number {
  for (let digits = 1; digits <= 9 && float !== 0; digits++) {
    const rounded = Number(float.toPrecision(digits))
    if (Math.fround(rounded) === float && !isFalseTie(rounded, float)) return rounded
  }
  return float
}

/**
 * Whether a decimal of up to nine digits is halfway between `float` and its neighbor only because
 * it was rounded to a double. Java parses a float without that step, and may then get the neighbor,
 * as it does for 7.038531e-26.
 */
function isFalseTie(decimal: number, float: number): boolean {
  const neighbor = 2 * decimal - float
  if (neighbor === float || Math.fround(neighbor) !== neighbor) return false
  return !/\.\d{8}0+e/.test(decimal.toExponential(100))
}

export function toBoolean(value: unknown): boolean {
  if (typeof value === 'boolean') return value
  throw mismatch('a boolean', value)
}

/** Returns a string unchanged. Throws a `TypeError` for lone surrogates, or another type. */
export function toText(value: unknown): string {
  if (typeof value !== 'string') throw mismatch('a string', value)
  if (value.isWellFormed()) return value
  throw mismatch('a string without lone surrogates', value)
}

export function toBytes(value: unknown): Buffer {
  if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.length)
  throw mismatch('bytes', value)
}

/**
 * Decodes base64 in either alphabet, with or without padding. Throws a `TypeError` for any other
 * text, of which `Buffer.from` would silently skip parts.
 */
export function fromBase64(text: string): Buffer {
  const isValid =
    /^[\w+/-]*={0,2}$/.test(text) &&
    (text.endsWith('=') ? text.length % 4 === 0 : text.length % 4 !== 1)
  if (isValid) return Buffer.from(text, 'base64')
  throw mismatch('base64', text)
}

/** Returns an array unchanged. Throws a `TypeError` for another type. */
export function toArray(value: unknown): unknown[] {
  if (Array.isArray(value)) return value
  throw mismatch('an array', value)
}

/** The built-in class of a value, such as `Object`, `Decimal` or `Temporal.Instant`. */
export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** Whether the value is an ordinary object, and not null, an array or a tagged class. */
export function isStruct(value: unknown): value is Struct {
  return Object.prototype.toString.call(value) === '[object Object]'
}

/** Returns the value unchanged if `isStruct`, and otherwise throws a `TypeError`. */
export function toStruct(value: unknown): Struct {
  if (isStruct(value)) return value
  throw mismatch('an object', value)
}

/** Reads a property whose name is untrusted, such as `constructor`. */
export function getOwn(struct: Struct, name: string): unknown {
  return Object.hasOwn(struct, name) ? struct[name] : undefined
}

/** Writes a property whose name is untrusted. */
export function setOwn(struct: Struct, name: string, value: unknown): void {
  if (name !== '__proto__') struct[name] = value
  else Object.defineProperties(struct, Object.getOwnPropertyDescriptors({ [name]: value }))
}
