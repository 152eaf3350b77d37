/** Infers columns from registered schemas, and finds the schemas that a statement must register. */
import { SchemaError } from '@naru/data'
import { timeUnitOf } from '@naru/data/internal'
import { checkUnique } from '../analyzer/type-syntax.ts'
import { type Column, type Format, type Source, valueColumns } from '../catalog/source.ts'
import { type Span, SqlError } from '../errors.ts'
import {
  formats,
  isUnwrapped,
  type Payload,
  unwrapsSingles,
  usesRegistry,
} from '../formats/capabilities.ts'
import { toSqlType } from '../formats/data-model.ts'
import { fieldNamed } from '../formats/resolution.ts'
import { payloadsOf } from '../formats/row-serde.ts'
import {
  codecOf,
  findSchema,
  generateSchema,
  requireRegistry,
  subjectOf,
} from '../formats/schemas.ts'
import { dataSchemaOf } from '../formats/subject-reader.ts'
import {
  type Field,
  formatName,
  formatType,
  sameType,
  structOf,
  TIMESTAMP,
} from '../types/sql-type.ts'
import type { Environment, NewSchema } from './plan.ts'

/** Names are put in upper case, unless the format names a schema id. */
async function describeSchema(
  format: Format,
  isKey: boolean,
  topic: string,
  environment: Environment,
) {
  const registry = requireRegistry(environment.registry, format)
  const { schemaId } = format
  const subject = subjectOf(topic, isKey)
  const title = schemaId === undefined ? `Subject ${subject}` : `Schema ${schemaId}`
  const schema = await findSchema(registry, subject, schemaId)
  if (schema === undefined) {
    const hint = `Register it, or list the ${isKey ? "key columns, or set KEY_FORMAT = 'NONE'" : 'value columns'}.`
    throw new SqlError('SCHEMA_NOT_FOUND', `${title} does not exist in the schema registry`, {
      hint,
    })
  }
  const { schemaType = 'AVRO' } = schema
  if (schemaType !== formats[format.name].schemaType) {
    throw new SqlError(
      'SCHEMA_MISMATCH',
      `${title} is of type ${schemaType}, but the format is ${format.name}`,
    )
  }
  const codec = await codecOf(registry, schema, format).catch((error) => {
    if (!(error instanceof SchemaError)) throw error
    throw new SqlError('SCHEMA_MISMATCH', `${title} cannot be used. ${error.message}`)
  })
  const type = toSqlType(codec.schema, (name) =>
    schemaId === undefined ? name.toUpperCase() : name,
  )
  return { title, schema, type }
}

export async function inferColumns(
  format: Format,
  isKey: boolean,
  topic: string,
  at: Span,
  environment: Environment,
): Promise<readonly Field[]> {
  const { title, type } = await describeSchema(format, isKey, topic, environment)
  if (unwrapsSingles(format, isKey)) return [{ name: isKey ? 'ROWKEY' : 'ROWVAL', type }]
  if (type.kind !== 'STRUCT') {
    const hint = 'Set WRAP_SINGLE_VALUE = false to read it as one column.'
    throw new SqlError('SCHEMA_MISMATCH', `${title} is not a record, but ${formatType(type)}`, {
      hint,
    })
  }
  checkUnique(
    'column',
    type.fields.map(({ name }) => ({ name, at })),
    'Set the schema id to keep the case of names.',
  )
  return type.fields
}

/** Links the columns to the schemas that they are declared from, unless `existing` has them. */
export async function withSchemaIds(
  source: Source,
  existing: Source | undefined,
  { registry }: Environment,
): Promise<Source> {
  const origins = new Map<string, Pick<Column, 'schemaId' | 'hasDefault'>>()
  for (const payload of payloadsOf(source)) {
    const { format, columns, isKey } = payload
    if (registry === undefined || !usesRegistry(format) || columns.length === 0) continue
    const schema = await findSchema(registry, subjectOf(source.topic, isKey), format.schemaId)
    const declared = await dataSchemaOf(registry, schema, payload)
    for (const { name } of declared ? columns : []) {
      const hasDefault = fieldNamed(declared, name)?.schema.default !== undefined || undefined
      origins.set(name, { schemaId: schema?.id, hasDefault })
    }
  }
  for (const { name, schemaId, hasDefault } of existing?.columns ?? []) {
    origins.set(name, { schemaId, hasDefault })
  }
  return { ...source, columns: source.columns.map((it) => ({ ...it, ...origins.get(it.name) })) }
}

