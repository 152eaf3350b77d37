/** JSON without loss of numeric precision. */
import { mismatch } from '../errors.ts'
import { Decimal, toDecimal } from './decimal.ts'
import { type Struct, toBytes } from './primitives.ts'
import type { Value } from './value.ts'

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

/**
 * A double preserves any number of at most 15 digits with a small exponent. The repetition is
 * unrolled because V8 then skips ahead, and scans several times faster than with `{16}`.
 */
const mayLosePrecision = new RegExp(String.raw`${'[0-9.]'.repeat(16)}|\d[eE][+-]?\d\d\d`)
const longNumbers = new RegExp(mayLosePrecision, 'g')
const numberCodes = new Set(Buffer.from('0123456789.eE+-'))
const isInNumber = (code: number) => numberCodes.has(code)

/**
 * Parses JSON without rounding: an unsafe integer becomes a bigint, and any other number that a
 * double would round becomes a `Decimal`.
 *
 * @throws SyntaxError for malformed JSON, or TypeError for a number of more than 1,000 digits.
 */
export function parseJson(text: string): Value {
  if (!needsSource(text)) return JSON.parse(text)
  return JSON.parse(text, (_, value, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' && mayLosePrecision.test(source) ? exactNumber(value, source) : value,
  )
}

/**
 * Whether `JSON.parse` could round a number of `text`. Most long numbers are doubles in their
 * shortest form, such as 0.30000000000000004, and a reviver makes parsing seven times as slow.
 * Digits within a string can only cause a needless `true`.
 */
function needsSource(text: string): boolean {
  longNumbers.lastIndex = 0
  while (longNumbers.test(text)) {
    let [start, end] = [longNumbers.lastIndex, longNumbers.lastIndex]
    while (isInNumber(text.charCodeAt(start - 1))) start--
    while (isInNumber(text.charCodeAt(end))) end++
    const source = text.slice(start, end)
    const number = Number(source)
    if (Math.abs(number) > Number.MAX_SAFE_INTEGER || String(number) !== source) return true
    longNumbers.lastIndex = end
  }
  return false
}

function exactNumber(number: number, source: string): Value {
  if (Number.isSafeInteger(number) && !/[.e]/i.test(source)) return number
  const decimal = toDecimal(source)
  if (/^-?\d+$/.test(source)) return BigInt(source)
  return decimal.equals(number) ? number : decimal
}

/**
 * Writes bigints and decimals as exact numbers, bytes as base64, and times as ISO 8601.
 *
 * @param replace Returns what to write for each `number` and `Decimal`, or throws to reject it.
 *   By default, as in `JSON.stringify`, NaN and infinite numbers become null.
 * @throws TypeError if `value` is undefined.
 */
export function stringifyJson(
  value: unknown,
  replace?: (number: number | Decimal) => number | Decimal | string,
): string {
  if (value === undefined) throw mismatch('a JSON value', value)
  return JSON.stringify(value, function (this: Struct, key, converted) {
    const original = this[key]
    if (typeof original === 'bigint') return rawJSON(`${original}`)
    if (original instanceof Uint8Array) return toBytes(original).toString('base64')
    if (typeof original !== 'number' && !(original instanceof Decimal)) return converted
    const number = replace === undefined ? original : replace(original)
    if (number instanceof Decimal) return rawJSON(`${number}`)
    return Object.is(number, -0) ? rawJSON('-0.0') : number
  })
}
