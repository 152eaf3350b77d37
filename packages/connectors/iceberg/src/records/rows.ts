/** Converts the values of records to the rows of a table. */
import { DataError } from '@naru/connect-api'
import { type DataSchema, isStruct, type SchemaAndValue, type Value } from '@naru/data'
import type { Row } from '../spec/partitioning.ts'
import {
  childrenOf,
  type Field,
  fileNamesOf,
  parsePrimitive,
  type StructType,
  type Type,
} from '../spec/schema.ts'
import type { NameMatcher } from './names.ts'
import { scalarConverter } from './scalars.ts'

export interface RowOptions {
  readonly matcher: NameMatcher
  /** Whether a field without a column is dropped. Otherwise its record is invalid. */
  readonly ignoresUnknownFields: boolean
  readonly replacesNullWithDefault: boolean
}

/** Counts the memory of converted values. */
export interface Meter {
  bytes: number
}

/** @throws DataError if the row would not hold the value exactly. */
export type RowConverter = (data: SchemaAndValue, meter: Meter) => Row

type Converter = (value: Value, meter: Meter) => unknown
type Struct = Record<string, Value>

/** A reference and a small object. */
const bytesPerValue = 32
const bytesPerBuffer = 96

/** The memory of a stored value, as a `Meter` would count it. */
export function memoryOf(value: unknown): number {
  if (typeof value === 'string') return bytesPerValue + value.length
  if (value instanceof Buffer) return bytesPerValue + bytesPerBuffer + value.length
  if (typeof value !== 'object' || value === null) return bytesPerValue
  return Object.values(value).reduce<number>((sum, each) => sum + memoryOf(each), bytesPerValue)
}

export function rowConverter(schema: StructType, options: RowOptions): RowConverter {
  const compile = (source?: DataSchema) => structConverter(schema, source, '', options)
  const schemaless = compile()
  const compiled = new WeakMap<DataSchema, Converter>()
  return ({ schema: source, value }, meter) => {
    let convert = source === null ? schemaless : compiled.get(source)
    if (convert === undefined) {
      convert = compile(source as DataSchema)
      compiled.set(source as DataSchema, convert)
    }
    const row = convert(value, meter)
    if (row !== undefined) return row as Row
    throw new DataError(`The value of a record must be a struct or object, got ${kindOf(value)}`, {
      hint: 'Check value.converter, or wrap the value with HoistField.',
    })
  }
}

function fieldConverter(
  { type, required }: Field,
  source: DataSchema | undefined,
  path: string,
  options: RowOptions,
): Converter {
  const convert = typeConverter(type, source, path, options)
  const usesDefault = options.replacesNullWithDefault || source?.optional !== true
  const fallback = usesDefault ? (source?.default ?? null) : null
  return (given, meter) => {
    const value = given ?? fallback
    if (value === null) return required ? missing(path) : null
    const result = convert(value, meter)
    if (typeof result === 'string') meter.bytes += result.length
    else if (result instanceof Buffer) meter.bytes += bytesPerBuffer + result.length
    if (result !== undefined) return result
    const name = typeof type === 'string' ? type : type.type
    throw new DataError(
      `The ${name} column ${path} cannot hold the ${kindOf(value)} value exactly`,
      {
        hint: 'Convert or remove the field with a transform, or write to a table whose column has another type.',
      },
    )
  }
}

/** The converter returns undefined for a value that does not fit. */
function typeConverter(
  type: Type,
  source: DataSchema | undefined,
  path: string,
  options: RowOptions,
): Converter {
  if (typeof type === 'string') return scalarConverter(parsePrimitive(type), source)
  if (type.type === 'struct') return structConverter(type, source, `${path}.`, options)
  const child = (index: number, schema: DataSchema | undefined) => {
    const field = childrenOf(type)[index] as Field
    return fieldConverter(field, schema, `${path}.${field.name}`, options)
  }
  if (type.type === 'list') {
    const element = child(0, source?.type === 'array' ? source.items : undefined)
    return (items, meter) => {
      if (!Array.isArray(items)) return undefined
      meter.bytes += bytesPerValue * items.length
      return items.map((item) => element(item, meter))
    }
  }
  const map = source?.type === 'map' ? source : undefined
  const [toKey, toValue] = [child(0, map?.keys), child(1, map?.values)]
  return (given, meter) => {
    const entries = entriesOf(given, map !== undefined)?.map(([key, value]) => ({
      key: toKey(key, meter),
      value: toValue(value, meter),
    }))
    if (entries === undefined) return undefined
    meter.bytes += 3 * bytesPerValue * entries.length
    // Different keys, such as "1" and "01", may have become equal.
    return new Set(entries.map(({ key }) => key)).size === entries.length ? entries : undefined
  }
}

function entriesOf(map: Value, hasMapSchema: boolean): (readonly [Value, Value])[] | undefined {
  if (isStruct(map)) return Object.entries(map as Struct)
  if (!hasMapSchema || !Array.isArray(map)) return undefined
  return (map as { key: Value; value: Value }[]).map(({ key, value }) => [key, value])
}

function structConverter(
  { fields }: StructType,
  source: DataSchema | undefined,
  prefix: string,
  options: RowOptions,
): Converter {
  const indexOf = options.matcher(fields)
  const names = fileNamesOf(fields)
  const members = source?.type === 'struct' ? source.fields : []
  const sources = new Map(members.map(({ name, schema }) => [indexOf(name), schema]))
  const columns = fields.map((field, index) => {
    const schema = source?.type === 'map' ? source.values : sources.get(index)
    const path = prefix + field.name
    const convert = fieldConverter(field, schema, path, options)
    return { name: names[index] as string, path, required: field.required, convert }
  })
  const requiredColumns = columns.filter(({ required }) => required)
  const empty = Object.fromEntries(names.map((name) => [name, null]))
  return (struct, meter) => {
    if (!isStruct(struct)) return undefined
    const row: Row = { ...empty }
    meter.bytes += bytesPerValue * (columns.length + 1)
    for (const name of Object.keys(struct)) {
      const value = (struct as Struct)[name] ?? null
      const column = columns[indexOf(name) ?? columns.length]
      if (column === undefined) {
        if (!options.ignoresUnknownFields && !isVacant(value)) unknown(prefix + name)
      } else if (row[column.name] === null) row[column.name] = column.convert(value, meter)
      else if (value !== null) ambiguous(column.path)
    }
    for (const { name, path } of requiredColumns) if (row[name] === null) missing(path)
    return row
  }
}

/** Whether a value has nothing but nulls and empty collections, and so needs no column. */
function isVacant(value: Value, depth = 0): boolean {
  if (!Array.isArray(value) && !isStruct(value)) return value === null
  return depth < 100 && Object.values(value).every((item) => isVacant(item as Value, depth + 1))
}

function missing(path: string): never {
  throw new DataError(`The required column ${path} has no value`)
}

function ambiguous(path: string): never {
  throw new DataError(`Two fields belong to the column ${path}`, {
    hint: 'Rename or remove one of them with ReplaceField.',
  })
}

function unknown(path: string): never {
  throw new DataError(`The table has no column for the field ${path}`, {
    hint: 'Set iceberg.tables.evolve-schema-enabled or naru.iceberg.ignore-unknown-fields.',
  })
}

/** Errors name no value, because a status may be visible to users who cannot read the topic. */
function kindOf(value: Value): string {
  if (typeof value !== 'object') return typeof value
  return isStruct(value) ? 'object' : Object.prototype.toString.call(value).slice(8, -1)
}
