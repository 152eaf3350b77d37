/** Debezium's mapping of MySQL's types. The snapshot's and the binlog's drivers agree on values. */
import { DataError } from '@naru/connect-api'
import { Decimal, type Value } from '@naru/data'
import { formatFloat32 } from '@naru/data/internal'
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
import { geometryType } from './geometry.ts'
import type { SourceConfig } from './source-config.ts'

/** A row of `information_schema.COLUMNS`. */
export interface ColumnDefinition {
  readonly name: string
  /** The full column type, such as `decimal(10,2) unsigned`. */
  readonly type: string
  readonly optional: number
  readonly default: string | null
  readonly srid: number | null
}

const { int16, int32, int64, float64, string } = primitiveTypes
const zeroDate = /^0000|^\d+-00|^\d+-\d+-00/

const year: ColumnType = {
  schema: { type: 'int32', name: 'io.debezium.time.Year', version: 1 },
  convert: Number,
}

/** The shortest decimal that identifies the single-precision value. */
const float32: ColumnType = {
  schema: { type: 'float32' },
  convert: (text) => Number(formatFloat32(Number(text))),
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
  const [, base = '', parameters = '', attributes = ''] =
    /^(\w+)(?:\((.*)\))?(.*)$/s.exec(column.type) ?? []
  const text = textType(config, base, parameters, attributes.includes('unsigned'))
  const type = text
    ? { ...text, convert: (raw: unknown) => text.convert(String(raw)) }
    : (bytesType(config, base, Number(parameters)) ?? geometryType(base, column.srid))
  return {
    name: column.name,
    type: type as ColumnType<unknown> | undefined,
    optional: column.optional === 1,
    default: text && column.default !== null ? defaultOf(text, column.default) : undefined,
  }
}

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
      return { schema: { type: 'decimal', scale: 0 }, convert: (text) => new Decimal(text) }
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

function labelsOf(parameters: string): string[] {
  return [...parameters.matchAll(/'((?:[^']|'')*)'/g)].map(([, label = '']) =>
    label.replaceAll("''", "'"),
  )
}

function formatTimestamp(text: string, precision: number): string {
  const [seconds = '', fraction = ''] = text.replace(' ', 'T').split('.')
  return precision === 0 ? `${seconds}Z` : `${seconds}.${fraction.padEnd(precision, '0')}Z`
}

/** A zero date becomes null, or the epoch if the column is required. */
function withZeroDates({ convert, ...type }: ColumnType): ColumnType {
  return { ...type, convert: (text) => (zeroDate.test(text) ? null : convert(text)) }
}

function defaultOf({ convert }: ColumnType, text: string): Value | undefined {
  if (text.endsWith(')') && !text.startsWith('CURRENT_TIMESTAMP')) return undefined
  try {
    const value = convert(text.startsWith('CURRENT_TIMESTAMP') ? '1970-01-01 00:00:00' : text)
    return Number.isNaN(value) ? undefined : (value ?? undefined)
  } catch {
    // The column has had another type since.
    return undefined
  }
}

/** Corrects the values that the binlog driver decodes differently from the server. */
export function repairLoggedValue({ type }: ColumnDefinition, value: unknown): unknown {
  // The empty string that an invalid ENUM value is stored as.
  if (value === undefined) return ''
  if (value === 1900 && type === 'year') return 0
  if (typeof value !== 'string' || value[0] !== '-' || !type.startsWith('time')) return value
  // In a negative TIME, the driver does not carry an overflow of the 6-bit seconds field.
  const [hours = 0, minutes = 0, seconds = 0] = value.slice(1).split(/[:.]/).map(Number)
  if (seconds !== 64) return value
  const carried =
    minutes === 63 ? `${hours + 1}:00` : `${hours}:${String(minutes + 1).padStart(2, '0')}`
  return `-${carried}:00`
}
