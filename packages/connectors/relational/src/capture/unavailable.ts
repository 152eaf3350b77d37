/**
 * Marks and recognizes the values that a database's log omits, such as PostgreSQL's large (TOAST)
 * values that an update has not changed. A sink must keep the value that it already has. Debezium
 * puts a *placeholder* text in such a field. Naru's sources also list the fields in a header,
 * because not every type can hold the placeholder, and real data may equal it.
 */

import type { ConnectHeader } from '@naru/connect-api'
import {
  type DataSchema,
  Decimal,
  fromEpochDays,
  fromMillisOfDay,
  stringifyJson,
  Temporal,
  type Value,
} from '@naru/data'
import type { TableVersion } from './table-version.ts'

/** Lists the unknown fields of `after`, or of a delete's `before`, as a JSON array. */
const headerKey = '__naru.unavailable'

export function unavailableHeader(fields: readonly string[]): ConnectHeader {
  return { key: headerKey, schema: { type: 'string' }, value: JSON.stringify(fields) }
}

/** @throws SyntaxError if the header is malformed. */
export function unavailableFields(headers: readonly ConnectHeader[] | undefined): unknown[] {
  const value = headers?.findLast(({ key }) => key === headerKey)?.value
  if (value === undefined) return []
  const fields = Array.isArray(value) ? value : JSON.parse(String(value))
  if (Array.isArray(fields)) return fields
  throw new SyntaxError(`${headerKey} must be an array`)
}

/**
 * Whether a sink must look for placeholders in a record's values. A record with a table version
 * comes from Naru's source, whose header lists every unknown field. That list suffices, unless a
 * transform may have renamed or copied a listed field.
 * @param after The row, if it is still in its envelope.
 */
export function mayHavePlaceholders(
  version: TableVersion | undefined,
  listed: readonly unknown[],
  after: Value | undefined,
): boolean {
  return version === undefined || listed.some((name) => !Object.hasOwn(Object(after), String(name)))
}

/** The placeholder in a form that fits the schema. Undefined if the type has no room for one. */
export function unavailableValue(schema: DataSchema, placeholder: string): Value | undefined {
  if (schema.type === 'string') return placeholder
  if (schema.type === 'bytes') return Buffer.from(placeholder)
  if (schema.name === 'io.debezium.data.VariableScaleDecimal') {
    return { scale: 0, value: Buffer.from(placeholder) }
  }
  if (schema.type !== 'array') return undefined
  const item = unavailableValue(schema.items, placeholder)
  if (item !== undefined) return [item]
  const items = [...Buffer.from(placeholder)].flatMap((byte) => itemsOf(schema.items, byte))
  return items.length === 0 ? undefined : items
}

/** The elements of an array that stand for one byte of the placeholder. */
function itemsOf(schema: DataSchema, byte: number): Value[] {
  switch (schema.type) {
    case 'boolean':
      return [...byte.toString(2).padStart(8, '0')].map((bit) => bit === '1')
    case 'decimal':
      // One digit fits any precision.
      return [...String(byte)].map((digit) => new Decimal(`${digit}e${-schema.scale}`))
    case 'int64':
      return [BigInt(byte)]
    case 'date':
      return [fromEpochDays(byte)]
    case 'time':
      return [fromMillisOfDay(byte)]
    case 'timestamp':
      return [Temporal.Instant.fromEpochMilliseconds(byte)]
    default:
      return /^(int|float)/.test(schema.type) ? [byte] : []
  }
}

/** Whether a value is a result of `unavailableValue`, even if it has lost its schema. */
export function isPlaceholder(
  schema: DataSchema | null,
  value: Value,
  placeholder: string,
): boolean {
  if (typeof value !== 'object' || value === null) return value === placeholder
  if (Buffer.isBuffer(value)) return value.length < 1024 && value.toString() === placeholder
  if (!Array.isArray(value)) {
    const isDecimal = schema?.name === 'io.debezium.data.VariableScaleDecimal'
    return isDecimal && isPlaceholder(null, (value as { value: Buffer }).value, placeholder)
  }
  const items = schema?.type === 'array' ? schema.items : null
  if (value.length === 1) return isPlaceholder(items, value[0] ?? null, placeholder)
  if (value.length < placeholder.length || value.length > 8 * Buffer.byteLength(placeholder)) {
    return false
  }
  const expected = schema ? unavailableValue(schema, placeholder) : [...Buffer.from(placeholder)]
  return expected !== undefined && stringifyJson(value) === stringifyJson(expected)
}
