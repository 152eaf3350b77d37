/** Reads the JSON encoding of Kafka's `JsonConverter`. */
import type { Value } from '@naru/serdes'
import {
  decimalFromBytes,
  getOwn,
  memoize,
  mismatch,
  setOwn,
  toArray,
  toDecimal,
  toDouble,
  toFloat,
  toInt64,
  toStruct,
} from '@naru/serdes/internal'
import type { DataSchema, MapSchema, StructSchema } from '../schema.ts'
import { defaultOf } from '../schemas.ts'
import { convertAt, reporting } from '../values/paths.ts'
import { timeCounts } from '../values/time.ts'
import { hasType, typeMismatch } from '../values/validate.ts'
import type { JsonOptions } from './writer.ts'

type Reader = (json: unknown) => Value

const replacingReader = memoize((schema: DataSchema) => reporting(compile(schema, true)))
const preservingReader = memoize((schema: DataSchema) => reporting(compile(schema, false)))

/**
 * Returns a cached function that converts the result of `parseJson` to a value of the schema. It
 * reads both decimal formats, ignores undeclared fields, and throws `SerializationError`.
 */
export function jsonReader(schema: DataSchema, options: JsonOptions = {}): (json: Value) => Value {
  return (options.replaceNullWithDefault ?? true)
    ? replacingReader(schema)
    : preservingReader(schema)
}

function compile(schema: DataSchema, replacesNull: boolean): Reader {
  const read = compileContent(schema, replacesNull)
  return (json) => {
    if (json !== null && json !== undefined) return read(json)
    const value = json === null && schema.optional && !replacesNull ? null : defaultOf(schema)
    if (value === null && !schema.optional) throw typeMismatch(schema, json)
    return value
  }
}

function compileContent(schema: DataSchema, replacesNull: boolean): Reader {
  const isValid = hasType[schema.type]
  switch (schema.type) {
    case 'boolean':
    case 'int8':
    case 'int16':
    case 'int32':
    case 'string':
      return (json) => {
        if (isValid(json)) return json as Value
        throw typeMismatch(schema, json)
      }
    case 'int64':
      return toInt64
    case 'float32':
      // Kafka parses a fraction as a BigDecimal, so it does not round to a double first.
      return (json) => nonFinite.get(json) ?? toFloat(json)
    case 'float64':
      return (json) => nonFinite.get(json) ?? toDouble(json)
    case 'bytes':
      return (json) => (Buffer.isBuffer(json) ? json : fromBase64(json))
    case 'decimal':
      return (json) =>
        typeof json === 'string'
          ? decimalFromBytes(fromBase64(json), schema.scale)
          : toDecimal(json)
    case 'date':
    case 'time':
    case 'timestamp': {
      const { fromCount } = timeCounts[schema.type]
      return (json) => {
        if (Number.isInteger(json)) return fromCount(json as number) as Value
        if (isValid(json)) return json as Value
        throw mismatch(`a ${schema.type} as an integer`, json)
      }
    }
    case 'array':
      return arrayReader(compile(schema.items, replacesNull))
    case 'map':
      return mapReader(schema, replacesNull)
    case 'struct':
      return structReader(schema, replacesNull)
  }
}

const nonFinite = new Map<unknown, number>([NaN, Infinity, -Infinity].map((n) => [`${n}`, n]))

function fromBase64(json: unknown): Buffer {
  if (typeof json === 'string' && /^[\w+/-]*={0,2}$/.test(json)) return Buffer.from(json, 'base64')
  throw mismatch('base64 text', json)
}

function arrayReader(read: Reader): Reader {
  return (json) => toArray(json).map((item, index) => convertAt(index, read, item))
}

function mapReader(schema: MapSchema, replacesNull: boolean): Reader {
  const read = compile(schema.values, replacesNull)
  if (schema.keys.type === 'string') {
    return (json) =>
      Object.fromEntries(
        Object.entries(toStruct(json)).map(([key, item]) => [key, convertAt(key, read, item)]),
      )
  }
  const readKey = compile(schema.keys, replacesNull)
  return arrayReader((entry) => {
    if (!Array.isArray(entry) || entry.length !== 2) throw mismatch('a [key, value] pair', entry)
    return { key: readKey(entry[0]), value: read(entry[1]) }
  })
}

function structReader(schema: StructSchema, replacesNull: boolean): Reader {
  const fields = schema.fields.map(({ name, schema: field }) => ({
    name,
    read: compile(field, replacesNull),
  }))
  return (json) => {
    const members = toStruct(json)
    const struct: Record<string, Value> = {}
    for (const { name, read } of fields) {
      setOwn(struct, name, convertAt(name, read, getOwn(members, name)))
    }
    return struct
  }
}
