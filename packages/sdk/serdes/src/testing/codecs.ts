import type { ResolvedReference, SchemaType } from '@naru/schemas'
import { compileSchema } from '../compile.ts'
import { RecordCodec } from '../record-codec.ts'
import { stringifyJson } from '../values/json.ts'

/** A codec with schema id 1. Avro and JSON schemas are given as values, Protobuf as text. */
export async function codecOf(
  schemaType: SchemaType,
  schema: unknown,
  options: { references?: ResolvedReference[]; messageName?: string } = {},
): Promise<RecordCodec> {
  const text = schemaType === 'PROTOBUF' ? String(schema) : stringifyJson(schema)
  const source = { schemaType, schema: text, references: options.references }
  return new RecordCodec(1, await compileSchema(source, options.messageName))
}

export const framed = (hex: string) => Buffer.from(`0000000001${hex}`, 'hex')
