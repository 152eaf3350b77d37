/** Maps Connect's types and Debezium's semantic types to SQL. */
import {
  type DataSchema,
  Decimal,
  fromUnscaledBytes,
  type PrimitiveType,
  stringifyJson,
  Temporal,
  type Value,
} from '@naru/data'
import { formatDecimal } from '@naru/data/internal'
import { infinities } from '../capture/temporal-types.ts'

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

/** PostgreSQL's limit, which also bounds the padding. */
const maxScale = 16_383
const nanosPerDay = 86_400_000_000_000n

const infinityNames = new Map(
  Object.values(infinities).flatMap(
    ([positive, negative]) =>
      [
        [positive, 'infinity'],
        [negative, '-infinity'],
      ] as const,
  ),
)

function formatInstant(instant: Temporal.Instant): string {
  return instant
    .toString()
    .replace('T', ' ')
    .replace(/^\+0*|Z$/g, '')
}

/** Formats a time, which may exceed a day because MySQL's TIME is a duration. */
function formatTime(nanos: bigint): string {
  const micros = (nanos < 0n ? -nanos : nanos) / 1000n
  const seconds = micros / 1_000_000n
  const parts = [seconds / 3600n, (seconds / 60n) % 60n, seconds % 60n]
  const time = parts.map((part) => String(part).padStart(2, '0')).join(':')
  return `${nanos < 0n ? '-' : ''}${time}.${String(micros % 1_000_000n).padStart(6, '0')}`
}

function counted(kind: Kind, nanosPerUnit: bigint): SemanticType {
  const format = (value: Value) => {
    const infinity = infinityNames.get(value)
    if (infinity !== undefined && kind !== 'time' && kind !== 'interval') return infinity
    const nanos = BigInt(value as bigint) * nanosPerUnit
    if (kind === 'time' || kind === 'interval') return formatTime(nanos)
    const text = formatInstant(new Temporal.Instant(nanos))
    return kind === 'date' ? text.slice(0, text.indexOf(' ')) : text
  }
  return { type: { kind }, format }
}

const text = (kind: Kind): SemanticType => ({ type: { kind }, format: String })

const semanticTypes = new Map<string | undefined, SemanticType>(
  Object.entries({
    'io.debezium.time.Date': counted('date', nanosPerDay),
    'io.debezium.time.Time': counted('time', 1_000_000n),
    'io.debezium.time.MicroTime': counted('time', 1000n),
    'io.debezium.time.NanoTime': counted('time', 1n),
    'io.debezium.time.Timestamp': counted('timestamp', 1_000_000n),
    'io.debezium.time.MicroTimestamp': counted('timestamp', 1000n),
    'io.debezium.time.NanoTimestamp': counted('timestamp', 1n),
    'io.debezium.time.MicroDuration': counted('interval', 1000n),
    'io.debezium.time.Interval': text('interval'),
    'io.debezium.time.ZonedTime': text('timetz'),
    'io.debezium.time.ZonedTimestamp': {
      type: { kind: 'timestamptz' },
      format: (value) =>
        String(value).endsWith('infinity')
          ? String(value)
          : formatInstant(Temporal.Instant.from(String(value))),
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
      format(struct) {
        const { scale, value } = struct as { scale: number; value: Buffer }
        return formatDecimal(fromUnscaledBytes(value, scale), Math.min(scale, maxScale))
      },
    },
  } satisfies Record<string, SemanticType>),
)

export function sqlType(schema: DataSchema): SqlType {
  const semantic = semanticTypes.get(schema.name)
  if (semantic !== undefined) return semantic.type
  if (schema.type === 'struct' || schema.type === 'map') return { kind: 'json' }
  if (schema.type === 'array') return { kind: 'array', items: sqlType(schema.items) }
  if (schema.type !== 'decimal') return { kind: schema.type }
  return { kind: 'decimal', scale: schema.scale, precision: schema.precision }
}

/** Structs, maps and schemaless arrays become JSON. */
export function sqlValue(schema: DataSchema | null, value: Value): SqlValue {
  if (value === null) return null
  const semantic = semanticTypes.get(schema?.name)
  if (semantic !== undefined) return semantic.format(value)
  if (typeof value !== 'object' || Buffer.isBuffer(value)) return value
  if (schema?.type === 'array')
    return (value as Value[]).map((item) => sqlValue(schema.items, item))
  if (value instanceof Temporal.Instant) return formatInstant(value)
  const isScalar =
    Decimal.isDecimal(value) ||
    value instanceof Temporal.PlainDate ||
    value instanceof Temporal.PlainTime
  return isScalar ? value.toString() : stringifyJson(value)
}
