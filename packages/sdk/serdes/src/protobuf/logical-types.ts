import { Temporal } from 'temporal-polyfill'
import { decimalFromBytes, decimalToBytes, toDecimal } from '../values/decimal.ts'
import { type Struct, toBytes, toInt32, toInt64 } from '../values/primitives.ts'
import { duration, instant, nanosPer, plainDate, plainTime } from '../values/time.ts'

/** Converts between a value and the fields of the well-known message that represents it. */
interface LogicalType {
  encode(value: unknown): Struct
  decode(fields: Struct): unknown
}

const { second } = nanosPer
const totalNanos = ({ seconds, nanos }: Struct) => toInt64(seconds) * second + toInt64(nanos)

const timestamp: LogicalType = {
  encode(value) {
    const total = instant.toNanos(instant.parse(value))
    // The fraction counts forward even before the epoch.
    const nanos = ((total % second) + second) % second
    return { seconds: (total - nanos) / second, nanos }
  },
  decode: (fields) => instant.fromNanos(totalNanos(fields)),
}

const timeSpan: LogicalType = {
  encode(value) {
    const total = duration.toNanos(duration.parse(value))
    return { seconds: total / second, nanos: total % second }
  },
  decode: (fields) => duration.fromNanos(totalNanos(fields)),
}

const date: LogicalType = {
  encode(value) {
    const { year, month, day } = plainDate.parse(value).withCalendar('iso8601')
    return { year, month, day }
  },
  decode(fields) {
    const { year, month, day } = fields
    // A zero marks a partial date, such as an anniversary.
    if (year === 0 || month === 0 || day === 0) return fields
    return new Temporal.PlainDate(toInt32(year), toInt32(month), toInt32(day))
  },
}

const timeOfDay: LogicalType = {
  encode(value) {
    const time = plainTime.parse(value)
    const nanos = plainTime.toNanos(time) % second
    return { hours: time.hour, minutes: time.minute, seconds: time.second, nanos }
  },
  decode(fields) {
    const minutes = toInt64(fields['hours']) * 60n + toInt64(fields['minutes'])
    return plainTime.fromNanos(minutes * 60n * second + totalNanos(fields))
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
}

const decimalText: LogicalType = {
  encode: (value) => ({ value: toDecimal(value).toString() }),
  decode: ({ value }) => toDecimal(value || 0),
}

const wrapper: LogicalType = { encode: (value) => ({ value }), decode: ({ value }) => value }
const wrapped = ['Double', 'Float', 'Int64', 'UInt64', 'Int32', 'UInt32', 'Bool', 'String', 'Bytes']

export const logicalTypes: ReadonlyMap<string, LogicalType> = new Map([
  ['.google.protobuf.Timestamp', timestamp],
  ['.google.protobuf.Duration', timeSpan],
  ['.google.type.Date', date],
  ['.google.type.TimeOfDay', timeOfDay],
  ['.google.type.Decimal', decimalText],
  ['.confluent.type.Decimal', decimal],
  ...wrapped.map((name) => [`.google.protobuf.${name}Value`, wrapper] as const),
])
