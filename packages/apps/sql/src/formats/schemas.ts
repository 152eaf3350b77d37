/** The schemas of Avro, JSON Schema and Protobuf payloads. */
import {
  compileDataCodec,
  type DataCodec,
  type MappingOptions,
  SchemaError,
  toFormatSchema,
} from '@naru/data'
import { type Schema, type SchemaRegistryClient, SchemaRegistryError } from '@naru/serdes'
import type { Format } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { formats, isUnwrapped, type Payload, payloadType } from './capabilities.ts'
import { toDataSchema } from './data-model.ts'

/** The record name that ksqlDB uses, so that consumers' generated classes keep working. */
export const avroNamespace = 'io.confluent.ksql.avro_schemas'

export const subjectOf = (topic: string, isKey: boolean) => `${topic}-${isKey ? 'key' : 'value'}`

export function mappingOptions({ nullable, keepsNulls }: Format): MappingOptions {
  return {
    lossless: true,
    exactTypes: true,
    exactNulls: keepsNulls,
    nullables: nullable && ({ OPTIONAL: 'optional', WRAPPER: 'wrapper' } as const)[nullable],
  }
}

/**
 * The schema that the columns translate to. The JSON Schema of a value is closed, because adding a
 * property to an open one is incompatible. So is closing it, if the `latest` version is open.
 */
export function generateSchema(payload: Payload, latest?: Schema): Schema {
  const { format } = payload
  const schemaType = formats[format.name].schemaType ?? 'PROTOBUF'
  const name = format.schemaName ?? `${avroNamespace}.KsqlDataSourceSchema`
  const type = payloadType(payload)
  const schema =
    schemaType === 'AVRO'
      ? toDataSchema(type, name)
      : {
          ...toDataSchema(type, undefined),
          name: format.schemaName,
          optional: isUnwrapped(payload),
        }
  const additionalProperties =
    payload.isKey ||
    (latest !== undefined && !/"additionalProperties"\s*:\s*false/.test(latest.schema))
  try {
    const generated = toFormatSchema(schemaType, schema, {
      ...mappingOptions(format),
      additionalProperties,
    })
    const isNullable = format.nullable !== undefined || (format.keepsNulls && !payload.isKey)
    const isUnion = schemaType === 'AVRO' && isNullable && isUnwrapped(payload)
    return isUnion ? { ...generated, schema: `["null",${generated.schema}]` } : generated
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    throw new SqlError(
      'FORMAT_MISMATCH',
      `${format.name} cannot express the columns. ${error.message}`,
    )
  }
}

export function requireRegistry(registry: SchemaRegistryClient | undefined, { name }: Format) {
  if (registry !== undefined) return registry
  const hint = 'Set ksql.schema.registry.url on the server.'
  throw new SqlError('FORMAT_MISMATCH', `The format ${name} requires a schema registry`, { hint })
}

export type RegisteredSchema = Schema & { readonly id: number }

/** Whether the registry lacks a subject, a version or a schema. An unknown path is a 404 too. */
export const isNotFound = (error: unknown) =>
  error instanceof SchemaRegistryError && notFoundCodes.includes(error.errorCode ?? 0)

const notFoundCodes = [40401, 40402, 40403]

/** The schema with this id, or else the latest one of the subject. */
export async function findSchema(
  registry: SchemaRegistryClient,
  subject: string,
  id: number | undefined,
): Promise<RegisteredSchema | undefined> {
  try {
    return id === undefined
      ? await registry.getVersion(subject)
      : { ...(await registry.getSchema(id)), id }
  } catch (error) {
    if (isNotFound(error)) return undefined
    throw error
  }
}

export async function codecOf(
  registry: SchemaRegistryClient,
  schema: RegisteredSchema,
  format: Format,
): Promise<DataCodec> {
  const messageName = schema.schemaType === 'PROTOBUF' ? format.schemaName : undefined
  const options = { ...mappingOptions(format), schemaId: schema.id, messageName }
  return compileDataCodec(await registry.resolve(schema), options)
}
