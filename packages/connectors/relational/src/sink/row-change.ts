/**
 * Converts a sink record to the change of one row. A record from Naru's database sources has a
 * table `version` (capture/table-version.ts), and all records of a version have the same fields.
 */
import { ConnectError, DataError, type SinkRecord } from '@naru/connect-api'
import type { DataSchema, SchemaAndValue, Value } from '@naru/data'
import { countUnitOf } from '@naru/data/internal'
import { isAbsent, isRepeat } from '../capture/reread.ts'
import { type TableVersion, tableVersionOf } from '../capture/table-version.ts'
import { isPlaceholder, mayHavePlaceholders, unavailableFields } from '../capture/unavailable.ts'
import { keyModeOf, policyOf, type SinkConfig } from './sink-config.ts'
import { type SqlValue, sqlType, sqlValue } from './sql-values.ts'

export interface RecordField {
  readonly name: string
  readonly schema: DataSchema | null
}

export interface Cell extends RecordField {
  readonly value: SqlValue
  /** A time as the integer that its record has. */
  readonly count?: SqlValue | undefined
  /** The source does not know the value. The column keeps its own. */
  readonly isUnavailable: boolean
}

export interface RowChange {
  readonly op: 'write' | 'delete' | 'truncate'
  readonly key: readonly Cell[]
  /** The columns outside the key. */
  readonly cells: readonly Cell[]
  /** The fields that a row of this version has, besides any in `key`. Undefined if not shown. */
  readonly fields: readonly RecordField[] | undefined
  /** The row's other fields that `field.exclude.list` has. */
  readonly excluded?: readonly string[] | undefined
  readonly version: TableVersion | undefined
  /** Whether the record is known to come from the log of a database. */
  readonly isCaptured: boolean
}

interface NamedValue extends SchemaAndValue {
  readonly name: string
}

const coordinateColumns = ['__connect_topic', '__connect_partition', '__connect_offset']

/**
 * Interprets a flat record, a tombstone or a Debezium event. For one to skip, returns the reason.
 * @throws DataError
 */
export function rowChange(record: SinkRecord, config: SinkConfig): RowChange | string {
  const { op: ownOp, row } = unwrap(record.value)
  // The made-up delete of an empty table (reread.ts) stays one even if a transform made it a row.
  const isVoid = isAbsent(record.headers)
  const op = isVoid ? 'delete' : ownOp
  const version = tableVersionOf(record.headers)
  const isCaptured = version !== undefined || row !== record.value
  const isWritten = ({ name }: RecordField) => isSelected(name, record.topic, config)
  if (op === 'truncate') {
    if (!policyOf(config).truncates) return 'truncate.enabled is false'
    // The schema of a truncate event can be that of a later version.
    return { op, key: [], cells: [], fields: undefined, version, isCaptured }
  }
  const appends = config['insert.mode'] === 'insert' || keyModeOf(config) === 'kafka'
  if (op === 'delete' && config['delete.enabled'] !== 'true') {
    if (config['delete.enabled'] === 'false' || appends || isVoid) return 'deletes are not enabled'
    throw new DataError('The record deletes a row, and delete.enabled is not set', {
      hint: 'Set delete.enabled to true to delete such rows, or to false to keep them.',
    })
  }
  if (appends && isRepeat(record.headers)) return 'it repeats an earlier row'
  const values = op === 'delete' ? [] : fieldsOf(row)
  if (values === undefined) throw new DataError('The record value must be a struct or an object')
  const unknown = unknownFields(record)
  const after = row === record.value ? undefined : row.value
  const placeholder = mayHavePlaceholders(version, unknown, after)
    ? config['unavailable.value.placeholder']
    : undefined
  const toCell = (field: NamedValue) =>
    cellOf(isVoid ? { ...field, value: null } : field, placeholder, unknown.includes(field.name))
  const key = requireKey(version, config, () => keyOf(record, values, config)).map(toCell)
  const unknownKey = key.find((cell) => cell.isUnavailable)
  if (unknownKey) throw new DataError(`The value of key field ${unknownKey.name} is unavailable`)
  const cells = values
    .filter((field) => !key.some((cell) => cell.name === field.name) && isWritten(field))
    .map(toCell)
  if (key.length + cells.length === 0) throw new DataError('The record has no fields to write')
  const declared = row !== record.value && row.schema?.type === 'struct' ? row.schema : undefined
  const fields = op === 'write' ? cells : declared?.fields.filter(isWritten)
  const excluded = excludedAmong(op === 'write' ? values : declared?.fields, record.topic, config)
  return { op, key, cells, fields, excluded, version, isCaptured }
}

/**
 * Makes a missing key an error that `errors.tolerance` cannot skip. If one record of a table
 * version lacks the key, all do, and the target table would silently stop following its source.
 */
function requireKey<T>(version: TableVersion | undefined, config: SinkConfig, read: () => T): T {
  try {
    return read()
  } catch (cause) {
    if (!(cause instanceof DataError) || !version || !policyOf(config).keepsCopies) throw cause
    throw new ConnectError(`Cannot find the key of ${version.table}: ${cause.message}`, {
      hint: "Add a primary key to the source table, or add the table to the source's table.exclude.list. If it has a key, correct pk.fields.",
    })
  }
}

