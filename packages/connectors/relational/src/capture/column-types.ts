import { DataError } from '@naru/connect-api'
import { type DataSchema, Decimal, toUnscaledBytes, type Value } from '@naru/data'
import { parseFloat32, shortestFloat32 } from '@naru/data/internal'
import type { CaptureConfig } from './capture-config.ts'

/** A column's schema, and the conversion of the non-null values that the driver delivers. */
export interface ColumnType<Raw = string> {
  readonly schema: DataSchema
  /** Stands for an absent value of a required column. Default: the zero of the schema's type. */
  readonly zero?: Value
  convert(raw: Raw): Value
}

export const primitiveTypes = {
  int16: { schema: { type: 'int16' }, convert: Number },
  int32: { schema: { type: 'int32' }, convert: Number },
  int64: { schema: { type: 'int64' }, convert: BigInt },
  float32: { schema: { type: 'float32' }, convert: floatOf },
  float64: { schema: { type: 'float64' }, convert: Number },
  string: { schema: { type: 'string' }, convert: (text) => text },
} as const satisfies Record<string, ColumnType>

/** Converters narrow the result, which would turn the double 7.038531e-26 into another float. */
function floatOf(text: string): number {
  const [double, float] = [Number(text), parseFloat32(text)]
  return Math.fround(double) === float ? double : shortestFloat32(float)
}

/** A string with a semantic type, such as `io.debezium.data.Json`. */
export function namedString(name: string, convert = (text: string) => text): ColumnType {
  return { schema: { type: 'string', name, version: 1 }, convert }
}

/** `format` returns ISO 8601 text in UTC. */
export function zonedTimestampType(format: (text: string) => string): ColumnType {
  return { ...namedString('io.debezium.time.ZonedTimestamp', format), zero: '1970-01-01T00:00:00Z' }
}

export function enumType(labels: readonly string[], name = 'io.debezium.data.Enum'): ColumnType {
  const { schema, convert } = namedString(name)
  return { schema: { ...schema, parameters: { allowed: labels.join(',') } }, convert }
}

/** Converts from a big-endian bit field. Debezium's is little-endian. */
export function bitsType(length: number): ColumnType<Buffer> {
  const parameters = { length: String(length) }
  return {
    schema: { type: 'bytes', name: 'io.debezium.data.Bits', version: 1, parameters },
    convert: (bytes) => Buffer.from(bytes).reverse(),
  }
}

export function binaryType(config: CaptureConfig): ColumnType<Buffer> {
  const mode = config['binary.handling.mode']
  return mode === 'bytes'
    ? { schema: { type: 'bytes' }, convert: (bytes) => bytes }
    : { schema: { type: 'string' }, convert: (bytes) => bytes.toString(mode) }
}

/** The type of a decimal column. Without a `scale`, each value carries its own. */
export function decimalType(config: CaptureConfig, precision?: number, scale?: number): ColumnType {
  const mode = config['decimal.handling.mode']
  if (mode === 'double') return primitiveTypes.float64
  if (mode === 'string') {
    const convert = (text: string) =>
      scale === undefined || !/\d/.test(text) ? text : new Decimal(text).toFixed(scale)
    return { schema: { type: 'string' }, zero: convert('0'), convert }
  }
  if (scale === undefined) return variableScaleDecimal
  return {
    schema: { type: 'decimal', scale, precision },
    convert: (text) => new Decimal(finite(text)),
  }
}

const variableScaleDecimal: ColumnType = {
  schema: {
    type: 'struct',
    name: 'io.debezium.data.VariableScaleDecimal',
    version: 1,
    doc: 'Variable scaled decimal',
    fields: [
      { name: 'scale', schema: { type: 'int32' } },
      { name: 'value', schema: { type: 'bytes' } },
    ],
  },
  zero: { scale: 0, value: Buffer.of(0) },
  convert(text) {
    const decimal = new Decimal(finite(text))
    const scale = decimal.decimalPlaces()
    return { scale, value: toUnscaledBytes(decimal, scale) }
  },
}

function finite(text: string): string {
  if (text !== 'NaN' && !text.endsWith('Infinity')) return text
  throw new DataError(`${text} is not a decimal`, {
    hint: 'Set decimal.handling.mode to string or double, which can represent it.',
  })
}

export const pointSchema: DataSchema = {
  type: 'struct',
  name: 'io.debezium.data.geometry.Point',
  version: 1,
  doc: 'Geometry (POINT)',
  fields: [
    { name: 'x', schema: { type: 'float64' } },
    { name: 'y', schema: { type: 'float64' } },
    { name: 'wkb', schema: { type: 'bytes', optional: true } },
    { name: 'srid', schema: { type: 'int32', optional: true } },
  ],
}
