/** Gives equal values the same text, whichever database or record they come from. */
import { type DataSchema, stringifyJson, type Value } from '@naru/data'
import { parseFloat32, shortestFloat32 } from '@naru/data/internal'
import {
  parseInterval,
  type SqlType,
  type SqlValue,
  sqlType,
  sqlValue,
} from '../sink/sql-values.ts'

/** How a column stores and prints its values. `char` ignores trailing spaces. */
export type Storage =
  | 'number'
  | 'float32'
  | 'float64'
  | 'boolean'
  | 'text'
  | 'char'
  | 'bytes'
  | 'date'
  | 'timestamp'
  | 'time'
  | 'interval'
  | 'uuid'
  | 'json'

/** Takes the value of a field, or what a driver has read. Malformed text remains as it is. */
export type Canonicalizer = (value: SqlValue) => string | null

const storages: Partial<Record<SqlType['kind'], Storage>> = {
  int8: 'number',
  int16: 'number',
  int32: 'number',
  int64: 'number',
  decimal: 'number',
  string: 'text',
  xml: 'text',
  timestamptz: 'timestamp',
  timetz: 'time',
  array: 'json',
}

/** The storage of a column that has the field's own type. */
export function storageOf({ kind }: SqlType): Storage {
  return storages[kind] ?? (kind as Storage)
}

/** For a field in a column that is not an array. */
export function canonicalizer(field: SqlType, storage: Storage): Canonicalizer {
  const format = formatOf(field, storage)
  return (value) => {
    if (value === null) return null
    if (Buffer.isBuffer(value)) return value.toString(storage === 'bytes' ? 'hex' : 'utf8')
    if (Array.isArray(value)) return format(stringifyJson(value))
    return format(Object.is(value, -0) ? '-0' : String(value))
  }
}

/** The text of a value in a `RowKey`. */
export function keyTextOf(schema: DataSchema, value: Value): string | null {
  const type = sqlType(schema)
  return canonicalizer(type, storageOf(type))(sqlValue(schema, value))
}

function formatOf(field: SqlType, storage: Storage): (text: string) => string {
  const { kind } = field
  switch (storage) {
    case 'text':
    case 'char': {
      // Drivers print these in their own ways. Any other text is written as it is.
      const isPrinted = ['boolean', 'float32', 'decimal', 'array'].includes(kind)
      if (kind === 'float64') return (text) => numberText(text, '-0')
      if (isPrinted) return formatOf(field, kind === 'float32' ? 'float64' : storageOf(field))
      return storage === 'char' ? withoutPadding : (text) => text
    }
    case 'number':
      return kind === 'boolean' ? booleanText : (text) => numberText(text)
    case 'float32':
      return (text) => floatText(kind === 'float32' ? parseFloat32(text) : Number(text))
    case 'float64':
      if (kind === 'float64') return doubleText
      return (text) => (kind === 'float32' ? floatText(Number(text)) : numberText(text, '-0'))
    case 'boolean':
      return booleanText
    case 'bytes':
      return (text) => Buffer.from(text).toString('hex')
    case 'date':
    case 'timestamp':
      return (text) => timestampText(text, kind === 'date')
    case 'time':
      return (text) => timeText(text)
    case 'interval':
      return intervalText
    case 'uuid':
      return (text) => text.toLowerCase()
    case 'json':
      return jsonText
  }
}

function withoutPadding(text: string): string {
  return text.slice(0, endBefore(text, ' '))
}

/** A regular expression would take quadratic time. */
function endBefore(text: string, filler: string): number {
  let end = text.length
  while (end > 0 && text[end - 1] === filler) end--
  return end
}

function booleanText(text: string): string {
  return text === 't' || text === 'true' ? '1' : text === 'f' || text === 'false' ? '0' : text
}

/** A single-precision value stands for its shortest decimal, also in a wider column. */
function floatText(value: number): string {
  if (Object.is(value, -0)) return '-0'
  return String(Math.fround(value) === value ? shortestFloat32(value) : value)
}

/** One double can have several texts: PostgreSQL prints 1e23 as 9.999999999999999e+22. */
function doubleText(text: string): string {
  const value = Number(text)
  return numberText(value ? String(value) : text, '-0')
}

/** Beyond this, a number keeps its exponent. */
const maxPadding = 1000

function numberText(text: string, negativeZero = '0'): string {
  if (/^-?[1-9]\d*$/.test(text) && text.length < maxPadding) return text
  const match = /^([+-]?)(\d+)(?:\.(\d*))?(?:e([+-]?\d{1,9}))?$/i.exec(text)
  if (match === null) return text
  const [, given, whole = '', fraction = '', exponent = 0] = match
  const all = whole + fraction
  const start = all.search(/[1-9]/)
  const sign = given === '-' ? '-' : ''
  if (start < 0) return sign === '' ? '0' : negativeZero
  const digits = all.slice(start, endBefore(all, '0'))
  const point = whole.length - start + Number(exponent)
  if (Math.abs(point) >= maxPadding + 1) return `${sign}0.${digits}e${point}`
  if (point <= 0) return `${sign}0.${'0'.repeat(-point)}${digits}`
  if (point >= digits.length) return sign + digits.padEnd(point, '0')
  return `${sign}${digits.slice(0, point)}.${digits.slice(point)}`
}

/** PostgreSQL prints an offset of whole hours without minutes. */
function timeText(text: string): string {
  const short = text.replace(/(?<=\d)(?:Z|\+00(?::00)?|([+-]\d\d):00)$/, '$1')
  return short.replace(/(?:(\.\d*[1-9])0*|\.0+)(?=[+-]|$)/, '$1')
}

const timestampPattern =
  /^(\d{4,}-\d\d-\d\d)(?:[ T](\d\d:\d\d:\d\d)(?:(\.\d*[1-9])0*|\.0+)?)?(?:Z|\+00)?( BC)?$/

function timestampText(text: string, isDate: boolean): string {
  const match = timestampPattern.exec(text)
  if (match === null) return text
  const [, date, time = '00:00:00', fraction = '', era = ''] = match
  const isMidnight = time === '00:00:00' && fraction === ''
  return isDate && isMidnight ? `${date}${era}` : `${date} ${time}${fraction}${era}`
}

function intervalText(text: string): string {
  const parts = parseInterval(text)
  return parts === undefined ? text : `${parts.months} ${parts.days} ${parts.nanos}`
}

const jsonToken = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi

/** Sorts keys, and keeps all digits of numbers. */
function jsonText(text: string): string {
  const tagged = text.replace(jsonToken, (token) =>
    token[0] === '"' ? `"s${token.slice(1)}` : `"n${numberText(token)}"`,
  )
  try {
    return sortedJson(JSON.parse(tagged))
  } catch {
    return text
  }
}

function sortedJson(value: unknown): string {
  if (typeof value === 'string') {
    return value[0] === 'n' ? value.slice(1) : JSON.stringify(value.slice(1))
  }
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) return `[${value.map(sortedJson)}]`
  const members = Object.entries(value).map(([key, it]) => `${sortedJson(key)}:${sortedJson(it)}`)
  return `{${members.sort()}}`
}
