import { hash } from 'node:crypto'
import type { Clock } from '@naru/base'
import {
  LoadingCache,
  type RecordCodec,
  type Schema,
  SchemaError,
  SchemaRegistryClient,
  type SchemaType,
  subjectName,
} from '@naru/serdes'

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
  readonly codec: RecordCodec
  readonly subject: string
  readonly version: number
  /** The weight in the cache. */
  readonly size: number
}

const cacheCapacity = 1000
const refreshIntervalMs = 10_000

/** The proxy's cached view of the schema registry. */
export class Schemas {
  readonly #registry: SchemaRegistryClient | undefined
  readonly #selections: LoadingCache<SelectedSchema>

  constructor(urls: string, clock: Clock) {
    if (urls !== '') this.#registry = new SchemaRegistryClient({ urls, clock, retries: 3 })
    this.#selections = new LoadingCache(clock, cacheCapacity, refreshIntervalMs)
  }

  requireRegistry(): SchemaRegistryClient {
    if (this.#registry !== undefined) return this.#registry
    throw new SchemaError('Formats with a schema require the proxy to have a schema.registry.url')
  }

  /** Registers a schema that is given as text. An id must be registered under the subject. */
  async select(selector: SchemaSelector): Promise<SelectedSchema> {
    return this.#selections.get(hash('sha256', JSON.stringify(selector)), async () => {
      const { id, subject, version } = await this.#findVersion(selector)
      const codec = await this.requireRegistry().codec(selector.id ?? id)
      const { schemaType = codec.schemaType } = selector
      if (schemaType !== codec.schemaType)
        throw new SchemaError(`Schema ${codec.id} must be ${schemaType}, got ${codec.schemaType}`)
      return { codec, subject, version, size: codec.size }
    })
  }

  async #findVersion(selector: SchemaSelector) {
    const registry = this.requireRegistry()
    const { id, schemaType, strategy = 'topic' } = selector
    const subjectOf = (recordName?: string) =>
      (selector.subject ?? subjectName(strategy, selector, recordName)).toWellFormed()
    if (id !== undefined) {
      const { schema, schemaType, references } = await registry.getSchema(id)
      const subject = subjectOf((await registry.codec(id)).name)
      return registry.lookup(subject, { schema, schemaType, references })
    }
    if (selector.schema === undefined) return registry.getVersion(subjectOf(), selector.version)
    const schema: Schema = { schemaType, schema: selector.schema }
    const subject = subjectOf((await registry.compile(schema)).name)
    await registry.register(subject, schema)
    return registry.lookup(subject, schema)
  }
}
