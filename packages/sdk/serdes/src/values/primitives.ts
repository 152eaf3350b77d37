/** Validates input values. Each function throws unless the conversion is exact. */
import { mismatch } from '../errors.ts'
import { Decimal, type Numeric } from './decimal.ts'
import { parseFloat32 } from './float32.ts'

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

/** Rounds a number of parsed JSON to the float nearest to its text, but never to infinity. */
export function toFloat(value: unknown): number {
  const number = toDouble(value)
  const float = parseFloat32(value as Numeric)
  if (Number.isFinite(float) === Number.isFinite(number)) return float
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
  const float = typeof value === 'number' ? Math.fround(value) : parseFloat32(value as Numeric)
  if (float === 0 ? number === 0 : Number.isFinite(float) === Number.isFinite(number)) return float
  throw mismatch('a number in the range of a float', value)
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
