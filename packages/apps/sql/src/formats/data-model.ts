/** Between SQL types and the data model of `@naru/data`, which maps to the registry formats. */
import { type DataSchema, fromEpochDays, fromMillisOfDay, Temporal, type Value } from '@naru/data'
import { setOwn } from '@naru/data/internal'
import type { Format } from '../catalog/source.ts'
import { EvaluationError } from '../errors.ts'
import * as types from '../types/sql-type.ts'
import type { Row, SqlMap, SqlValue } from '../types/value.ts'

import { readerOf } from './reader.ts'

type SqlType = types.SqlType

/** The first entry for a SQL type is the one that it is written as. */
const scalars = [
  ['boolean', types.BOOLEAN],
  ['int32', types.INTEGER],
  ['int16', types.INTEGER],
  ['int8', types.INTEGER],
  ['int64', types.BIGINT],
  ['float64', types.DOUBLE],
  ['float32', types.DOUBLE],
  ['string', types.STRING],
  ['bytes', types.BYTES],
  ['date', types.DATE],
  ['time', types.TIME],
  ['timestamp', types.TIMESTAMP],
] as const

/** Confluent's precision for a decimal that declares none. */
const defaultPrecision = 64

/** The keys of a map are read as strings, the only keys that every format can write. */
export function toSqlType(schema: DataSchema, nameOf: (name: string) => string): SqlType {
  const convert = (child: DataSchema) => toSqlType(child, nameOf)
  if (schema.type === 'array') return types.arrayOf(convert(schema.items))
  if (schema.type === 'map') return types.mapOf(types.STRING, convert(schema.values))
  if (schema.type === 'decimal')
    return types.decimalOf(schema.precision ?? defaultPrecision, schema.scale)
  if (schema.type !== 'struct')
    return scalars.find(([name]) => name === schema.type)?.[1] as SqlType
  return types.structOf(
    schema.fields.map((field) => ({ name: nameOf(field.name), type: convert(field.schema) })),
  )
}

/**
 * Everything is optional.
 * @param name Names the records, those within it as `name_FIELD`. Undefined leaves them anonymous.
 */
export function toDataSchema(type: SqlType, name: string | undefined): DataSchema {
  const child = (part: SqlType, suffix: string) => toDataSchema(part, name && `${name}_${suffix}`)
  const optional = true
  switch (type.kind) {
    case 'DECIMAL':
      return { type: 'decimal', precision: type.precision, scale: type.scale, optional }
    case 'ARRAY':
      return { type: 'array', items: toDataSchema(type.item, name), optional }
    case 'MAP': {
      const [keys, values] = [child(type.key, 'MapKey'), child(type.value, 'MapValue')]
      return { type: 'map', keys, values, name, optional }
    }
    case 'STRUCT': {
      const fields = type.fields.map((field) => ({
        name: field.name,
        schema: child(field.type, field.name),
      }))
      return { type: 'struct', fields, name, optional }
    }
    default:
      return { type: scalars.find(([, { kind }]) => kind === type.kind)?.[0] ?? 'string', optional }
  }
}

/** Undefined stands for a column that `INSERT INTO ... VALUES` omits. */
export type Writer = (value: SqlValue | undefined) => Value

/**
 * Converts values for `target`. Its fields get their defaults if `type` lacks them, or if they are
 * required and omitted. Unless the format `keepsNulls`, NULL counts as omitted.
 * @param subject Names the value in errors.
 */
export function writerOf(
  type: SqlType,
  target: DataSchema,
  format: Format,
  subject = 'the record',
): Writer {
  const write = presentWriterOf(type, target, format, subject)
  const ifOmitted = target.optional ? null : (target.default ?? null)
  return (value) => {
    if (value !== null && value !== undefined) return write(value as never)
    if (value === undefined || target.optional || !format.keepsNulls) return ifOmitted
    throw new EvaluationError(
      `The ${format.name} schema cannot hold NULL in ${subject}. ${remedyOf(format)}`,
    )
  }
}

const remedyOf = ({ name, nullable }: Format) =>
  name === 'PROTOBUF_NOSR' && nullable === undefined
    ? "Replace it with COALESCE, or declare the source with VALUE_PROTOBUF_NULLABLE_REPRESENTATION = 'OPTIONAL'."
    : 'Replace it with COALESCE, or write to a topic with another schema or format.'

/** Every format has the keys of a map as text, in which NULL would be the word `null`. */
export function mapKeyOf(key: SqlValue, { keepsNulls }: Format): string {
  if (key !== null || !keepsNulls) return String(key)
  throw new EvaluationError('The key of a map in a record must not be NULL')
}

function presentWriterOf(
  type: SqlType,
  target: DataSchema,
  format: Format,
  subject: string,
): (value: never) => Value {
  if (type.kind === 'DATE') return fromEpochDays
  if (type.kind === 'TIME') return fromMillisOfDay
  if (type.kind === 'TIMESTAMP')
    return (millis: number) => Temporal.Instant.fromEpochMilliseconds(millis)
  if (type.kind === 'ARRAY' && target.type === 'array') {
    const item = writerOf(type.item, target.items, format, `an element of ${subject}`)
    return (items: Row) => items.map(item)
  }
  if (type.kind === 'MAP' && target.type === 'map') {
    const item = writerOf(type.value, target.values, format, `a value of ${subject}`)
    if (target.keys.type === 'string') {
      return (map: SqlMap) =>
        Object.fromEntries([...map].map(([key, value]) => [mapKeyOf(key, format), item(value)]))
    }
    const keyOf = readerOf(toSqlType(target.keys, String))
    return (map: SqlMap) =>
      [...map].map(([key, value]) => ({ key: keyOf(key) as Value, value: item(value) }))
  }
  if (type.kind !== 'STRUCT' || target.type !== 'struct') return (value) => value
  const indexOf = (name: string) => type.fields.findIndex((field) => field.name === name)
  const members = target.fields.flatMap(({ name, schema }) => {
    const index = indexOf(name) < 0 ? indexOf(name.toUpperCase()) : indexOf(name)
    const field = type.fields[index]
    if (field === undefined) return []
    return { name, index, write: writerOf(field.type, schema, format, field.name) }
  })
  return (struct: Row) => {
    const result: Record<string, Value> = {}
    for (const { name, index, write } of members) setOwn(result, name, write(struct[index]))
    return result
  }
}
