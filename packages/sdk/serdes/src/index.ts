/**
 * Avro, JSON Schema and Protobuf serdes in Confluent's wire format, and a schema registry client.
 *
 * Create a {@link SchemaRegistryClient}, and pass a {@link schemaSerde} to a producer or consumer
 * of `@naru/client`. Null keys and values bypass serdes.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 * import { SchemaRegistryClient, schemaSerde } from '@naru/serdes'
 *
 * const registry = new SchemaRegistryClient({ urls: 'http://localhost:8081' })
 * const valueSerializer = schemaSerde<bigint>(registry, { schema: { schema: '"long"' } })
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.producer({ valueSerializer }).send({ topic: 'counts', value: 7n })
 * ```
 *
 * @packageDocumentation
 */

export type { SchemaSource, SchemaType } from '@naru/schemas'
export type { CompiledSchema } from './compile.ts'
export { type DeserializerOptions, SchemaDeserializer } from './deserializer.ts'
export { SchemaError, SchemaRegistryError, SerializationError } from './errors.ts'
export type { CodecLimits } from './limits.ts'
export { type RecordCodec, schemaIdOf } from './record-codec.ts'
export { type RegistrationOptions, registeredJson } from './registered-json.ts'
export { SchemaRegistryClient, type SchemaRegistryOptions } from './registry/client.ts'
export type {
  ContextId,
  RegistryConfig,
  RegistryMode,
  Rule,
  RuleSet,
  Schema,
  SchemaMetadata,
  SchemaReference,
  SubjectVersion,
} from './registry/types.ts'
export { type SchemaIdHeader, schemaIdHeaderOf } from './schema-id-header.ts'
export { schemaSerde } from './serde.ts'
export { SchemaSerializer, type SerializerOptions } from './serializer.ts'
export type { SubjectNameStrategy } from './subject-name.ts'
export { Decimal } from './values/decimal.ts'
export { parseJson, stringifyJson } from './values/json.ts'
export { Temporal } from './values/temporal.ts'
export type { Value } from './values/value.ts'
