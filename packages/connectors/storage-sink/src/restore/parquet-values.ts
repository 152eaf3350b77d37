/** Maps Parquet's types and unannotated values to Connect's (parquet-format, LogicalTypes.md). */
import { type DataSchema, Decimal, fromUnscaledBytes, Temporal, type Value } from '@naru/data'
import { nanosPerUnit, plainTimeAt, semanticTimeOf, timeCounts } from '@naru/data/internal'
import type { SchemaElement, SchemaTree } from 'hyparquet'
import { fromTimeCount } from '../formats/parquet-time.ts'

type Raw = Record<string, unknown>
type Converter = (raw: never) => Value

const semantic = (type: 'int64' | 'string', name: string): DataSchema => ({
  type,
  name: `io.debezium.time.${name}`,
  version: 1,
})

/** Connect's own types hold only milliseconds, so finer ones get Debezium's. */
const scalars: Readonly<Record<string, DataSchema>> = {
  BOOLEAN: { type: 'boolean' },
  INT32: { type: 'int32' },
  INT64: { type: 'int64' },
  INT96: semantic('int64', 'NanoTimestamp'),
  FLOAT: { type: 'float32' },
  DOUBLE: { type: 'float64' },
  BYTE_ARRAY: { type: 'bytes' },
  FIXED_LEN_BYTE_ARRAY: { type: 'bytes' },
  UUID: { type: 'bytes' },
  INT_8: { type: 'int8' },
  INT_16: { type: 'int16' },
  INT_32: { type: 'int32' },
  INT_64: { type: 'int64' },
  UINT_8: { type: 'int16' },
  UINT_16: { type: 'int32' },
  UINT_32: { type: 'int64' },
  UTF8: { type: 'string' },
  STRING: { type: 'string' },
  ENUM: { type: 'string' },
  JSON: { type: 'string' },
  DATE: { type: 'date' },
  TIME_MILLIS: { type: 'time' },
  TIME_MICROS: semantic('int64', 'MicroTime'),
  TIME_NANOS: semantic('int64', 'NanoTime'),
  TIMESTAMP_MILLIS: { type: 'timestamp' },
  TIMESTAMP_MICROS: semantic('int64', 'MicroTimestamp'),
  TIMESTAMP_NANOS: semantic('int64', 'NanoTimestamp'),
}

function typeNameOf({ type, converted_type, logical_type }: SchemaElement): string | undefined {
  if (logical_type !== undefined && 'unit' in logical_type)
    return `${logical_type.type}_${logical_type.unit}`
  return converted_type ?? logical_type?.type ?? type
}

/**
 * The schema of a file that another program wrote.
 * @throws RangeError for a type that Connect cannot hold exactly.
 */
export function schemaOf(node: SchemaTree): DataSchema {
  const optional = node.element.repetition_type === 'OPTIONAL'
  return { ...requiredSchemaOf(node), ...(optional && { optional }) }
}

function requiredSchemaOf(node: SchemaTree): DataSchema {
  const { element, children, path } = node
  const name = typeNameOf(element)
  const [first, second] = children[0]?.children ?? []
  if (path.length > 0 && element.repetition_type === 'REPEATED') throw unsupported(node, 'REPEATED')
  if (name === undefined) {
    const fields = children.map((child) => ({ name: child.element.name, schema: schemaOf(child) }))
    return { type: 'struct', fields }
  }
  // Older writers leave out the list's middle level, and name a one-field element `array`.
  if (name === 'LIST' && first && !second && children[0]?.element.name !== 'array')
    return { type: 'array', items: schemaOf(first) }
  if (name === 'MAP' && first && second)
    return { type: 'map', keys: schemaOf(first), values: schemaOf(second) }
  if (name === 'DECIMAL')
    return { type: 'decimal', scale: element.scale ?? 0, precision: element.precision }
  const scalar = scalars[name]
  if (scalar === undefined) throw unsupported(node, name)
  return scalar
}

function unsupported({ path }: SchemaTree, type: string): RangeError {
  return new RangeError(`the column ${path.join('.')} has the unsupported type ${type}`)
}

/** Converts the values of a column that was read without its annotations. */
export function converterOf(schema: DataSchema, node: SchemaTree): (raw: unknown) => Value {
  if (node.element.name === '__proto__') throw new RangeError('a column is named __proto__')
  const convert = requiredConverterOf(schema, node)
  return (raw) => (raw === undefined || raw === null ? null : convert(raw as never))
}

/** Keeps a byte order mark, and rejects malformed text. */
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

function requiredConverterOf(schema: DataSchema, node: SchemaTree): Converter {
  const time = semanticTimeOf(schema)
  const typeName = typeNameOf(node.element) ?? ''
  if (time !== undefined && /^(DATE|TIMESTAMP)/.test(typeName))
    return (count) => fromTimeCount(time, count, schema.type === 'string')
  if (typeName === 'TIMESTAMP_MICROS' && schema.type === 'timestamp')
    return (micros: bigint) => new Temporal.Instant(micros * nanosPerUnit.micros)
  if (typeName === 'TIME_MICROS' && schema.type === 'time')
    return (micros: bigint) => plainTimeAt(micros * nanosPerUnit.micros)
  if (typeName === 'UINT_32') return (bits: number) => BigInt(bits >>> 0)
  switch (schema.type) {
    case 'string':
      return (bytes: Uint8Array) => utf8.decode(bytes)
    case 'bytes':
      return (bytes: Uint8Array) => Buffer.from(bytes)
    case 'decimal': {
      const scale = node.element.scale ?? 0
      return (unscaled: Uint8Array | number | bigint) =>
        unscaled instanceof Uint8Array
          ? fromUnscaledBytes(Buffer.from(unscaled), scale)
          : new Decimal(`${unscaled}e${-scale}`)
    }
    case 'date':
    case 'time':
    case 'timestamp':
      return (count) => timeCounts[schema.type as 'date'].fromCount(Number(count)) as Value
    case 'array':
      return repeatedConverterOf([schema.items], node, ([item]) => item as Value)
    case 'map': {
      const entriesOf = repeatedConverterOf([schema.keys, schema.values], node, (pair) => pair)
      return schema.keys.type === 'string'
        ? (raw) => Object.fromEntries(entriesOf(raw))
        : (raw) => entriesOf(raw).map(([key = null, value = null]) => ({ key, value }))
    }
    case 'struct': {
      const schemas = schema.fields.map((field) => field.schema)
      const valuesOf = groupConverterOf(schemas, node)
      return (raw) =>
        Object.fromEntries(valuesOf(raw).map((value, index) => [schema.fields[index]?.name, value]))
    }
    default:
      return (value) => value
  }
}

function groupConverterOf(schemas: readonly DataSchema[], node: SchemaTree): (raw: Raw) => Value[] {
  const members = node.children.map((child, index) => ({
    name: child.element.name,
    convert: converterOf(schemas[index] as DataSchema, child),
  }))
  return (raw) => members.map(({ name, convert }) => convert(raw[name]))
}

/** A list or map is a group whose only member is a repeated group. */
function repeatedConverterOf<Item>(
  schemas: readonly DataSchema[],
  node: SchemaTree,
  toItem: (values: Value[]) => Item,
): (raw: Raw) => Item[] {
  const repeated = node.children[0] as SchemaTree
  const valuesOf = groupConverterOf(schemas, repeated)
  return (raw) => ((raw[repeated.element.name] ?? []) as Raw[]).map((row) => toItem(valuesOf(row)))
}
