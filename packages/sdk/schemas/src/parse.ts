import { type AvroSchema, parseAvro } from './avro/schema.ts'
import { type JsonSchema, parseJsonSchema } from './json-schema/schema.ts'
import { Budget, checkSize, invalid } from './limits.ts'
import { type ProtobufSchema, parseProtobuf } from './protobuf/schema.ts'
import { flattenReferences } from './references.ts'
import type { SchemaSource } from './types.ts'

export type ParsedSchema = AvroSchema | JsonSchema | ProtobufSchema

const parsers = { AVRO: parseAvro, JSON: parseJsonSchema, PROTOBUF: parseProtobuf }

/** @throws InvalidSchemaError if the schema or a reference is malformed or exceeds a limit. */
export function parseSchema(source: SchemaSource): ParsedSchema {
  const { schemaType = 'AVRO' } = source
  if (!Object.hasOwn(parsers, schemaType)) {
    invalid(`schemaType must be one of ${Object.keys(parsers).join(', ')}, got ${schemaType}`)
  }
  const budget = new Budget()
  const parsed = parsers[schemaType](source, flattenReferences(source, budget), budget)
  // A registry stores these and parses them again.
  checkSize('The canonical schema', parsed.canonical)
  checkSize('The normalized schema', parsed.normalized)
  return parsed
}

/**
 * The text for a registry's `format` parameter: `resolved` for Avro, and `serialized` or
 * `ignore_extensions` for Protobuf. Any other format gives the canonical text, because clients
 * request one before they know the schema's type.
 */
export function formatSchema(schema: ParsedSchema, format?: string): string {
  if (schema.schemaType === 'AVRO' && format === 'resolved') return schema.resolved
  if (schema.schemaType === 'PROTOBUF' && format === 'serialized') return schema.serialized
  if (schema.schemaType === 'PROTOBUF' && format === 'ignore_extensions')
    return schema.withoutExtensions
  return schema.canonical
}
