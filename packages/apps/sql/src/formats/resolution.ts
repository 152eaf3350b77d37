/**
 * Lets a SQL column keep its meaning while the schema of its topic evolves.
 *
 * A column is created from one version of a schema, the *declared* schema. Each record names the
 * version that encoded it, the writer schema, which may be older or newer. Between the two, a field
 * may have been renamed, changed its time unit, or become a union of several types. Reading by name
 * alone would then silently give NULL or a wrong number. `Resolver` compares the schemas once for
 * each writer schema, and returns a function that converts its decoded values. That function throws
 * an `EvaluationError` for a value that the column cannot represent.
 *
 * Invariant: a column reads a field of the writer schema, under the name and with the type that the
 * field has there. Only if the writer has no such field does it get the default, or NULL.
 *
 * For example, the column `CREATED` is declared from version 1, where `created` is a timestamp in
 * milliseconds. Version 2 renames the field to `created_at`, with the old name as an alias, and
 * counts microseconds. Its value `{ created_at: 5000 }` becomes `{ CREATED: 5 }`. The value 5001
 * is cut to the precision of a TIMESTAMP(3). It fails in a BIGINT, which declares none.
 */
import { isUtf8 } from 'node:buffer'
import type { DataSchema, Field, StructSchema, Value } from '@naru/data'
import {
  aliasesOf,
  convertTime,
  isOneof,
  isUnion,
  membersOf,
  setOwn,
  type TimeUnit,
  timeCounts,
  timeUnitOf,
  traceField,
} from '@naru/data/internal'
import { EvaluationError } from '../errors.ts'
import * as types from '../types/sql-type.ts'
import { exactDouble } from '../types/value.ts'

/** Converts a value that is not null. Where no conversion is needed, undefined takes its place. */
export type Convert = (value: never) => unknown
type Struct = Record<string, Value>

/** The schemas that one part of a record, such as a field or an array item, has in each version. */
export interface Lineage {
  readonly writer: DataSchema
  /** The version that the column was declared from, if that is known. */
  readonly declared: DataSchema | undefined
  /** The part's schema in each registered version, oldest first. */
  readonly versions: readonly DataSchema[]
}

const apply = (convert: Convert | undefined, value: unknown) =>
  value === null || value === undefined || convert === undefined ? value : convert(value as never)

const isStruct = (schema: DataSchema | undefined) => schema?.type === 'struct'
const isContainer = ({ type }: DataSchema) => ['struct', 'array', 'map'].includes(type)
const isNumeric = ({ type }: DataSchema) => /^(int|float|decimal)/.test(type)

/** Finds the field of a column. SQL turns unquoted names into upper case. */
export function fieldNamed(struct: DataSchema | undefined, column: string): Field | undefined {
  const members = isStruct(struct) ? membersOf(struct) : []
  return (
    members.find(({ name }) => name === column) ??
    members.find(({ name }) => name.toUpperCase() === column)
  )
}

export class Resolver {
  /**
   * Set once a column has no field of its name in the writer schema. The field may have been
   * renamed, so the caller must fetch all versions from the registry, and resolve again with them.
   */
  needsVersions = false

  /**
   * Returns the conversion of a value to `type`.
   * @param subject Names the value in errors.
   */
  value(type: types.SqlType, lineage: Lineage, subject: string): Convert | undefined {
    const { writer, declared, versions } = lineage
    if (changesUnion(type, lineage)) return this.#union(type, lineage, subject)
    const inner = (part: types.SqlType, of: (schema: DataSchema) => DataSchema | undefined) => {
      const parts = versions.flatMap((version) => of(version) ?? [])
      const schemas = { writer: of(writer) as DataSchema, declared: declared && of(declared) }
      return this.value(part, { ...schemas, versions: parts }, subject)
    }
    if (type.kind === 'STRUCT' && writer.type === 'struct')
      return this.struct(type.fields, writer, () => declared, versions)
    if (type.kind === 'ARRAY' && writer.type === 'array') {
      const item = inner(type.item, (it) => (it.type === 'array' ? it.items : undefined))
      return item && ((items: Value[]) => items.map((value) => apply(item, value)))
    }
    if (type.kind !== 'MAP' || writer.type !== 'map') return scalarOf(type, lineage, subject)
    const item = inner(type.value, (it) => (it.type === 'map' ? it.values : undefined))
    if (item === undefined) return undefined
    return (map: Struct | Struct[]) =>
      Array.isArray(map)
        ? map.map(({ key, value }) => ({ key, value: apply(item, value) }))
        : Object.fromEntries(Object.entries(map).map(([key, value]) => [key, apply(item, value)]))
  }

