import { Decimal, Temporal, type Value } from '@naru/serdes'
import { getOwn, isStruct, memoize, mismatch, toArray, toStruct } from '@naru/serdes/internal'
import type { DataSchema } from '../schema.ts'
import { formatDecimal } from './numbers.ts'
import { convertAt, errorAt, reporting } from './paths.ts'

const isInteger = (bits: number) => {
  const limit = 2 ** (bits - 1)
  return (value: unknown) =>
    typeof value === 'number' && Number.isInteger(value) && value >= -limit && value < limit
}

/** Whether a value has the representation of a type. Children are not checked. */
export const hasType: Readonly<Record<DataSchema['type'], (value: unknown) => boolean>> = {
  boolean: (value) => typeof value === 'boolean',
  int8: isInteger(8),
  int16: isInteger(16),
  int32: isInteger(32),
  int64: (value) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
  float32: (value) => typeof value === 'number',
  float64: (value) => typeof value === 'number',
  string: (value) => typeof value === 'string',
  bytes: Buffer.isBuffer,
  decimal: (value) => value instanceof Decimal,
  date: (value) => value instanceof Temporal.PlainDate,
  time: (value) => value instanceof Temporal.PlainTime,
  timestamp: (value) => value instanceof Temporal.Instant,
  array: Array.isArray,
  map: (value) => Array.isArray(value) || isStruct(value),
  struct: isStruct,
}

export function typeMismatch({ type }: DataSchema, value: unknown): Error {
  return mismatch(type === 'int64' ? 'int64 (a bigint)' : type, value)
}

/**
 * Checks a value against a schema, recursively. Null requires an optional schema, whatever its
 * default. A struct must have every field of its schema, even optional ones, and no others.
 *
 * @throws SerializationError with the path of the first part that does not match.
 */
export function validateValue(schema: DataSchema, value: Value): void {
  validatorOf(schema)(value)
}

type Validator = (value: unknown) => void

const validatorOf = memoize((schema: DataSchema): Validator => {
  const isValid = hasType[schema.type]
  const validateContent = contentValidator(schema)
  return reporting((value) => {
    if (value === null && schema.optional) return
    if (!isValid(value)) throw typeMismatch(schema, value)
    validateContent?.(value)
  })
})

function contentValidator(schema: DataSchema): Validator | undefined {
  if (schema.type === 'decimal') return (value) => formatDecimal(value as Decimal, schema.scale)
  if (schema.type === 'array') return eachItem(validatorOf(schema.items))
  if (schema.type === 'struct') {
    return structValidator(new Map(schema.fields.map((f) => [f.name, validatorOf(f.schema)])))
  }
  if (schema.type !== 'map') return undefined
  const validate = validatorOf(schema.values)
  if (schema.keys.type !== 'string') {
    const entry = new Map(Object.entries({ key: validatorOf(schema.keys), value: validate }))
    return eachItem(structValidator(entry))
  }
  return (value) => {
    for (const [key, item] of Object.entries(toStruct(value))) convertAt(key, validate, item)
  }
}

function eachItem(validate: Validator): Validator {
  return (value) => {
    for (const [index, item] of toArray(value).entries()) convertAt(index, validate, item)
  }
}

function structValidator(fields: ReadonlyMap<string, Validator>): Validator {
  return (value) => {
    const struct = toStruct(value)
    for (const [name, validate] of fields) convertAt(name, validate, getOwn(struct, name))
    const unknown = Object.keys(struct).find((name) => !fields.has(name))
    if (unknown !== undefined) throw errorAt(unknown, 'the schema has no such field')
  }
}
