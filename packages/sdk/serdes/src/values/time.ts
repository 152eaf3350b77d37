/** Dates and times, which all formats store as a count of some unit since an origin. */
import { isDate } from 'node:util/types'
import { mismatch } from '../errors.ts'
import { tagOf, toInt64 } from './primitives.ts'

export const nanosPer = {
  nanosecond: 1n,
  microsecond: 1_000n,
  millisecond: 1_000_000n,
  second: 1_000_000_000n,
  day: 86_400_000_000_000n,
} as const
export type TimeUnit = keyof typeof nanosPer

export interface TimeType<T = unknown> {
  readonly tag: string
  /** Accepts the type from any Temporal implementation, or an ISO 8601 string. */
  parse(value: unknown): T
  toNanos(value: T): bigint
  fromNanos(nanos: bigint): T
}

/** Temporal reads second 60 as second 59. */
const leapSecond = /\d\d:\d\d:60|(^\d{8}[T ]|^T?)\d{4}60(?!\d|-\d\d-)/i

/** Text must have the `syntax`, because Temporal drops an offset or a part that a type lacks. */
function timeType<T extends object>(
  type: { new (...args: never[]): T; from(text: string): T; prototype: T },
  toNanos: (value: T) => bigint,
  fromNanos: (nanos: bigint) => T,
  syntax = /^/,
): TimeType<T> {
  const tag = tagOf(type.prototype)
  const parse = (value: unknown) => {
    if (value instanceof type) return value
    if (isDate(value) && tag === 'Temporal.Instant') return type.from(value.toISOString())
    const isText =
      typeof value === 'string' &&
      value.length <= 100 &&
      syntax.test(value) &&
      !leapSecond.test(value)
    if (isText || tagOf(value) === tag) return type.from(String(value))
    throw mismatch(`a ${tag} or its ISO 8601 text`, value)
  }
  return { tag, parse, toNanos, fromNanos }
}

const inUtc = (nanos: bigint) => new Temporal.ZonedDateTime(nanos, 'UTC')

export const instant = timeType<Temporal.Instant>(
  Temporal.Instant,
  (value) => value.epochNanoseconds,
  (nanos) => new Temporal.Instant(nanos),
)

export const plainDateTime = timeType<Temporal.PlainDateTime>(
  Temporal.PlainDateTime,
  (value) => value.toZonedDateTime('UTC').epochNanoseconds,
  (nanos) => inUtc(nanos).toPlainDateTime(),
  /^[+-]?[\d-]+([T ][\d:.,]+)?$/i,
)

export const plainDate = timeType<Temporal.PlainDate>(
  Temporal.PlainDate,
  (value) => value.toZonedDateTime('UTC').epochNanoseconds,
  (nanos) => inUtc(nanos).toPlainDate(),
  /^[+-]?[\d-]+$/,
)

export const plainTime = timeType<Temporal.PlainTime>(
  Temporal.PlainTime,
  (value) => inUtc(0n).withPlainTime(value).epochNanoseconds,
  (nanos) => {
    if (nanos >= 0n && nanos < nanosPer.day) return inUtc(nanos).toPlainTime()
    throw mismatch('the nanoseconds of a time of day', nanos)
  },
  /^T?[\d:.,]+$/i,
)

/** Only hours and smaller units have a length in nanoseconds; larger ones are rejected. */
export const duration = timeType<Temporal.Duration>(
  Temporal.Duration,
  (value) => new Temporal.Instant(0n).add(value).epochNanoseconds,
  (nanos) => new Temporal.Instant(0n).until(new Temporal.Instant(nanos)),
)

/** Converts a time to a count of `unit`, without rounding. An integer is taken as that count. */
export function toUnits(type: TimeType, unit: TimeUnit, value: unknown): bigint {
  if (typeof value === 'number' || typeof value === 'bigint') {
    const count = toInt64(value)
    // Only a count outside of the common range needs Temporal's costly check.
    const limit = type.tag === plainTime.tag ? nanosPer.day : nanosPer.day * 1_000_000n
    if (count < 0n || count * nanosPer[unit] >= limit) fromUnits(type, unit, count)
    return count
  }
  const nanos = type.toNanos(type.parse(value))
  if (nanos % nanosPer[unit] === 0n) return nanos / nanosPer[unit]
  throw mismatch(`a whole number of ${unit}s`, String(value))
}

export function fromUnits<T>(type: TimeType<T>, unit: TimeUnit, count: unknown): T {
  return type.fromNanos(toInt64(count) * nanosPer[unit])
}
