import type { Deserializer, SerdeContext } from '@naru/client'
import type { CompiledSchema } from './compile.ts'
import { mismatch, SerializationError } from './errors.ts'
import { type RecordCodec, schemaIdOf } from './record-codec.ts'
import type { SchemaRegistryClient } from './registry/client.ts'
import { LoadingCache } from './registry/loading-cache.ts'
import type { Schema } from './registry/types.ts'
import { schemaIdHeaderOf, withPrefix } from './schema-id-header.ts'
import { subjectName } from './subject-name.ts'
import type { Value } from './values/value.ts'

/** The options of a `SchemaDeserializer`. */
export interface DeserializerOptions {
  /** Reads every record with this schema, by the evolution rules of its format. */
  readonly readerSchema?: Schema | undefined
}

/**
 * Decodes records of any format. Synchronous once a record's schema is cached.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 * import { SchemaDeserializer, SchemaRegistryClient } from '@naru/serdes'
 *
 * const registry = new SchemaRegistryClient({ urls: 'http://localhost:8081' })
 * const valueDeserializer = new SchemaDeserializer(registry)
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const records = client.consume('orders', { from: 'earliest', valueDeserializer })
 * for await (const { value } of records) console.log(value)
 * ```
 */
export class SchemaDeserializer<T = Value> implements Deserializer<T> {
  readonly #registry: SchemaRegistryClient
  readonly #reader: () => CompiledSchema | Promise<CompiledSchema> | undefined
  #last: { topic: string; isKey: boolean; codec: RecordCodec } | undefined

  /** Makes no request. An invalid `readerSchema` fails `deserialize`. */
  constructor(registry: SchemaRegistryClient, { readerSchema }: DeserializerOptions = {}) {
    const cache = new LoadingCache<CompiledSchema>(registry.clock, 1)
    this.#registry = registry
    this.#reader = () => readerSchema && cache.get('reader', () => registry.compile(readerSchema))
  }

  /**
   * Decodes a key or value in Confluent's wire format, and returns a promise only if a schema must
   * be loaded. `T` is not checked. Throws or rejects with `SerializationError` for malformed data,
   * `SchemaRegistryError` if its schema cannot be fetched, and `SchemaError` if that is unusable.
   *
   * With `context`, a `__key_schema_id` or `__value_schema_id` header takes the place of the
   * prefix, and the topic's subject selects the schema context of an id. A schema with read rules
   * fails with `SchemaError`, unless the client has `skipRules`.
   */
  deserialize(data: Buffer, context?: SerdeContext): T | Promise<T> {
    const header = context && schemaIdHeaderOf(context)
    const writer =
      header !== undefined && 'guid' in header
        ? this.#registry.codecOfGuid(header.guid)
        : this.#codecOf(header?.id ?? prefixedId(data), context)
    const reader = this.#reader()
    if (writer instanceof Promise || reader instanceof Promise) {
      return Promise.all([writer, reader]).then(
        ([codec, schema]) => codec.decode(withPrefix(data, codec.id, header), schema) as T,
      )
    }
    return writer.decode(withPrefix(data, writer.id, header), reader) as T
  }

  /** Remembers the last codec, so that a run of records builds no cache key. */
  #codecOf(id: number, context: SerdeContext | undefined): RecordCodec | Promise<RecordCodec> {
    if (context === undefined) return this.#registry.codec(id)
    const { topic, isKey } = context
    const last = this.#last
    if (last?.codec.id === id && last.topic === topic && last.isKey === isKey) return last.codec
    const codec = this.#registry.codec(id, undefined, subjectName('topic', context))
    if (!(codec instanceof Promise)) this.#last = { topic, isKey, codec }
    return codec
  }
}

function prefixedId(data: Buffer): number {
  const id = schemaIdOf(data)
  if (id !== undefined) return id
  throw new SerializationError(
    mismatch('magic byte 0 and a schema id', data.subarray(0, 5)).message,
  )
}
