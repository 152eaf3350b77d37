/**
 * Debezium's mapping of MySQL's types. The snapshot and the binlog supply the same raw values: the
 * server's text, an exact number, or the stored bytes.
 */
import { DataError } from '@naru/connect-api'
import { Decimal } from '@naru/data'
import { shortestFloat32 } from '@naru/data/internal'
import {
  binaryType,
  bitsType,
  type Column,
  type ColumnType,
  dateType,
  decimalType,
  enumType,
  namedString,
  primitiveTypes,
  timestampType,
  timeType,
  zonedTimestampType,
} from '@naru/relational'
import { defaultsOf } from './column-defaults.ts'
import { type ColumnDefinition, labelsOf, parseColumnType } from './column-definition.ts'
import { geometryType } from './geometry.ts'
import type { SourceConfig } from './source-config.ts'

const { int16, int32, int64, float64, string } = primitiveTypes
const daysInMonths = [0, 31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]

const year: ColumnType = {
  schema: { type: 'int32', name: 'io.debezium.time.Year', version: 1 },
  convert: Number,
}

/** The shortest decimal that identifies the single-precision value. */
const float32: ColumnType = {
  schema: { type: 'float32' },
  convert: (text) => shortestFloat32(Number(text)),
}

const unsignedInt64: ColumnType = {
  schema: int64.schema,
  convert(text) {
    if (BigInt(text) < 2n ** 63n) return BigInt(text)
    const hint = 'Set bigint.unsigned.handling.mode=precise.'
    throw new DataError(`${text} exceeds the range of int64`, { hint })
  },
}

export function mapColumn(config: SourceConfig, column: ColumnDefinition): Column<unknown> {
  const { base, parameters, isUnsigned } = parseColumnType(column.type)
  const text = textType(config, base, parameters, isUnsigned)
  const bytes = bytesType(config, base, Number(parameters)) ?? geometryType(base)
  const type = (text ?? bytes) as ColumnType<unknown> | undefined
  const { name } = column
  if (type === undefined || !/^(date|datetime|timestamp)$/.test(base))
    return { name, type, optional: column.optional, ...(type && defaultsOf(type, column)) }
  const defaults = defaultsOf(type, column)
  if (config['database.zeroDateTimeBehavior'] === 'convert_to_null')
    return { name, type, optional: true, ...defaults }
  // Null stands for a default of zero in the schema, but is not what older rows have.
  const isInitialGuessed = defaults.initial === null && !isNullInitially(column)
  const strict = withoutZeroDates(type)
  return { name, type: strict, optional: column.optional, ...defaults, isInitialGuessed }
}

function isNullInitially({ added, default: text }: ColumnDefinition): boolean {
  return (added === undefined ? text : added.value) === null
}

function withoutZeroDates({ convert, ...type }: ColumnType<unknown>): ColumnType<unknown> {
  return {
    ...type,
    convert(text) {
      const value = convert(text)
      if (value !== null) return value
      throw new DataError(`${text} is not a date of the calendar`, {
        hint: 'Correct the row, or set database.zeroDateTimeBehavior=convert_to_null.',
      })
    },
  }
}

/** The numeric types also take a number or a bigint in place of text. */
function textType(
  config: SourceConfig,
  base: string,
  parameters: string,
  isUnsigned: boolean,
): ColumnType | undefined {
  switch (base) {
    case 'tinyint':
      return int16
    case 'smallint':
      return isUnsigned ? int32 : int16
    case 'mediumint':
      return int32
    case 'int':
      return isUnsigned ? int64 : int32
    case 'bigint':
      if (!isUnsigned) return int64
      if (config['bigint.unsigned.handling.mode'] === 'long') return unsignedInt64
      return { schema: { type: 'decimal', scale: 0 }, convert: (raw) => new Decimal(`${raw}`) }
    case 'float':
      return float32
    case 'double':
      return float64
    case 'decimal':
      return decimalType(config, ...(parameters.split(',').map(Number) as [number, number]))
    case 'year':
      return year
    case 'date':
      return withZeroDates(dateType(config))
    case 'time':
      return timeType(config, Number(parameters))
    case 'datetime':
      return withZeroDates(timestampType(config, Number(parameters)))
    case 'timestamp':
      return withZeroDates(zonedTimestampType((text) => formatTimestamp(text, Number(parameters))))
    case 'json':
      return namedString('io.debezium.data.Json')
    case 'enum':
      return enumType(labelsOf(parameters))
    case 'set':
      return enumType(labelsOf(parameters), 'io.debezium.data.EnumSet')
    default:
      return /char$|text$/.test(base) ? string : undefined
  }
}

function bytesType(
  config: SourceConfig,
  base: string,
  length: number,
): ColumnType<Buffer> | undefined {
  if (/binary$|blob$/.test(base)) return binaryType(config)
  if (base !== 'bit') return undefined
  return length > 1
    ? bitsType(length)
    : { schema: { type: 'boolean' }, convert: (bits) => bits[0] === 1 }
}

function formatTimestamp(text: string, precision: number): string {
  const [seconds = '', fraction = ''] = text.replace(' ', 'T').split('.')
  return precision === 0 ? `${seconds}Z` : `${seconds}.${fraction.padEnd(precision, '0')}Z`
}

/** The zero date becomes null. */
function withZeroDates({ convert, ...type }: ColumnType): ColumnType {
  return {
    ...type,
    convert(text) {
      if (isCalendarDate(text)) return convert(text)
      if (!/[1-9]/.test(text)) return null
      throw new DataError(`${text} is not a date of the calendar`)
    },
  }
}

/** Depending on `sql_mode`, the server also stores dates such as 2024-00-00 and 2023-02-31. */
function isCalendarDate(text: string): boolean {
  const [month, day] = [Number(text.slice(5, 7)), Number(text.slice(8, 10))]
  if (month !== 2 || day !== 29) return day >= 1 && day <= (daysInMonths[month] ?? 0)
  const year = Number(text.slice(0, 4))
  return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0)
}
