/**
 * Interprets a Debezium event, a flat record or a tombstone as a change of one row. Records from
 * Naru's database sources also have a table version (docs/internals/TABLE-VERSIONS.md).
 */
import { ConnectError, DataError, type SinkRecord } from '@naru/connect-api'
import { type DataSchema, isStruct, nullData, type SchemaAndValue, type Value } from '@naru/data'
import { getOwn } from '@naru/data/internal'
import {
  isAbsent,
  isPlaceholder,
  mayHavePlaceholders,
  type TableVersion,
  tableVersionOf,
  unavailableFields,
} from '@naru/relational'

export type Struct = Readonly<Record<string, Value>>

export interface RowEvent {
  /** An event with `none` only announces its table version. */
  readonly op: 'write' | 'delete' | 'truncate' | 'none'
  readonly topic: string
  readonly timestamp: number | undefined
  readonly version: TableVersion | undefined
  /** The key columns, sorted. Empty if the event has no key. */
  readonly keyNames: readonly string[]
  /** A struct that has the key columns, and perhaps others. */
  readonly key: SchemaAndValue
  /** Only a write has a value, but any event may have the schema. */
  readonly row: SchemaAndValue
  /** The fields of `row` whose values the source does not know. */
  readonly unavailable: readonly string[]
}

export interface EventOptions {
  readonly cdcField: string
  /** Overrides the fields of the record's key. */
  readonly idColumns: readonly string[]
  /** The table's identifier fields, for a record whose key has no fields. */
  readonly identifiers: readonly string[]
}

export interface NamedSchema {
  readonly name: string
  readonly schema: DataSchema | null
}

const placeholder = '__debezium_unavailable_value'

const envelopeOps = new Map<unknown, RowEvent['op']>([
  ['c', 'write'],
  ['r', 'write'],
  ['u', 'write'],
  ['d', 'delete'],
  ['t', 'truncate'],
])

/**
 * For a record to skip, returns the reason.
 * @throws DataError
 */
export function eventOf(record: SinkRecord, options: EventOptions): RowEvent | string {
  const version = tableVersionOf(record.headers)
  const { op, row, before } = unwrap(record.value, options.cdcField)
  const { originalTopic: topic, timestamp = -1 } = record
  const origin = { topic, timestamp: timestamp < 0 ? undefined : timestamp, version }
  const keyless = { ...origin, keyNames: [], key: nullData, row, unavailable: [] }
  if (op === 'truncate' || op === 'none') return { ...keyless, op }
  const recordKey = isStruct(record.key.value) ? Object.keys(record.key.value) : []
  const names = [options.idColumns, recordKey, options.identifiers].find((it) => it.length > 0)
  const values = op === 'write' ? row : before
  // Take the key from the value if only that has a schema, which gives time units and scales.
  const prefersValue = record.key.schema === null && values.schema !== null
  const key = (prefersValue ? [values, record.key] : [record.key, values]).find(
    ({ value }) => isStruct(value) && names?.every((name) => Object.hasOwn(value, name)),
  )
  if (key === undefined || names === undefined) {
    if (record.value.value === null) return 'it is a tombstone without the key columns'
    const subject = names === undefined ? 'a key with fields' : `the key columns ${names}`
    // All records of a table version have the same key fields. A `DataError` would let
    // `errors.tolerance` skip every one of them, and the table would silently fall behind.
    if (version !== undefined) {
      throw new ConnectError(
        `Cannot find the key of ${version.table}: the record lacks ${subject}`,
        {
          hint: 'Check key.converter, or set iceberg.tables.default-id-columns. A source table without a primary key needs one, and then a new snapshot.',
        },
      )
    }
    throw new DataError(`The record lacks ${subject}`, {
      hint: 'Check key.converter, or set iceberg.tables.default-id-columns.',
    })
  }
  const unknown = unknownFields(record, values, version)
  const unknownKey = key === values && names.find((name) => unknown.includes(name))
  if (unknownKey) throw new DataError(`The value of key field ${unknownKey} is unavailable`)
  const unavailable = op === 'write' ? unknown.filter((name) => !names.includes(name)) : []
  const keyed = { ...keyless, op, keyNames: names.toSorted(), key, unavailable }
  if (isAbsent(record.headers)) return { ...keyed, op: 'none' }
  if (unavailable.length === 0) return keyed
  // After a change of the key, only the row with the old key has the omitted values, and another
  // task may already have deleted it. Naru's sources send those values later, but Debezium does
  // not.
  const isKeyChange = record.headers?.some((header) => header.key === '__debezium.oldkey')
  if (!isKeyChange || version !== undefined) return keyed
  throw new DataError(`The key has changed, and the record lacks the value of ${unavailable}`, {
    hint: 'Set REPLICA IDENTITY FULL on the source table, and copy this row again.',
  })
}

