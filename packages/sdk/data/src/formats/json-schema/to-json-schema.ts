import { defaultJson } from '../../json/envelope-schema.ts'
import type { DataSchema, Field } from '../../schema.ts'
import { physicalOf } from '../../schemas.ts'
import { enumSymbols } from '../binding.ts'
import { jsonSchemaNames } from '../names.ts'
import type { MappingOptions } from '../options.ts'

export function toJsonSchema(schema: DataSchema, options: MappingOptions): string {
  return JSON.stringify(generate(schema, options))
}

function generate(schema: DataSchema, options: MappingOptions): object {
  const isUnion = schema.type === 'struct' && schema.name === jsonSchemaNames.union
  const branches = isUnion
    ? schema.fields.map((field) => required(field.schema, options))
    : [required(schema, options)]
  if (schema.optional) return { oneOf: [{ type: 'null' }, ...branches] }
  return isUnion ? { oneOf: branches } : (branches[0] as object)
}

function required(schema: DataSchema, options: MappingOptions): object {
  const { name, version, doc, parameters } = physicalOf(schema)
  const symbols = enumSymbols(jsonSchemaNames.enum, schema).map(([symbol]) => symbol)
  const isEnum = symbols.length > 0
  return {
    ...content(schema, options),
    enum: isEnum ? symbols : undefined,
    title: name,
    description: doc,
    // The converter's encoding of a composite default need not match this schema.
    default: isComposite(schema) ? undefined : defaultJson(schema, { decimalFormat: 'numeric' }),
    'connect.version': version,
    'connect.parameters': isEnum ? undefined : parameters,
  }
}

const isComposite = ({ type }: DataSchema) =>
  type === 'array' || type === 'map' || type === 'struct'

function content(schema: DataSchema, options: MappingOptions): object {
  switch (schema.type) {
    case 'boolean':
    case 'string':
      return { type: schema.type }
    case 'bytes':
      return { type: 'string', 'connect.type': 'bytes' }
    case 'float32':
    case 'float64':
    case 'decimal':
      return { type: 'number', 'connect.type': physicalOf(schema).type }
    case 'array':
      return { type: 'array', items: generate(schema.items, options) }
    case 'map': {
      const { keys, values } = schema
      if (keys.type === 'string' && !keys.optional) {
        const additionalProperties = generate(values, options)
        return { type: 'object', 'connect.type': 'map', additionalProperties }
      }
      const fields = [
        { name: 'key', schema: keys },
        { name: 'value', schema: values },
      ]
      return { type: 'array', 'connect.type': 'map', items: objectOf(fields, options) }
    }
    case 'struct':
      return objectOf(schema.fields, options)
    default:
      return { type: 'integer', 'connect.type': physicalOf(schema).type }
  }
}

function objectOf(fields: readonly Field[], options: MappingOptions): object {
  const properties = fields.map(({ name, schema }, index) => [
    name,
    { 'connect.index': index, ...generate(schema, options) },
  ])
  return {
    type: 'object',
    properties: Object.fromEntries(properties),
    additionalProperties: options.additionalProperties === false ? false : undefined,
  }
}
