import { hash, randomUUID } from 'node:crypto'
import { EvaluationError } from '../../errors.ts'
import { arrayOf, BYTES, INTEGER, mapOf, STRING } from '../../types/sql-type.ts'
import type { SqlValue } from '../../types/value.ts'
import { acceptingNull, fixed, optional, scalar, variadic, withKsqldb } from '../builders.ts'
import type { ScalarOverload } from '../definition.ts'
import { checkArrayLength, checkSearch, checkStringLength, maxArrayLength } from '../limits.ts'
import { lengthOf, slice, substr } from './standard.ts'

/** Adds the overload for BYTES, which runs the implementation on one character per byte. */
function alsoForBytes(overload: ScalarOverload): ScalarOverload[] {
  const toText = (value: SqlValue) => (Buffer.isBuffer(value) ? value.toString('latin1') : value)
  const toBytes = (value: SqlValue): SqlValue => {
    if (Array.isArray(value)) return value.map(toBytes)
    return typeof value === 'string' ? Buffer.from(value, 'latin1') : value
  }
  const { returns } = overload
  const forBytes: ScalarOverload = {
    ...overload,
    parameters: overload.parameters.map((type) => (type === STRING ? BYTES : type)),
    returns: returns === STRING ? BYTES : returns === strings ? arrayOf(BYTES) : returns,
    create(call) {
      const apply = overload.create(call) as (...values: SqlValue[]) => SqlValue
      return (...values: SqlValue[]) => toBytes(apply(...values.map(toText)))
    },
  }
  return [overload, forBytes]
}

const strings = arrayOf(STRING)
const betweenCodePoints = /(?:)/u

const ofString = (name: string, description: string, apply: (text: string) => string) =>
  scalar(name, description, fixed([STRING], STRING, apply))

/** Joins the parts that are not NULL. */
export function join(parts: readonly (string | null)[], separator: string): string {
  const present = parts.filter((part) => part !== null)
  checkStringLength(present.reduce((sum, part) => sum + part.length + separator.length, 0))
  return present.join(separator)
}

function padding(name: string, side: 'left' | 'right') {
  const overloads = (count: typeof lengthOf, cut: typeof slice) =>
    alsoForBytes(
      fixed([STRING, INTEGER, STRING], STRING, (text: string, length: number, fill: string) => {
        if (length < 0 || fill === '') return null
        checkStringLength(length)
        const kept = cut(text, 0, length)
        const [missing, fillLength] = [length - count(kept), count(fill)]
        const pad =
          fill.repeat(Math.floor(missing / fillLength)) + cut(fill, 0, missing % fillLength)
        return join(side === 'left' ? [pad, kept] : [kept, pad], '')
      }),
    )
  return withKsqldb(
    scalar(name, `Pads on the ${side}, or truncates, to a length.`, overloads(lengthOf, slice)),
    'counts UTF-16 code units.',
    overloads(
      (text) => text.length,
      (text, start, end) => text.slice(start, end),
    ),
  )
}

function substring(text: string, position: number, length = text.length): string {
  const start = Math.max(0, position < 0 ? text.length + position : position - 1)
  return text.slice(start, start + Math.max(0, length))
}

function split(text: string, separator: string): string[] {
  checkSearch(text, separator)
  const parts = text === '' ? [''] : text.split(separator || betweenCodePoints, maxArrayLength + 1)
  checkArrayLength(parts.length)
  return parts
}

function splitToMap(text: string, entrySeparator: string, separator: string) {
  if (entrySeparator === '' || separator === '' || entrySeparator === separator) return null
  checkSearch(text, separator)
  const pairs = split(text, entrySeparator).map((entry) => entry.split(separator, 2))
  return new Map(pairs.filter((pair): pair is [string, string] => pair.length === 2))
}

function replace(text: string, search: string, replacement: string): string {
  checkSearch(text, search)
  return join(search === '' ? ['', ...text, ''] : text.split(search), replacement)
}