  /**
   * Returns the conversion of a struct to an object with a property for each column.
   * @param declaredOf Returns the struct that a column was declared from.
   */
  struct<F extends types.Field>(
    columns: readonly F[],
    writer: StructSchema,
    declaredOf: (column: F) => DataSchema | undefined,
    versions: readonly DataSchema[],
  ): Convert | undefined {
    const structs = versions.filter(isStruct)
    const readers = columns.map((column) => ({
      name: column.name,
      ...this.#column(column, writer, declaredOf(column), structs),
    }))
    if (readers.every(({ isPlain }) => isPlain)) return undefined
    return (struct: Struct) => {
      const result: Record<string, unknown> = {}
      for (const { name, read } of readers) setOwn(result, name, read(struct))
      return result
    }
  }

  /**
   * Returns a function that reads one column from a struct. `isPlain` means that the function is
   * not needed, because a lookup by the column's name gives the same result.
   */
  #column(
    { name, type }: types.Field,
    writer: StructSchema,
    declared: DataSchema | undefined,
    versions: readonly StructSchema[],
  ): { read: (struct: Struct) => unknown; isPlain: boolean } {
    const named = fieldNamed(writer, name)
    this.needsVersions ||= named === undefined
    // Starts at a version that has the column's name (`origin`), and follows its field (`own`)
    // through all renames to the writer schema.
    const origin = [declared, ...versions].find((it) => fieldNamed(it, name)) as StructSchema
    const own = fieldNamed(origin, name)
    const traced = own && traceField(own, origin, [writer, ...versions])
    const isAliased = (field: Field) =>
      aliasesOf(field).some((alias) => alias === name || alias.toUpperCase() === name)
    const field = named ?? (own ? traced?.get(writer) : membersOf(writer).find(isAliased))
    const convertFrom = ({ schema }: Field) => {
      const tracedSchemas = versions.flatMap((version) => traced?.get(version)?.schema ?? [])
      const isKnown = origin === declared || named === undefined
      const lineage = { writer: schema, declared: isKnown ? own?.schema : undefined }
      return this.value(type, { ...lineage, versions: tracedSchemas }, name)
    }
    if (field !== undefined) {
      const convert = convertFrom(field)
      const oneof = writer.fields.find(
        ({ schema }) => isOneof(schema) && (schema as StructSchema).fields.includes(field),
      )
      const holderOf = (struct: Struct) => (oneof ? (struct[oneof.name] as Struct | null) : struct)
      const read = (struct: Struct) => apply(convert, holderOf(struct)?.[field.name])
      return { read, isPlain: field === named && !convert && !oneof }
    }
    if (type.kind === 'STRUCT' && isOneof(own?.schema)) {
      // The column stands for a Protobuf oneof that the writer lacks. The writer may still have its
      // members, in another oneof or as ordinary fields, so each is resolved separately.
      const members = type.fields.map((member) => ({
        name: member.name,
        ...this.#column(member, writer, origin, versions),
      }))
      const read = (struct: Struct) => {
        const entries = members.map((member) => [member.name, member.read(struct) ?? null])
        return entries.some(([, value]) => value !== null) ? Object.fromEntries(entries) : null
      }
      return { read, isPlain: false }
    }
    const fallback = own?.schema.default
    if (own === undefined || fallback === undefined) return { read: () => null, isPlain: true }
    const convert = convertFrom(own)
    return { read: () => apply(convert, fallback), isPlain: false }
  }

  /**
   * Converts a value whose writer and declared schemas differ in their union branches. A union is
   * decoded as a struct with a field for each branch, of which one is set. If the column is a union
   * too, the value goes to its branch of the same type. Otherwise the value is unwrapped.
   */
  #union(type: types.SqlType, { writer, declared }: Lineage, subject: string): Convert {
    const read = (schema: DataSchema): Convert | undefined => {
      if (type.kind !== 'STRUCT' || !isUnion(declared)) {
        const plain = isUnion(declared) ? undefined : declared
        return this.value(type, { writer: schema, declared: plain, versions: [] }, subject)
      }
      const name = branchFor(schema, declared as StructSchema)?.name
      if (name === undefined) return failing(type, subject, `a new branch of type ${schema.type}`)
      const wrapper: StructSchema = { type: 'struct', fields: [{ name, schema }] }
      const convert = this.struct(type.fields, wrapper, () => declared, [])
      return (value: Value) => apply(convert, { [name]: value })
    }
    if (!isUnion(writer)) return read(writer) ?? ((value) => value)
    const branches = (writer as StructSchema).fields.map(({ name, schema }) => ({
      name,
      convert: read(schema),
    }))
    return (union: Struct) => {
      const branch = branches.find(({ name }) => union[name] !== null)
      return branch ? apply(branch.convert, union[branch.name]) : null
    }
  }
}

