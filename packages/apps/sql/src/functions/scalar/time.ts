import { EvaluationError, SqlError } from '../../errors.ts'
import {
  BIGINT,
  DATE,
  INTEGER,
  type SqlType,
  STRING,
  TIME,
  TIMESTAMP,
} from '../../types/sql-type.ts'
import { millisPerDay, type SqlValue } from '../../types/value.ts'
import { fixed, memoizeLast, optional, scalar } from '../builders.ts'
import { type ScalarOverload, TIME_UNIT } from '../definition.ts'
import { compileTimePattern, timeZoneOf } from '../time-patterns.ts'
import { shiftTime, unitArgumentOf } from './calendar.ts'

/** How the values of a type relate to epoch milliseconds. */
interface Scale {
  readonly type: SqlType
  readonly only?: 'date' | 'time'
  toMillis(value: never): number
  fromMillis(millis: number): SqlValue
}

const maxMillis = 8.64e15

function checkRange(millis: number): number {
  if (Math.abs(millis) <= maxMillis) return millis
  throw new EvaluationError(`A time must be within ${maxMillis} ms of the epoch, got ${millis}`)
}

const timestamps: Scale = { type: TIMESTAMP, toMillis: Number, fromMillis: checkRange }
const epochMillis: Scale = { type: BIGINT, toMillis: Number, fromMillis: BigInt }
const dates: Scale = {
  type: DATE,
  only: 'date',
  toMillis: (days: number) => days * millisPerDay,
  fromMillis: (millis) => Math.floor(checkRange(millis) / millisPerDay),
}
const epochDays: Scale = { ...dates, type: INTEGER }
const times: Scale = {
  type: TIME,
  only: 'time',
  toMillis: Number,
  fromMillis: (millis) => ((millis % millisPerDay) + millisPerDay) % millisPerDay,
}

/** Only timestamps take a time zone. */
function withPattern(direction: 'format' | 'parse', { type, only, toMillis, fromMillis }: Scale) {
  const create = () => {
    const patternOf = memoizeLast((pattern) => compileTimePattern(pattern, only))
    const zoneOf = memoizeLast(timeZoneOf)
    return (value: never, pattern: string, zone = 'UTC') =>
      direction === 'format'
        ? patternOf(pattern).format(toMillis(value), zoneOf(zone))
        : fromMillis(patternOf(pattern).parse(value, zoneOf(zone)))
  }
  const [from, returns] = direction === 'format' ? [type, STRING] : [STRING, type]
  return only === undefined
    ? optional(1, { parameters: [from, STRING, STRING], returns, create })
    : { parameters: [from, STRING], returns, create }
}

function arithmetic(scale: Scale) {
  const shift = (sign: number, from: Scale): ScalarOverload => ({
    parameters: [TIME_UNIT, BIGINT, from.type],
    returns: scale.type,
    create(call) {
      const { months, millis } = unitArgumentOf(call)
      if (months > 0 && scale === times) {
        const message = `The unit of a TIME must have a fixed length, got ${call.constants[0]}`
        throw new SqlError('INVALID_ARGUMENT', message)
      }
      return (_unit: string, count: bigint, value: never) => {
        const units = sign * Number(count)
        return scale.fromMillis(shiftTime(from.toMillis(value), units * months, units * millis))
      }
    },
  })
  const { kind } = scale.type
  const inputs = scale === timestamps ? [scale, dates] : [scale]
  const shifts = (sign: number) => inputs.map((from) => shift(sign, from))
  return [
    scalar(`${kind}ADD`, `Adds a number of units to a ${kind}.`, shifts(1)),
    scalar(`${kind}SUB`, `Subtracts a number of units from a ${kind}.`, shifts(-1)),
  ]
}

function convert(from: Scale, to: Scale): ScalarOverload {
  return fixed([from.type], to.type, (value: never) => to.fromMillis(from.toMillis(value)))
}

function current({ type, fromMillis }: Scale): ScalarOverload {
  return {
    parameters: [],
    returns: type,
    create:
      ({ now }) =>
      () =>
        fromMillis(now()),
  }
}

function createZoneConverter() {
  const [source, target] = [memoizeLast(timeZoneOf), memoizeLast(timeZoneOf)]
  return (localMs: number, from: string, to: string) => {
    const epochMs = source(from).instantOf(localMs)
    return epochMs + target(to).offsetAt(epochMs)
  }
}

export const timeFunctions = [
  scalar(
    'FORMAT_TIMESTAMP',
    'Formats with a pattern, in a time zone (default: UTC).',
    withPattern('format', timestamps),
  ),
  scalar('FORMAT_DATE', 'Formats with a pattern.', withPattern('format', dates)),
  scalar('FORMAT_TIME', 'Formats with a pattern.', withPattern('format', times)),
  scalar(
    'PARSE_TIMESTAMP',
    'Parses with a pattern, in a time zone (default: UTC).',
    withPattern('parse', timestamps),
  ),
  scalar('PARSE_DATE', 'Parses with a pattern.', withPattern('parse', dates)),
  scalar('PARSE_TIME', 'Parses with a pattern.', withPattern('parse', times)),
  scalar(
    'TIMESTAMPTOSTRING',
    'FORMAT_TIMESTAMP for epoch milliseconds.',
    withPattern('format', epochMillis),
  ),
  scalar(
    'STRINGTOTIMESTAMP',
    'PARSE_TIMESTAMP to epoch milliseconds.',
    withPattern('parse', epochMillis),
  ),
  scalar('DATETOSTRING', 'FORMAT_DATE for days since the epoch.', withPattern('format', epochDays)),
  scalar('STRINGTODATE', 'PARSE_DATE to days since the epoch.', withPattern('parse', epochDays)),
  ...[timestamps, dates, times].flatMap(arithmetic),
  scalar('CONVERT_TZ', 'Converts a local time from one time zone to another.', {
    parameters: [TIMESTAMP, STRING, STRING],
    returns: TIMESTAMP,
    create: createZoneConverter,
  }),
  scalar('FROM_UNIXTIME', 'The TIMESTAMP of epoch milliseconds.', convert(epochMillis, timestamps)),
  scalar('FROM_DAYS', 'The DATE of days since the epoch.', convert(epochDays, dates)),
  scalar(
    'UNIX_TIMESTAMP',
    'The epoch milliseconds of a TIMESTAMP, or of now.',
    current(epochMillis),
    convert(timestamps, epochMillis),
  ),
  scalar(
    'UNIX_DATE',
    'The days since the epoch of a DATE, or of today.',
    current(epochDays),
    convert(dates, epochDays),
  ),
]
