import { getOwn, toStruct } from '@naru/serdes/internal'
import type { DataSchema, StructSchema } from '../schema.ts'
import { defaultOf } from '../schemas.ts'
import { applyAt, arrayOf, type Binding, bind, objectMapOf, structOf } from './binding.ts'

export interface PreparationOptions {
  /** Replaces the characters that Avro and Protobuf do not allow in names with `_`. */
  readonly scrubInvalidNames?: boolean | undefined
  /** Whether a null stands for the default, even if the schema is optional. Defaults to true. */
  readonly replaceNullWithDefault?: boolean | undefined
}

/**
 * Applies `options` to a schema before `toFormatSchema`. Returns the schema to write with, and in
 * `write` the conversion of values to it, which is undefined if they need none.
 */
export function prepare(schema: DataSchema, options: PreparationOptions): Binding {
  const content = prepareContent(schema, options)
  const fallback = defaultOf(schema)
  if (fallback === null) return content
  const { write = (value) => value } = content
  const prepared = { ...content.schema, default: write(fallback) }
  if (schema.optional && options.replaceNullWithDefault === false) {
    return { schema: prepared, write: content.write }
  }
  return { schema: prepared, write: (value) => write(value ?? fallback) }
}

function prepareContent(schema: DataSchema, options: PreparationOptions): Binding {
  if (schema.type === 'struct') return prepareStruct(schema, options)
  if (schema.type === 'array') {
    const items = prepare(schema.items, options)
    return { schema: { ...schema, items: items.schema }, write: arrayOf(items).write }
  }
  if (schema.type !== 'map') return { schema }
  const key = { ...prepare(schema.keys, options), name: 'key' }
  const value = { ...prepare(schema.values, options), name: 'value' }
  const { write } =
    schema.keys.type === 'string' ? objectMapOf(value) : arrayOf(structOf([key, value]))
  return { schema: { ...schema, keys: key.schema, values: value.schema }, write }
}

const scrub = (name: string) => name.replace(/\W/g, '_').replace(/^(?=\d|$)/, '_')

function prepareStruct(schema: StructSchema, options: PreparationOptions): Binding {
  const rename = options.scrubInvalidNames ? scrub : (name: string) => name
  const members = schema.fields.map(({ name, schema: field }) => ({
    ...prepare(field, options),
    original: name,
    name: rename(name),
  }))
  const prepared: StructSchema = {
    ...schema,
    name: schema.name?.split('.').map(rename).join('.'),
    fields: members.map(({ name, schema: field }) => ({ name, schema: field })),
  }
  if (members.every(({ name, original }) => name === original)) {
    return { schema: prepared, write: structOf(members).write }
  }
  return bind(prepared, undefined, (value) =>
    Object.fromEntries(
      members.map(({ name, original, write }) => [
        name,
        applyAt(original, write, getOwn(toStruct(value), original)),
      ]),
    ),
  )
}
