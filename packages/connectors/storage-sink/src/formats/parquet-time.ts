/** Maps the dates and times that Connect's own types cannot hold to Parquet's, and back. */
import { DataError } from '@naru/connect-api'
import { type DataSchema, Temporal, type Value } from '@naru/data'
import {
  nanosOf,
  nanosPerUnit,
  semanticTimeOf,
  type TimeUnit,
  temporalNanosOf,
  timeUnitOf,
} from '@naru/data/internal'
import type { SchemaElement } from 'hyparquet-writer'

const units = { millis: 'MILLIS', micros: 'MICROS', nanos: 'NANOS' } as const

/** Debezium's times of day remain integers, because MySQL's can exceed a day. */
export function semanticColumnOf(schema: DataSchema): TimeUnit | undefined {
  const time = semanticTimeOf(schema)
  return time?.isTimeOfDay && schema.name?.startsWith('io.debezium.') ? undefined : time
}

/** Few query engines read nanoseconds, which also span only the years 1677 to 2262. */
export function subMillisColumnOf(schema: DataSchema): TimeUnit | undefined {
  const time = 'subMillis' in schema && schema.subMillis ? timeUnitOf(schema) : undefined
  return time && { ...time, unit: 'micros' }
}

export function timeElementOf(time: TimeUnit): Omit<SchemaElement, 'name'> {
  const { unit, isInstant } = time
  if (unit === 'days') return { type: 'INT32', converted_type: 'DATE' }
  const type = time.isTimeOfDay ? 'TIME' : 'TIMESTAMP'
  return {
    type: 'INT64',
    // Older readers know only the converted types (LogicalTypes.md, "Deprecated timestamp").
    ...(unit !== 'nanos' && { converted_type: `${type}_${units[unit]}` as const }),
    logical_type: { type, isAdjustedToUTC: isInstant, unit: units[unit] },
  }
}

/** Parquet has no infinities. These counts are what DuckDB reads and writes for them. */
function infiniteCounts({ unit }: TimeUnit): readonly (number | bigint)[] {
  return unit === 'days' ? [2 ** 31 - 1, 1 - 2 ** 31] : [2n ** 63n - 1n, 1n - 2n ** 63n]
}

/** @throws DataError if the column cannot hold the value exactly. */
export function toTimeCount(time: TimeUnit, value: Value, path: string): number | bigint {
  const infinity = infiniteCounts(time)[time.infinities?.indexOf(value) ?? -1]
  if (infinity !== undefined) return infinity
  if (typeof value === 'number' || typeof value === 'bigint') return value
  try {
    const nanos = temporalNanosOf(value) ?? nanosOf(time, value)
    if (nanos % nanosPerUnit.micros === 0n) return nanos / nanosPerUnit.micros
  } catch {
    // Malformed text gets the same error.
  }
  throw new DataError(`The field ${path} must be a timestamp with at most 6 fraction digits`, {
    hint:
      typeof value === 'string'
        ? 'Set parquet.debezium.time.types=false to write it as text.'
        : 'Cut it with TimestampConverter and unix.precision=microseconds.',
  })
}

/** The inverse of `toTimeCount`, except that text is in UTC and has six fraction digits. */
export function fromTimeCount(time: TimeUnit, count: number | bigint, isText: boolean): Value {
  const infinity = time.infinities?.[infiniteCounts(time).indexOf(count)]
  if (infinity !== undefined) return infinity
  if (!isText) return count
  const instant = new Temporal.Instant(BigInt(count) * nanosPerUnit[time.unit])
  return instant.toString({ fractionalSecondDigits: 6 })
}
