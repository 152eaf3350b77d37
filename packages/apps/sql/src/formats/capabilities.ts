/**
 * What each serialization format can express. A key or value with one column is either wrapped or
 * bare.
 */
import type { Column, Format, FormatName } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import * as types from '../types/sql-type.ts'

/** The columns of a key or a value, and their format. */
export interface Payload {
  readonly columns: readonly (types.Field & Pick<Column, 'schemaId'>)[]
  readonly format: Format
  readonly isKey: boolean
  /** The names of the columns that are read as NULL, whatever the record has for them. */
  readonly skipped?: ReadonlySet<string>
}

interface Capabilities {
  /** Whether a single column can be a record with one field (true), or a bare value (false). */
  readonly wrapping: readonly boolean[]
  readonly schemaType?: 'AVRO' | 'JSON' | 'PROTOBUF'
  /** Whether the format supports a type, ignoring the types within it. */
  supports(type: types.SqlType): boolean
}

const hasStringKeys = (type: types.SqlType) => type.kind !== 'MAP' || type.key.kind === 'STRING'
const kafkaKinds = ['INTEGER', 'BIGINT', 'DOUBLE', 'STRING', 'BYTES']

export const formats: Readonly<Record<FormatName, Capabilities>> = {
  JSON: { wrapping: [true, false], supports: hasStringKeys },
  JSON_SR: { wrapping: [true, false], supports: hasStringKeys, schemaType: 'JSON' },
  AVRO: { wrapping: [true, false], supports: hasStringKeys, schemaType: 'AVRO' },
  PROTOBUF: { wrapping: [true], supports: hasStringKeys, schemaType: 'PROTOBUF' },
  PROTOBUF_NOSR: { wrapping: [true], supports: hasStringKeys },
  DELIMITED: { wrapping: [false], supports: (type) => !types.isContainer(type) },
  KAFKA: { wrapping: [false], supports: ({ kind }) => kafkaKinds.includes(kind) },
  NONE: { wrapping: [], supports: () => false },
}

export const usesRegistry = ({ name }: Format) => formats[name].schemaType !== undefined

/** By default a single key column is bare, and a single value column is in a record. */
export function unwrapsSingles(format: Format, isKey: boolean): boolean {
  const wraps = format.wrapsSingles ?? !isKey
  return formats[format.name].wrapping.includes(wraps) ? !wraps : wraps
}

export function isUnwrapped({ columns, format, isKey }: Payload): boolean {
  return columns.length === 1 && unwrapsSingles(format, isKey)
}

/** The type of what is serialized: the only column's, or a struct of the columns. */
export function payloadType(payload: Payload): types.SqlType {
  const fields = payload.columns.map(({ name, type }) => ({ name, type }))
  return isUnwrapped(payload) ? (fields[0] as types.Field).type : types.structOf(fields)
}

/** The columns as they are read. A skipped one has the type NULL, which accepts any value. */
export function readColumns({ columns, skipped }: Payload): Payload['columns'] {
  return columns.map((it) => (skipped?.has(it.name) ? { ...it, type: types.NULL } : it))
}

/** `payloadType` for reading. A bare value is never skipped, because a bare NULL is a tombstone. */
export function readType(payload: Payload): types.SqlType {
  return payloadType(isUnwrapped(payload) ? payload : { ...payload, columns: readColumns(payload) })
}

export function checkPayload({ columns, format, isKey }: Payload): void {
  const side = isKey ? 'key' : 'value'
  const reject = (message: string, remedy = '') => {
    const hint = `Use a format that does, such as ${side.toUpperCase()}_FORMAT = 'JSON'${remedy}.`
    throw new SqlError('FORMAT_MISMATCH', `The ${side} format ${format.name} ${message}`, { hint })
  }
  for (const { name, type } of columns) {
    const column = `${types.formatName(name)} ${types.formatType(type)}`
    if (isKey && types.containsType(type, ({ kind }) => kind === 'MAP')) {
      throw new SqlError('INVALID_KEY', `A key cannot contain a MAP, got ${column}`)
    }
    if (types.containsType(type, (part) => !formats[format.name].supports(part))) {
      reject(`does not support the column ${column}`, ', or CAST the column')
    }
  }
  if (format.name === 'KAFKA' && columns.length > 1) {
    reject(`does not support more than one column, got ${columns.length}`)
  }
}

/** False if the format cannot distinguish a NULL key column from a value such as 0 or ''. */
export function holdsNullKey(
  { name, nullable, keepsNulls }: Format,
  { kind }: types.SqlType,
): boolean {
  if (name === 'KAFKA') return kind !== 'BYTES'
  if (name === 'DELIMITED') return keepsNulls ?? (kind !== 'BYTES' && kind !== 'STRING')
  return !name.startsWith('PROTOBUF') || nullable !== undefined
}

interface KeyEncoding {
  readonly columns: readonly types.Field[]
  readonly format: Format | undefined
}

/** Whether two encodings give equal keys the same bytes, and thus the same partition. */
export function hashesAlike(a: KeyEncoding, b: KeyEncoding): boolean {
  const signatureOf = ({ columns, format }: KeyEncoding) =>
    format &&
    JSON.stringify([
      format.name,
      format.delimiter,
      format.nullable,
      /^(DELIMITED|PROTOBUF)/.test(format.name) && format.keepsNulls,
      format.name === 'JSON' && payloadType({ columns, format, isKey: true }),
    ])
  return signatureOf(a) === signatureOf(b)
}
