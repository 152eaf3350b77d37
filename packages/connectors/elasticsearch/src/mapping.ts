import type { DataSchema, Field } from '@naru/data'

const scalars = {
  boolean: { type: 'boolean' },
  int8: { type: 'byte' },
  int16: { type: 'short' },
  int32: { type: 'integer' },
  int64: { type: 'long' },
  float32: { type: 'float' },
  float64: { type: 'double' },
  decimal: { type: 'double' },
  string: { type: 'text', fields: { keyword: { type: 'keyword', ignore_above: 256 } } },
  bytes: { type: 'binary' },
  date: { type: 'date' },
  time: { type: 'keyword' },
  timestamp: { type: 'date' },
}

export function mappingOf(schema: DataSchema): object {
  switch (schema.type) {
    case 'array':
      return mappingOf(schema.items)
    case 'map':
      if (schema.keys.type === 'string') return { type: 'object' }
      return objectOf([
        { name: 'key', schema: schema.keys },
        { name: 'value', schema: schema.values },
      ])
    case 'struct':
      return objectOf(schema.fields)
    default:
      return scalars[schema.type]
  }
}

function objectOf(fields: readonly Field[]): object {
  const entries = fields.map(({ name, schema }) => [name, mappingOf(schema)])
  return { properties: Object.fromEntries(entries) }
}
