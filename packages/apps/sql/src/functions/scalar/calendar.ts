/** Arithmetic on the Gregorian calendar, in UTC. */

import { EvaluationError, SqlError } from '../../errors.ts'
import { type UnitLength, unitLengthOf } from '../../parser/literals.ts'
import { BIGINT, DATE, DOUBLE, INTEGER, STRING, TIME, TIMESTAMP } from '../../types/sql-type.ts'
import { millisPerDay } from '../../types/value.ts'
import { fixed, scalar } from '../builders.ts'
import { type Call, type ScalarOverload, TIME_UNIT } from '../definition.ts'

type OfMillis = (millis: number) => number

const floorMod = (a: number, b: number) => ((a % b) + b) % b

export function checkRange(millis: number): number {
  if (!Number.isNaN(new Date(millis).getTime())) return millis
  throw new EvaluationError('The time is outside the range of TIMESTAMP')
}

/** Unlike `Date.UTC`, it does not read the years 0 to 99 as 1900 to 1999. */
export const startOfMonth = (year: number, month: number) =>
  new Date(0).setUTCFullYear(year, month, 1)

/** A day that the resulting month lacks becomes its last day. */
function addMonths(millis: number, months: number): number {
  const date = new Date(millis)
  const startOf = (offset: number) =>
    startOfMonth(date.getUTCFullYear(), date.getUTCMonth() + months + offset)
  const day = startOf(0) + (date.getUTCDate() - 1) * millisPerDay
  return Math.min(day, startOf(1) - millisPerDay) + floorMod(millis, millisPerDay)
}

export const shiftTime = (millis: number, months: number, offsetMs: number) =>
  checkRange((months === 0 ? millis : addMonths(millis, months)) + offsetMs)

/**
 * `time + INTERVAL ...`. The arguments are the time, and the interval's months and milliseconds.
 */
export const addInterval = scalar(
  'INTERVAL',
  'Adds an interval.',
  fixed([TIMESTAMP, INTEGER, DOUBLE], TIMESTAMP, shiftTime),
  fixed([DATE, INTEGER, DOUBLE], TIMESTAMP, (days: number, months: number, offsetMs: number) =>
    shiftTime(days * millisPerDay, months, offsetMs),
  ),
  fixed([TIME, INTEGER, DOUBLE], TIME, (time: number, _months: number, offsetMs: number) =>
    floorMod(time + offsetMs, millisPerDay),
  ),
  fixed([BIGINT, INTEGER, DOUBLE], BIGINT, (millis: bigint, months: number, offsetMs: number) =>
    BigInt(shiftTime(Number(millis), months, offsetMs)),
  ),
)

/** The length of the `TIME_UNIT` that is the first argument of a call. */
export const unitArgumentOf = ({ constants }: Call) =>
  unitLengthOf(String(constants[0])) as UnitLength

/** The most units that can be added to the earlier time without passing the later one. */
function unitsBetween(unit: UnitLength, start: number, end: number): number {
  if (end < start) return -unitsBetween(unit, end, start)
  if (unit.months === 0) return Math.floor((end - start) / unit.millis)
  const monthOf = (millis: number) => 12 * parts.year(millis) + parts.month(millis)
  const months = monthOf(end) - monthOf(start)
  return Math.floor((addMonths(start, months) > end ? months - 1 : months) / unit.months)
}

const truncateTo = (unitMs: number) => (millis: number) => millis - floorMod(millis, unitMs)

const truncateToMonths = (count: number) => (millis: number) => {
  const date = new Date(millis)
  return startOfMonth(date.getUTCFullYear(), date.getUTCMonth() - (date.getUTCMonth() % count))
}

const weekMs = 7 * millisPerDay
const startOfYear = truncateToMonths(12)
/** The epoch is a Thursday. */
const startOfWeek: OfMillis = (millis) => millis - floorMod(millis + 3 * millisPerDay, weekMs)

const truncations: Readonly<Record<string, OfMillis>> = {
  millisecond: truncateTo(1),
  second: truncateTo(1000),
  minute: truncateTo(60_000),
  hour: truncateTo(3_600_000),
  day: truncateTo(millisPerDay),
  week: startOfWeek,
  month: truncateToMonths(1),
  quarter: truncateToMonths(3),
  year: startOfYear,
}

const ceilings = Object.fromEntries(
  Object.entries(truncations).map(([unit, truncate]): [string, OfMillis] => {
    const { months, millis } = unitLengthOf(unit) as UnitLength
    return [unit, (time) => shiftTime(truncate(time - 1), months, millis)]
  }),
)

/** In ISO 8601, a week belongs to the year of its Thursday. */
const thursdayOf: OfMillis = (millis) => startOfWeek(millis) + 3 * millisPerDay

