import { hash } from 'node:crypto'
import {
  type Schema,
  type SchemaRegistryClient,
  SchemaSerializer,
  type SchemaType,
  SerializationError,
  type SerializerOptions,
  type Value,
} from '@naru/serdes'
import {
  cacheKeyOf,
  fetchSchema,
  LoadingCache,
  memoize,
  mismatch,
  type SchemaLocator,
  subjectName,
  withPrefix,
  writerSchemaOf,
} from '@naru/serdes/internal'
import { compileDataCodec, type DataCodec } from '../formats/data-codec.ts'
import { toFormatSchema } from '../formats/format-schema.ts'
import type { MappingOptions } from '../formats/options.ts'
import { type PreparationOptions, prepare } from '../formats/prepare.ts'
import type { DataSchema, SchemaAndValue } from '../schema.ts'
import { withInferredSchema } from '../values/infer.ts'
import { reporting } from '../values/paths.ts'
import { type Converter, nullData, type RawHeaders } from './converter.ts'
import { registerMigrated, unlessMissing } from './migrations.ts'

/** The options of a `RegistryConverter`: the format, the type mapping and the choice of schema. */
export interface RegistryConverterOptions
  extends MappingOptions,
    PreparationOptions,
    Omit<SerializerOptions, 'schema' | 'messageName'> {
  /** The format to write. All three are read. */
  readonly schemaType: SchemaType
  /** Whether keys or values are converted, which selects the subject. */
  readonly isKey: boolean
  /**
   * Whether the schemas follow tables that are altered elsewhere. An incompatible schema then
   * starts a new `compatibilityGroup` of its subject, unless an operator has set a level, and
   * Protobuf fields keep their numbers. Applies only if schemas are registered automatically.
   */
  readonly followMigrations?: boolean | undefined
}

type SerdeTarget = Parameters<typeof subjectName>[1]
type RegisteredCodec = DataCodec & { readonly id: number; readonly readError: Error | undefined }

interface Writer {
  readonly source: Schema
  /** The schema as Confluent's converter has it, if `exactTypes` makes a difference. */
  readonly plain: Schema | undefined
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
  readonly #byLocator: LoadingCache<RegisteredCodec>
  readonly #byFingerprint: LoadingCache<RegisteredCodec>
  readonly #byTopic: LoadingCache<DataCodec>

  /** Makes no request. Invalid options fail the first `serialize`. */
  constructor(registry: SchemaRegistryClient, options: RegistryConverterOptions) {
    const ttlMs = options.useLatestVersion ? (options.latestCacheTtlMs ?? 60_000) : Infinity
    this.#registry = registry
    this.#options = options
    this.#byLocator = new LoadingCache(registry.clock, registry.cacheCapacity)
    this.#byFingerprint = new LoadingCache(registry.clock, registry.cacheCapacity)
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
    const writer = this.#writerOf(schema as DataSchema)
    const prepared = writer.convert(value)
    const codec = this.#byTopic.get(`${writer.fingerprint}${topic}`, async () => {
      const target = { topic, isKey: this.#options.isKey }
      const serializer = new SchemaSerializer(this.#registry, await this.#select(writer, target))
      const { id } = await serializer.codec(target)
      const loaded = await this.#codecOf({ id })
      // Reading the record back then needs no request.
      const locator = { id, subject: subjectName('topic', target) }
      void this.#byLocator.get(cacheKeyOf(locator), async () => loaded)
      return loaded
    })
    return codec instanceof Promise
      ? codec.then((loaded) => loaded.encode(prepared))
      : codec.encode(prepared)
  }

  /**
   * Decodes bytes of any of the three formats, or returns `nullData` for null. Returns a promise
   * only while it loads the schema. Fails as a `Converter` does, also if it has read rules.
   *
   * A `__key_schema_id` or `__value_schema_id` header takes the place of the prefix, and the
   * topic's subject selects the schema context of an id.
   */
  deserialize(
    topic: string,
    bytes: Buffer | null,
    headers?: RawHeaders,
  ): SchemaAndValue | Promise<SchemaAndValue> {
    if (bytes === null) return nullData
    const writer = writerSchemaOf(bytes, { topic, isKey: this.#options.isKey, headers })
    if (writer === undefined) {
      const { message } = mismatch('magic byte 0 and a schema id', bytes.subarray(0, 5))
      throw new SerializationError(message)
    }
    const read = (codec: RegisteredCodec) => {
      if (codec.readError !== undefined) throw codec.readError
      return codec.read(withPrefix(bytes, codec.id, writer.header))
    }
    const codec = this.#codecOf(writer)
    return codec instanceof Promise ? codec.then(read) : read(codec)
  }

  /**
   * Returns the codec of a registered schema; a promise only on a cache miss. Rejects with
   * `SchemaRegistryError` if the schema cannot be fetched, and `SchemaError` if it is unusable.
   */
  codec(schemaId: number): DataCodec | Promise<DataCodec> {
    return this.#codecOf({ id: schemaId })
  }

  async #select(writer: Writer, target: SerdeTarget): Promise<SerializerOptions> {
    const { source: schema, plain } = writer
    const registry = this.#registry
    const options = this.#options
    const { autoRegisterSchemas = true, useLatestVersion, useSchemaId } = options
    const follows = autoRegisterSchemas && options.followMigrations
    if (useLatestVersion || useSchemaId !== undefined || !(follows || plain)) {
      return { ...options, schema }
    }
    const { name } = await registry.compile(schema)
    const subject = subjectName(options.subjectNameStrategy ?? 'topic', target, name)
    // Another id would move a key to another partition.
    if (plain !== undefined && (target.isKey || !autoRegisterSchemas)) {
      const known = await unlessMissing(registry.lookup(subject, plain, options))
      if (known !== undefined) return { useSchemaId: known.id }
    }
    if (!follows) return { ...options, schema }
    return { useSchemaId: await registerMigrated(registry, subject, schema, options) }
  }

  #codecOf(locator: SchemaLocator): RegisteredCodec | Promise<RegisteredCodec> {
    return this.#byLocator.get(cacheKeyOf(locator), async () => {
      const { id, schema, fingerprint } = await fetchSchema(this.#registry, locator)
      return this.#byFingerprint.get(fingerprint, async () => {
        const source = await this.#registry.resolve(schema)
        const codec = await compileDataCodec(source, { ...this.#options, schemaId: id })
        return { ...codec, id, readError: this.#registry.readError(id, schema) }
      })
    })
  }

  readonly #writerOf = memoize((original: DataSchema): Writer => {
    const { schema, write = (value) => value } = prepare(original, this.#options)
    const { schemaType, exactTypes } = this.#options
    const source = toFormatSchema(schemaType, schema, this.#options)
    const plain = exactTypes
      ? toFormatSchema(schemaType, schema, { ...this.#options, exactTypes: false })
      : source
    return {
      source,
      plain: plain.schema === source.schema ? undefined : plain,
      fingerprint: hash('sha256', source.schema, 'base64'),
      convert: reporting(write),
    }
  })
}
