import { isUtf8 } from 'node:buffer'
import { Failure } from '@naru/cli-kit'
import type { ConnectionOptions } from '@naru/cli-kit/client'
import type { ProducerRecord } from '@naru/client'
import { SchemaSerializer, SerializationError, type SerializerOptions } from '@naru/serdes'
import type { RecordCodec } from '@naru/serdes/internal'
import { withRegistry } from './registry-connection.ts'
import type { RegistryOptions } from './registry-options.ts'
import { readSchema, schemaTypeOf } from './schema-file.ts'

export interface RecordSchemas {
  /** For values: a file, a schema id, a subject, or `latest`. */
  readonly schema: string | undefined
  readonly keySchema: string | undefined
  /** The full name of the Protobuf message of values. */
  readonly message: string | undefined
}

export type RecordEncoder = (record: ProducerRecord) => ProducerRecord

/** Resolves `--schema` and `--key-schema`. The encoder expects JSON text in those parts. */
export async function recordEncoder(
  topic: string,
  schemas: RecordSchemas,
  options: ConnectionOptions & RegistryOptions,
): Promise<RecordEncoder> {
  return withRegistry(options, `resolve the schema of ${topic}`, async (registry) => {
    const codecOf = async (source: string | undefined, isKey: boolean, messageName?: string) =>
      source === undefined
        ? undefined
        : new SchemaSerializer(registry, { ...(await parseSource(source)), messageName }).codec({
            topic,
            isKey,
          })
    const keys = await codecOf(schemas.keySchema, true)
    const values = await codecOf(schemas.schema, false, schemas.message)
    return (record) => ({
      ...record,
      key: encode('key', keys, record.key ?? null),
      value: encode('value', values, record.value),
    })
  })
}

async function parseSource(source: string): Promise<SerializerOptions> {
  if (/^\d+$/.test(source)) return { useSchemaId: Number(source) }
  if (schemaTypeOf(source) !== undefined) return { schema: await readSchema(source) }
  return {
    useLatestVersion: true,
    subjectNameStrategy: source === 'latest' ? 'topic' : () => source,
  }
}

function encode(
  part: string,
  codec: RecordCodec | undefined,
  json: ProducerRecord['value'],
): ProducerRecord['value'] {
  if (codec === undefined || json === null) return json
  try {
    if (typeof json !== 'string' && !isUtf8(json)) throw new SerializationError('invalid UTF-8')
    return codec.fromJson(json.toString())
  } catch (cause) {
    if (!(cause instanceof SerializationError)) throw cause
    const problem = `the ${part} does not match schema ${codec.id}: ${cause.message}`
    throw new Failure('INVALID_LINE', `Cannot write: ${problem}`, { cause })
  }
}
