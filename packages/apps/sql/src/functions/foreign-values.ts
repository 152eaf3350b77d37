import { inspect } from 'node:util'
import { EvaluationError } from '../errors.ts'
import { formatType, type SqlType } from '../types/sql-type.ts'
import { Decimal, fitDecimal, type SqlValue } from '../types/value.ts'

/** Validates the result of a user-defined function. */
export function toValue(value: unknown, type: SqlType): SqlValue {
  if (value === null || value === undefined) return null
  const converted = convert(value, type)
  if (converted !== undefined) return converted
  throw new EvaluationError(`Expected ${formatType(type)}, got ${inspect(value).slice(0, 100)}`)
}

function convert(value: unknown, type: SqlType): SqlValue | undefined {
  const only = (isValid: boolean) => (isValid ? (value as SqlValue) : undefined)
  switch (type.kind) {
    case 'BOOLEAN':
    case 'STRING':
      return only(typeof value === type.kind.toLowerCase())
    case 'DOUBLE':
      return only(typeof value === 'number')
    case 'BYTES':
      return only(Buffer.isBuffer(value))
    case 'BIGINT':
      if (Number.isSafeInteger(value)) return BigInt(value as number)
      return only(typeof value === 'bigint' && BigInt.asIntN(64, value) === value)
    case 'TIMESTAMP':
      return only(Number.isSafeInteger(value))
    case 'DECIMAL':
      return fitDecimal(new Decimal(String(value)), type)
    case 'ARRAY':
      return Array.isArray(value) ? value.map((item) => toValue(item, type.item)) : undefined
    case 'STRUCT':
      if (!Array.isArray(value)) return undefined
      return type.fields.map((field, index) => toValue(value[index], field.type))
    case 'MAP':
      if (!(value instanceof Map)) return undefined
      return new Map(
        [...value].map(([key, item]) => [toValue(key, type.key), toValue(item, type.value)]),
      )
    default:
      return only(typeof value === 'number' && (value | 0) === value)
  }
}
