/** Dates and times as Kafka Connect stores them. Temporal's own arithmetic is much slower. */
import { Temporal } from '@naru/serdes'
import { mismatch } from '@naru/serdes/internal'

const daysPerEra = 146_097
/** From 0000-03-01, where an era of 400 years starts, to 1970-01-01. */
const epochShift = 719_468

export const millisPerDay = 86_400_000

/** A date of the proleptic Gregorian calendar, such as a `Temporal.PlainDate`. */
export interface CivilDate {
  readonly year: number
  readonly month: number
  readonly day: number
}

/**
 * The days since 1970-01-01, negative before it. Does not validate the date. Source: Howard
 * Hinnant, "chrono-Compatible Low-Level Date Algorithms".
 */
export function toEpochDays({ year, month, day }: CivilDate): number {
  const marchYear = month <= 2 ? year - 1 : year
  const era = Math.floor(marchYear / 400)
  const yearOfEra = marchYear - era * 400
  const dayOfYear = Math.floor((153 * ((month + 9) % 12) + 2) / 5) + day - 1
  return era * daysPerEra + daysBefore(yearOfEra) + dayOfYear - epochShift
}

/** The inverse of `toEpochDays`. Throws a `RangeError` outside the range of `Temporal`. */
export function fromEpochDays(days: number): Temporal.PlainDate {
  const { year, month, day } = civilDateOf(days)
  return new Temporal.PlainDate(year, month, day)
}

export function civilDateOf(days: number): CivilDate {
  const era = Math.floor((days + epochShift) / daysPerEra)
  const dayOfEra = days + epochShift - era * daysPerEra
  const leapDays =
    Math.floor(dayOfEra / 1460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096)
  const yearOfEra = Math.floor((dayOfEra - leapDays) / 365)
  const dayOfYear = dayOfEra - daysBefore(yearOfEra)
  const marchMonth = Math.floor((5 * dayOfYear + 2) / 153)
  const month = ((marchMonth + 2) % 12) + 1
  const day = dayOfYear - Math.floor((153 * marchMonth + 2) / 5) + 1
  return { year: era * 400 + yearOfEra + (month <= 2 ? 1 : 0), month, day }
}

function daysBefore(yearOfEra: number): number {
  return yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100)
}

/** The milliseconds since midnight. Smaller units are truncated. */
export function toMillisOfDay({ hour, minute, second, millisecond }: Temporal.PlainTime): number {
  return ((hour * 60 + minute) * 60 + second) * 1000 + millisecond
}

/** The inverse of `toMillisOfDay`. Throws a `TypeError` unless `ms` is in [0, 86,400,000). */
export function fromMillisOfDay(ms: number): Temporal.PlainTime {
  if (ms < 0 || ms >= millisPerDay) throw mismatch('the milliseconds of a time of day', ms)
  const count = (unitMs: number) => Math.floor(ms / unitMs)
  return new Temporal.PlainTime(count(3_600_000), count(60_000) % 60, count(1000) % 60, ms % 1000)
}

/** Whether a time or a timestamp has digits that its count of milliseconds lacks. */
export function hasSubMillis(value: unknown): boolean {
  if (value instanceof Temporal.Instant) return value.epochNanoseconds % 1_000_000n !== 0n
  return value instanceof Temporal.PlainTime && value.microsecond + value.nanosecond > 0
}

/** Like `toCount` of `timeCounts`, but throws a `TypeError` rather than cut digits off. */
export function exactCount(type: keyof typeof timeCounts): (value: unknown) => number {
  const { toCount } = timeCounts[type]
  return (value) => {
    if (hasSubMillis(value)) throw mismatch(`a ${type} in whole milliseconds`, `${value}`)
    return toCount(value)
  }
}

export interface TimeCount<T> {
  toCount(value: T): number
  fromCount(count: number): T
}

/** Days for a date, and milliseconds for the others. */
export const timeCounts: Readonly<Record<'date' | 'time' | 'timestamp', TimeCount<unknown>>> = {
  date: { toCount: toEpochDays, fromCount: fromEpochDays },
  time: { toCount: toMillisOfDay, fromCount: fromMillisOfDay },
  timestamp: {
    toCount: (value: Temporal.Instant) => value.epochMilliseconds,
    fromCount: (ms) => Temporal.Instant.fromEpochMilliseconds(ms),
  },
}
