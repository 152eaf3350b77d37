/** Access to fields that is the same for structs and for schemaless objects. */
import { type ConnectRecord, DataError } from '@naru/connect-api'
import {
  type DataSchema,
  type Field,
  isStruct,
  optional,
  type SchemaAndValue,
  type StructSchema,
  type Value,
} from '@naru/data'
import { getOwn, memoize, setOwn } from '@naru/data/internal'
import type { DataTransform } from './plugin.ts'

export type Struct = Record<string, Value>

export const nullDefaultKey = {
  'replace.null.with.default': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether a top-level null field that has a default is read as that default.',
  },
} as const

export interface NullDefaults {
  readonly 'replace.null.with.default': boolean
}

/** What a transformation does to all values of one schema, or to schemaless ones. */
export interface Rewrite {
  readonly schema: DataSchema | null
  convert(value: Value, record: ConnectRecord): Value
}

/**
 * Compiles once per schema, which also gives converters the same output schema every time. A
 * tombstone passes unchanged.
 */
export function perSchema(
  config: NullDefaults,
  compile: (schema: DataSchema | null) => Rewrite,
): DataTransform {
  const rewriteOf = memoize((schema: DataSchema) => compile(schema))
  let schemaless: Rewrite | undefined
  return (data, record) => {
    if (data.value === null) return data
    if (data.schema === null) schemaless ??= compile(null)
    const { schema, convert } = data.schema ? rewriteOf(data.schema) : (schemaless as Rewrite)
    return { schema, value: convert(withDefaults(data, config), record) }
  }
}

const fieldsWithDefault = memoize(({ fields }: StructSchema) =>
  fields.filter(({ schema }) => schema.default !== undefined),
)

export function withDefaults({ schema, value }: SchemaAndValue, config: NullDefaults): Value {
  if (schema?.type !== 'struct' || !config['replace.null.with.default']) return value
  const defaulted = fieldsWithDefault(schema)
  if (defaulted.length === 0) return value
  const struct = { ...requireStruct(value) }
  for (const { name, schema: field } of defaulted) {
    setOwn(struct, name, fieldValue(struct, name) ?? field.default)
  }
  return struct
}

export function requireStruct(value: Value): Struct {
  if (isStruct(value)) return value as Struct
  const actual = value === null ? 'null' : Array.isArray(value) ? 'an array' : 'a scalar'
  throw new DataError(`Expected a struct or a schemaless object, got ${actual}`)
}

export function requireStructSchema(schema: DataSchema): StructSchema {
  if (schema.type === 'struct') return schema
  throw new DataError(`Expected a struct, got ${schema.type}`)
}

/** Changes the fields of a struct schema, and drops its default. */
export function withFields(
  schema: DataSchema | null,
  change: (fields: readonly Field[]) => readonly Field[],
): StructSchema | null {
  if (schema === null) return null
  const { default: _, ...struct } = requireStructSchema(schema)
  const fields = change(struct.fields)
  const [duplicate] = [...Map.groupBy(fields, ({ name }) => name)].filter(
    ([, all]) => all.length > 1,
  )
  if (duplicate !== undefined) throw new DataError(`Field ${duplicate[0]} would exist twice`)
  return { ...struct, fields }
}

export function fieldValue(struct: Struct, name: string): Value {
  return (getOwn(struct, name) ?? null) as Value
}

/** A schemaless object has no schema that would have shown the collision. */
export function addField(struct: Struct, name: string, value: Value): void {
  if (Object.hasOwn(struct, name)) throw new DataError(`Field ${name} would exist twice`)
  setOwn(struct, name, value)
}

/** The names that lead to a nested field. */
export type Path = readonly string[]

/** The schema of a nested field, which is optional if any struct on the way to it is. */
export function schemaAt(schema: DataSchema, path: Path): DataSchema {
  return path.reduce((parent, name, depth) => {
    const { fields } = requireStructSchema(parent)
    const field = fields.find((candidate) => candidate.name === name)?.schema
    if (field !== undefined) return depth > 0 && parent.optional ? optional(field) : field
    const known = fields.map((candidate) => candidate.name).join(', ')
    throw new DataError(`Unknown field ${path.join('.')}; the struct has ${known}`)
  }, schema)
}

/** The names in a nested struct. None if the path leads to no struct. */
export function fieldsAt(schema: DataSchema | undefined, [first, ...rest]: Path): string[] {
  const fields = schema?.type === 'struct' ? schema.fields : []
  if (first === undefined) return fields.map(({ name }) => name)
  return fieldsAt(fields.find(({ name }) => name === first)?.schema, rest)
}

export function valueAt(value: Value, path: Path): Value {
  return path.reduce(
    (parent: Value, name) => (parent === null ? null : fieldValue(requireStruct(parent), name)),
    value,
  )
}

export type FieldEdit = readonly [Path, compile: (schema: DataSchema | null) => Rewrite]

/** Rewrites nested fields, or the whole value for an empty path. Nulls and absent fields stay. */
export function editFields(schema: DataSchema | null, edits: readonly FieldEdit[]): Rewrite {
  const whole = edits.find(([path]) => path.length === 0)
  if (whole !== undefined) return whole[1](schema)
  const declared = schema && requireStructSchema(schema).fields
  const rewrites = new Map<string, Rewrite>()
  for (const [name = '', group] of Map.groupBy(edits, ([path]) => path[0])) {
    const field = declared ? declared.find((candidate) => candidate.name === name)?.schema : null
    const nested = group.map(([path, compile]): FieldEdit => [path.slice(1), compile])
    if (field !== undefined) rewrites.set(name, editFields(field, nested))
  }
  return {
    schema: withFields(schema, (fields) =>
      fields.map(({ name, schema: field }) => ({
        name,
        schema: rewrites.get(name)?.schema ?? field,
      })),
    ),
    convert(value, record) {
      const struct = { ...requireStruct(value) }
      for (const [name, { convert }] of rewrites) {
        const item = fieldValue(struct, name)
        if (item !== null) setOwn(struct, name, convert(item, record))
      }
      return struct
    },
  }
}

/** Gives `type` the optionality and the converted default of the schema that it replaces. */
export function retyped(
  schema: DataSchema | null,
  type: DataSchema,
  convert: (value: Value) => Value,
): Rewrite {
  if (schema === null) return { schema, convert }
  const target = schema.optional ? optional(type) : type
  const fallback = schema.default ?? null
  return { schema: fallback === null ? target : { ...target, default: convert(fallback) }, convert }
}
