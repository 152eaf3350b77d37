/**
 * The records of each schema version are loaded separately, and combined with DuckDB's `UNION ALL
 * BY NAME`. That alone would yield NULL for renamed fields and defaults, and round numbers where
 * another version has a float. These expressions *align* each version first, or fail if a value
 * would change.
 */
import type { DataSchema, Field, StructSchema } from '@naru/data'
import { timeUnitOf, traceField } from '@naru/data/internal'
import { columnType, quoteName, quoteText, toJson } from './column-types.ts'
import { BatchError } from './errors.ts'

const isStruct = (schema: DataSchema) => schema.type === 'struct'
const isFloat = ({ type }: DataSchema) => type === 'float32' || type === 'float64'
const isExact = ({ type }: DataSchema) => type === 'decimal' || type.startsWith('int')

/** A value or nested field of one schema version, and the SQL expression that reads it. */
export interface Position {
  readonly sql: string
  readonly schema: DataSchema
  /** The schemas of this position in all versions that the topic has. */
  readonly versions: readonly DataSchema[]
  /** Names it in errors. */
  readonly name: string
}

/**
 * The expression of each field that a struct has under any of its names, or has a default for. A
 * renamed field appears under its old and its new name.
 */
export function alignedFields({ sql, schema, versions }: Position): [name: string, sql: string][] {
  const structs = versions.filter(isStruct)
  const origins = new Map<string, [StructSchema, Field]>()
  for (const struct of [schema as StructSchema, ...structs]) {
    for (const field of struct.fields)
      if (!origins.has(field.name)) origins.set(field.name, [struct, field])
  }
  return [...origins].flatMap(([name, [struct, field]]): [string, string][] => {
    const traced = traceField(field, struct, structs)
    const own = traced.get(schema as StructSchema)
    const peers = [...traced.values()].map((each) => each.schema)
    const select = (from: string, { schema }: Field): [string, string][] => [
      [name, aligned({ sql: from, schema, versions: peers, name })],
    ]
    if (own === undefined)
      return field.schema.default === undefined ? [] : select(defaultOf(field.schema), field)
    // The member of a oneof stays in its struct.
    const isDirect = (schema as StructSchema).fields.includes(own)
    return isDirect ? select(`struct_extract(${sql}, ${quoteText(own.name)})`, own) : []
  })
}

function defaultOf(schema: DataSchema): string {
  const json = quoteText(toJson({ v: schema.default ?? null }))
  return `(${json}::JSON::STRUCT(v ${columnType(schema, 'VARCHAR')})).v::${columnType(schema)}`
}

export function aligned(position: Position): string {
  const { sql, schema, versions, name } = position
  const json = toJson(schema as never)
  if (versions.every((version) => toJson(version as never) === json)) return sql
  if (schema.type === 'struct' && schema.fields.length > 0) {
    const fields = alignedFields(position).map(([key, value]) => `${quoteName(key)} := ${value}`)
    return `CASE WHEN ${sql} IS NOT NULL THEN struct_pack(${fields.join(', ')}) END`
  }
  const transform = (list: string, inner: DataSchema, peers: readonly DataSchema[]) =>
    `list_transform(${list}, lambda x: ${aligned({ sql: 'x', schema: inner, versions: peers, name })})`
  if (schema.type === 'array') {
    const peers = versions.flatMap((each) => (each.type === 'array' ? each.items : []))
    return transform(sql, schema.items, peers)
  }
  if (schema.type === 'map' && schema.keys.type === 'string') {
    const peers = versions.flatMap((each) => (each.type === 'map' ? each.values : []))
    return `map(map_keys(${sql}), ${transform(`map_values(${sql})`, schema.values, peers)})`
  }
  const units = new Set(versions.flatMap((version) => timeUnitOf(version)?.unit ?? []))
  if (units.size > 1) {
    throw new BatchError(
      `The field ${name} has the time units ${[...units].join(' and ')}\nDeclare a stream over the topic, whose column has one unit.`,
    )
  }
  if (!versions.some(isFloat) || versions.every(({ type }) => type === schema.type)) return sql
  if (!isExact(schema)) return isFloat(schema) ? `${sql}::DOUBLE` : sql
  const message = `${quoteText(`The field ${name} is also a DOUBLE, which cannot hold `)} || ${sql}`
  const isRounded = `TRY_CAST(${sql}::DOUBLE AS ${columnType(schema)}) IS DISTINCT FROM ${sql}`
  return `CASE WHEN ${isRounded} THEN error(${message}) ELSE ${sql}::DOUBLE END`
}
