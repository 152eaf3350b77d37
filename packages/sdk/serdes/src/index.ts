export type { SchemaSource, SchemaType } from '@naru/schemas'
export { Temporal } from 'temporal-polyfill'
export { type DeserializerOptions, SchemaDeserializer } from './deserializer.ts'
export { SchemaError, SchemaRegistryError, SerializationError } from './errors.ts'
export type { CodecLimits } from './limits.ts'
export { schemaIdOf } from './record-codec.ts'
export { SchemaRegistryClient, type SchemaRegistryOptions } from './registry/client.ts'
export type {
  RegistryConfig,
  RegistryMode,
  Schema,
  SchemaReference,
  SubjectVersion,
} from './registry/types.ts'
export { schemaSerde } from './serde.ts'
export { SchemaSerializer, type SerializerOptions } from './serializer.ts'
export { type SubjectNameStrategy } from './subject-name.ts'
export { Decimal } from './values/decimal.ts'
export { parseJson, stringifyJson } from './values/json.ts'
export type { Value } from './values/value.ts'
