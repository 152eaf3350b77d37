import { Decimal, SerializationError, type Value } from '@naru/serdes'
import { isStruct, mismatch } from '@naru/serdes/internal'
import { jsonReader } from '../json/reader.ts'
import type { DataSchema, SchemaAndValue } from '../schema.ts'
import { convertAt, reporting } from './paths.ts'
import { hasType } from './validate.ts'

const maxDepth = 100
const exactTypes = ['boolean', 'string', 'bytes', 'date', 'time', 'timestamp'] as const

/**
 * Gives a schemaless value a schema in which everything is optional. Objects become structs,
 * integers `int64`, other numbers `float64` unless that would round them, and nulls strings.
 * @throws SerializationError if an array mixes types.
 */
export function withInferredSchema(value: Value): SchemaAndValue & { readonly schema: DataSchema } {
  const schema = reporting((values: Value[]) => commonSchema(values, 0))([value])
  return { schema, value: jsonReader(schema)(value) }
}

function commonSchema(candidates: readonly Value[], depth: number): DataSchema {
  if (depth > maxDepth) throw new SerializationError(`nested more than ${maxDepth} levels deep`)
  const values = candidates.filter((value) => value !== null)
  const nested = (children: readonly Value[]) => commonSchema(children, depth + 1)
  const optional = true
  if (values.length === 0) return { type: 'string', optional }
  const type = exactTypes.find((name) => values.every(hasType[name]))
  if (type !== undefined) return { type, optional }
  if (values.every(isNumeric)) return numericSchema(values)
  if (values.every(Array.isArray)) return { type: 'array', items: nested(values.flat()), optional }
  if (!values.every(isStruct)) throw mismatch('values of one type', values)
  const members = Map.groupBy(values.flatMap(Object.entries), ([name]) => name)
  const fields = [...members].map(([name, entries]) => {
    const children = entries.map(([, item]) => item)
    return { name, schema: convertAt(name, nested, children) }
  })
  return { type: 'struct', fields, optional }
}

function isNumeric(value: Value): value is number | bigint | Decimal {
  return typeof value === 'number' || typeof value === 'bigint' || value instanceof Decimal
}

function numericSchema(values: readonly (number | bigint | Decimal)[]): DataSchema {
  const optional = true
  if (values.every((value) => Number.isSafeInteger(value) || hasType.int64(value))) {
    return { type: 'int64', optional }
  }
  if (values.every(hasType.float64)) return { type: 'float64', optional }
  const scale = values.reduce<number>(
    (max, value) => Math.max(max, new Decimal(`${value}`).decimalPlaces()),
    0,
  )
  return { type: 'decimal', scale, optional }
}
