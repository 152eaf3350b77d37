/**
 * Dates and times are often stored as an integer *count*, of days or of a fraction of a second.
 * Only the schema tells the unit: by a type of Kafka Connect, an Avro logical type, or a semantic
 * type. Code that interprets a count must look its unit up here.
 */
import { Temporal, type Value } from '@naru/serdes'
import { losslessNames } from '../formats/names.ts'
import type { DataSchema } from '../schema.ts'
import { toEpochDays, toMillisOfDay } from './time.ts'

export const nanosPerUnit = {
  days: 86_400_000_000_000n,
  millis: 1_000_000n,
  micros: 1000n,
  nanos: 1n,
} as const

/** What the count of a date or time means. */
export interface TimeUnit {
  readonly unit: keyof typeof nanosPerUnit
  /** Whether it starts at midnight, rather than at the epoch. */
  readonly isTimeOfDay: boolean
  /** Whether the value is an instant, and not a local date or time. */
  readonly isInstant: boolean
  /** What stands for PostgreSQL's infinity and -infinity. */
  readonly infinities?: readonly [Value, Value]
}

const local = (unit: TimeUnit['unit']) => ({ unit, isTimeOfDay: false, isInstant: false })
const instant = (unit: TimeUnit['unit']) => ({ ...local(unit), isInstant: true })
const ofDay = (unit: TimeUnit['unit']) => ({ ...local(unit), isTimeOfDay: true })

const connectUnits = new Map<string, TimeUnit>([
  ['date', local('days')],
  ['time', ofDay('millis')],
  ['timestamp', instant('millis')],
])

/** Avro's logical types that are an `int64` to Connect. */
export const avroUnits: ReadonlyMap<string | undefined, TimeUnit> = new Map([
  ['time-micros', ofDay('micros')],
  ['timestamp-micros', instant('micros')],
  ['timestamp-nanos', instant('nanos')],
  ['local-timestamp-millis', local('millis')],
  ['local-timestamp-micros', local('micros')],
  ['local-timestamp-nanos', local('nanos')],
])

const debeziumUnits = new Map<string | undefined, TimeUnit>([
  ['io.debezium.time.Date', { ...local('days'), infinities: [2_146_033_979, -2_147_472_691] }],
  ['io.debezium.time.Time', ofDay('millis')],
  ['io.debezium.time.MicroTime', ofDay('micros')],
  ['io.debezium.time.NanoTime', ofDay('nanos')],
  [
    'io.debezium.time.Timestamp',
    { ...local('millis'), infinities: [9_223_372_036_825_200_000n, -9_223_372_036_832_400_000n] },
  ],
  [
    'io.debezium.time.MicroTimestamp',
    { ...local('micros'), infinities: [2n ** 63n - 1n, -(2n ** 63n)] },
  ],
  ['io.debezium.time.NanoTimestamp', local('nanos')],
])

const zonedTimestamp: TimeUnit = { ...instant('micros'), infinities: ['infinity', '-infinity'] }

/** The unit of an integer, if its schema names one. */
export function countUnitOf({ type, name, parameters }: DataSchema): TimeUnit | undefined {
  if (type !== 'int32' && type !== 'int64') return undefined
  return avroUnits.get(parameters?.[losslessNames.logicalType]) ?? debeziumUnits.get(name)
}

/** Like `countUnitOf`, but also for Connect's own types, as formats store them. */
export function timeUnitOf(schema: DataSchema): TimeUnit | undefined {
  return connectUnits.get(schema.type) ?? countUnitOf(schema)
}

/** Like `countUnitOf`, but also for Debezium's `ZonedTimestamp`, which is text. */
export function semanticTimeOf(schema: DataSchema): TimeUnit | undefined {
  const isZoned = schema.type === 'string' && schema.name === 'io.debezium.time.ZonedTimestamp'
  return isZoned ? zonedTimestamp : countUnitOf(schema)
}

/**
 * The nanoseconds of a finite value of a semantic type, since the epoch or since midnight.
 * @throws RangeError if it is malformed text.
 */
export function nanosOf({ unit }: TimeUnit, value: Value): bigint {
  if (typeof value === 'string') return Temporal.Instant.from(value).epochNanoseconds
  return BigInt(value as number | bigint) * nanosPerUnit[unit]
}

/** Like `nanosOf`, for a value of Connect's own types. Undefined for any other value. */
export function temporalNanosOf(value: Value): bigint | undefined {
  if (value instanceof Temporal.Instant) return value.epochNanoseconds
  if (value instanceof Temporal.PlainDate) return BigInt(toEpochDays(value)) * nanosPerUnit.days
  if (!(value instanceof Temporal.PlainTime)) return undefined
  return BigInt(toMillisOfDay(value) * 1e6 + value.microsecond * 1000 + value.nanosecond)
}

/** The time of day that is `nanos` after the epoch or a midnight. */
export function plainTimeAt(nanos: bigint): Temporal.PlainTime {
  const ofDay = Number(nanos - floorDivide(nanos, nanosPerUnit.days) * nanosPerUnit.days)
  const part = (unit: number, limit: number) => Math.floor(ofDay / unit) % limit
  const fraction = [part(1e6, 1000), part(1000, 1000), part(1, 1000)] as const
  return new Temporal.PlainTime(part(3.6e12, 24), part(6e10, 60), part(1e9, 60), ...fraction)
}

/** Rounds toward the past, also before the epoch. */
export function floorDivide(nanos: bigint, unitNanos: bigint): bigint {
  return nanos / unitNanos - (nanos % unitNanos < 0n ? 1n : 0n)
}

/** Undefined unless the count is a whole number of the other unit. */
export function convertTime(count: bigint, from: TimeUnit, to: TimeUnit): bigint | undefined {
  const nanos = count * nanosPerUnit[from.unit]
  const isExact = from.isTimeOfDay === to.isTimeOfDay && nanos % nanosPerUnit[to.unit] === 0n
  return isExact ? nanos / nanosPerUnit[to.unit] : undefined
}
