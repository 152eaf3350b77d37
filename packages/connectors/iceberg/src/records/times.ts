/** Converts dates and times. Each function returns undefined unless its result is exact. */
import { ConnectError } from '@naru/connect-api'
import { type DataSchema, Temporal, toEpochDays, toMillisOfDay, type Value } from '@naru/data'
import { civilDateOf, countUnitOf, nanosOf, semanticTimeOf } from '@naru/data/internal'

const microsPerDay = 86_400_000_000n
/** The end of the year 9999. */
const maxEpochMs = 253_402_300_799_999
/** Iceberg has no infinities. These are what Debezium's `MicroTimestamp` has for them. */
const infiniteMicros = [2n ** 63n - 1n, -(2n ** 63n)]
const datePattern = /^(\d{4})-(\d\d)-(\d\d)$/
const timePattern = /^([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,6})0*)?)?$/
const timestampPattern = /^(.{10})[T ]([\d:.]+)(?:Z|([+-])([01]\d)(?::?([0-5]\d))?)?$/

/** An integer counts days. */
export function toDays(value: Value, source?: DataSchema): number | undefined {
  if (value instanceof Temporal.PlainDate) return toEpochDays(value)
  if (typeof value === 'string') return parseDate(value)
  if (!isInteger(value) || ((source && countUnitOf(source))?.unit ?? 'days') !== 'days')
    return undefined
  return (Number(value) | 0) === Number(value) ? Number(value) | 0 : undefined
}

export function toMicrosOfDay(value: Value, source?: DataSchema): bigint | undefined {
  if (typeof value === 'string') return parseTime(value)
  if (value instanceof Temporal.PlainTime) {
    if (value.nanosecond !== 0) return undefined
    return BigInt(toMillisOfDay(value) * 1000 + value.microsecond)
  }
  const micros = countToMicros(value, 'time', source)
  return micros !== undefined && micros >= 0n && micros < microsPerDay ? micros : undefined
}

/**
 * Microseconds since the epoch. Text without an offset is in UTC. A column without a zone cannot
 * hold both the instant and the local time of another offset.
 */
export function toTimestamp(
  value: Value,
  source: DataSchema | undefined,
  hasZone: boolean,
): bigint | undefined {
  if (value instanceof Temporal.Instant) return nanosToMicros(value.epochNanoseconds)
  const unit = source && semanticTimeOf(source)
  const infinity = infiniteMicros[unit?.infinities?.indexOf(value) ?? -1]
  if (infinity !== undefined && unit?.unit !== 'days') return infinity
  if (typeof value !== 'string') return countToMicros(value, 'timestamp', source)
  const [, date = '', time = '', sign, hours = 0, minutes = 0] = timestampPattern.exec(value) ?? []
  const days = parseDate(date)
  const micros = parseTime(time)
  const offsetMinutes = (Number(hours) * 60 + Number(minutes)) * (sign === '-' ? -1 : 1)
  if (days === undefined || micros === undefined || (offsetMinutes !== 0 && !hasZone))
    return undefined
  return BigInt(days) * microsPerDay + micros - BigInt(offsetMinutes * 60_000_000)
}

/**
 * @throws ConnectError for an integer without a unit that Kafka Connect would take for
 *   milliseconds. Its neighbors are likely to be the same, so they must not be skipped.
 */
function countToMicros(value: Value, kind: 'time' | 'timestamp', source: DataSchema | undefined) {
  if (!isInteger(value)) return undefined
  const time = source && countUnitOf(source)
  if (time !== undefined) {
    const fits = time.unit !== 'days' && time.isTimeOfDay === (kind === 'time')
    return fits ? nanosToMicros(nanosOf(time, value)) : undefined
  }
  const ms = Number(value)
  if (kind === 'time' ? ms < 0 || ms >= 86_400_000 : Math.abs(ms) > maxEpochMs) return undefined
  throw new ConnectError(`An integer for a ${kind} column has no unit`, {
    hint: 'Convert the field with TimestampConverter, whose unix.precision names the unit, or use a converter with schemas.',
  })
}

function nanosToMicros(nanos: bigint): bigint | undefined {
  const micros = nanos / 1000n
  return BigInt.asIntN(64, micros) * 1000n === nanos ? micros : undefined
}

function isInteger(value: Value): value is number | bigint {
  return typeof value === 'bigint' || Number.isSafeInteger(value)
}

function parseDate(text: string): number | undefined {
  const [, year, month, day] = datePattern.exec(text) ?? []
  const date = { year: Number(year), month: Number(month), day: Number(day) }
  const days = toEpochDays(date)
  const actual = civilDateOf(days)
  return actual.month === date.month && actual.day === date.day ? days : undefined
}

function parseTime(text: string): bigint | undefined {
  const [, hour, minute, second = 0, fraction = ''] = timePattern.exec(text) ?? []
  if (hour === undefined) return undefined
  const seconds = (Number(hour) * 60 + Number(minute)) * 60 + Number(second)
  return BigInt(seconds * 1e6 + Number(fraction.padEnd(6, '0')))
}
