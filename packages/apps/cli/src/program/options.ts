/** Option value parsers. */

import { type Format, usageError } from '@naru/cli-kit'
import type { ConsumedRecord, Endpoint, Position } from '@naru/client'
import { parseDuration } from '@naru/model'
import type { SchemaReference } from '@naru/serdes'
import {
  type OffsetRange,
  offsetGrammar,
  parseOffsetRange,
  parsePosition,
} from '../records/offset-range.ts'
import { parseTemplate, templateGrammar } from '../records/record-template.ts'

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

/** Parses a comma-separated list of distinct broker ids. */
export function brokerIds(flag: string): (text: string) => number[] {
  return (text) => {
    const ids = integerList(flag, 0)(text)
    if (new Set(ids).size === ids.length) return ids
    throw usageError(`${flag} has a duplicate broker id: "${text}"`)
  }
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

/** Accumulating parser for `--feature name=level`. */
export function featureLevel(
  text: string,
  previous: Readonly<Record<string, number>> = {},
): Record<string, number> {
  const [, name, level] = /^([^=]+)=(.+)$/.exec(text) ?? []
  if (name && level) return { ...previous, [name]: integer(name, 1, 32_767)(level) }
  throw usageError(`--feature must be name=level, got "${text}"`)
}

/** Accumulating parser for a repeatable `NAME://host:port` option. */
export function endpoint(flag: string) {
  return (text: string, previous: readonly Endpoint[] = []): Endpoint[] => {
    const match = /^(\w+):\/\/(?:\[([^\]]+)\]|([^:/\s]+)):(\d{1,5})$/.exec(text)
    const port = Number(match?.[4])
    if (match !== null && port > 0 && port < 65_536) {
      const host = (match[2] ?? match[3]) as string
      return [...previous, { listener: match[1] as string, host, port }]
    }
    throw usageError(`${flag} must be NAME://host:port, got "${text}"`)
  }
}

export function outputFormat(allowed: readonly Format[]): (text: string) => Format {
  return (text) => {
    const parsed = allowed.find((format) => format === text)
    if (parsed !== undefined) return parsed
    const hint = `Valid formats: ${allowed.join(', ')}; --format help describes them`
    throw usageError(`Unsupported format "${text}"`, hint)
  }
}

export function offsetRange(text: string): OffsetRange {
  const range = parseOffsetRange(text, Date.now())
  if (range !== undefined) return range
  throw usageError(`Invalid offset "${text}"`, `Expected one of\n${offsetGrammar}`)
}

export function position(flag: string): (text: string) => Position {
  return (text) => {
    const parsed = parsePosition(text, Date.now())
    if (parsed !== undefined) return parsed
    throw usageError(
      `${flag} must be a position such as earliest, latest, 100, -1h or 2026-01-31, got "${text}"`,
    )
  }
}

export function template(text: string): (record: ConsumedRecord) => Buffer {
  const printer = parseTemplate(text)
  if (typeof printer !== 'string') return printer
  throw usageError(
    `Invalid sequence "${printer}" in the template "${text}"`,
    `Valid sequences:\n${templateGrammar}`,
  )
}

/** Accumulating parser for a repeatable option. */
export function collect(value: string, previous: string[]): string[] {
  return [...previous, value]
}

/** Accumulating parser for `--reference name=subject:version`. */
export function reference(
  text: string,
  previous: readonly SchemaReference[] = [],
): SchemaReference[] {
  const [, name, subject, version] = /^([^=]+)=(.+):(\d+)$/.exec(text) ?? []
  if (name && subject) return [...previous, { name, subject, version: Number(version) }]
  throw usageError(`--reference must be name=subject:version, got "${text}"`)
}
