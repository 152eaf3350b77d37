/** Conversions between values and their text, as in `CAST`. */
import { EvaluationError } from '../errors.ts'
import type { Semantics } from '../semantics.ts'
import type { SqlType } from './sql-type.ts'
import { Decimal, millisPerDay, type Row, type SqlMap, type SqlValue } from './value.ts'

/** The text of `CAST(value AS STRING)`, by default with standard semantics. */
export function formatValue(value: SqlValue, type: SqlType, semantics?: Semantics): string {
  if (value === null) return 'null'
  switch (type.kind) {
    case 'DOUBLE':
      return formatDouble(value as number)
    case 'DECIMAL':
      return formatDecimal(value as Decimal, type.scale)
    case 'BYTES':
      return (value as Buffer).toString('base64')
    case 'DATE':
      return formatDate(value as number)
    case 'TIME':
      return formatTime(value as number, semantics)
    case 'TIMESTAMP':
      return formatTimestamp(value as number)
    case 'ARRAY':
      return `[${(value as Row).map((item) => formatValue(item, type.item, semantics)).join(', ')}]`
    case 'MAP': {
      const entries = [...(value as SqlMap)].map(
        ([key, item]) =>
          `${formatValue(key, type.key, semantics)}=${formatValue(item, type.value, semantics)}`,
      )
      return `{${entries.join(', ')}}`
    }
    case 'STRUCT': {
      const fields = type.fields.flatMap((field, index) => {
        const item = (value as Row)[index] ?? null
        return item === null ? [] : `${field.name}=${formatValue(item, field.type, semantics)}`
      })
      return `Struct{${fields.join(',')}}`
    }
    default:
      return String(value)
  }
}

export function formatDecimal(value: Decimal, scale: number): string {
  const places = value.decimalPlaces()
  if (places > scale) return value.toFixed(scale)
  // Without an argument, `toFixed` skips the rounding, which takes most of its time.
  return value.toFixed() + (places === 0 && scale > 0 ? '.' : '') + '0'.repeat(scale - places)
}

/** Java's `Double.toString`: `1.0`, `1.0E7`. */
export function formatDouble(value: number): string {
  if (!Number.isFinite(value)) return String(value)
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0'
  const withPoint = (digits: string) => (digits.includes('.') ? digits : `${digits}.0`)
  if (Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7) return withPoint(String(value))
  const [mantissa, exponent] = value.toExponential().split('e')
  return `${withPoint(mantissa as string)}E${Number(exponent)}`
}

/** `2024-01-31T12:00:00.000`, in UTC. */
export function formatTimestamp(millis: number): string {
  const date = new Date(millis)
  if (Number.isNaN(date.getTime())) throw new EvaluationError(`Timestamp ${millis} is out of range`)
  return date.toISOString().slice(0, -1)
}

export const formatDate = (days: number) => formatTimestamp(days * millisPerDay).slice(0, -13)

/** `12:30:15.250` or `12:30:00`. ksqlDB omits any fraction, and the seconds of a full minute. */
function formatTime(millis: number, semantics: Semantics | undefined): string {
  const omitted = semantics === 'ksqldb' ? /(:00)?\.\d+$/ : /\.000$/
  return formatTimestamp(millis).slice(-12).replace(omitted, '')
}

export function invalid(text: string, expected: string): EvaluationError {
  return new EvaluationError(`'${text.slice(0, 100)}' is not ${expected}`)
}

/** Accepts any prefix of `true`, `yes`, `false` and `no`. */
export function parseBoolean(text: string): boolean | undefined {
  const word = text.trim().toLowerCase()
  if (word === '') return undefined
  if ('true'.startsWith(word) || 'yes'.startsWith(word)) return true
  return 'false'.startsWith(word) || 'no'.startsWith(word) ? false : undefined
}

export function parseInteger(text: string): number {
  const value = Number(text)
  if (/^[+-]?\d+$/.test(text.trim()) && (value | 0) === value) return value | 0
  throw invalid(text, 'an INTEGER')
}

export function parseBigint(text: string): bigint {
  const value = /^[+-]?\d{1,40}$/.test(text.trim()) ? BigInt(text) : undefined
  if (value !== undefined && BigInt.asIntN(64, value) === value) return value
  throw invalid(text, 'a BIGINT')
}

const numberPattern = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d{1,4})?$/i

export function parseDouble(text: string): number {
  if (numberPattern.test(text.trim()) && Number.isFinite(Number(text))) return Number(text)
  throw invalid(text, 'a DOUBLE')
}

/** Undefined for text of which `Buffer.from` would skip a part. Line breaks are allowed. */
export function parseBase64(text: string): Buffer | undefined {
  if (!/^[\w+/\r\n-]*={0,2}$/.test(text)) return undefined
  return text.replace(/[\r\n=]/g, '').length % 4 === 1 ? undefined : Buffer.from(text, 'base64')
}

export function parseDecimal(text: string): Decimal {
  if (numberPattern.test(text.trim())) return new Decimal(text.trim())
  throw invalid(text, 'a DECIMAL')
}

/** Consecutive rows mostly share their date, and validating one costs as much as parsing a row. */
let lastDate = { text: '1970-01-01', days: 0 }

/** Parses `yyyy[-MM[-dd]]` to days since the epoch. */
export function parseDate(text: string): number {
  if (text === lastDate.text) return lastDate.days
  const [, year, month = '01', day = '01'] = /^(\d{4})(?:-(\d\d)(?:-(\d\d))?)?$/.exec(text) ?? []
  const date = `${year}-${month}-${day}`
  const days = Date.parse(date) / millisPerDay
  if (Number.isNaN(days) || formatDate(days) !== date)
    throw invalid(text, 'a DATE of the form yyyy-MM-dd')
  lastDate = { text: date, days }
  return days
}

/** Parses `HH[:mm[:ss[.SSS]]]` to milliseconds since midnight. */
export function parseTime(text: string): number {
  const match = /^([01]\d|2[0-3])(?::([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,9}))?)?)?$/.exec(text)
  if (match === null) throw invalid(text, 'a TIME of the form HH:mm:ss.SSS')
  const [, hours, minutes = 0, seconds = 0, fraction = ''] = match
  const millis = Number(fraction.padEnd(3, '0').slice(0, 3))
  return ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000 + millis
}

/**
 * Parses a date, then optionally `T` or a space, a time and a UTC offset, to epoch milliseconds.
 */
export function parseTimestamp(text: string): number {
  const match = /^([\d-]+)(?:(?:T| (?=\d))([\d:.]*)(?:Z|([+-])(\d\d):?(\d\d)?)?)?$/.exec(text)
  const [, date = '', time, sign, hours = 0, minutes = 0] = match ?? []
  try {
    const offset = (Number(hours) * 60 + Number(minutes)) * (sign === '-' ? -60_000 : 60_000)
    return parseDate(date) * millisPerDay + parseTime(time || '00') - offset
  } catch {
    throw invalid(text, "a TIMESTAMP of the form yyyy-MM-dd'T'HH:mm:ss.SSS")
  }
}
