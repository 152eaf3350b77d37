/** Converts SQL's text formats by arithmetic, which is much faster than parsing with `Temporal`. */
import { DataError } from '@naru/connect-api'
import { fromEpochDays, fromMillisOfDay, Temporal, toEpochDays } from '@naru/data'
import { countUnitOf } from '@naru/data/internal'
import type { CaptureConfig } from './capture-config.ts'
import type { ColumnType } from './column-types.ts'

const msPerDay = 86_400_000
const datePattern = /^(\d{4,})-(0[1-9]|1[0-2])-(0[1-9]|[12]\d|3[01])(?: (\S+))??( BC)?$/
const timePattern = /^(-?)(\d+):(\d\d):(\d\d)(?:\.(\d{1,6}))?$/

/** Parses `[-]H:MM:SS[.ffffff]` to microseconds. */
export function parseTime(text: string): number {
  const match = timePattern.exec(text)
  if (match === null) throw new DataError(`${text} is not a time`)
  const seconds = Number(match[2]) * 3600 + Number(match[3]) * 60 + Number(match[4])
  const micros = seconds * 1e6 + Number(match[5]?.padEnd(6, '0') ?? 0)
  return match[1] === '' ? micros : -micros
}

/** Parses `YYYY-MM-DD[ HH:MM:SS[.ffffff]][ BC]` in the proleptic Gregorian calendar. */
function parseDateTime(text: string): { days: number; micros: number } {
  const match = datePattern.exec(text)
  if (match === null) throw new DataError(`${text} is not a date`)
  const year = match[5] ? 1 - Number(match[1]) : Number(match[1])
  const [month, day] = [Number(match[2]), Number(match[3])]
  const days = toEpochDays({ year, month, day })
  // MySQL can store February 30.
  if (day > 28 && month < 12 && days >= toEpochDays({ year, month: month + 1, day: 1 })) {
    throw new DataError(`${text} is not a date`)
  }
  return { days, micros: match[4] === undefined ? 0 : parseTime(match[4]) }
}

function epochMillis(text: string): number {
  const { days, micros } = parseDateTime(text)
  return days * msPerDay + Math.floor(micros / 1000)
}

export function epochMicros(text: string): bigint {
  const { days, micros } = parseDateTime(text)
  return BigInt(days) * 86_400_000_000n + BigInt(micros)
}

/** The ends of the range of Connect's types stand for the infinities in `connect` mode. */
export const maxEpochDays = 100_000_000

/** Returns days or milliseconds since the epoch, which are `limit` only for infinity. */
function countOf(text: string, limit: number, parse: (text: string) => number): number {
  if (text.endsWith('infinity')) return text.startsWith('-') ? -limit : limit
  const count = parse(text)
  if (Math.abs(count) < limit) return count
  throw new DataError(`${text} is out of range`, { hint: 'Remove time.precision.mode=connect.' })
}

function semantic(type: 'int32' | 'int64', name: string, parse: ColumnType['convert']): ColumnType {
  const schema = { type, name: `io.debezium.time.${name}`, version: 1 }
  const [positive = null, negative = null] = countUnitOf(schema)?.infinities ?? []
  return {
    schema,
    convert: (text) =>
      text === 'infinity' ? positive : text === '-infinity' ? negative : parse(text),
  }
}

export function dateType(config: CaptureConfig): ColumnType {
  const days = (text: string) => parseDateTime(text).days
  return config['time.precision.mode'] === 'connect'
    ? {
        schema: { type: 'date' },
        convert: (text) => fromEpochDays(countOf(text, maxEpochDays, days)),
      }
    : semantic('int32', 'Date', days)
}

/** `precision` is the number of fractional digits. */
export function timeType(config: CaptureConfig, precision: number): ColumnType {
  const millis = (text: string) => Math.floor(parseTime(text) / 1000)
  const mode = config['time.precision.mode']
  if (mode === 'adaptive' && precision <= 3) return semantic('int32', 'Time', millis)
  if (mode !== 'connect') return semantic('int64', 'MicroTime', (text) => BigInt(parseTime(text)))
  const convert = (text: string) => {
    const milliseconds = millis(text)
    if (milliseconds >= 0 && milliseconds < msPerDay) return fromMillisOfDay(milliseconds)
    const hint = 'Remove time.precision.mode=connect.'
    throw new DataError(`${text} is not a time of day`, { hint })
  }
  return { schema: { type: 'time' }, convert }
}

/** A timestamp without a time zone, which is interpreted as UTC. */
export function timestampType(config: CaptureConfig, precision: number): ColumnType {
  if (config['time.precision.mode'] === 'connect') {
    const convert = (text: string) =>
      Temporal.Instant.fromEpochMilliseconds(countOf(text, maxEpochDays * msPerDay, epochMillis))
    return { schema: { type: 'timestamp' }, convert }
  }
  return precision <= 3
    ? semantic('int64', 'Timestamp', (text) => BigInt(epochMillis(text)))
    : semantic('int64', 'MicroTimestamp', epochMicros)
}
