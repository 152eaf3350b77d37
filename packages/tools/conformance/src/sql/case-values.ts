/** Between the plain JSON of the cases and the values of a registered schema. */
import { type DataSchema, Decimal, type Value } from '@naru/data'
import { timeCounts } from '@naru/data/internal'
import { type Json, Numeral } from './cases.ts'
import { isObject } from './matching.ts'

type Struct = Record<string, Value>

function entriesOf(json: Json): [Json, Json][] {
  if (!Array.isArray(json)) return Object.entries(json as Record<string, Json>)
  return (json as Record<string, Json>[]).map(({ key = null, value = null }) => [key, value])
}

export function toValue(json: Json, schema: DataSchema): Value {
  if (json === null) return null
  const text = String(json)
  switch (schema.type) {
    case 'boolean':
      return text.toLowerCase() === 'true'
    case 'int64':
      return BigInt(text)
    case 'string':
      return isObject(json) || Array.isArray(json) ? JSON.stringify(json) : text
    case 'bytes':
      return Buffer.from(text, 'base64')
    case 'decimal':
      return new Decimal(text)
    case 'date':
    case 'time':
    case 'timestamp':
      return timeCounts[schema.type].fromCount(Number(text)) as Value
    case 'array':
      return (json as Json[]).map((item) => toValue(item, schema.items))
    case 'map': {
      const entries = entriesOf(json).map(
        ([k, v]) => [toValue(k, schema.keys), toValue(v, schema.values)] as const,
      )
      return schema.keys.type === 'string'
        ? Object.fromEntries(entries)
        : entries.map(([key, value]) => ({ key, value }))
    }
    case 'struct': {
      const given = Object.entries(json as Record<string, Json>)
      const fields = schema.fields.flatMap(({ name, schema: field }) => {
        const entry =
          given.find(([key]) => key === name) ??
          given.find(([key]) => key.toUpperCase() === name.toUpperCase())
        return entry === undefined ? [] : [[name, toValue(entry[1], field)]]
      })
      return Object.fromEntries(fields)
    }
    default:
      return Number(text)
  }
}

export function toJson(value: Value, schema: DataSchema): Json {
  if (value === null) return null
  switch (schema.type) {
    case 'boolean':
    case 'string':
      return value as Json
    case 'float32':
    case 'float64':
      return new Numeral(String(value), 'double')
    case 'bytes':
      return (value as Buffer).toString('base64')
    case 'decimal':
      return new Numeral((value as Decimal).toFixed(schema.scale), 'decimal')
    case 'date':
    case 'time':
    case 'timestamp':
      return new Numeral(String(timeCounts[schema.type].toCount(value)))
    case 'array':
      return (value as Value[]).map((item) => toJson(item, schema.items))
    case 'map':
      return Object.fromEntries(
        entriesOf(value as Json).map(([key, item]) => [key, toJson(item as Value, schema.values)]),
      )
    case 'struct':
      return Object.fromEntries(
        schema.fields.map(({ name, schema: field }) => [
          name,
          toJson((value as Struct)[name] ?? null, field),
        ]),
      )
    default:
      return new Numeral(String(value))
  }
}
