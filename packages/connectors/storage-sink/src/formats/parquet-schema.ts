/** Maps schemas and values to Parquet's logical types (parquet-format, LogicalTypes.md). */
import { DataError } from '@naru/connect-api'
import { type DataSchema, type Decimal, type DecimalSchema, hasType, type Value } from '@naru/data'
import { timeCounts } from '@naru/data/internal'
import type { SchemaElement } from 'hyparquet-writer'
import { semanticColumnOf, subMillisColumnOf, timeElementOf, toTimeCount } from './parquet-time.ts'

/** Counts the memory of converted values. */
export interface Meter {
  bytes: number
}

export interface Column {
  /** The schema tree, depth first. */
  readonly elements: readonly SchemaElement[]
  /** @throws DataError if the value does not match the schema. */
  convert(value: Value, meter: Meter): unknown
}

export interface ColumnOptions {
  /** Whether Debezium's and Avro's times become Parquet's, instead of integers and text. */
  readonly mapsDebeziumTime: boolean
}

type Struct = Record<string, Value>

interface Mapping {
  readonly element: Omit<SchemaElement, 'name'>
  readonly children?: readonly SchemaElement[]
  /** Receives a value of the schema's type. Default: no conversion. */
  readonly convert?: (value: never, meter: Meter) => unknown
}

/** A reference and a small object. */
const bytesPerValue = 32
/** The most that query engines support. */
const defaultPrecision = 38

const primitives = {
  boolean: { element: { type: 'BOOLEAN' } },
  int8: { element: { type: 'INT32', converted_type: 'INT_8' } },
  int16: { element: { type: 'INT32', converted_type: 'INT_16' } },
  int32: { element: { type: 'INT32' } },
  int64: { element: { type: 'INT64' } },
  float32: { element: { type: 'FLOAT' } },
  float64: { element: { type: 'DOUBLE' } },
  string: { element: { type: 'BYTE_ARRAY', converted_type: 'UTF8' } },
  // A copy, because a view would keep a whole fetch response in memory.
  bytes: { element: { type: 'BYTE_ARRAY' }, convert: (value: Buffer) => new Uint8Array(value) },
  date: { element: { type: 'INT32', converted_type: 'DATE' }, convert: timeCounts.date.toCount },
  time: {
    element: {
      type: 'INT32',
      converted_type: 'TIME_MILLIS',
      logical_type: { type: 'TIME', isAdjustedToUTC: false, unit: 'MILLIS' },
    },
    convert: timeCounts.time.toCount,
  },
  timestamp: {
    element: {
      type: 'INT64',
      converted_type: 'TIMESTAMP_MILLIS',
      logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: true, unit: 'MILLIS' },
    },
    convert: timeCounts.timestamp.toCount,
  },
} satisfies Record<string, Mapping>

/** @param path Names the column in errors. */
export function columnOf(
  name: string,
  schema: DataSchema,
  options: ColumnOptions,
  path = name,
): Column {
  const { element, children = [], convert } = mappingOf(schema, options, path)
  const isValid = hasType[schema.type]
  const repetition = schema.optional ? 'OPTIONAL' : 'REQUIRED'
  return {
    elements: [{ ...element, name, repetition_type: repetition }, ...children],
    convert(given, meter) {
      const value = given ?? (schema.optional ? null : schema.default)
      meter.bytes += bytesPerValue
      if (value === null && schema.optional) return null
      if (!isValid(value)) throw new DataError(`The field ${path} is not a valid ${schema.type}`)
      if (typeof value === 'string' && !value.isWellFormed())
        throw new DataError(`The field ${path} has an unpaired surrogate, which UTF-8 cannot hold`)
      if (typeof value === 'string' || value instanceof Buffer) meter.bytes += value.length
      return convert === undefined ? value : convert(value as never, meter)
    },
  }
}

function mappingOf(schema: DataSchema, options: ColumnOptions, path: string): Mapping {
  const time =
    subMillisColumnOf(schema) ?? (options.mapsDebeziumTime ? semanticColumnOf(schema) : undefined)
  if (time !== undefined)
    return { element: timeElementOf(time), convert: (value) => toTimeCount(time, value, path) }
  switch (schema.type) {
    case 'decimal':
      return decimalMapping(schema, path)
    case 'array': {
      const item = columnOf('element', schema.items, options, `${path}[]`)
      return {
        element: { converted_type: 'LIST', num_children: 1 },
        children: [
          { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
          ...item.elements,
        ],
        convert: (items: Value[], meter) => items.map((each) => item.convert(each, meter)),
      }
    }
    case 'map': {
      const fields = [
        { name: 'key', schema: { ...schema.keys, optional: false } },
        { name: 'value', schema: schema.values },
      ]
      const entry = columnOf('key_value', { type: 'struct', fields }, options, path)
      return {
        element: { converted_type: 'MAP', num_children: 1 },
        children: entry.elements.with(0, {
          name: 'key_value',
          repetition_type: 'REPEATED',
          num_children: 2,
        }),
        convert: (map: Value[] | Struct, meter) =>
          entriesOf(map).map((each) => entry.convert(each, meter)),
      }
    }
    case 'struct': {
      if (schema.fields.length === 0)
        throw new DataError(`Parquet cannot represent ${path}, a struct without fields`)
      const columns = schema.fields.map(
        ({ name, schema }) => [name, columnOf(name, schema, options, `${path}.${name}`)] as const,
      )
      return {
        element: { num_children: columns.length },
        children: columns.flatMap(([, column]) => column.elements),
        convert: (struct: Struct, meter) =>
          Object.fromEntries(
            columns.map(([name, column]) => [name, column.convert(struct[name] ?? null, meter)]),
          ),
      }
    }
    default:
      return primitives[schema.type]
  }
}

function entriesOf(map: Value[] | Struct): Value[] {
  return Array.isArray(map) ? map : Object.entries(map).map(([key, value]) => ({ key, value }))
}

function decimalMapping(schema: DecimalSchema, path: string): Mapping {
  // Parquet has no negative scales.
  const scale = Math.max(schema.scale, 0)
  const declared = schema.precision && schema.precision + scale - schema.scale
  const precision = Math.max(declared ?? defaultPrecision, scale)
  const limit = 10n ** BigInt(precision)
  return {
    element: {
      type: 'FIXED_LEN_BYTE_ARRAY',
      type_length: (limit.toString(2).length >> 3) + 1,
      converted_type: 'DECIMAL',
      scale,
      precision,
    },
    convert(value: Decimal) {
      const unscaled = BigInt(value.toFixed(scale).replace('.', ''))
      if (value.decimalPlaces() <= scale && -limit < unscaled && unscaled < limit) return unscaled
      throw new DataError(`The field ${path} does not fit DECIMAL(${precision}, ${scale})`)
    },
  }
}
