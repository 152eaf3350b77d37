/** Maps Connect's types and Debezium's semantic types to SQL. */
import {
  type DataSchema,
  Decimal,
  type PrimitiveType,
  stringifyJson,
  Temporal,
  toEpochDays,
  type Value,
} from '@naru/data'
import {
  civilDateOf,
  countUnitOf,
  formatVariableDecimal,
  memoize,
  nanosOf,
  nanosPerUnit,
  type TimeUnit,
} from '@naru/data/internal'
import { maxEpochDays } from '../capture/temporal-types.ts'

/** Dates, times and decimals are text. An instant is in UTC and has no zone suffix. */
export type SqlValue = null | boolean | number | bigint | string | Buffer | SqlValue[]

type Kind = PrimitiveType | 'timestamptz' | 'timetz' | 'interval' | 'uuid' | 'json' | 'xml'

export type SqlType =
  | { readonly kind: Kind }
  | { readonly kind: 'decimal'; readonly scale?: number; readonly precision?: number | undefined }
  | { readonly kind: 'array'; readonly items: SqlType }

interface SemanticType {
  readonly type: SqlType
  format(value: Value): SqlValue
}

/** Converts ISO 8601's years, in which 0 is 1 BC. */
function formatYear(text: string): string {
  const [, year, rest] = /^([+-]\d+|0000)(.*)$/.exec(text) ?? []
  if (year === undefined) return text
  const number = Number(year)
  return number > 0 ? `${number}${rest}` : `${String(1 - number).padStart(4, '0')}${rest} BC`
}

function formatInstant(instant: Temporal.Instant): string {
  return formatYear(instant.toString().replace('T', ' ').slice(0, -1))
}

