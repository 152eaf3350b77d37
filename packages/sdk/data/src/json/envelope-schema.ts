/** The `schema` member of the envelope that Kafka's `JsonConverter` writes. */
import { SchemaError, type Value } from '@naru/serdes'
import { isStruct } from '@naru/serdes/internal'
import type { DataSchema, Field } from '../schema.ts'
import { SchemaWalk } from '../schema-walk.ts'
import { attributesFrom, physicalOf, scalarSchema } from '../schemas.ts'
import { jsonReader } from './reader.ts'
import { type JsonOptions, jsonWriter } from './writer.ts'

const scalarTypes = new Map(
  Object.entries({
    boolean: 'boolean',
    int8: 'int8',
    int16: 'int16',
    int32: 'int32',
    int64: 'int64',
    float: 'float32',
    double: 'float64',
    string: 'string',
    bytes: 'bytes',
  } as const),
)
const typeNames = new Map<string, string>([...scalarTypes].map(([name, type]) => [type, name]))

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

/** Members are in Kafka's order. The result is for `JSON.stringify`. */
export function toEnvelopeSchema(schema: DataSchema, options: JsonOptions): object {
  const { type, name, version, doc, parameters } = physicalOf(schema)
  const nested = (child: DataSchema) => toEnvelopeSchema(child, options)
  return {
    type: typeNames.get(type) ?? type,
    items: schema.type === 'array' ? nested(schema.items) : undefined,
    keys: schema.type === 'map' ? nested(schema.keys) : undefined,
    values: schema.type === 'map' ? nested(schema.values) : undefined,
    fields:
      schema.type === 'struct'
        ? schema.fields.map((field) => ({ ...nested(field.schema), field: field.name }))
        : undefined,
    optional: schema.optional ?? false,
    name,
    version,
    doc,
    parameters,
    default: defaultJson(schema, options),
  }
}

/** The default of a schema for `JSON.stringify`, with its numbers exactly as they are written. */
export function defaultJson(schema: DataSchema, options: JsonOptions): unknown {
  if (schema.default === undefined || schema.default === null) return undefined
  return JSON.parse(
    jsonWriter(schema, options)(schema.default),
    (_, value, { source = '' }: { source?: string } = {}) =>
      typeof value === 'number' ? rawJSON(source) : value,
  )
}

export function fromEnvelopeSchema(json: unknown, walk = new SchemaWalk()): DataSchema {
  if (!isStruct(json)) throw new SchemaError('The schema of an envelope must be an object')
  return walk.enter(json, 'the schema', () => {
    const bare = withoutDefault(json, walk)
    const schema = json['optional'] === true ? { ...bare, optional: true } : bare
    const fallback = (json['default'] ?? null) as Value
    return fallback === null ? schema : { ...schema, default: jsonReader(schema)(fallback) }
  })
}

function withoutDefault(json: Record<string, unknown>, walk: SchemaWalk): DataSchema {
  const { type, name, version, doc, parameters, items, keys, values, fields } = json
  const attributes = attributesFrom({ name, version, doc, parameters })
  const nested = (child: unknown) => fromEnvelopeSchema(child, walk)
  if (type === 'array') return { type, items: nested(items), ...attributes }
  if (type === 'map') return { type, keys: nested(keys), values: nested(values), ...attributes }
  if (type === 'struct') {
    if (!Array.isArray(fields)) throw new SchemaError('A struct schema must have a "fields" array')
    const toField = (field: { field?: unknown } | null): Field => {
      if (typeof field?.field === 'string') return { name: field.field, schema: nested(field) }
      throw new SchemaError('Each field of a struct schema must have its name in "field"')
    }
    return { type, fields: fields.map(toField), ...attributes }
  }
  const scalar = scalarTypes.get(type as string)
  if (scalar !== undefined) return scalarSchema(scalar, attributes)
  const known = [...scalarTypes.keys(), 'array', 'map', 'struct'].join(', ')
  const actual = typeof type === 'string' ? type.slice(0, 50) : typeof type
  throw new SchemaError(`The type of a schema must be one of ${known}, got ${actual}`)
}