/**
 * Reads the column of a watermark in milliseconds, whatever unit its field has.
 * @param isInferred Whether the type of that column was inferred.
 */
export async function withTimeUnit(
  source: Source,
  isInferred: boolean,
  { registry }: Environment,
): Promise<Source> {
  const time = valueColumns(source).find(({ name }) => name === source.timestamp?.column)
  if (source.watermarkLagMs === undefined || !registry || time?.schemaId === undefined)
    return source
  const schema = await findSchema(registry, subjectOf(source.topic, false), time.schemaId)
  const declared = await dataSchemaOf(registry, schema, { format: source.valueFormat })
  const field = fieldNamed(declared, time.name)
  const { unit = 'millis' } = (field && timeUnitOf(field.schema)) ?? {}
  if (time.type.kind === 'STRING' || (time.type.kind === 'BIGINT' && unit === 'millis'))
    return source
  if (time.type.kind === 'BIGINT' && !isInferred) {
    const message = `The timestamp column ${formatName(time.name)} must be in milliseconds, got ${unit}`
    throw new SqlError('INVALID_TIMESTAMP_COLUMN', message, { hint: 'Declare it as a TIMESTAMP.' })
  }
  const timestamp = { ...time, type: TIMESTAMP }
  return { ...source, columns: source.columns.map((it) => (it === time ? timestamp : it)) }
}

/** @param isWritten Whether a query writes the topic. If not, existing subjects are kept. */
export async function schemasToRegister(
  source: Source,
  isWritten: boolean,
  environment: Environment,
): Promise<NewSchema[]> {
  const schemas: NewSchema[] = []
  for (const payload of payloadsOf(source)) {
    const { format, columns, isKey } = payload
    if (columns.length === 0) continue
    if (format.name === 'PROTOBUF_NOSR') generateSchema(payload)
    if (!usesRegistry(format)) continue
    const registry = requireRegistry(environment.registry, format)
    const subject = subjectOf(source.topic, isKey)
    const latest = await findSchema(registry, subject, undefined)
    if (latest !== undefined && !isWritten) continue
    if (latest !== undefined && format.schemaId === undefined)
      registry.checkRules(latest.id, latest)
    const schema =
      format.schemaId === undefined
        ? generateSchema(payload, latest)
        : await givenSchema(payload, source.topic, environment)
    if (latest !== undefined && latest.id === format.schemaId) continue
    const { isCompatible, messages } = latest
      ? await registry.checkCompatibility(subject, schema)
      : { isCompatible: true, messages: [] }
    if (!isCompatible) {
      const message = `The columns are incompatible with subject ${subject}. ${messages.join(' ')}`
      throw new SqlError('SCHEMA_MISMATCH', message, {
        hint: 'Write to another topic with KAFKA_TOPIC.',
      })
    }
    schemas.push({ subject, schema })
  }
  return schemas
}

/** The schema that the format names. Its first fields must be the columns. */
async function givenSchema(payload: Payload, topic: string, environment: Environment) {
  const { title, type, schema } = await describeSchema(
    payload.format,
    payload.isKey,
    topic,
    environment,
  )
  const { columns } = payload
  const [expected, actual] = isUnwrapped(payload)
    ? [(columns[0] as Field).type, type]
    : [
        structOf(columns),
        type.kind === 'STRUCT' ? structOf(type.fields.slice(0, columns.length)) : type,
      ]
  if (sameType(expected, actual)) {
    return { schemaType: schema.schemaType, schema: schema.schema, references: schema.references }
  }
  const message = `${title} must start with the query's columns, ${formatType(expected)}, but is ${formatType(type)}`
  throw new SqlError('SCHEMA_MISMATCH', message)
}
