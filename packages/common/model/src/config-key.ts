import { distance as editDistance } from 'fastest-levenshtein'
import { maxStringBytes } from './protocol-constants.ts'
import { parseDuration, parseSize } from './units.ts'

/**
 * One configuration key, declared once: parsing, validation, DescribeConfigs and the documentation
 * derive from it.
 */
export interface ConfigKey {
  readonly name: string
  readonly type: 'boolean' | 'short' | 'int' | 'long' | 'double' | 'string' | 'password' | 'list'
  readonly default: string
  readonly min?: number
  readonly max?: number
  /** Allowed values of a string, an integer or each list element. */
  readonly oneOf?: readonly string[]
  /** The pattern that a string, list or integer must match. */
  readonly format?: { readonly pattern: RegExp; readonly description: string }
  /** Values are lowercased before validation. */
  readonly isCaseInsensitive?: true
  /** Narrows Kafka's valid values to those that are honored. `documentation` gives the reason. */
  readonly supported?:
    | { readonly values: string; test(value: string, key: ConfigKey): boolean }
    | undefined
  /** An `accepted` key is stored and described but has no effect. */
  readonly effect: 'supported' | 'accepted'
  readonly documentation: string
}

/** The names to which an HTTP server responds. An entry of another form would match no request. */
export const allowedHostsFormat = {
  pattern: /^(\s*((\*|[\w.-]+|\[[\da-f:]+\])\s*)?(,|$))*$/i,
  description: '* or comma-separated host names without a scheme, port or pattern',
}

/**
 * Normalizes a value: trims whitespace, expands units (`7d`, `1GiB`), strips a plus sign and
 * leading zeros, and lowercases booleans. An unparsable value is only trimmed.
 */
export function canonicalValue(key: ConfigKey, value: string): string {
  const text = expandUnit(key, value.trim())
  if (key.type === 'boolean' || key.isCaseInsensitive) return text.toLowerCase()
  return key.type in limits && /^[+-]?\d{1,30}$/.test(text)
    ? String(BigInt(text.replace('+', '')))
    : text
}

/** Expands a unit such as `7d` or `1GiB`, if the key has one. */
export function expandUnit({ name }: Pick<ConfigKey, 'name'>, text: string): string {
  if (name.endsWith('.ms')) return String(parseDuration(text) ?? text)
  return name.endsWith('bytes') ? String(parseSize(text) ?? text) : text
}

/** Returns the validation error for a canonical value, or undefined if it is valid. */
export function validateCanonicalValue(key: ConfigKey, value: string): string | undefined {
  switch (key.type) {
    case 'boolean':
      return value === 'true' || value === 'false' ? undefined : 'must be true or false'
    case 'short':
    case 'int':
    case 'long':
      return integerPattern.test(value)
        ? (validateRange(key, value) ?? validateFormat(key, value) ?? validateChoice(key, [value]))
        : 'must be an integer'
    case 'double':
      return decimalPattern.test(value) ? validateRange(key, value) : 'must be a number'
    case 'string':
      return validateFormat(key, value) ?? validateChoice(key, [value])
    case 'password':
      return undefined
    case 'list':
      return (
        validateFormat(key, value) ?? validateChoice(key, value === '' ? [] : elementsOf(value))
      )
  }
}

/** A canonical value, or a human-readable validation error. */
export type ValidatedValue =
  | { readonly value: string; readonly problem?: undefined }
  | { readonly value?: undefined; readonly problem: string }

export function validateConfigValue(key: ConfigKey, raw: string): ValidatedValue {
  // DescribeConfigs could not return a longer value.
  const size = Buffer.byteLength(raw)
  if (size > maxStringBytes) {
    return { problem: `${key.name} must be at most ${maxStringBytes} bytes, got ${size}` }
  }
  const value = canonicalValue(key, raw)
  const problem = validateCanonicalValue(key, value)
  if (problem !== undefined)
    return { problem: `Invalid value ${raw} for ${key.name}: it ${problem}` }
  const { name, supported, documentation } = key
  if (supported === undefined || supported.test(value, key)) return { value }
  return {
    problem: `Unsupported value ${raw} for ${name}: it must be ${supported.values}. ${documentation}`,
  }
}

export function listOf(value: string): string[] {
  return elementsOf(value).filter((element) => element !== '')
}

const integerPattern = /^-?\d{1,30}$/
const decimalPattern = /^[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?$/
/** Maximum value of each integer type. */
const limits: Readonly<Record<string, bigint>> = {
  short: 2n ** 15n - 1n,
  int: 2n ** 31n - 1n,
  long: 2n ** 63n - 1n,
}

function elementsOf(value: string): string[] {
  return value.split(',').map((element) => element.trim())
}

function validateRange(key: ConfigKey, value: string): string | undefined {
  const number = Number(value)
  if (key.min !== undefined && number < key.min) return `must be at least ${key.min}`
  if (key.max !== undefined && number > key.max) return `must be at most ${key.max}`
  const limit = limits[key.type]
  if (limit === undefined) return undefined
  const integer = BigInt(value)
  if (integer < -limit - 1n) return `must be at least ${-limit - 1n}`
  return integer > limit ? `must be at most ${limit}` : undefined
}

function validateFormat(key: ConfigKey, value: string): string | undefined {
  const { format } = key
  return format === undefined || format.pattern.test(value)
    ? undefined
    : `must be ${format.description}`
}

function validateChoice(key: ConfigKey, values: readonly string[]): string | undefined {
  const { oneOf } = key
  if (oneOf === undefined) return undefined
  const unknownValue = values.find((value) => !oneOf.includes(value))
  if (unknownValue === undefined) return undefined
  return `must be one of ${oneOf.filter((choice) => choice !== '').join(', ')}`
}

/** Returns the closest match for a misspelled name within `maxDistance` edits. */
export function nearestName(
  mistyped: string,
  names: Iterable<string>,
  maxDistance = Math.max(2, Math.floor(mistyped.length / 3)),
): string | undefined {
  let nearest: string | undefined
  let minDistance = maxDistance + 1
  for (const name of names) {
    // The distance is at least the difference in length, which a client controls.
    if (Math.abs(mistyped.length - name.length) >= minDistance) continue
    const distance = editDistance(mistyped, name)
    if (distance < minDistance) {
      minDistance = distance
      nearest = name
    }
  }
  return nearest
}