/** The start of the year 10000. */
const maxPlainNanos = 253_402_300_800_000_000_000n
/** A time in UTC, on a day that every month has. */
const plainUtcPattern =
  /^([1-9]\d{3}-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8]))T((?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d)(\.\d{1,9})?Z$/

const withoutZeros = (time: string) => time.replace(/\.0+$|(\.\d*[1-9])0+$/, '$1')

/** Like the next function, this avoids `Temporal` for common times, which is many times faster. */
function formatEpochNanos(nanos: bigint): string {
  if (nanos < 0n || nanos >= maxPlainNanos) return formatInstant(new Temporal.Instant(nanos))
  const { year, month, day } = civilDateOf(Number(nanos / nanosPerUnit.days))
  const date = [year, month, day].map((part) => String(part).padStart(2, '0')).join('-')
  return `${date} ${withoutZeros(formatTime(nanos % nanosPerUnit.days))}`
}

function formatZoned(text: string): string {
  const [, date, time, fraction = ''] = plainUtcPattern.exec(text) ?? []
  if (date !== undefined) return `${date} ${withoutZeros(time + fraction)}`
  if (text.endsWith('infinity')) return text
  return formatInstant(Temporal.Instant.from(withSixDigitYear(text)))
}

/** The name of the infinity that a count of days stands for in Connect's own types. */
function infinityAt(days: number): string | undefined {
  return Math.abs(days) < maxEpochDays ? undefined : days > 0 ? 'infinity' : '-infinity'
}

/** Formats a time, which may exceed a day because MySQL's TIME is a duration. */
function formatTime(nanos: bigint): string {
  const magnitude = nanos < 0n ? -nanos : nanos
  const seconds = magnitude / 1_000_000_000n
  const parts = [seconds / 3600n, (seconds / 60n) % 60n, seconds % 60n]
  const time = parts.map((part) => String(part).padStart(2, '0')).join(':')
  const fraction = String(magnitude % 1_000_000_000n)
    .padStart(9, '0')
    .replace(/000$/, '')
  return `${nanos < 0n ? '-' : ''}${time}.${fraction}`
}

function counted(time: TimeUnit): SemanticType {
  const isDate = time.unit === 'days'
  const format = (value: Value) => {
    const infinity = ['infinity', '-infinity'][time.infinities?.indexOf(value) ?? -1]
    if (infinity !== undefined) return infinity
    const nanos = nanosOf(time, value)
    if (time.isTimeOfDay) return formatTime(nanos)
    const text = formatEpochNanos(nanos)
    return isDate ? text.replace(' 00:00:00', '') : text
  }
  const timestamp = time.isInstant ? 'timestamptz' : 'timestamp'
  return { type: { kind: time.isTimeOfDay ? 'time' : isDate ? 'date' : timestamp }, format }
}

const countedType = memoize(counted)

function semanticTypeOf(schema: DataSchema | null): SemanticType | undefined {
  const time = schema && countUnitOf(schema)
  return time ? countedType(time) : semanticTypes.get(schema?.name)
}

/** Java gives a signed year only the digits that it needs. */
const withSixDigitYear = (text: string) =>
  text.replace(/^([+-])(\d+)/, (_, sign, year) => `${sign}${year.padStart(6, '0')}`)

const text = (kind: Kind): SemanticType => ({ type: { kind }, format: String })

const semanticTypes = new Map<string | undefined, SemanticType>(
  Object.entries({
    'io.debezium.time.MicroDuration': {
      type: { kind: 'interval' },
      format: (micros) => formatTime(BigInt(micros as bigint) * nanosPerUnit.micros),
    },
    'io.debezium.time.Interval': text('interval'),
    'io.debezium.time.ZonedTime': text('timetz'),
    'io.debezium.time.ZonedTimestamp': {
      type: { kind: 'timestamptz' },
      format: (value) => formatZoned(String(value)),
    },
    'io.debezium.data.Bits': {
      type: { kind: 'bytes' },
      format: (bits) => Buffer.from(bits as Buffer).reverse(),
    },
    'io.debezium.data.Uuid': text('uuid'),
    'io.debezium.data.Json': text('json'),
    'io.debezium.data.Xml': text('xml'),
    'io.debezium.data.VariableScaleDecimal': {
      type: { kind: 'decimal' },
      format: formatVariableDecimal,
    },
  } satisfies Record<string, SemanticType>),
)

export function sqlType(schema: DataSchema): SqlType {
  const semantic = semanticTypeOf(schema)
  if (semantic !== undefined) return semantic.type
  if (schema.type === 'struct' || schema.type === 'map') return { kind: 'json' }
  if (schema.type === 'array') return { kind: 'array', items: sqlType(schema.items) }
  if (schema.type !== 'decimal') return { kind: schema.type }
  return { kind: 'decimal', scale: schema.scale, precision: schema.precision }
}

/** Structs, maps and schemaless arrays become JSON. */
export function sqlValue(schema: DataSchema | null, value: Value): SqlValue {
  if (value === null) return null
  if (typeof value === 'string' && !value.isWellFormed()) {
    throw new Error('UTF-8 cannot represent an unpaired surrogate')
  }
  // The shortest text of the largest float is above it, which MySQL rejects.
  if (schema?.type === 'float32' && Math.abs(value as number) > 3.4e38) {
    return Math.fround(value as number)
  }
  const semantic = semanticTypeOf(schema)
  if (semantic !== undefined) return semantic.format(value)
  if (typeof value !== 'object' || Buffer.isBuffer(value)) return value
  if (schema?.type === 'array')
    return (value as Value[]).map((item) => sqlValue(schema.items, item))
  if (value instanceof Temporal.Instant) {
    return infinityAt(value.epochMilliseconds / 86_400_000) ?? formatInstant(value)
  }
  if (value instanceof Temporal.PlainDate) {
    return infinityAt(toEpochDays(value)) ?? formatYear(value.toString())
  }
  const isScalar = Decimal.isDecimal(value) || value instanceof Temporal.PlainTime
  return isScalar ? value.toString() : stringifyJson(value)
}

const isoInterval =
  /^P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?)(\d+)(?:\.(\d{1,9}))?S)?)?$/

/** Parses ISO 8601 or `H:MM:SS` to three counts, none of which converts to another. */
export function parseInterval(
  text: string,
): { months: bigint; days: bigint; nanos: bigint } | undefined {
  const iso = text.replace(/^(-?)(\d+):(\d\d):([\d.]+)$/, 'PT$1$2H$1$3M$1$4S')
  const match = isoInterval.exec(iso)
  if (match === null) return undefined
  const part = (index: number) => BigInt(match[index] ?? 0)
  const seconds = BigInt(`${match[6] ?? ''}${match[7] ?? 0}${(match[8] ?? '').padEnd(9, '0')}`)
  const nanos = (part(4) * 60n + part(5)) * 60_000_000_000n + seconds
  return { months: part(1) * 12n + part(2), days: part(3), nanos }
}
