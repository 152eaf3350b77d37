/** Confluent's mapping of PostgreSQL's types. The server reports a domain as its base type. */
import {
  type ColumnType,
  exactDoubleType,
  jdbcDateType,
  jdbcNumericType,
  jdbcTimestampType,
  jdbcTimeType,
  type PolledColumn,
  type PolledType,
  type PollingConfig,
  primitiveTypes,
} from '@naru/relational'
import pg from 'pg'
import { parseMoney } from '../money.ts'
import { zonedTime } from '../source/time-types.ts'

const { builtins } = pg.types
const boolean: ColumnType = {
  schema: { type: 'boolean' },
  convert: (text) => text === 't' || text === '1',
}

const integerTypes = new Map<number, ColumnType>([
  [builtins.INT2, primitiveTypes.int16],
  [builtins.INT4, primitiveTypes.int32],
  [builtins.INT8, primitiveTypes.int64],
  [builtins.OID, primitiveTypes.int64],
])

const fixedTypes = new Map<number, ColumnType>([
  [builtins.BOOL, boolean],
  [builtins.FLOAT4, primitiveTypes.float32],
  [builtins.FLOAT8, primitiveTypes.float64],
  [builtins.MONEY, via(exactDoubleType, parseMoney)],
  [builtins.DATE, jdbcDateType],
  [
    builtins.BYTEA,
    { schema: { type: 'bytes' }, convert: (hex) => Buffer.from(hex.slice(2), 'hex') },
  ],
])

/** A type that Confluent's connector omits, such as an array, is the server's text. */
export function jdbcColumnType(
  config: PollingConfig,
  { dataTypeID: oid, dataTypeModifier: modifier }: pg.FieldDef,
): Pick<PolledColumn, 'type' | 'kind'> {
  const integer = integerTypes.get(oid)
  if (integer !== undefined) return { type: integer, kind: 'integer' }
  const digits = modifier < 0 ? 6 : modifier
  switch (oid) {
    case builtins.NUMERIC: {
      if (modifier < 0) return { type: jdbcNumericType(config, undefined, 0), kind: 'other' }
      // After a 4-byte header length, the modifier packs the precision and a signed 11-bit scale.
      const [precision, scale] = [(modifier - 4) >> 16, ((modifier - 4) << 21) >> 21]
      const kind = scale <= 0 ? 'integer' : 'other'
      return { type: jdbcNumericType(config, precision, scale), kind }
    }
    case builtins.TIME:
      return { type: jdbcTimeType(config, digits), kind: 'other' }
    case builtins.TIMETZ: {
      const inUtc = (text: string) => String(zonedTime.convert(text)).slice(0, -1)
      return { type: via(jdbcTimeType(config, digits), inUtc), kind: 'other' }
    }
    case builtins.TIMESTAMP:
      return { type: jdbcTimestampType(config, config['db.timezone'], digits), kind: 'local' }
    case builtins.TIMESTAMPTZ:
      return { type: jdbcTimestampType(config, 'UTC', digits), kind: 'instant' }
    default: {
      const isFlag = oid === builtins.BIT && modifier === 1
      return {
        type: isFlag ? boolean : (fixedTypes.get(oid) ?? primitiveTypes.string),
        kind: 'other',
      }
    }
  }
}

function via(type: PolledType, prepare: (text: string) => string): PolledType {
  const { schema, convert, precise } = type
  return {
    schema,
    convert: (text) => convert(prepare(text)),
    ...(precise && { precise: via(precise, prepare) }),
  }
}