/** Returns undefined unless the schema or the value is a struct. */
export function fieldsOf({ schema, value }: SchemaAndValue): readonly NamedSchema[] | undefined {
  if (schema?.type === 'struct') return schema.fields
  return isStruct(value) ? Object.keys(value).map((name) => ({ name, schema: null })) : undefined
}

function unwrap(data: SchemaAndValue, cdcField: string) {
  const { schema, value } = data
  if (value === null) return { op: 'delete', row: nullData, before: nullData } as const
  const struct = checkStruct(value)
  const isEnvelope =
    typeof struct['op'] === 'string' && struct['source'] != null && struct['after'] !== undefined
  if (!isEnvelope) {
    const op = cdcField === '' ? 'write' : operationOf(struct, cdcField)
    return { op, row: op === 'write' ? data : { schema, value: null }, before: data } as const
  }
  const member = (name: string): SchemaAndValue => ({
    schema: fieldsOf(data)?.find((field) => field.name === name)?.schema ?? null,
    value: struct[name] ?? null,
  })
  const op = envelopeOps.get(struct['op']) ?? 'none'
  if (op === 'write') checkStruct(struct['after'] ?? null)
  return { op, row: member('after'), before: member('before') } as const
}

function checkStruct(value: Value): Struct {
  if (isStruct(value)) return value as Struct
  throw new DataError('The value of a row must be a struct or object', {
    hint: 'Check value.converter.',
  })
}

function operationOf(struct: Struct, cdcField: string): 'write' | 'delete' | 'truncate' {
  let member: unknown = struct
  for (const name of cdcField.split('.')) member = isStruct(member) ? getOwn(member, name) : null
  const text = typeof member === 'string' ? member : ''
  if (/^(d|delete)$/i.test(text)) return 'delete'
  if (text === 'T') return 'truncate'
  if (/^([icru]|insert|update)$/i.test(text)) return 'write'
  throw new DataError(`The field ${cdcField} must be I, C, R, U, D or T`, {
    hint: 'Check iceberg.tables.cdc-field.',
  })
}

/**
 * The fields whose values the database's log has omitted. Naru's sources list them in a header,
 * whereas Debezium only puts a placeholder text in them.
 */
function unknownFields(
  { headers, value }: SinkRecord,
  data: SchemaAndValue,
  version: TableVersion | undefined,
): string[] {
  if (!isStruct(data.value)) return []
  const struct = data.value as Struct
  let listed: unknown[]
  try {
    listed = unavailableFields(headers)
  } catch (cause) {
    throw new DataError(`Invalid header: ${(cause as Error).message}`, { cause })
  }
  const isUnsure = mayHavePlaceholders(version, listed, data === value ? undefined : data.value)
  const isUnknown = ({ name, schema }: NamedSchema) =>
    listed.includes(name) || (isUnsure && isPlaceholder(schema, struct[name] ?? null, placeholder))
  return (fieldsOf(data) ?? []).filter(isUnknown).map(({ name }) => name)
}
