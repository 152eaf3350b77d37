/** Finds the schema with which a stored key or value was written. */
import { hash } from 'node:crypto'
import type { SerdeContext } from '@naru/client'
import { schemaIdOf } from './record-codec.ts'
import type { SchemaRegistryClient } from './registry/client.ts'
import { contextOf } from './registry/contexts.ts'
import { type SchemaIdHeader, schemaIdHeaderOf } from './schema-id-header.ts'
import { subjectName } from './subject-name.ts'

/**
 * Identifies a schema in the registry. An id is unique only within a context, a namespace of the
 * registry. `subject` selects the context, which by default is the client's own.
 */
export type SchemaLocator =
  { readonly guid: string } | { readonly id: number; readonly subject?: string | undefined }

export type WriterSchema = SchemaLocator & {
  /** Set if a record header names the schema. The data then lacks the prefix with the id. */
  readonly header: SchemaIdHeader | undefined
}

/**
 * The schema that a header names, or else the prefix. Undefined if there is neither.
 *
 * @throws SerializationError if the header is malformed.
 */
export function writerSchemaOf(data: Buffer, context: SerdeContext): WriterSchema | undefined {
  const header = schemaIdHeaderOf(context)
  if (header !== undefined && 'guid' in header) return { guid: header.guid, header }
  const id = header?.id ?? schemaIdOf(data)
  return id === undefined ? undefined : { id, subject: subjectName('topic', context), header }
}

/** Like `writerSchemaOf`, for data of an unknown format. */
export function detectWriterSchema(data: Buffer, context: SerdeContext): WriterSchema | undefined {
  const writer = writerSchemaOf(data, context)
  // Registries start at id 1, whereas every small int64 looks like id 0.
  return writer && !writer.header && 'id' in writer && writer.id === 0 ? undefined : writer
}

export function cacheKeyOf(locator: SchemaLocator): string {
  return 'guid' in locator ? locator.guid : `${locator.id}:${locator.subject ?? ''}`
}

/** Locators with equal `fingerprint`s, such as one id in many topics, can share a codec. */
export async function fetchSchema(registry: SchemaRegistryClient, locator: SchemaLocator) {
  const { id, subject } = 'guid' in locator ? await registry.locateGuid(locator.guid) : locator
  const schema = await registry.getSchema(id, { subject })
  const content = [
    schema.schemaType,
    schema.schema,
    schema.references,
    contextOf(schema.subject),
    schema.ruleSet,
  ]
  return { id, schema, fingerprint: `${id}:${hash('sha256', JSON.stringify(content), 'base64')}` }
}
