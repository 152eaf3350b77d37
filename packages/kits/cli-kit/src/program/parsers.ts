/** Parsers of option values. */

import { parseDuration } from '@naru/model'
import { usageError } from '../failure.ts'

const maxInt32 = 2 ** 31 - 1

/** Parses an integer in [`min`, `max`]. `flag` names the option in errors. */
export function integer(flag: string, min: number, max = maxInt32): (text: string) => number {
  return (text) => {
    const number = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN
    if (number >= min && number <= max) return number
    throw usageError(`${flag} must be an integer from ${min} to ${max}, got "${text}"`)
  }
}

/** Parses a comma-separated list such as `1,2,3`. */
export function integerList(flag: string, min: number, max?: number): (text: string) => number[] {
  const parseInteger = integer(flag, min, max)
  return (text) => text.split(',').map((part) => parseInteger(part))
}

export function duration(flag: string): (text: string) => number {
  return (text) => {
    const ms = parseDuration(text)
    if (ms !== undefined && ms > 0 && ms <= maxInt32) return ms
    throw usageError(`${flag} must be a duration such as 500ms, 10s or 1m30s, got "${text}"`)
  }
}

/** Accumulating parser for a repeatable `key=value` option. */
export function keyValue(flag: string) {
  return (
    text: string,
    previous: Readonly<Record<string, string>> = {},
  ): Record<string, string> => {
    const separator = text.indexOf('=')
    if (separator < 1) throw usageError(`${flag} must be key=value, got "${text}"`)
    const key = text.slice(0, separator)
    if (Object.hasOwn(previous, key)) throw usageError(`${flag} has duplicate key ${key}`)
    return { ...previous, [key]: text.slice(separator + 1) }
  }
}

/** Accumulating parser for a repeatable option. */
export function collect(value: string, previous: string[]): string[] {
  return [...previous, value]
}
