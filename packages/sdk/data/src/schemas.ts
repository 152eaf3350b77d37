/** Operations on schemas. */
import { Decimal, SchemaError, type Value } from '@naru/serdes'
import { getOwn, isStruct, maxDigits, memoize } from '@naru/serdes/internal'
import type { DataSchema, PrimitiveType, SchemaAttributes } from './schema.ts'

const optionalCopy = memoize((schema: DataSchema) => ({ ...schema, optional: true }))

/** The optional variant of a schema; the same object on every call. */
export function optional<S extends DataSchema>(schema: S): S {
  return schema.optional ? schema : (optionalCopy(schema) as S)
}

/** Compares types and all attributes, recursively; field order matters. Null equals only null. */
export function schemasEqual(a: DataSchema | null, b: DataSchema | null): boolean {
  return isEquivalent(a, b)
}

function isEquivalent(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((item, index) => isEquivalent(item, b[index]))
  }
  if (isStruct(a) && isStruct(b)) {
    return [...new Set([...Object.keys(a), ...Object.keys(b)])].every((key) => {
      const absent = key === 'optional' ? false : undefined
      return isEquivalent(getOwn(a, key) ?? absent, getOwn(b, key) ?? absent)
    })
  }
  if (Buffer.isBuffer(a) && Buffer.isBuffer(b)) return a.equals(b)
  const isObject = a instanceof Object && b instanceof Object && a.constructor === b.constructor
  return isObject && (a instanceof Decimal ? a.equals(b as Decimal) : `${a}` === `${b}`)
}

/** Kafka Connect stores these types as an annotated physical type. */
export const logicalTypes = {
  decimal: { type: 'bytes', name: 'org.apache.kafka.connect.data.Decimal' },
  date: { type: 'int32', name: 'org.apache.kafka.connect.data.Date' },
  time: { type: 'int32', name: 'org.apache.kafka.connect.data.Time' },
  timestamp: { type: 'int64', name: 'org.apache.kafka.connect.data.Timestamp' },
} as const

type LogicalType = keyof typeof logicalTypes
type PhysicalType = Exclude<DataSchema['type'], LogicalType>

const precisionParameter = 'connect.decimal.precision'

/** The type and annotations that Kafka Connect has for a schema. */
export function physicalOf(schema: DataSchema): SchemaAttributes & { readonly type: PhysicalType } {
  if (!Object.hasOwn(logicalTypes, schema.type)) return schema as { type: PhysicalType }
  const physical = { ...schema, ...logicalTypes[schema.type as LogicalType] }
  const version = schema.version ?? 1
  if (schema.type !== 'decimal') return { ...physical, version }
  const parameters: Record<string, string> = { scale: `${schema.scale}`, ...schema.parameters }
  if (schema.precision !== undefined) parameters[precisionParameter] = `${schema.precision}`
  return { ...physical, version, parameters }
}

/** The inverse of `physicalOf` for scalars. Omits attributes that are undefined. */
export function scalarSchema(type: PrimitiveType, attributes: SchemaAttributes = {}): DataSchema {
  const { name, version, parameters, ...others } = attributes
  const logical = (Object.keys(logicalTypes) as LogicalType[]).find(
    (key) => logicalTypes[key].name === name && logicalTypes[key].type === type,
  )
  if (logical === undefined) return defined({ type, ...attributes })
  const common = { ...others, version: version === 1 ? undefined : version }
  if (logical !== 'decimal') return defined({ type: logical, ...common, parameters })
  const { scale = '0', [precisionParameter]: precision, ...rest } = parameters ?? {}
  return defined({
    type: 'decimal',
    scale: digitCount('scale', scale),
    precision: precision === undefined ? undefined : digitCount('precision', precision),
    ...common,
    parameters: Object.keys(rest).length > 0 ? rest : undefined,
  })
}

function digitCount(name: string, text: string): number {
  if (/^-?\d{1,4}$/.test(text) && Math.abs(Number(text)) <= maxDigits) return Number(text)
  throw new SchemaError(
    `The ${name} of a decimal must be an integer of at most ${maxDigits}, got ${text.slice(0, 20)}`,
  )
}

/** Omits the properties that are undefined. */
export function defined<const T extends object>(object: T): T {
  return Object.fromEntries(Object.entries(object).filter(([, item]) => item !== undefined)) as T
}

/** Reads annotations from untrusted JSON, ignoring those of the wrong type. */
export function attributesFrom(json: Record<keyof Annotations, unknown>): Annotations {
  const text = (value: unknown) => (typeof value === 'string' ? value : undefined)
  const { name, version, doc, parameters } = json
  return defined({
    name: text(name),
    version: Number.isInteger(version) ? (version as number) : undefined,
    doc: text(doc),
    parameters: isStruct(parameters)
      ? Object.fromEntries(
          Object.entries(parameters).flatMap(([key, item]) =>
            typeof item === 'object' ? [] : [[key, String(item)]],
          ),
        )
      : undefined,
  })
}

type Annotations = Pick<SchemaAttributes, 'name' | 'version' | 'doc' | 'parameters'>

/** The value of an absent field. */
export function defaultOf(schema: DataSchema): Value {
  return schema.default ?? null
}
