/** Reads the JSON encoding of Kafka's `JsonConverter`. */
import { Decimal, Temporal, type Value } from '@naru/serdes'
import {
  decimalFromBytes,
  getOwn,
  memoize,
  mismatch,
  setOwn,
  toArray,
  toDecimal,
  toFloat,
  toFloat64,
  toInt64,
  toStruct,
} from '@naru/serdes/internal'
import type { DataSchema, MapSchema, StructSchema } from '../schema.ts'
import { defaultOf } from '../schemas.ts'
import { convertAt, errorAt, reporting } from '../values/paths.ts'
import { millisPerDay, timeCounts } from '../values/time.ts'
import { plainTimeAt } from '../values/time-units.ts'
import { hasType, typeMismatch } from '../values/validate.ts'
import type { JsonOptions } from './writer.ts'

type Reader = (json: unknown) => Value

const variantsOf = memoize((_: DataSchema) => new Map<number, (json: Value) => Value>())

/**
 * Returns a cached function that converts the result of `parseJson` to a value of the schema. It
 * reads both decimal formats, and throws `SerializationError`.
 */
export function jsonReader(schema: DataSchema, options: JsonOptions = {}): (json: Value) => Value {
  const variant =
    Number(options.replaceNullWithDefault ?? true) + (options.rejectUndeclared ? 2 : 0)
  return variantsOf(schema).getOrInsertComputed(variant, () => reporting(compile(schema, options)))
}

/** Throws `SerializationError` if reading only the declared fields would lose a value. */
export function checkDeclared(json: Record<string, unknown>, declared: ReadonlySet<string>): void {
  for (const name in json) {
    if (!declared.has(name) && json[name] !== null)
      throw errorAt(name, 'the schema does not declare this property')
  }
}

function compile(schema: DataSchema, options: JsonOptions): Reader {
  const read = compileContent(schema, options)
  const replacesNull = options.replaceNullWithDefault ?? true
  return (json) => {
    if (json !== null && json !== undefined) return read(json)
    const value = json === null && schema.optional && !replacesNull ? null : defaultOf(schema)
    if (value === null && !schema.optional) throw typeMismatch(schema, json)
    return value
  }
}

function compileContent(schema: DataSchema, options: JsonOptions): Reader {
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
      return (json) => nonFinite.get(json) ?? toFloat64(json)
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
        const fine = fromFraction(schema.type, json)
        if (fine !== undefined) return fine
        throw mismatch(`a ${schema.type} as an integer`, json)
      }
    }
    case 'array':
      return arrayReader(compile(schema.items, options))
    case 'map':
      return mapReader(schema, options)
    case 'struct':
      return structReader(schema, options)
  }
}

/** Reads the milliseconds with a fraction that `jsonWriter` has for a schema with `subMillis`. */
function fromFraction(type: string, json: unknown): Value | undefined {
  if (type === 'date') return undefined
  if (typeof json !== 'number' && !(json instanceof Decimal)) return undefined
  const [, whole, fraction = ''] =
    /^(-?\d{1,16})\.(\d{1,6})$/.exec(new Decimal(json).toFixed()) ?? []
  if (whole === undefined) return undefined
  const nanos = BigInt(whole + fraction.padEnd(6, '0'))
  if (type === 'timestamp') return new Temporal.Instant(nanos)
  return nanos >= 0n && Number(whole) < millisPerDay ? plainTimeAt(nanos) : undefined
}

const nonFinite = new Map<unknown, number>([NaN, Infinity, -Infinity].map((n) => [`${n}`, n]))

function fromBase64(json: unknown): Buffer {
  if (typeof json === 'string' && /^[\w+/-]*={0,2}$/.test(json)) return Buffer.from(json, 'base64')
  throw mismatch('base64 text', json)
}

function arrayReader(read: Reader): Reader {
  return (json) => toArray(json).map((item, index) => convertAt(index, read, item))
}

function mapReader(schema: MapSchema, options: JsonOptions): Reader {
  const read = compile(schema.values, options)
  if (schema.keys.type === 'string') {
    return (json) =>
      Object.fromEntries(
        Object.entries(toStruct(json)).map(([key, item]) => [key, convertAt(key, read, item)]),
      )
  }
  const readKey = compile(schema.keys, options)
  return arrayReader((entry) => {
    if (!Array.isArray(entry) || entry.length !== 2) throw mismatch('a [key, value] pair', entry)
    return { key: readKey(entry[0]), value: read(entry[1]) }
  })
}

function structReader(schema: StructSchema, options: JsonOptions): Reader {
  const fields = schema.fields.map(({ name, schema: field }) => ({
    name,
    read: compile(field, options),
  }))
  const declared = options.rejectUndeclared ? new Set(fields.map(({ name }) => name)) : undefined
  return (json) => {
    const members = toStruct(json)
    if (declared !== undefined) checkDeclared(members, declared)
    const struct: Record<string, Value> = {}
    for (const { name, read } of fields) {
      setOwn(struct, name, convertAt(name, read, getOwn(members, name)))
    }
    return struct
  }
}
