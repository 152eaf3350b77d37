import { Decimal, type Value } from '@naru/serdes'
import { isStruct } from '@naru/serdes/internal'
import type { DataSchema, SchemaAndValue } from '../schema.ts'
import { formatDecimal, formatFloat32, formatFloat64 } from './numbers.ts'

/**
 * The text that Java's `toString` gives a Connect value, such as `Struct{id=1}`. Unlike there,
 * bytes are base64 and times ISO 8601.
 */
export function displayText({ schema, value }: SchemaAndValue): string {
  return display(schema, value)
}

function display(schema: DataSchema | null, value: Value): string {
  if (typeof value === 'number' && schema?.type === 'float32') return formatFloat32(value)
  if (typeof value === 'number' && schema?.type === 'float64') return formatFloat64(value)
  if (value instanceof Decimal && schema?.type === 'decimal') {
    return formatDecimal(value, schema.scale)
  }
  if (Buffer.isBuffer(value)) return value.toString('base64')
  if (!Array.isArray(value) && !isStruct(value)) return String(value)
  const members = value as Record<string, Value>
  if (schema?.type === 'struct') {
    const fields = schema.fields.flatMap(({ name, schema: field }) => {
      const item = members[name] ?? null
      return item === null ? [] : `${name}=${display(field, item)}`
    })
    return `Struct{${fields.join(',')}}`
  }
  if (Array.isArray(value) && schema?.type !== 'map') {
    const items = schema?.type === 'array' ? schema.items : null
    return `[${value.map((item) => display(items, item)).join(', ')}]`
  }
  const { keys = null, values = null } = schema?.type === 'map' ? schema : {}
  const entries = Array.isArray(value)
    ? (value as { key: Value; value: Value }[])
    : Object.entries(members).map(([key, item]) => ({ key, value: item }))
  const texts = entries.map(
    (entry) => `${display(keys, entry.key)}=${display(values, entry.value)}`,
  )
  return `{${texts.join(', ')}}`
}
