import { mismatch } from '../errors.ts'
import { decimalFromBytes, decimalToBytes, toDecimal } from '../values/decimal.ts'
import { type Struct, toBytes, toInt32, toInt64 } from '../values/primitives.ts'
import { duration, instant, nanosPer, plainDate, plainTime } from '../values/time.ts'

/** Converts between a value and the fields of the well-known message that represents it. */
interface LogicalType {
  encode(value: unknown): Struct
  decode(fields: Struct): unknown
  /** Throws unless readers accept the fields. */
  check?(fields: Struct): void
}

const { second } = nanosPer
export const totalNanos = ({ seconds, nanos }: Struct) => toInt64(seconds) * second + toInt64(nanos)

export function timestampFields(total: bigint): Struct {
  // The fraction counts forward even before the epoch.
  const nanos = ((total % second) + second) % second
  return { seconds: (total - nanos) / second, nanos }
}

export function durationFields(total: bigint): Struct {
  return { seconds: total / second, nanos: total % second }
}

const isWithin = (value: unknown, min: number, max: number) =>
  Number(value) >= min && Number(value) <= max
const maxNanos = 999_999_999
const maxDurationSeconds = 315_576_000_000

const timestamp: LogicalType = {
  encode: (value) => timestampFields(instant.toNanos(instant.parse(value))),
  decode: (fields) => instant.fromNanos(totalNanos(fields)),
  check({ seconds, nanos }) {
    if (isWithin(seconds, -62_135_596_800, 253_402_300_799) && isWithin(nanos, 0, maxNanos)) return
    throw mismatch('a timestamp in the years 1 to 9999', { seconds, nanos })
  },
}

const timeSpan: LogicalType = {
  encode: (value) => durationFields(duration.toNanos(duration.parse(value))),
  decode: (fields) => duration.fromNanos(totalNanos(fields)),
  check({ seconds, nanos }) {
    const isValid =
      isWithin(seconds, -maxDurationSeconds, maxDurationSeconds) &&
      isWithin(nanos, -maxNanos, maxNanos) &&
      Number(seconds) * Number(nanos) >= 0
    if (!isValid) throw mismatch('a duration of at most 10,000 years', { seconds, nanos })
  },
}

const date: LogicalType = {
  encode(value) {
    const { year, month, day } = plainDate.parse(value).withCalendar('iso8601')
    return { year, month, day }
  },
  decode(fields) {
    const { year, month, day } = fields
    // A zero marks a partial date, such as an anniversary.
    if (year === 0) return fields
    try {
      return new Temporal.PlainDate(toInt32(year), toInt32(month), toInt32(day))
    } catch {
      return fields
    }
  },
}

const timeOfDay: LogicalType = {
  encode(value) {
    const time = plainTime.parse(value)
    const nanos = plainTime.toNanos(time) % second
    return { hours: time.hour, minutes: time.minute, seconds: time.second, nanos }
  },
  decode(fields) {
    const { hours, minutes, seconds, nanos } = fields
    // The type allows 24:00:00 and leap seconds, which Temporal lacks.
    const isPlain =
      isWithin(hours, 0, 23) &&
      isWithin(minutes, 0, 59) &&
      isWithin(seconds, 0, 59) &&
      isWithin(nanos, 0, maxNanos)
    if (!isPlain) return fields
    const wholeMinutes = toInt64(hours) * 60n + toInt64(minutes)
    return plainTime.fromNanos(wholeMinutes * 60n * second + totalNanos(fields))
  },
}

const decimal: LogicalType = {
  encode(value) {
    const number = toDecimal(value)
    const scale = number.decimalPlaces()
    const precision = number.precision(true)
    return { value: decimalToBytes(number, { precision, scale }), precision, scale }
  },
  decode: ({ value, scale }) => decimalFromBytes(toBytes(value), toInt32(scale)),
  check: (fields) => void decimal.decode(fields),
}

const decimalText: LogicalType = {
  encode: (value) => ({ value: toDecimal(value).toString() }),
  // The type allows `.5` and `5.`, and an empty string for zero.
  decode: ({ value }) =>
    toDecimal(
      String(value || 0)
        .replace(/^([+-]?)\.(?=\d)/, (_, sign) => `${sign}0.`)
        .replace(/(?<=\d)\.(?=e|$)/i, ''),
    ),
  check: (fields) => void decimalText.decode(fields),
}

const wrapper: LogicalType = {
  encode(value) {
    // As an item of a list or map, null would be written as zero.
    if (value === null || value === undefined) throw mismatch('a value', value)
    return { value }
  },
  decode: ({ value }) => value,
}
const wrapped = ['Double', 'Float', 'Int64', 'UInt64', 'Int32', 'UInt32', 'Bool', 'String', 'Bytes']

export const wrapperNames = wrapped.map((name) => `google.protobuf.${name}Value`)

/** By `wellKnownName`. */
export const logicalTypes: ReadonlyMap<string | undefined, LogicalType> = new Map([
  ['google.protobuf.Timestamp', timestamp],
  ['google.protobuf.Duration', timeSpan],
  ['google.type.Date', date],
  ['google.type.TimeOfDay', timeOfDay],
  ['google.type.Decimal', decimalText],
  ['confluent.type.Decimal', decimal],
  ...wrapperNames.map((name) => [name, wrapper] as const),
])
