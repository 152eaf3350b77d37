/**
 * What Confluent's converter omits from a Protobuf field, although a value cannot be understood
 * without it. It goes into the parameters of `confluent.field_meta`, which do not change the bytes.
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

/** Restores the default of a field, and what its earlier rows have instead. */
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
    // As with Avro, reading the data does not need a default.
    return undefined
  }
}