function instr(text: string | null, search: string | null, position = 1, occurrence = 1): number {
  if (text === null || search === null || !position || occurrence < 1) return 0
  checkSearch(text, search)
  let index = position > 0 ? position - 2 : text.length + position - search.length + 2
  for (let found = 0; found < occurrence; found++) {
    if (position > 0 ? index >= text.length : index <= 0) return 0
    index = position > 0 ? text.indexOf(search, index + 1) : text.lastIndexOf(search, index - 1)
    if (index < 0) return 0
  }
  return index + 1
}

/** Like `instr`, but with the positions that SUBSTRING takes. */
function instrByCodePoint(text: string, search: string, position = 1, occurrence = 1): number {
  const surplusOf = (part: string) => part.length - lengthOf(part)
  let start = position
  if (position > 1) start += surplusOf(slice(text, 0, position - 1))
  if (position < -1) start -= surplusOf(slice(text, position + 1))
  const found = instr(text, search, start, occurrence)
  return found === 0 ? 0 : found - surplusOf(text.slice(0, found - 1))
}

function fromEscapes(text: string): string | null {
  if (!/^(\\u[\da-f]{4})+$/i.test(text)) return null
  return text.replace(/\\u(.{4})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))
}

function uuidOf(bytes: Buffer): string {
  if (bytes.length !== 16) throw new EvaluationError(`A UUID has 16 bytes, got ${bytes.length}`)
  return bytes.toString('hex').replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

/** The replacements for upper-case letters, lower-case letters, digits and other characters. */
type Masks = (string | null)[]

function mask(
  text: string,
  ...[upper = 'X', lower = 'x', digit = 'n', other = '-']: Masks
): string {
  return text.replace(/(\p{Lu})|(\p{Ll})|(\p{Nd})|./gsu, (character, isUpper, isLower, isDigit) => {
    const replacement = isUpper ? upper : isLower ? lower : isDigit ? digit : other
    return replacement ? String.fromCodePoint(replacement.codePointAt(0) as number) : character
  })
}

const maskParameters = [STRING, STRING, STRING, STRING]

const splitsPair = (text: string, index: number) => (text.codePointAt(index - 1) ?? 0) > 0xffff

/** `range` gives the start and end of the masked part, which grows to whole characters. */
function partialMask(
  name: string,
  part: string,
  range: (count: number, length: number) => [number, number],
) {
  const apply = (text: string | null, count: number | null, ...masks: Masks) => {
    if (text === null || count === null) return null
    if (count < 0) throw new EvaluationError(`The number of characters must be >= 0, got ${count}`)
    const [from, to] = range(Math.min(count, text.length), text.length)
    if (from === to) return text
    const [start, end] = [from - Number(splitsPair(text, from)), to + Number(splitsPair(text, to))]
    return text.slice(0, start) + mask(text.slice(start, end), ...masks) + text.slice(end)
  }
  return scalar(
    name,
    `Like MASK, for ${part} n characters.`,
    [[], maskParameters].map((rest) =>
      acceptingNull(fixed([STRING, INTEGER, ...rest], STRING, apply)),
    ),
  )
}

function trimSpaces(text: string): string {
  let [start, end] = [0, text.length]
  while (text[start] === ' ') start++
  while (end > start && text[end - 1] === ' ') end--
  return text.slice(start, end)
}

const concat = (...parts: string[]) => join(parts, '')
const concatPresent = alsoForBytes(variadic(fixed([STRING], STRING, concat)))
const instrParameters = [STRING, STRING, INTEGER, INTEGER]
const slicing = (apply: typeof substring) =>
  optional(1, fixed([STRING, INTEGER, INTEGER], STRING, apply)).flatMap(alsoForBytes)

/** The operator `||`. */
export const concatenation = withKsqldb(
  scalar('||', 'Concatenates two values.', alsoForBytes(fixed([STRING, STRING], STRING, concat))),
  'ignores NULL.',
  concatPresent,
)

export const stringFunctions = [
  scalar(
    'LEN',
    'The number of UTF-16 code units, or of bytes.',
    [STRING, BYTES].map((type) => fixed([type], INTEGER, (text: string) => text.length)),
  ),
  ofString('UCASE', 'Converts to upper case.', (text) => text.toUpperCase()),
  ofString('LCASE', 'Converts to lower case.', (text) => text.toLowerCase()),
  ofString('INITCAP', 'Capitalizes each word, and converts the rest to lower case.', (text) =>
    text.toLowerCase().replace(/(?<!\S)\S/gu, (first) => first.toUpperCase()),
  ),
  withKsqldb(
    ofString('TRIM', 'Removes leading and trailing spaces.', trimSpaces),
    'any whitespace.',
    fixed([STRING], STRING, (text: string) => text.trim()),
  ),
  ofString('MD5', 'The MD5 digest, in hexadecimal.', (text) => hash('md5', text)),
  scalar('CONCAT', 'Concatenates the arguments that are not NULL.', concatPresent),
  scalar(
    'CONCAT_WS',
    'Like CONCAT, with the first argument as a separator.',
    alsoForBytes(
      variadic(
        fixed([STRING, STRING, STRING], STRING, (separator: string | null, ...parts: string[]) =>
          separator === null ? null : join(parts, separator),
        ),
      ),
    ),
  ),
  withKsqldb(
    scalar(
      'SUBSTRING',
      'The part from a position, optionally of a length. The first position is 1, and the last -1.',
      slicing(substr),
    ),
    'counts UTF-16 code units, and a position before the start is 1.',
    slicing(substring),
  ),
  padding('LPAD', 'left'),
  padding('RPAD', 'right'),
  scalar(
    'SPLIT',
    'Splits at each separator.',
    alsoForBytes(fixed([STRING, STRING], strings, split)),
  ),
  scalar(
    'SPLIT_TO_MAP',
    'Splits into entries at one separator, and each entry into a key and a value at another.',
    fixed([STRING, STRING, STRING], mapOf(STRING, STRING), splitToMap),
  ),
  scalar(
    'REPLACE',
    'Replaces each occurrence of the second argument with the third.',
    fixed([STRING, STRING, STRING], STRING, replace),
  ),
  withKsqldb(
    scalar(
      'INSTR',
      'The position of a substring, or 0. Optional: where to start (backward if negative), and which occurrence.',
      optional(2, fixed(instrParameters, INTEGER, instrByCodePoint)),
    ),
    'counts UTF-16 code units, and is 0 for NULL.',
    optional(2, acceptingNull(fixed(instrParameters, INTEGER, instr))),
  ),
  scalar(
    'CHR',
    'The character of a code point, or of escapes such as `\\u004b`.',
    fixed([INTEGER], STRING, (code: number) =>
      code >= 0 && code <= 0x10ffff ? String.fromCodePoint(code) : null,
    ),
    fixed([STRING], STRING, fromEscapes),
  ),
  scalar(
    'UUID',
    'A random UUID, or the text of one given as 16 bytes.',
    fixed([], STRING, () => randomUUID()),
    fixed([BYTES], STRING, uuidOf),
  ),
  scalar(
    'MASK',
    'Replaces upper-case letters, lower-case letters, digits and other characters with `X`, `x`, `n` and `-`, or with the given characters. NULL keeps a class.',
    [[], maskParameters].map((rest) =>
      acceptingNull(
        fixed(
          [STRING, ...rest],
          STRING,
          (text: string | null, ...masks: Masks) => text && mask(text, ...masks),
        ),
      ),
    ),
  ),
  partialMask('MASK_LEFT', 'the first', (count) => [0, count]),
  partialMask('MASK_RIGHT', 'the last', (count, length) => [length - count, length]),
  partialMask('MASK_KEEP_LEFT', 'all but the first', (count, length) => [count, length]),
  partialMask('MASK_KEEP_RIGHT', 'all but the last', (count, length) => [0, length - count]),
]