/** The fields of a time in epoch milliseconds, by their names in PostgreSQL. */
export const parts = {
  second: (millis) => new Date(millis).getUTCSeconds(),
  minute: (millis) => new Date(millis).getUTCMinutes(),
  hour: (millis) => new Date(millis).getUTCHours(),
  day: (millis) => new Date(millis).getUTCDate(),
  dow: (millis) => new Date(millis).getUTCDay(),
  isodow: (millis) => new Date(millis).getUTCDay() || 7,
  doy: (millis) => Math.floor((millis - startOfYear(millis)) / millisPerDay) + 1,
  week(millis) {
    const thursday = thursdayOf(millis)
    return Math.floor((thursday - startOfYear(thursday)) / weekMs) + 1
  },
  month: (millis) => new Date(millis).getUTCMonth() + 1,
  quarter: (millis) => Math.floor(new Date(millis).getUTCMonth() / 3) + 1,
  year: (millis) => new Date(millis).getUTCFullYear(),
  isoyear: (millis) => new Date(thursdayOf(millis)).getUTCFullYear(),
  epoch: (millis) => millis / 1000,
} satisfies Record<string, OfMillis>

const partsByFunction = {
  YEAR: 'year',
  QUARTER: 'quarter',
  MONTH: 'month',
  WEEK: 'week',
  DAY: 'day',
  DAYOFMONTH: 'day',
  DAYOFYEAR: 'doy',
  HOUR: 'hour',
  MINUTE: 'minute',
  SECOND: 'second',
} as const

const instants = [
  { type: TIMESTAMP, unitMs: 1 },
  { type: DATE, unitMs: millisPerDay },
  { type: BIGINT, unitMs: 1 },
]

function unitOf(units: Readonly<Record<string, OfMillis>>, { constants: [text] }: Call): OfMillis {
  const name = String(text).toLowerCase().replace(/s$/, '')
  if (Object.hasOwn(units, name)) return units[name] as OfMillis
  const given = typeof text === 'string' ? `'${text.slice(0, 40)}'` : 'an expression'
  const message = `The unit must be a literal among ${Object.keys(units).join(', ')}, got ${given}`
  throw new SqlError('INVALID_ARGUMENT', message)
}

function withUnit(units: Readonly<Record<string, OfMillis>>, returns: ScalarOverload['returns']) {
  return instants.map(
    ({ type, unitMs }): ScalarOverload => ({
      parameters: [STRING, type],
      returns,
      create(call) {
        const apply = unitOf(units, call)
        const toResult = call.returnType.kind === 'BIGINT' ? BigInt : checkRange
        return (_unit: string, time: number) => toResult(apply(checkRange(Number(time) * unitMs)))
      },
    }),
  )
}

const withPart = (part: OfMillis) =>
  instants.map(({ type, unitMs }) =>
    fixed([type], BIGINT, (time: number) => BigInt(part(checkRange(Number(time) * unitMs)))),
  )

const differences = instants.flatMap((from) =>
  instants.map(
    (to): ScalarOverload => ({
      parameters: [TIME_UNIT, from.type, to.type],
      returns: BIGINT,
      create(call) {
        const unit = unitArgumentOf(call)
        return (_unit: string, start: number | bigint, end: number | bigint) => {
          const startMs = checkRange(Number(start) * from.unitMs)
          return BigInt(unitsBetween(unit, startMs, checkRange(Number(end) * to.unitMs)))
        }
      },
    }),
  ),
)

const listOf = (units: object) =>
  Object.keys(units)
    .map((unit) => `\`'${unit}'\``)
    .join(', ')

export const calendarFunctions = [
  scalar(
    'DATE_TRUNC',
    `The start of the ${listOf(truncations)} that contains a time, in UTC. A week starts on Monday. A BIGINT is epoch milliseconds. Also written \`FLOOR(t TO HOUR)\`.`,
    withUnit(truncations, TIMESTAMP),
  ),
  scalar(
    'DATE_CEIL',
    'Like DATE_TRUNC, but rounds up. Also written `CEIL(t TO HOUR)`.',
    withUnit(ceilings, TIMESTAMP),
  ),
  scalar(
    'TIMESTAMPDIFF',
    'The whole units from the first time to the second, negative if that is earlier. From January 31 to the last day of February is a month.',
    differences,
  ),
  scalar(
    'DATE_PART',
    `The ${listOf(parts)} of a time, in UTC. Sunday is the \`dow\` 0, and weeks are those of ISO 8601. The \`epoch\` is a DOUBLE of seconds, and any other part a BIGINT. Also written \`EXTRACT(HOUR FROM t)\`.`,
    withUnit(parts, (call) => (unitOf(parts, call) === parts.epoch ? DOUBLE : BIGINT)).map(
      (overload) => ({ ...overload, returnsText: 'BIGINT or DOUBLE' }),
    ),
  ),
  ...Object.entries(partsByFunction).map(([name, unit]) =>
    scalar(name, `DATE_PART for \`'${unit}'\`.`, withPart(parts[unit])),
  ),
  scalar(
    'DAYOFWEEK',
    'The day of the week, from 1 for Sunday to 7, as in Flink.',
    withPart((millis) => parts.dow(millis) + 1),
  ),
  ...['NOW', 'CURRENT_TIMESTAMP', 'LOCALTIMESTAMP', 'PROCTIME'].map((name) =>
    scalar(name, 'The time at which the row is processed.', {
      parameters: [],
      returns: TIMESTAMP,
      create: ({ now }) => now,
    }),
  ),
  scalar('CURRENT_DATE', 'The day on which the row is processed, in UTC.', {
    parameters: [],
    returns: DATE,
    create:
      ({ now }) =>
      () =>
        Math.floor(now() / millisPerDay),
  }),
]
