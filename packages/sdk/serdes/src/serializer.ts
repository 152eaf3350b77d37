import type { SerdeContext, Serializer } from '@naru/client'
import type { RecordCodec } from './record-codec.ts'
import type { SchemaRegistryClient } from './registry/client.ts'
import { contextOf } from './registry/contexts.ts'
import { LoadingCache } from './registry/loading-cache.ts'
import type { Schema } from './registry/types.ts'
import { checkNoSchemaIdHeader } from './schema-id-header.ts'
import { type SubjectNameStrategy, subjectName } from './subject-name.ts'

/** Selects the schema with which a `SchemaSerializer` writes. */
export interface SerializerOptions {
  /** The writer schema. With `useLatestVersion`, it only supplies the record name. */
  readonly schema?: Schema | undefined
  /** If false, `schema` must already be registered under the subject. Defaults to true. */
  readonly autoRegisterSchemas?: boolean | undefined
  /** Whether the registry normalizes `schema` before it registers or looks it up. */
  readonly normalize?: boolean | undefined
  /** Writes with the latest version of the subject. */
  readonly useLatestVersion?: boolean | undefined
  /** How often the latest version is refreshed, in the background. Defaults to 60,000. */
  readonly latestCacheTtlMs?: number | undefined
  /** Writes with the schema that has this id. */
  readonly useSchemaId?: number | undefined
  /** Defaults to `topic`. */
  readonly subjectNameStrategy?: SubjectNameStrategy | undefined
  /** The full name of the Protobuf message. Defaults to the first message of the file. */
  readonly messageName?: string | undefined
}

/**
 * Validates and encodes values. Synchronous once the schema for a topic has been resolved.
 *
 * @example
 * ```ts
 * import { SchemaRegistryClient, SchemaSerializer } from '@naru/serdes'
 *
 * const registry = new SchemaRegistryClient({ urls: 'http://localhost:8081' })
 * const schema = { schemaType: 'JSON', schema: '{"type":"object"}' } as const
 * const serializer = new SchemaSerializer(registry, { schema })
 * const bytes = await serializer.serialize({ id: 7 }, { topic: 'orders', isKey: false })
 * ```
 */
export class SchemaSerializer<T = unknown> implements Serializer<T> {
  readonly #registry: SchemaRegistryClient
  readonly #options: SerializerOptions
  readonly #codecs: LoadingCache<RecordCodec>

  /**
   * Makes no request.
   *
   * @throws TypeError if the options select no schema, or contradict each other.
   */
  constructor(registry: SchemaRegistryClient, options: SerializerOptions) {
    validateOptions(options)
    const ttlMs = options.useLatestVersion ? (options.latestCacheTtlMs ?? 60_000) : Infinity
    this.#registry = registry
    this.#options = options
    this.#codecs = new LoadingCache(registry.clock, registry.cacheCapacity, ttlMs)
  }

  /**
   * Encodes a value in Confluent's wire format. The first call for a topic registers or looks up
   * the schema, and returns a promise. Throws or rejects with `SerializationError` if the value
   * does not match the schema or a header already names one, and fails as `codec` does.
   */
  serialize(value: T, context: SerdeContext): Buffer | Promise<Buffer> {
    checkNoSchemaIdHeader(context)
    const codec = this.codec(context)
    return codec instanceof Promise
      ? codec.then((loaded) => loaded.encode(value))
      : codec.encode(value)
  }

  /**
   * The codec for a topic's keys or values; a promise only on a cache miss. Await it at startup to
   * detect errors early: `SchemaError` for a schema that is invalid or has write rules (steps such
   * as field encryption, which this library does not apply), and `SchemaRegistryError` if the
   * registry is unavailable, lacks the schema or rejects it as incompatible.
   */
  codec(context: SerdeContext): RecordCodec | Promise<RecordCodec> {
    return this.#codecs.get(context.isKey ? `key:${context.topic}` : context.topic, async () => {
      const { id, subject } = await this.#select(context)
      const qualified = contextOf(subject) === undefined ? undefined : subject
      const codec = await this.#registry.codec(id, this.#options.messageName, qualified)
      codec.checkWritable()
      return codec
    })
  }

  async #select(context: SerdeContext): Promise<{ id: number; subject?: string }> {
    const registry = this.#registry
    const options = this.#options
    const { schema, messageName, subjectNameStrategy = 'topic' } = options
    if (options.useSchemaId !== undefined) return { id: options.useSchemaId }
    // Compiling first also keeps a schema that cannot be used from being registered.
    const name = schema ? (await registry.compile(schema, messageName)).name : messageName
    const subject = subjectName(subjectNameStrategy, context, name)
    if (options.useLatestVersion || !schema) return registry.getVersion(subject)
    if (options.autoRegisterSchemas === false) return registry.lookup(subject, schema, options)
    return { id: await registry.register(subject, schema, options), subject }
  }
}

function validateOptions(options: SerializerOptions): void {
  const modes = (['autoRegisterSchemas', 'useLatestVersion', 'useSchemaId'] as const).filter(
    (name) => (options[name] ?? false) !== false,
  )
  if (modes.length > 1) throw new TypeError(`${modes.join(' and ')} are mutually exclusive`)
  if (!options.schema && !options.useLatestVersion && options.useSchemaId === undefined) {
    throw new TypeError('One of schema, useLatestVersion and useSchemaId is required')
  }
  const strategy = options.subjectNameStrategy
  if (typeof strategy === 'string' && !['topic', 'record', 'topicRecord'].includes(strategy)) {
    throw new TypeError(`subjectNameStrategy must be topic, record or topicRecord, got ${strategy}`)
  }
}
