import type { Deserializer } from '@naru/client'
import type { CompiledSchema } from './compile.ts'
import { mismatch, SerializationError } from './errors.ts'
import { schemaIdOf } from './record-codec.ts'
import type { SchemaRegistryClient } from './registry/client.ts'
import { LoadingCache } from './registry/loading-cache.ts'
import type { Schema } from './registry/types.ts'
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
 * await using client = await connect('localhost:9092')
 * const records = client.consume('orders', { from: 'earliest', valueDeserializer })
 * for await (const { value } of records) console.log(value)
 * ```
 */
export class SchemaDeserializer<T = Value> implements Deserializer<T> {
  readonly #registry: SchemaRegistryClient
  readonly #reader: () => CompiledSchema | Promise<CompiledSchema> | undefined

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
   */
  deserialize(data: Buffer): T | Promise<T> {
    const id = schemaIdOf(data)
    if (id === undefined) {
      throw new SerializationError(
        mismatch('magic byte 0 and a schema id', data.subarray(0, 5)).message,
      )
    }
    const writer = this.#registry.codec(id)
    const reader = this.#reader()
    if (writer instanceof Promise || reader instanceof Promise) {
      return Promise.all([writer, reader]).then(
        ([codec, schema]) => codec.decode(data, schema) as T,
      )
    }
    return writer.decode(data, reader) as T
  }
}
