/** The column types that a record needs. Their fields have no ids yet. */
import { DataError } from '@naru/connect-api'
import { type DataSchema, Decimal, isStruct, Temporal, type Value } from '@naru/data'
import { isVariableDecimal, semanticTimeOf } from '@naru/data/internal'
import { type Field, maxDecimalPrecision, type Type, withChildren } from '../spec/schema.ts'
import { toDecimal, toDouble, toFloat, toInt, toLong } from './scalars.ts'

export const unassignedId = -1

const maxDepth = 32
const listType = { type: 'list' } as Type
const mapType = { type: 'map' } as Type

const primitiveTypes = {
  boolean: 'boolean',
  int8: 'int',
  int16: 'int',
  int32: 'int',
  int64: 'long',
  float32: 'float',
  float64: 'double',
  string: 'string',
  bytes: 'binary',
  date: 'date',
  time: 'time',
  timestamp: 'timestamptz',
} as const

/** Nanoseconds remain a `long`, because format version 2 has only microseconds. */
function timeTypeOf(schema: DataSchema): string | undefined {
  const time = semanticTimeOf(schema)
  if (time === undefined || time.unit === 'nanos') return undefined
  if (time.unit === 'days') return 'date'
  if (time.isTimeOfDay) return 'time'
  return time.isInstant ? 'timestamptz' : 'timestamp'
}

/**
 * Returns undefined for a struct without fields, which Parquet cannot store.
 * @param forcesOptional Whether every column is optional, whatever the schema says.
 */
export function typeOfSchema(schema: DataSchema, forcesOptional: boolean): Type | undefined {
  const fieldOf = (name: string, child: DataSchema): Field[] => {
    const type = typeOfSchema(child, forcesOptional)
    const required = !forcesOptional && child.optional !== true
    if (type === undefined) return []
    return [{ id: unassignedId, name, required, type, ...(child.doc && { doc: child.doc }) }]
  }
  // No decimal column holds every `numeric`, which has any number of digits.
  if (isVariableDecimal(schema)) return 'string'
  switch (schema.type) {
    case 'struct':
      return structOf(schema.fields.flatMap(({ name, schema }) => fieldOf(name, schema)))
    case 'array':
      return listOf(fieldOf('element', schema.items))
    case 'map': {
      const children = [...fieldOf('key', schema.keys), ...fieldOf('value', schema.values)]
      return children.length === 2 ? withChildren(mapType, children) : undefined
    }
    case 'decimal':
      return decimalOf(schema.scale)
    default:
      return timeTypeOf(schema) ?? primitiveTypes[schema.type]
  }
}

/**
 * The narrowest type that holds all of some schemaless values. Returns undefined if they have
 * nothing but nulls and empty collections. Of mixed values, the first decides.
 */
export function typeOfValues(candidates: readonly Value[], depth = 0): Type | undefined {
  if (depth > maxDepth)
    throw new DataError(`A record may be nested at most ${maxDepth} levels deep`)
  const values = candidates.filter((value) => value !== null)
  const fieldOf = (name: string, children: readonly Value[]): Field[] => {
    const type = typeOfValues(children, depth + 1)
    return type === undefined ? [] : [{ id: unassignedId, name, required: false, type }]
  }
  const [first] = values
  if (first === undefined) return undefined
  if (Array.isArray(first)) return listOf(fieldOf('element', values.flat()))
  if (isStruct(first)) {
    const entries = values.flatMap((value) => (isStruct(value) ? Object.entries(value) : []))
    const members = [...Map.groupBy(entries, ([name]) => name)]
    const valuesOf = (group: typeof entries) => group.map(([, value]) => value as Value)
    return structOf(members.flatMap(([name, group]) => fieldOf(name, valuesOf(group))))
  }
  if (typeof first === 'number' || typeof first === 'bigint' || first instanceof Decimal)
    return numericType(values)
  if (typeof first === 'boolean') return 'boolean'
  if (first instanceof Buffer) return 'binary'
  if (first instanceof Temporal.PlainDate) return 'date'
  if (first instanceof Temporal.PlainTime) return 'time'
  return first instanceof Temporal.Instant ? 'timestamptz' : 'string'
}

function numericType(values: readonly Value[]): string {
  const converters = { int: toInt, long: toLong, float: toFloat, double: toDouble }
  for (const [type, convert] of Object.entries(converters))
    if (values.every((value) => convert(value) !== undefined)) return type
  const scales = values.map((value) => toDecimal(value)?.decimalPlaces() ?? 0)
  return decimalOf(scales.reduce((a, b) => Math.max(a, b)))
}

function decimalOf(scale: number): string {
  return `decimal(${maxDecimalPrecision}, ${Math.min(Math.max(scale, 0), maxDecimalPrecision)})`
}

function structOf(fields: readonly Field[]): Type | undefined {
  return fields.length > 0 ? { type: 'struct', fields } : undefined
}

function listOf(element: readonly Field[]): Type | undefined {
  return element.length > 0 ? withChildren(listType, element) : undefined
}
