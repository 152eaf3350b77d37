import { DataError } from '@naru/connect-api'
import { type DataSchema, hasType, type SchemaAndValue, Temporal, type Value } from '@naru/data'
import {
  compileTimePattern,
  floorDivide,
  nanosOf,
  nanosPerUnit,
  plainTimeAt,
  semanticTimeOf,
  type TimePattern,
  type TimeUnit,
  temporalNanosOf,
  timeCounts,
} from '@naru/data/internal'
import { parsePath, syntaxKey } from './paths.ts'
import { dataVariants, OptionError, parseOption } from './plugin.ts'
import {
  editFields,
  type FieldEdit,
  fieldValue,
  nullDefaultKey,
  perSchema,
  requireStruct,
  retyped,
  schemaAt,
} from './structs.ts'

const nanosPerMs = nanosPerUnit.millis
const precisions = {
  seconds: 1_000_000_000n,
  milliseconds: nanosPerMs,
  microseconds: nanosPerUnit.micros,
  nanoseconds: nanosPerUnit.nanos,
} as const

const targetTypes = {
  string: 'string',
  unix: 'int64',
  Date: 'date',
  Time: 'time',
  Timestamp: 'timestamp',
} as const

export const timestampConverter = dataVariants(
  'TimestampConverter',
  {
    field: { type: 'string', default: '', documentation: 'The field; by default the whole value.' },
    'target.type': {
      type: 'string',
      oneOf: ['string', 'unix', 'Date', 'Time', 'Timestamp'],
      documentation: 'The representation to convert to.',
    },
    format: {
      type: 'string',
      default: '',
      documentation: 'The Java time pattern of strings, applied in UTC.',
    },
    'unix.precision': {
      type: 'string',
      default: '',
      oneOf: ['', 'seconds', 'milliseconds', 'microseconds', 'nanoseconds'],
      documentation:
        'The unit of integers whose schema names none, by default milliseconds. If set, a `Time` or `Timestamp` is also cut to it, or at most to milliseconds.',
    },
    ...syntaxKey,
    ...nullDefaultKey,
  },
  (config, { connectorType }) => {
    const { field, format, 'unix.precision': precision } = config
    const type = targetTypes[config['target.type']]
    if (type === 'string' && format === '') {
      throw new OptionError('format', 'is required if target.type is string')
    }
    const encoding = {
      pattern: format === '' ? undefined : parseOption('format', () => compileTimePattern(format)),
      unitNanos: precisions[precision || 'milliseconds'],
    }
    // A source's consumers expect Connect's own types, which hold milliseconds.
    const isFine = connectorType === 'sink' && !['seconds', 'milliseconds'].includes(precision)
    const grain = isFine ? precisions[precision || 'nanoseconds'] : nanosPerMs
    const edit: FieldEdit = [
      field === '' ? [] : parsePath(config, 'field', field),
      (schema) => {
        const time = (schema && semanticTimeOf(checkSource(schema))) ?? undefined
        const convert = (value: Value) =>
          fromNanos(toNanos(value, time, encoding), type, encoding, grain)
        const subMillis =
          isFine && type.startsWith('time') && hasSubMillis(schema, time, encoding, format)
        return retyped(schema, subMillis ? { type, subMillis } : { type }, convert)
      },
    ]
    return perSchema(config, (schema) => editFields(schema, [edit]))
  },
)

interface Encoding {
  readonly pattern: TimePattern | undefined
  readonly unitNanos: bigint
}

function checkSource(schema: DataSchema): DataSchema {
  if (Object.values(targetTypes).some((type) => type === schema.type) || semanticTimeOf(schema))
    return schema
  throw new DataError(
    `Expected a string, an int64, a date, a time or a timestamp, got ${schema.type}`,
  )
}

function hasSubMillis(
  schema: DataSchema | null,
  time: TimeUnit | undefined,
  { unitNanos }: Encoding,
  format: string,
): boolean {
  if (time !== undefined) return nanosPerUnit[time.unit] < nanosPerMs
  if (schema?.type === 'int64') return unitNanos < nanosPerMs
  if (schema?.type === 'string') return /SSSS|n/.test(format.replace(/'.*?'/g, ''))
  return schema !== null && 'subMillis' in schema && schema.subMillis === true
}

/**
 * The time in a field as epoch milliseconds, or undefined if it is null. An integer has that unit
 * unless its schema names one. Without a pattern, text has it too, or is ISO 8601 in UTC.
 */
export function timeInField(
  data: SchemaAndValue,
  name: string,
  pattern?: TimePattern,
): number | undefined {
  const value = fieldValue(requireStruct(data.value), name)
  if (value === null) return undefined
  const time = (data.schema && semanticTimeOf(schemaAt(data.schema, [name]))) ?? undefined
  if (time !== undefined || typeof value !== 'string' || pattern !== undefined) {
    const encoding = { pattern: time ? undefined : pattern, unitNanos: nanosPerMs }
    return new Temporal.Instant(toNanos(value, time, encoding)).epochMilliseconds
  }
  if (/^\d{1,15}$/.test(value)) return Number(value)
  if (/[T ].*[Z+-]/i.test(value)) return Temporal.Instant.from(value).epochMilliseconds
  return Temporal.PlainDateTime.from(value).toZonedDateTime('UTC').epochMilliseconds
}

/** @param time The unit that the value's schema names. */
function toNanos(
  value: Value,
  time: TimeUnit | undefined,
  { pattern, unitNanos }: Encoding,
): bigint {
  const isZoned = time !== undefined && /T.*[Z+-]/.test(String(value))
  if (typeof value === 'string' && !isZoned) {
    if (pattern !== undefined) return pattern.parseNanos(value)
    throw new DataError('Converting a string requires the option format')
  }
  if (time !== undefined) {
    const nanos = nanosOf(time, value)
    // MySQL's TIME is a duration, which must not wrap around.
    if (!time.isTimeOfDay || (nanos >= 0n && nanos < nanosPerUnit.days)) return nanos
    throw new DataError('Expected a time of day, got a negative or longer duration')
  }
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) {
    return BigInt(value as number) * unitNanos
  }
  const nanos = temporalNanosOf(value)
  if (nanos === undefined) throw new DataError('Expected a string, an integer or a time')
  return nanos
}

/** @param grain The nanoseconds to which a time or timestamp is cut. */
function fromNanos(
  nanos: bigint,
  type: (typeof targetTypes)[keyof typeof targetTypes],
  { pattern, unitNanos }: Encoding,
  grain: bigint,
): Value {
  if (type === 'string') return (pattern as TimePattern).formatNanos(nanos)
  if (type === 'int64') {
    const count = floorDivide(nanos, unitNanos)
    if (hasType.int64(count)) return count
    throw new DataError(`${count} exceeds the range of int64`)
  }
  if (type === 'date') {
    return timeCounts.date.fromCount(Number(floorDivide(nanos, nanosPerUnit.days))) as Value
  }
  const cut = floorDivide(nanos, grain) * grain
  return type === 'time' ? plainTimeAt(cut) : new Temporal.Instant(cut)
}
