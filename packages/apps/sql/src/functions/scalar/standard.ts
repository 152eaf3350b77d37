/** The functions that users of PostgreSQL and Flink expect, and ksqlDB lacks or names otherwise. */

import { EvaluationError } from '../../errors.ts'
import { commonType } from '../../types/coercion.ts'
import * as types from '../../types/sql-type.ts'
import type { Decimal } from '../../types/value.ts'
import { choosing, fixed, optional, scalar, T } from '../builders.ts'
import { ANY_DECIMAL, type Call, type ScalarFunction } from '../definition.ts'
import { checkSearch, checkStringLength } from '../limits.ts'
import { calendarFunctions } from './calendar.ts'
import { timeConversions } from './time-conversions.ts'

const { BIGINT, BOOLEAN, BYTES, DOUBLE, INTEGER, STRING } = types

const aliases: Readonly<Record<string, string>> = {
  UPPER: 'UCASE',
  LOWER: 'LCASE',
  CEILING: 'CEIL',
  POW: 'POWER',
  NVL: 'IFNULL',
  CARDINALITY: 'ARRAY_LENGTH',
  DATE_FORMAT: 'FORMAT_TIMESTAMP',
}

/** Slices by code point. */
export function slice(text: string, start: number, end?: number): string {
  if (!/[\ud800-\udfff]/.test(text)) return text.slice(start, end)
  checkStringLength(text.length)
  return [...text].slice(start, end).join('')
}

export function lengthOf(text: string): number {
  let length = 0
  for (const _ of text) length++
  return length
}

export function substr(text: string, position: number, length = Infinity): string {
  if (length < 0) throw new EvaluationError(`The length must be >= 0, got ${length}`)
  const start = position < 0 ? lengthOf(text) + position : position - 1
  return slice(text, Math.max(0, start), Math.max(0, start + length))
}

function trimmer(name: string, ends: string, trimsStart: boolean, trimsEnd: boolean) {
  const trim = (text: string, characters = ' ') => {
    checkStringLength(text.length + characters.length)
    const removed = new Set(characters)
    const isKept = (character: string) => !removed.has(character)
    const all = [...text]
    if (!all.some(isKept)) return ''
    const end = trimsEnd ? all.findLastIndex(isKept) + 1 : undefined
    return all.slice(trimsStart ? all.findIndex(isKept) : 0, end).join('')
  }
  return scalar(
    name,
    `Removes spaces, or the given characters, from ${ends}.`,
    optional(1, fixed([STRING, STRING], STRING, trim)),
  )
}

function strpos(text: string, search: string): number {
  checkSearch(text, search)
  const index = text.indexOf(search)
  return index < 0 ? 0 : lengthOf(text.slice(0, index)) + 1
}

function splitPart(text: string, separator: string, position: number): string {
  checkStringLength(text.length)
  const parts = separator === '' ? [...text] : text.split(separator)
  return position === 0 ? '' : (parts.at(position > 0 ? position - 1 : position) ?? '')
}

function splitIndex(text: string, separator: string, index: number): string | null {
  checkSearch(text, separator)
  if (separator === '') throw new EvaluationError('The separator must not be empty')
  return text === '' || index < 0 ? null : (text.split(separator, index + 1)[index] ?? null)
}

function repeat(text: string, count: number): string {
  checkStringLength(text.length * Math.max(0, count))
  return text.repeat(Math.max(0, count))
}

function nonZero<N>(divisor: N): N {
  if (Number(divisor) === 0) throw new EvaluationError('Division by zero')
  return divisor
}

const widest = (call: Call) => call.types.reduce((a, b) => commonType(a, b) ?? a)

const functions = [
  ...['LENGTH', 'CHAR_LENGTH', 'CHARACTER_LENGTH'].map((name) =>
    scalar(
      name,
      'The number of characters (code points), or of bytes.',
      fixed([STRING], INTEGER, lengthOf),
      fixed([BYTES], INTEGER, (bytes: Buffer) => bytes.length),
    ),
  ),
  scalar(
    'SUBSTR',
    'The characters from a position, optionally of a length. The first position is 1, and the last -1.',
    optional(1, fixed([STRING, INTEGER, INTEGER], STRING, substr)),
  ),
  scalar(
    'LEFT',
    'The first n characters, or all but the last -n.',
    fixed([STRING, INTEGER], STRING, (text: string, count: number) => slice(text, 0, count)),
  ),
  scalar(
    'RIGHT',
    'The last n characters, or all but the first -n.',
    fixed([STRING, INTEGER], STRING, (text: string, count: number) =>
      count === 0 ? '' : slice(text, -count),
    ),
  ),
  trimmer('LTRIM', 'the start', true, false),
  trimmer('RTRIM', 'the end', false, true),
  trimmer('BTRIM', 'both ends', true, true),
  scalar('STRPOS', 'The position of a substring, or 0.', fixed([STRING, STRING], INTEGER, strpos)),
  scalar(
    'STARTS_WITH',
    'Whether the first argument starts with the second.',
    fixed([STRING, STRING], BOOLEAN, (text: string, prefix: string) => text.startsWith(prefix)),
  ),
  scalar(
    'ENDS_WITH',
    'Whether the first argument ends with the second.',
    fixed([STRING, STRING], BOOLEAN, (text: string, suffix: string) => text.endsWith(suffix)),
  ),
  scalar(
    'SPLIT_PART',
    'Splits at a separator, and returns the part at a position, or the empty string. The first position is 1, and the last -1.',
    fixed([STRING, STRING, INTEGER], STRING, splitPart),
  ),
  scalar(
    'SPLIT_INDEX',
    'Splits at a separator, and returns the part at an index, or NULL. The first index is 0.',
    fixed([STRING, STRING, INTEGER], STRING, splitIndex),
  ),
  scalar('REPEAT', 'A string repeated n times.', fixed([STRING, INTEGER], STRING, repeat)),
  scalar(
    'MOD',
    'The remainder of a division, with the sign of the dividend.',
    fixed([INTEGER, INTEGER], INTEGER, (a: number, b: number) => (a % nonZero(b)) | 0),
    fixed([BIGINT, BIGINT], BIGINT, (a: bigint, b: bigint) => a % nonZero(b)),
    fixed([ANY_DECIMAL, ANY_DECIMAL], widest, (a: Decimal, b: Decimal) => {
      const remainder = a.mod(b.isZero() ? nonZero(b) : b)
      return remainder.isZero() ? remainder.abs() : remainder
    }),
    fixed([DOUBLE, DOUBLE], DOUBLE, (a: number, b: number) => a % b),
  ),
  scalar('LOG10', 'The logarithm to base 10.', fixed([DOUBLE], DOUBLE, Math.log10)),
  scalar('LOG2', 'The logarithm to base 2.', fixed([DOUBLE], DOUBLE, Math.log2)),
  scalar(
    'IF',
    'The second argument if the first is true, otherwise the third.',
    choosing([BOOLEAN, T, T], ([test, a, b], row) => (test?.(row) ? a : b)?.(row) ?? null),
  ),
]

/** @param originals The functions that the aliases stand for. */
export function standardFunctions(originals: readonly ScalarFunction[]): ScalarFunction[] {
  const renamed = Object.entries(aliases).map(([name, original]) => ({
    ...(originals.find((each) => each.name === original) as ScalarFunction),
    name,
    description: `Another name for ${original}.`,
  }))
  return [...renamed, ...functions, ...calendarFunctions, ...timeConversions].map((definition) => ({
    ...definition,
    isReplaceable: true,
  }))
}
