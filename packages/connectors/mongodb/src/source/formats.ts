/** The representations of BSON that the Java connector writes. */
import { isDate } from 'node:util/types'
import {
  type DataSchema,
  Decimal,
  isStruct,
  type PrimitiveType,
  schemasEqual,
  Temporal,
  type Value,
} from '@naru/data'
import { formatFloat64 } from '@naru/data/internal'
import { BSON } from 'mongodb'

const extendedJson = (value: unknown) => BSON.EJSON.stringify(value, { relaxed: false })

/** Prints scalars with `special`, or as canonical Extended JSON if it returns undefined. */
function printer(special: (value: unknown) => string | undefined): (value: unknown) => string {
  const print = (value: unknown): string => {
    if (value === null || typeof value !== 'object') return JSON.stringify(value ?? null)
    if (Array.isArray(value)) return `[${value.map(print)}]`
    if (value instanceof BSON.Int32) return `${value.value}`
    if (value instanceof BSON.Double && Number.isFinite(value.value))
      return formatFloat64(value.value)
    if (!isDocument(value)) return special(value) ?? extendedJson(value)
    return `{${Object.entries(value).map(([name, item]) => `${JSON.stringify(name)}:${print(item)}`)}}`
  }
  return print
}

const isDocument = (value: unknown): value is BSON.Document =>
  isStruct(value) && !(value instanceof BSON.BSONValue)

/** A BSON timestamp is a subclass of `Long`. */
const isLong = (value: unknown): value is BSON.Long =>
  value instanceof BSON.Long && !(value instanceof BSON.Timestamp)

export const jsonFormatters: Readonly<Record<string, (value: unknown) => string>> = {
  ExtendedJson: extendedJson,
  /** The legacy strict mode of Extended JSON. */
  DefaultJson: printer((value) => {
    if (isDate(value)) return `{"$date":${millisOf(value)}}`
    const hasLegacyForm = value instanceof BSON.Binary || value instanceof BSON.BSONRegExp
    return hasLegacyForm ? BSON.EJSON.stringify(value, { legacy: true }) : undefined
  }),
  SimplifiedJson: printer((value) => {
    if (isLong(value)) return value.toString()
    if (isDate(value)) return `"${Temporal.Instant.fromEpochMilliseconds(millisOf(value))}"`
    if (value instanceof BSON.Binary) return `"${value.toString('base64')}"`
    const isText = value instanceof BSON.ObjectId || value instanceof BSON.Decimal128
    return isText ? `"${value}"` : undefined
  }),
}

function millisOf(date: { getTime(): number }): number {
  if (Number.isNaN(date.getTime())) throw new RangeError('a date is beyond the year 275760')
  return date.getTime()
}

const typed = (type: PrimitiveType, value: Value) => ({ schema: { type, optional: true }, value })
const timestamp = (ms: number) => typed('timestamp', Temporal.Instant.fromEpochMilliseconds(ms))

/**
 * Follows the BSON types, so a double stays a double although it has no fraction. A type that
 * Connect lacks becomes its Extended JSON, and so does each item of an array of mixed types.
 */
export function withSchema(value: unknown): { schema: DataSchema; value: Value } {
  if (typeof value === 'boolean') return typed('boolean', value)
  if (value === null || typeof value !== 'object') return typed('string', (value ?? null) as Value)
  if (Array.isArray(value)) return arrayWithSchema(value)
  if (isDocument(value)) {
    const members = Object.entries(value).map(([name, item]) => ({ name, ...withSchema(item) }))
    const fields = members.map(({ name, schema }) => ({ name, schema }))
    const struct = Object.fromEntries(members.map((member) => [member.name, member.value]))
    return { schema: { type: 'struct', fields, optional: true }, value: struct }
  }
  if (value instanceof BSON.Int32) return typed('int32', value.value)
  if (value instanceof BSON.Double) return typed('float64', value.value)
  if (isLong(value)) return typed('int64', value.toBigInt())
  if (isDate(value)) return timestamp(millisOf(value))
  if (value instanceof BSON.Timestamp) return timestamp(value.t * 1000)
  if (value instanceof BSON.Binary) return typed('bytes', Buffer.from(value.value()))
  if (value instanceof BSON.ObjectId) return typed('string', value.toHexString())
  const digits = value instanceof BSON.Decimal128 && /^-?\d+(?:\.(\d+))?$/.exec(value.toString())
  if (!digits) return typed('string', extendedJson(value))
  const schema: DataSchema = { type: 'decimal', scale: digits[1]?.length ?? 0, optional: true }
  return { schema, value: new Decimal(digits[0]) }
}

function arrayWithSchema(array: readonly unknown[]): { schema: DataSchema; value: Value } {
  const typedItems = array.map(withSchema)
  const text = withSchema(null).schema
  const [first = text, ...others] = typedItems.flatMap(({ schema, value }) =>
    value === null ? [] : schema,
  )
  const isUniform = others.every((schema) => schemasEqual(schema, first))
  return {
    schema: { type: 'array', items: isUniform ? first : text, optional: true },
    value: isUniform ? typedItems.map(({ value }) => value) : array.map(extendedJson),
  }
}
