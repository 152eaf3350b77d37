/** Formats and parses with the patterns of java.time, such as `yyyy-MM-dd'T'HH:mm:ss[.SSS]X`. */
import { millisPerDay, toEpochDays } from '../values/time.ts'
import { floorDivide, nanosPerUnit } from '../values/time-units.ts'
import {
  fieldOf,
  literalField,
  localTimeOf,
  type Moment,
  type ParsedFields,
  type PatternField,
} from './fields.ts'
import { type TimeZone, utc } from './zones.ts'

export interface TimePattern {
  /**
   * Formats an instant in `zone`, by default UTC. Throws a `RangeError` beyond a `Date`'s range.
   */
  format(epochMs: number, zone?: TimeZone): string
  /**
   * Returns epoch milliseconds. Absent fields are those of the epoch. A zone in the text overrides
   * `zone`, which defaults to UTC. Throws a `RangeError` unless the whole text matches.
   */
  parse(text: string, zone?: TimeZone): number
  /** Like `format` in UTC, for epoch nanoseconds. */
  formatNanos(epochNanos: bigint): string
  /** Like `parse` in UTC, for epoch nanoseconds. */
  parseNanos(text: string): bigint
}

/** A nested list is an optional section. */
type Section = readonly (PatternField | Section)[]

const maxPatternLength = 256
const maxEpochMs = 100_000_000 * millisPerDay

/**
 * Compiles a pattern of java.time, such as `yyyy-MM-dd'T'HH:mm:ss[.SSS]X`.
 *
 * @throws RangeError if the pattern is invalid, longer than 256 characters, or has a field that is
 *   not part of `only`.
 */
export function compileTimePattern(pattern: string, only?: 'date' | 'time'): TimePattern {
  const section = parsePattern(pattern, only)
  const formatAt = (epochMs: number, zone: TimeZone, nanoOfMs: number) => {
    if (!(Math.abs(epochMs) <= maxEpochMs)) throw new RangeError(`Time ${epochMs} is out of range`)
    const local = localTimeOf(epochMs + zone.offsetAt(epochMs), nanoOfMs)
    return format(section, { epochMs, zone, local })
  }
  const parseAt = (text: string, zone: TimeZone) => {
    const fields: ParsedFields = { numbers: {} }
    if (read(section, text, 0, fields) !== text.length)
      throw new RangeError(`'${text.slice(0, 100)}' does not match the pattern ${pattern}`)
    const epochMs = (fields.zone ?? zone).instantOf(resolve(fields))
    return { epochMs, nanoOfMs: (fields.numbers['n'] ?? 0) % 1e6 }
  }
  return {
    format: (epochMs, zone = utc) => formatAt(epochMs, zone, 0),
    parse: (text, zone = utc) => parseAt(text, zone).epochMs,
    formatNanos(nanos) {
      const ms = floorDivide(nanos, nanosPerUnit.millis)
      return formatAt(Number(ms), utc, Number(nanos - ms * nanosPerUnit.millis))
    },
    parseNanos(text) {
      const { epochMs, nanoOfMs } = parseAt(text, utc)
      return BigInt(epochMs) * nanosPerUnit.millis + BigInt(nanoOfMs)
    },
  }
}

function parsePattern(pattern: string, only: string | undefined): Section {
  const invalid = (reason: string) =>
    new RangeError(`Invalid time pattern ${pattern.slice(0, 100)}: ${reason}`)
  if (pattern.length > maxPatternLength) throw invalid(`it is longer than ${maxPatternLength}`)
  const open: (PatternField | Section)[][] = [[]]
  for (const [token, letter, quoted] of pattern.matchAll(/([a-zA-Z])\1*|'((?:[^']|'')*)'|./gs)) {
    const section = open.at(-1) as (PatternField | Section)[]
    if (token === "'") throw invalid('a quote is not closed')
    if (token === '[') {
      open.push([])
      section.push(open.at(-1) as Section)
    } else if (token === ']') {
      if (open.length === 1) throw invalid('] has no matching [')
      open.pop()
    } else if (letter === undefined) {
      section.push(literalField(quoted === undefined ? token : quoted.replaceAll("''", "'") || "'"))
    } else {
      const field = fieldOf(letter, token.length)
      if (field === undefined) throw invalid(`${token} is not a field; put literal text in quotes`)
      if (field.part !== (only ?? field.part)) throw invalid(`${token} is not a field of a ${only}`)
      section.push(field)
    }
  }
  return open[0] as Section
}

function format(section: Section, moment: Moment): string {
  let text = ''
  for (const item of section) text += 'syntax' in item ? item.format(moment) : format(item, moment)
  return text
}

/** Returns the index after the section, or undefined if it does not match. */
function read(
  section: Section,
  text: string,
  start: number,
  fields: ParsedFields,
): number | undefined {
  let index = start
  for (const item of section) {
    if ('syntax' in item) {
      item.syntax.lastIndex = index
      const [match] = item.syntax.exec(text) ?? []
      if (match === undefined || !item.read(match, fields)) return undefined
      index += match.length
    } else {
      const attempt = { ...fields, numbers: { ...fields.numbers } }
      const end = read(item, text, index, attempt)
      if (end !== undefined) Object.assign(fields, attempt)
      index = end ?? index
    }
  }
  return index
}

/** The local time as if it were UTC. As in java.time, April 31 is April 30. */
function resolve({ numbers }: ParsedFields): number {
  const {
    Y = 1970,
    y = Y,
    M = 1,
    d = 1,
    D,
    a = 0,
    K = 0,
    h = K,
    k,
    H = k,
    m = 0,
    s = 0,
    n = 0,
    A,
  } = numbers
  const startOf = (month: number) =>
    toEpochDays({ year: month > 12 ? y + 1 : y, month: month > 12 ? 1 : month, day: 1 })
  const days = (D === undefined ? Math.min(startOf(M) + d, startOf(M + 1)) : startOf(1) + D) - 1
  const hour = H === undefined ? (h % 12) + 12 * a : H % 24
  return days * millisPerDay + (A ?? ((hour * 60 + m) * 60 + s) * 1000 + Math.floor(n / 1e6))
}
