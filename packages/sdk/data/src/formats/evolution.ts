/**
 * Follows a field through the versions of a schema, in which it may have been renamed. The schemas
 * must have been converted with the option `lossless`, which keeps Avro's aliases.
 */
import type { DataSchema, Field, StructSchema } from '../schema.ts'
import { avroNames, jsonSchemaNames, losslessNames, protobufNames } from './names.ts'

export const aliasesOf = ({ schema }: Field) =>
  schema.parameters?.[losslessNames.aliases]?.split(',') ?? []

export const logicalTypeNameOf = ({ parameters }: DataSchema) =>
  parameters?.[losslessNames.logicalType]

/** An Avro or JSON Schema union: a struct with a field for each branch. */
export const isUnion = (schema: DataSchema | undefined) =>
  schema?.type === 'struct' &&
  (schema.name === avroNames.union || schema.name === jsonSchemaNames.union)

/** A Protobuf oneof: a struct of fields that belong to the message around it. */
export const isOneof = (schema: DataSchema | undefined) =>
  schema?.type === 'struct' && schema.name?.startsWith(`${protobufNames.union}.`) === true

/** The fields of a struct, and then those of its oneofs. */
export const membersOf = ({ fields }: StructSchema): readonly Field[] => [
  ...fields,
  ...fields.flatMap(({ schema }) => (isOneof(schema) ? (schema as StructSchema).fields : [])),
]

const tagOf = ({ schema }: Field) => schema.parameters?.[protobufNames.tag]

/**
 * Finds the field of `other` that corresponds to `field` of `own`: by its name, by an Avro alias on
 * either side, or by its Protobuf number. The name goes first, because converters number fields by
 * position, so dropping a field gives its number to the next one.
 */
function counterpartOf(field: Field, own: StructSchema, other: StructSchema): Field | undefined {
  const members = membersOf(other)
  const aliases = aliasesOf(field)
  const tag = own.name === other.name ? tagOf(field) : undefined
  const isRenamed = (each: Field) =>
    (aliasesOf(each).includes(field.name) || (tag !== undefined && tagOf(each) === tag)) &&
    membersOf(own).every(({ name }) => name !== each.name)
  return (
    members.find(({ name }) => name === field.name) ??
    members.find(({ name }) => aliases.includes(name)) ??
    members.find(isRenamed)
  )
}

/** Follows `field` of `own` through its renames. Returns its field in each version that has it. */
export function traceField(
  field: Field,
  own: StructSchema,
  versions: readonly StructSchema[],
): Map<StructSchema, Field> {
  const found = new Map([[own, field]])
  for (const [struct, current] of found) {
    for (const other of versions) {
      const next = found.has(other) ? undefined : counterpartOf(current, struct, other)
      if (next !== undefined) found.set(other, next)
    }
  }
  return found
}
