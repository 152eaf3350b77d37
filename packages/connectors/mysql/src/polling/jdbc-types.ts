/** Confluent's mapping of MySQL's types, from the column definitions of a result set. */
import { formatFloat32 } from '@naru/data/internal'
import {
  type ColumnType,
  checkedInt64,
  int8Type,
  jdbcDateType,
  jdbcDecimalType,
  jdbcTimestampType,
  jdbcTimeType,
  type PolledColumn,
  type PollingConfig,
  primitiveTypes,
} from '@naru/relational'
import mysql from 'mysql2'
import { quote } from '../connection.ts'

const { Types } = mysql
const { int16, int32, int64, float64, string } = primitiveTypes
const flags = { notNull: 1, unsigned: 32, autoIncrement: 512 }
const binaryCharset = 63

const unsignedInt64: ColumnType = { ...int64, convert: (text) => checkedInt64(BigInt(text)) }
const float32: ColumnType = {
  schema: { type: 'float32' },
  convert: (text) => Number(formatFloat32(Number(text))),
}
const hex: ColumnType = { schema: { type: 'bytes' }, convert: (text) => Buffer.from(text, 'hex') }

/** The signed and the unsigned type. */
const integerTypes = new Map<number, readonly [ColumnType, ColumnType]>([
  [Types.TINY, [int8Type, int16]],
  [Types.SHORT, [int16, int32]],
  [Types.INT24, [int32, int64]],
  [Types.LONG, [int32, int64]],
  [Types.LONGLONG, [int64, unsignedInt64]],
])

type Mapping = Pick<PolledColumn, 'type'> & Partial<Pick<PolledColumn, 'kind' | 'expression'>>

export function jdbcColumn(config: PollingConfig, field: mysql.FieldPacket): PolledColumn {
  const has = (flag: number) => (Number(field.flags) & flag) !== 0
  return {
    name: field.name,
    expression: quote(field.name),
    kind: 'other',
    optional: !has(flags.notNull),
    generated: has(flags.autoIncrement) ? 'ordered' : undefined,
    ...mappingOf(config, field, has(flags.unsigned)),
  }
}

function mappingOf(config: PollingConfig, field: mysql.FieldPacket, isUnsigned: boolean): Mapping {
  const { columnType = Types.VAR_STRING, columnLength = 0, decimals } = field
  const name = quote(field.name)
  const bytes = { type: hex, expression: `HEX(CAST(${name} AS BINARY))` }
  const integer = integerTypes.get(columnType)
  if (integer !== undefined) return { type: integer[isUnsigned ? 1 : 0], kind: 'integer' }
  switch (columnType) {
    case Types.NEWDECIMAL: {
      // The length includes the sign and the decimal point.
      const precision = columnLength - (isUnsigned ? 0 : 1) - (decimals > 0 ? 1 : 0)
      const kind = decimals === 0 ? 'integer' : 'other'
      return { type: jdbcDecimalType(precision, decimals), kind }
    }
    case Types.FLOAT:
      // The server prints a FLOAT with only six digits.
      return { type: float32, expression: `CAST(${name} AS DOUBLE)` }
    case Types.DOUBLE:
      return { type: float64 }
    case Types.BIT:
      return columnLength === 1 ? { type: int8Type, expression: `${name} + 0` } : bytes
    case Types.YEAR:
      return { type: jdbcDateType, expression: `CONCAT(${name}, '-01-01')` }
    case Types.DATE:
      return { type: jdbcDateType }
    case Types.TIME:
      return { type: jdbcTimeType(config, decimals) }
    case Types.DATETIME:
      return { type: jdbcTimestampType(config, config['db.timezone'], decimals), kind: 'local' }
    case Types.TIMESTAMP:
      return { type: jdbcTimestampType(config, 'UTC', decimals), kind: 'instant' }
    case Types.JSON:
      return { type: string }
    default:
      return field.characterSet === binaryCharset ? bytes : { type: string }
  }
}
