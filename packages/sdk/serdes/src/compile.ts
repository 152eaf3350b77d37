import { withTimeout } from '@naru/platform/isolation'
import type { ParsedSchema, SchemaSource, SchemaType } from '@naru/schemas'
import { messageOf, SchemaError } from './errors.ts'
import { flattenReferences, type PayloadCodec } from './format.ts'

/** The libraries take superlinear time on some large schemas. */
const compileTimeoutMs = 5000

export interface CompiledSchema {
  readonly schemaType: SchemaType
  /** The record name, as used by subject name strategies. */
  readonly name: string | undefined
  /** The length of the schema's text and its references, as an estimate of its memory use. */
  readonly size: number
  readonly codec: PayloadCodec
}

/** Validates and compiles a schema, loading the library of its format on first use. */
export async function compileSchema(
  source: SchemaSource,
  messageName?: string,
): Promise<CompiledSchema> {
  const { parseSchema } = await import('@naru/schemas')
  const { schemaType = 'AVRO' } = source
  if (messageName !== undefined && schemaType !== 'PROTOBUF') {
    throw new SchemaError(`messageName requires a PROTOBUF schema, got ${schemaType}`)
  }
  try {
    const parsed = parseSchema({ ...source, validate: false })
    const references = flattenReferences(source.references ?? [])
    const compile = await loadCompiler(parsed, references, messageName)
    const codec = withTimeout('compilation', compileTimeoutMs, compile)
    const size = references.values().reduce((sum, text) => sum + text.length, source.schema.length)
    return { schemaType, name: messageName ?? parsed.name, size, codec }
  } catch (cause) {
    throw new SchemaError(`Invalid ${schemaType} schema: ${messageOf(cause)}`, { cause })
  }
}

async function loadCompiler(
  parsed: ParsedSchema,
  references: ReadonlyMap<string, string>,
  messageName: string | undefined,
): Promise<() => PayloadCodec> {
  switch (parsed.schemaType) {
    case 'AVRO': {
      const { AvroCodec } = await import('./avro/avro-codec.ts')
      return () => new AvroCodec(parsed.root)
    }
    case 'JSON': {
      const { JsonSchemaCodec } = await import('./json-schema/json-schema-codec.ts')
      return () => new JsonSchemaCodec(parsed.canonical, references)
    }
    case 'PROTOBUF': {
      const { ProtobufCodec } = await import('./protobuf/protobuf-codec.ts')
      return () => new ProtobufCodec(parsed.canonical, references, messageName)
    }
  }
}
