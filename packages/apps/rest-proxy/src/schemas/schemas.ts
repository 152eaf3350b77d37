import { hash } from 'node:crypto'
import { NaruError } from '@naru/client'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { SchemaError, SchemaRegistryClient, type SchemaType } from '@naru/serdes'
import { LoadingCache, subjectName } from '@naru/serdes/internal'
import { type Codec, CodecCompiler } from '@naru/serdes/internal/isolated'
import { type Caller, type ServiceContext, topicOfSubject } from '@naru/service-kit'

/** Selects the schema of a key or value: by `id`, by text, by `version`, or else the latest. */
export interface SchemaSelector {
  readonly topic: string
  readonly isKey: boolean
  readonly schemaType: SchemaType | undefined
  readonly id: number | undefined
  readonly schema: string | undefined
  readonly version?: number | undefined
  readonly subject?: string | undefined
  readonly strategy?: 'topic' | 'record' | 'topicRecord'
}

export interface SelectedSchema {
  readonly codec: Codec
  readonly subject: string
  readonly version: number
  /** The weight in the cache. */
  readonly size: number
}

const cacheCapacity = 1000
const maxLoadsInFlight = 64
const refreshIntervalMs = 10_000

/** A small request can name a large schema, which the loads in flight hold in memory. */
class SheddingCache<V extends { readonly size: number }> extends LoadingCache<V> {
  #loadsInFlight = 0

  override get(key: string | number, load: () => Promise<V>): V | Promise<V> {
    return super.get(key, async () => {
      if (this.#loadsInFlight >= maxLoadsInFlight)
        throw new NaruError('NARU_OVERLOADED', `${maxLoadsInFlight} schemas are already loading`)
      this.#loadsInFlight++
      return load().finally(() => this.#loadsInFlight--)
    })
  }
}

/** The proxy's cached view of the schema registry. */
export class Schemas implements Disposable {
  readonly #registry: SchemaRegistryClient | undefined
  readonly #selections: LoadingCache<SelectedSchema>
  readonly #codecs: LoadingCache<Codec>
  readonly #compiler: CodecCompiler

  constructor(urls: string, { clock, fetch }: Pick<ServiceContext, 'clock' | 'fetch'>) {
    if (urls !== '') this.#registry = new SchemaRegistryClient({ urls, clock, fetch, retries: 3 })
    this.#selections = new SheddingCache(clock, cacheCapacity, refreshIntervalMs)
    this.#codecs = new SheddingCache(clock, cacheCapacity)
    this.#compiler = new CodecCompiler(clock, serviceFlags)
  }

  requireRegistry(): SchemaRegistryClient {
    if (this.#registry !== undefined) return this.#registry
    throw new SchemaError('Formats with a schema require the proxy to have a schema.registry.url')
  }

  codec(id: number): Codec | Promise<Codec> {
    return this.#codecs.get(id, async () => {
      const registry = this.requireRegistry()
      const source = await registry.resolve(await registry.getSchema(id))
      return this.#compiler.codec({ id, source })
    })
  }

  /** Registers a schema that is given as text. An id must be registered under the subject. */
  async select(caller: Caller, selector: SchemaSelector): Promise<SelectedSchema> {
    const key = hash('sha256', JSON.stringify([caller.principal, selector]))
    return this.#selections.get(key, async () => {
      const { id, subject, version } = await this.#findVersion(caller, selector)
      const codec = await this.codec(selector.id ?? id)
      const { schemaType = codec.schemaType } = selector
      if (schemaType !== codec.schemaType)
        throw new SchemaError(`Schema ${codec.id} must be ${schemaType}, got ${codec.schemaType}`)
      return { codec, subject, version, size: codec.size }
    })
  }

  [Symbol.dispose](): void {
    this.#compiler[Symbol.dispose]()
  }

  /** The proxy calls the registry as itself, so it applies the registry's rules to the caller. */
  async #findVersion(caller: Caller, selector: SchemaSelector) {
    const registry = this.requireRegistry()
    const { id, schemaType, strategy = 'topic' } = selector
    const subjectOf = async (operation: 'DESCRIBE' | 'WRITE', recordName?: string) => {
      const subject = (
        selector.subject ?? subjectName(strategy, selector, recordName)
      ).toWellFormed()
      await caller.requireTopics(operation, [topicOfSubject(subject)])
      return subject
    }
    if (id !== undefined) {
      const { schema, schemaType, references } = await registry.getSchema(id)
      const subject = await subjectOf('DESCRIBE', (await this.codec(id)).name)
      return registry.lookup(subject, { schema, schemaType, references })
    }
    if (selector.schema === undefined)
      return registry.getVersion(await subjectOf('DESCRIBE'), selector.version)
    const schema = { schemaType, schema: selector.schema }
    const subject = await subjectOf('WRITE', await this.#compiler.nameOf(schema))
    await registry.register(subject, schema)
    return registry.lookup(subject, schema)
  }
}
