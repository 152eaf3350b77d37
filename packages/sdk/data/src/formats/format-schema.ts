import type { SchemaType } from '@naru/serdes'
import type { DataSchema } from '../schema.ts'
import { toAvroSchema } from './avro/to-avro.ts'
import { toJsonSchema } from './json-schema/to-json-schema.ts'
import type { MappingOptions } from './options.ts'
import { toProtobufSchema } from './protobuf/to-protobuf.ts'

const generators = { AVRO: toAvroSchema, JSON: toJsonSchema, PROTOBUF: toProtobufSchema }

/**
 * The schema that Confluent's converter of a format registers for a `DataSchema`.
 * @throws SchemaError if the format cannot express it.
 */
export function toFormatSchema(
  schemaType: SchemaType,
  schema: DataSchema,
  options: MappingOptions = {},
): { readonly schemaType: SchemaType; readonly schema: string } {
  return { schemaType, schema: generators[schemaType](schema, options) }
}
