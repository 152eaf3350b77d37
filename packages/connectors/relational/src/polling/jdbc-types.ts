/** Confluent's mapping of the SQL types that its dialects have in common. */
import { DataError } from '@naru/connect-api'
import { Decimal, fromEpochDays, fromMillisOfDay, Temporal, type Value } from '@naru/data'
import { type ColumnType, primitiveTypes } from '../capture/column-types.ts'
import { parseTime } from '../capture/temporal-types.ts'
import type { PolledType } from './polled-database.ts'
import type { PollingConfig } from './polling-config.ts'
import { formatTimestamp, parseTimestamp } from './timestamps.ts'

const msPerDay = 86_400_000
const maxInt64Digits = 18

export const int8Type: ColumnType = { schema: { type: 'int8' }, convert: Number }

export const jdbcDateType: ColumnType = {
  schema: { type: 'date' },
  convert: (text) => fromEpochDays(Number(parseTimestamp(text, 'UTC') / 1000n) / msPerDay),
}

/** `precision` is the number of fractional digits that the column can have. */
export function jdbcTimeType(config: PollingConfig, precision: number): PolledType {
  const micros = (text: string) => {
    const count = parseTime(text)
    if (count < 0 || count >= msPerDay * 1000) throw new DataError(`${text} is not a time of day`)
    return BigInt(count)
  }
  return inMillis(config, precision, { type: 'time', micros, ofMillis: fromMillisOfDay })
}

interface TimeKind {
  readonly type: 'time' | 'timestamp'
  micros(text: string): bigint
  ofMillis(millis: number): Value
}

/** Connect's own type, which drops microseconds, and the precise one where it would. */
function inMillis(
  config: PollingConfig,
  precision: number,
  { type, micros, ofMillis }: TimeKind,
): PolledType {
  const convert = (text: string) => {
    const count = micros(text)
    return ofMillis(Number((count < 0n ? count - 999n : count) / 1000n))
  }
  const mayDrop = config['timestamp.granularity'] === 'connect_logical'
  if (mayDrop || precision <= 3) return { schema: { type }, convert }
  const name = `io.debezium.time.${type === 'time' ? 'MicroTime' : 'MicroTimestamp'}`
  const precise: ColumnType = { schema: { type: 'int64', name, version: 1 }, convert: micros }
  return { schema: { type }, convert, precise }
}

/** `zone` is the time zone of the column's text. */
export function jdbcTimestampType(
  config: PollingConfig,
  zone: string,
  precision: number,
): PolledType {
  const granularity = config['timestamp.granularity']
  const micros = (text: string) => parseTimestamp(text, zone)
  if (granularity === '' || granularity === 'connect_logical') {
    const ofMillis = (millis: number) => Temporal.Instant.fromEpochMilliseconds(millis)
    return inMillis(config, precision, { type: 'timestamp', micros, ofMillis })
  }
  const isNanos = granularity.startsWith('nanos')
  if (granularity.endsWith('iso_datetime_string')) {
    const convert = (text: string) =>
      formatTimestamp(micros(text), config['db.timezone']).replace(' ', 'T') +
      (isNanos ? '000' : '')
    return { schema: { type: 'string' }, convert }
  }
  const count = (text: string) => micros(text) * (isNanos ? 1000n : 1n)
  return granularity.endsWith('long')
    ? { schema: { type: 'int64' }, convert: (text) => checkedInt64(count(text)) }
    : { schema: { type: 'string' }, convert: (text) => String(count(text)) }
}

export function checkedInt64(value: bigint): bigint {
  if (BigInt.asIntN(64, value) === value) return value
  throw new DataError(`${value} exceeds the range of int64`)
}

/** Rejects the values that the scale would round. */
export function jdbcDecimalType(precision: number | undefined, scale: number): ColumnType {
  return {
    schema: { type: 'decimal', scale, precision },
    convert(text) {
      const value = new Decimal(text)
      if (value.isFinite() && value.decimalPlaces() <= scale) return value
      throw new DataError(`${text} is not a decimal of scale ${scale}`, {
        hint: 'Declare or cast to a scale, or set numeric.mapping=best_fit_eager_double.',
      })
    },
  }
}

/** A decimal as a double that prints as the same number. */
export const exactDoubleType: ColumnType = {
  schema: { type: 'float64' },
  convert(text) {
    const value = Number(text)
    // A double preserves any 15 digits.
    if (text.length <= 15 || new Decimal(text).equals(value)) return value
    throw new DataError(`${text} has more digits than a float64 holds`, {
      hint: 'Read it as a decimal, or round it in a view or query.',
    })
  },
}

const roundedDoubleType: ColumnType = {
  schema: { type: 'float64' },
  convert(text) {
    const value = Number(text)
    if (Number.isFinite(value) || !/\d/.test(text)) return value
    throw new DataError(`${text.slice(0, 50)} exceeds the range of float64`)
  },
}

/** Applies `numeric.mapping`. Without a `precision`, the column has no declared scale either. */
export function jdbcNumericType(
  config: PollingConfig,
  precision: number | undefined,
  scale: number,
): ColumnType {
  const { 'numeric.mapping': chosen, 'numeric.precision.mapping': isPrecisionOnly } = config
  const mapping = chosen === 'none' && isPrecisionOnly ? 'precision_only' : chosen
  if (mapping === 'best_fit_eager_double' && (precision === undefined || scale > 0)) {
    return roundedDoubleType
  }
  // A negative scale appends zeros.
  const digits = precision === undefined ? undefined : precision - Math.min(scale, 0)
  if (mapping !== 'none' && digits !== undefined && digits <= maxInt64Digits) {
    if (scale === 0 || (scale < 0 && mapping !== 'precision_only')) return integerType(digits)
    if (mapping === 'best_fit') return exactDoubleType
  }
  return jdbcDecimalType(digits, Math.max(scale, 0))
}

function integerType(digits: number): ColumnType {
  const { int16, int32, int64 } = primitiveTypes
  const type: ColumnType = digits > 9 ? int64 : digits > 4 ? int32 : digits > 2 ? int16 : int8Type
  return {
    schema: type.schema,
    convert(text) {
      if (text === 'NaN') throw new DataError('NaN is not an integer')
      return type.convert(text)
    },
  }
}
