/**
 * Reads the attributes of a Kafka Connect field that Protobuf cannot express: its default, and its
 * semantic type. Confluent's converter drops them. to-protobuf.ts keeps them in the option
 * `confluent.field_meta`, which does not change the bytes.
 */
import { fieldParameter, type MessageField } from '@naru/schemas/protobuf'
import { parseJson } from '@naru/serdes'
import { jsonReader } from '../../json/reader.ts'
import type { DataSchema } from '../../schema.ts'
import { annotated, type Binding, withParameter } from '../binding.ts'
import { losslessNames, protobufNames } from '../names.ts'

/** Restores the semantic type of a field, or of its items. */
export function withSemanticType(binding: Binding, field: MessageField): Binding {
  const named = annotated(binding, { name: fieldParameter(field, protobufNames.name) })
  return withCopied(named, field, losslessNames.logicalType)
}

/** Restores the default of a field, and its value in the rows that predate its column. */
export function withDefault(binding: Binding, field: MessageField): Binding {
  const text = fieldParameter(field, protobufNames.default)
  const restored = annotated(binding, { default: text ? parse(binding.schema, text) : undefined })
  return withCopied(restored, field, protobufNames.initialValue)
}

function withCopied(binding: Binding, field: MessageField, key: string): Binding {
  const value = fieldParameter(field, key)
  return value === undefined ? binding : withParameter(binding, key, value)
}

function parse(schema: DataSchema, text: string) {
  try {
    return jsonReader(schema)(parseJson(text)) ?? undefined
  } catch {
    // An invalid default is ignored, because the data can be read without it.
    return undefined
  }
}