function changesUnion(type: types.SqlType, { writer, declared }: Lineage): boolean {
  if (declared === undefined)
    return isUnion(writer) && !types.isContainer(type) && type.kind !== 'STRING'
  const branchesOf = (schema: DataSchema) =>
    isUnion(schema) && `${(schema as StructSchema).fields.map((it) => it.name + it.schema.type)}`
  return branchesOf(writer) !== branchesOf(declared)
}

function branchFor(schema: DataSchema, { fields }: StructSchema): Field | undefined {
  const alike = fields.filter((branch) => branch.schema.type === schema.type)
  return (
    alike.find((branch) => branch.schema.name === schema.name) ??
    (schema.type === 'struct' ? undefined : alike[0]) ??
    fields.find((branch) => isNumeric(branch.schema) && isNumeric(schema))
  )
}

function mismatch(type: types.SqlType, subject: string, found: string): never {
  throw new EvaluationError(`Expected ${types.formatType(type)} for ${subject}, got ${found}`)
}

const failing = (type: types.SqlType, subject: string, found: string) => () =>
  mismatch(type, subject, found)

function scalarOf(type: types.SqlType, lineage: Lineage, subject: string): Convert | undefined {
  const { writer, declared } = lineage
  const [from, to] = [timeUnitOf(writer), unitOf(type, declared)]
  if (from && to && (from !== to || !(types.isTemporal(type) || isNumeric(writer)))) {
    const counts = timeCounts[writer.type as 'date'] as (typeof timeCounts)['date'] | undefined
    // A count is rounded down to the precision of its column's type, a multiple of `step`.
    const step = (types.hasTimePrecision(type) && convertTime(1n, to, from)) || 1n
    return (value: number | bigint) => {
      const exact = BigInt(counts?.toCount(value) ?? value)
      const count = exact - (((exact % step) + step) % step)
      const found = () => `${count} ${from.unit}, which is no whole number of ${to.unit}`
      return convertTime(count, from, to) ?? mismatch(type, subject, found())
    }
  }
  if (type.kind === 'DOUBLE' && writer.type === 'decimal')
    return (value) => exactDouble(`${value}`) ?? mismatch(type, subject, `${value}`)
  // A number with too many decimal places could be rounded later, as floating-point noise. These
  // digits are real, so the value is passed as text, which fails instead of being rounded.
  if (type.kind === 'DECIMAL' && writer.type === 'decimal' && writer.scale > type.scale)
    return String
  // Avro and Protobuf promote between strings and bytes as UTF-8.
  if (type.kind === 'BYTES' && declared?.type === 'bytes' && writer.type === 'string')
    return (text: string) => Buffer.from(text)
  if (type.kind !== 'STRING' || declared?.type !== 'string' || declared.name === 'naru.Json')
    return undefined
  if (isContainer(writer)) return failing(type, subject, `a value of type ${writer.type}`)
  if (writer.type !== 'bytes') return undefined
  return (bytes: Buffer) =>
    isUtf8(bytes) ? bytes.toString() : mismatch(type, subject, 'bytes that are not UTF-8')
}

/** The time unit of a column. A numeric column has that of the field it was declared from. */
function unitOf(type: types.SqlType, declared: DataSchema | undefined): TimeUnit | undefined {
  if (types.isTemporal(type)) return timeUnitOf({ type: type.kind.toLowerCase() as 'date' })
  return types.isNumeric(type) && declared ? timeUnitOf(declared) : undefined
}