/** Whether `fields.whitelist` and `field.exclude.list` let a field of the value through. */
export function isSelected(name: string, topic: string, config: SinkConfig): boolean {
  const { 'fields.whitelist': included, 'field.exclude.list': excluded } = config
  return (
    (included.length === 0 || isListed(name, topic, included)) && !isListed(name, topic, excluded)
  )
}

/** Whether a list has a field, as `FIELD` or as `TOPIC:FIELD`. */
export function isListed(name: string, topic: string, list: readonly string[]): boolean {
  return list.length > 0 && (list.includes(name) || list.includes(`${topic}:${name}`))
}

function excludedAmong(
  fields: readonly RecordField[] | undefined,
  topic: string,
  { 'field.exclude.list': list }: SinkConfig,
): string[] | undefined {
  if (list.length === 0) return undefined
  return fields?.flatMap(({ name }) => (isListed(name, topic, list) ? name : []))
}

/** The names of all fields of a record's row. Undefined if it does not show them. */
export function columnsOf({ value }: SinkRecord): string[] | undefined {
  if (value.value === null) return undefined
  const { row } = unwrap(value)
  return (row.schema?.type === 'struct' ? row.schema.fields : fieldsOf(row))?.map((it) => it.name)
}

/**
 * Writes times as their original integers where the column is an integer. A sink that did not know
 * the unit of those times may have created the table.
 */
export function withCounts(change: RowChange, integerFields: ReadonlySet<string>): RowChange {
  const isCounted = ({ name, count }: Cell) => count !== undefined && integerFields.has(name)
  if (!change.key.some(isCounted) && !change.cells.some(isCounted)) return change
  const convert = (cell: Cell) => (isCounted(cell) ? { ...cell, value: cell.count ?? null } : cell)
  return { ...change, key: change.key.map(convert), cells: change.cells.map(convert) }
}

function unwrap(value: SchemaAndValue): { op: RowChange['op']; row: SchemaAndValue } {
  if (value.value === null) return { op: 'delete', row: value }
  const struct = value.value as Record<string, Value>
  const isEvent =
    typeof struct['op'] === 'string' && struct['source'] != null && struct['after'] !== undefined
  if (!isEvent) return { op: 'write', row: value }
  const op = struct['op'] === 'd' ? 'delete' : struct['op'] === 't' ? 'truncate' : 'write'
  return { op, row: fieldsOf(value)?.find(({ name }) => name === 'after') ?? value }
}

function fieldsOf({ schema, value }: SchemaAndValue): NamedValue[] | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  const struct = value as Record<string, Value>
  if (schema?.type === 'struct') {
    return schema.fields.map((field) => ({ ...field, value: struct[field.name] ?? null }))
  }
  if (schema !== null || Array.isArray(value) || Buffer.isBuffer(value)) return undefined
  return Object.entries(struct).map(([name, field]) => ({ name, schema: null, value: field }))
}

function keyOf(record: SinkRecord, valueFields: NamedValue[], config: SinkConfig): NamedValue[] {
  const [mode, names] = [keyModeOf(config), config['pk.fields']]
  if (mode === 'none') return []
  if (mode === 'kafka') {
    const [topic = '', partition = '', offset = ''] = names.length > 0 ? names : coordinateColumns
    return [
      { name: topic, schema: { type: 'string' }, value: record.originalTopic },
      { name: partition, schema: { type: 'int32' }, value: record.partition },
      { name: offset, schema: { type: 'int64' }, value: record.offset },
    ]
  }
  if (mode === 'record_key' && record.key.value === null) {
    throw new DataError('The record has no key, which pk.mode=record_key requires')
  }
  const fields = mode === 'record_value' ? valueFields : fieldsOf(record.key)
  if (fields === undefined) {
    if (names.length === 1) return names.map((name) => ({ name, ...record.key }))
    throw new DataError(`A primitive key requires one column in pk.fields, got ${names.length}`)
  }
  if (fields.length === 0) throw new DataError('The primary key has no fields')
  if (names.length === 0) return fields
  return names.map((name) => {
    const field = fields.find((candidate) => candidate.name === name)
    if (field === undefined) throw new DataError(`The record lacks the primary key field ${name}`)
    return field
  })
}

function unknownFields({ headers }: SinkRecord): unknown[] {
  try {
    return unavailableFields(headers)
  } catch (cause) {
    throw new DataError(`Invalid header: ${(cause as Error).message}`, { cause })
  }
}

function cellOf(
  { name, schema, value }: NamedValue,
  placeholder: string | undefined,
  isUnknown: boolean,
): Cell {
  const hasPlaceholder = placeholder !== undefined && isPlaceholder(schema, value, placeholder)
  if (hasPlaceholder || isUnknown) {
    // Only `insert.mode=insert` writes this value, because its new row has nothing to keep.
    const isText = schema === null || ['string', 'bytes'].includes(sqlType(schema).kind)
    return {
      name,
      schema,
      value: hasPlaceholder && isText ? placeholder : null,
      isUnavailable: true,
    }
  }
  try {
    const count = schema && countUnitOf(schema) ? (value as SqlValue) : undefined
    return { name, schema, value: sqlValue(schema, value), count, isUnavailable: false }
  } catch (cause) {
    throw new DataError(`Cannot convert field ${name}: ${(cause as Error).message}`, { cause })
  }
}
