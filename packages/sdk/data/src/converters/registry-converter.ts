import { hash } from 'node:crypto'
import {
  type Schema,
  type SchemaRegistryClient,
  SchemaSerializer,
  type SchemaType,
  SerializationError,
  type SerializerOptions,
  schemaIdOf,
  type Value,
} from '@naru/serdes'
import { LoadingCache, memoize, mismatch } from '@naru/serdes/internal'
import { compileDataCodec, type DataCodec } from '../formats/data-codec.ts'
import { toFormatSchema } from '../formats/format-schema.ts'
import type { MappingOptions } from '../formats/options.ts'
import { type PreparationOptions, prepare } from '../formats/prepare.ts'
import type { DataSchema, SchemaAndValue } from '../schema.ts'
import { withInferredSchema } from '../values/infer.ts'
import { reporting } from '../values/paths.ts'
import { type Converter, nullData } from './converter.ts'

/** The options of a `RegistryConverter`: the format, the type mapping and the choice of schema. */
export interface RegistryConverterOptions
  extends MappingOptions,
    PreparationOptions,
    Omit<SerializerOptions, 'schema' | 'messageName'> {
  /** The format to write. All three are read. */
  readonly schemaType: SchemaType
  /** Whether keys or values are converted, which selects the subject. */
  readonly isKey: boolean
}

interface Writer {
  readonly source: Schema
  readonly fingerprint: string
  readonly convert: (value: Value) => Value
}

/**
 * Confluent's Avro, Protobuf and JSON Schema converters. A schemaless value is written with an
 * inferred schema.
 *
 * @example
 * ```ts
 * import { RegistryConverter } from '@naru/data'
 * import { SchemaRegistryClient } from '@naru/serdes'
 *
 * const registry = new SchemaRegistryClient({ urls: 'http://localhost:8081' })
 * const converter = new RegistryConverter(registry, { schemaType: 'AVRO', isKey: false })
 * const bytes = await converter.serialize('counts', { schema: { type: 'int64' }, value: 7n })
 * ```
 */
export class RegistryConverter implements Converter {
  readonly #registry: SchemaRegistryClient
  readonly #options: RegistryConverterOptions
  readonly #byId: LoadingCache<DataCodec>
  readonly #byTopic: LoadingCache<DataCodec>

  /** Makes no request. Invalid options fail the first `serialize`. */
  constructor(registry: SchemaRegistryClient, options: RegistryConverterOptions) {
    const ttlMs = options.useLatestVersion ? (options.latestCacheTtlMs ?? 60_000) : Infinity
    this.#registry = registry
    this.#options = options
    this.#byId = new LoadingCache(registry.clock, registry.cacheCapacity)
    this.#byTopic = new LoadingCache(registry.clock, registry.cacheCapacity, ttlMs)
  }

  /**
   * Encodes a value in Confluent's wire format, or returns null for a null value. The first use of
   * a schema for a topic registers or looks it up, and returns a promise. Fails as a `Converter`
   * does.
   */
  serialize(topic: string, data: SchemaAndValue): Buffer | null | Promise<Buffer> {
    if (data.value === null) return null
    const { schema, value } = data.schema === null ? withInferredSchema(data.value) : data
    const { source, fingerprint, convert } = this.#writerOf(schema as DataSchema)
    const prepared = convert(value)
    const codec = this.#byTopic.get(`${fingerprint}${topic}`, async () => {
      const serializer = new SchemaSerializer(this.#registry, { ...this.#options, schema: source })
      return this.codec((await serializer.codec({ topic, isKey: this.#options.isKey })).id)
    })
    return codec instanceof Promise
      ? codec.then((loaded) => loaded.encode(prepared))
      : codec.encode(prepared)
  }

  /**
   * Decodes bytes of any of the three formats, or returns `nullData` for null. Returns a promise
   * only while it loads the schema. Fails as a `Converter` does.
   */
  deserialize(_topic: string, bytes: Buffer | null): SchemaAndValue | Promise<SchemaAndValue> {
    if (bytes === null) return nullData
    const id = schemaIdOf(bytes)
    if (id === undefined) {
      const { message } = mismatch('magic byte 0 and a schema id', bytes.subarray(0, 5))
      throw new SerializationError(message)
    }
    const codec = this.codec(id)
    return codec instanceof Promise ? codec.then((loaded) => loaded.read(bytes)) : codec.read(bytes)
  }

  /**
   * Returns the codec of a registered schema; a promise only on a cache miss. Rejects with
   * `SchemaRegistryError` if the schema cannot be fetched, and `SchemaError` if it is unusable.
   */
  codec(schemaId: number): DataCodec | Promise<DataCodec> {
    return this.#byId.get(schemaId, async () => {
      const source = await this.#registry.resolve(await this.#registry.getSchema(schemaId))
      return compileDataCodec(source, { ...this.#options, schemaId })
    })
  }

  readonly #writerOf = memoize((original: DataSchema): Writer => {
    const { schema, write = (value) => value } = prepare(original, this.#options)
    const source = toFormatSchema(this.#options.schemaType, schema, this.#options)
    return {
      source,
      fingerprint: hash('sha256', source.schema, 'base64'),
      convert: reporting(write),
    }
  })
}
