/** `key.schema` and `value.schema`, in the notation of Confluent's SFTP and FTPS sources. */
import { DataError } from '@naru/connect-api'
import {
  type DataSchema,
  Decimal,
  hasType,
  isStruct,
  type PrimitiveType,
  type SchemaAndValue,
  type StructSchema,
  Temporal,
  type Value,
} from '@naru/data'
import { parseFloat32 } from '@naru/data/internal'

const primitives = /^(boolean|int(8|16|32|64)|float(32|64)|string)$/
const logicalName = /^org\.apache\.kafka\.connect\.data\.(Decimal|Date|Time|Timestamp)$/
const maxScale = 1000

/** Returns undefined for an empty text. Throws unless it declares a struct of scalars. */
export function parseDeclaredSchema(text: string): StructSchema | undefined {
  if (text === '') return undefined
  const { name, type, fieldSchemas } = JSON.parse(text) ?? {}
  if (type !== 'STRUCT' || !isStruct(fieldSchemas)) {
    throw new Error('it must have the type STRUCT, and fieldSchemas')
  }
  const fields = Object.entries(fieldSchemas).map(([field, json]) => ({
    name: field,
    schema: scalarOf(field, Object(json)),
  }))
  return { type: 'struct', name: typeof name === 'string' ? name : undefined, fields }
}

function scalarOf(field: string, json: Record<string, unknown>): DataSchema {
  const optional = json['isOptional'] === true
  const logical = logicalName.exec(String(json['name']))?.[1]?.toLowerCase()
  if ((json['defaultValue'] ?? null) !== null) throw new Error(`${field} must have no default`)
  if (logical === 'decimal') {
    const scale = Number(Object(json['parameters']).scale)
    if (Number.isInteger(scale) && scale >= 0 && scale <= maxScale)
      return { type: logical, scale, optional }
    throw new Error(`${field} must have a scale from 0 to ${maxScale}`)
  }
  const type = String(json['type']).toLowerCase()
  if (logical !== undefined || primitives.test(type))
    return { type: (logical ?? type) as PrimitiveType, optional }
  throw new Error(`${field} must be a boolean, number, string or time, got ${json['type']}`)
}

/**
 * Takes the declared fields from a row or a JSON object.
 * @throws DataError, without the data, unless each value has its type exactly.
 */
export function project(schema: StructSchema, row: Value): SchemaAndValue {
  if (!isStruct(row)) throw new DataError('is not an object')
  const entries = schema.fields.map(({ name, schema: field }) => {
    const cell = Object.hasOwn(row, name) ? ((row as Record<string, Value>)[name] ?? null) : null
    const isNull = cell === null || (cell === '' && field.type !== 'string')
    const value = isNull ? null : convert(cell, field)
    if (value === null ? field.optional : value !== undefined) return [name, value]
    throw new DataError(`has no valid ${field.type} in ${name}`)
  })
  return { schema, value: Object.fromEntries(entries) }
}

/** Undefined if the value does not fit. */
function convert(cell: Value, schema: DataSchema): Value | undefined {
  if (Array.isArray(cell) || isStruct(cell)) return undefined
  try {
    const value = parse(String(cell), schema)
    return hasType[schema.type](value) ? value : undefined
  } catch {
    return undefined
  }
}

function parse(cell: string, schema: DataSchema): Value | undefined {
  if (schema.type === 'string') return cell
  const text = cell.trim()
  const isNumber = /^[+-]?(\d{1,1000}(\.\d{0,1000})?|\.\d{1,1000})(e[+-]?\d{1,3})?$/i.test(text)
  // Connect's times have milliseconds.
  const isTime = !/[.,]\d{3}0*[1-9]/.test(text)
  switch (schema.type) {
    case 'boolean':
      return /^(true|false)$/i.test(text) ? text.toLowerCase() === 'true' : undefined
    case 'float32':
    case 'float64': {
      const value = schema.type === 'float32' ? parseFloat32(text) : Number(text)
      return isNumber && Number.isFinite(value) ? value : undefined
    }
    case 'decimal':
      return isNumber && new Decimal(text).decimalPlaces() <= schema.scale
        ? new Decimal(text)
        : undefined
    case 'date':
      return text.length === 10 ? Temporal.PlainDate.from(text) : undefined
    case 'time':
      return isTime && /^[\d:.]+$/.test(text) ? Temporal.PlainTime.from(text) : undefined
    case 'timestamp': {
      const hasOffset = /[T ].*[Z+-]/i.test(text)
      return isTime ? Temporal.Instant.from(hasOffset ? text : `${text}Z`) : undefined
    }
    default:
      if (!/^[+-]?\d{1,30}$/.test(text)) return undefined
      return schema.type === 'int64' ? BigInt(text) : Number(BigInt(text))
  }
}
