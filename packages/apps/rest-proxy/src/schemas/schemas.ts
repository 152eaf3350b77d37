import { hash } from 'node:crypto'
import { NaruError } from '@naru/client'
import { serviceFlags } from '@naru/runtime/v8-flags'
import {
  SchemaError,
  SchemaRegistryClient,
  SchemaRegistryError,
  type SchemaType,
} from '@naru/serdes'
import {
  cacheKeyOf,
  contextOf,
  fetchSchema,
  LoadingCache,
  type SchemaLocator,
  subjectName,
} from '@naru/serdes/internal'
import { type Codec, CodecCompiler, refusingReads } from '@naru/serdes/internal/isolated'
import { type Caller, HttpError, type ServiceContext, topicOfSubject } from '@naru/service-kit'
import { codes, toProxyError } from '../errors.ts'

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

  constructor(
    urls: string,
    { clock, fetch }: Pick<ServiceContext, 'clock' | 'fetch'>,
    skipRules = false,
  ) {
    if (urls !== '')
      this.#registry = new SchemaRegistryClient({ urls, clock, fetch, retries: 3, skipRules })
    this.#selections = new SheddingCache(clock, cacheCapacity, refreshIntervalMs)
    this.#codecs = new SheddingCache(clock, cacheCapacity)
    this.#compiler = new CodecCompiler(clock, serviceFlags)
  }

  requireRegistry(): SchemaRegistryClient {
    if (this.#registry !== undefined) return this.#registry
    throw new SchemaError('Formats with a schema require the proxy to have a schema.registry.url')
  }

  /** A `subject` selects the context of the id, if it names one. */
  codec(id: number, subject?: string): Codec | Promise<Codec> {
    return this.writerCodec({ id, ...scopeOf(subject) })
  }

  /** The codec that a stored record names. */
  writerCodec(locator: SchemaLocator): Codec | Promise<Codec> {
    return this.#codecs.get(cacheKeyOf(locator), () => this.#load(locator))
  }

  /** Registers a schema that is given as text. An id must be registered under the subject. */
  async select(caller: Caller, selector: SchemaSelector): Promise<SelectedSchema> {
    // Two tokens of one user may have different groups, and so different permissions.
    const key = hash('sha256', JSON.stringify([caller.headers, selector]))
    return this.#selections.get(key, async () => {
      const entry = await this.#findVersion(caller, selector)
      const { id, subject, version } = entry
      this.requireRegistry().checkRules(id, entry)
      const codec = await this.codec(selector.id ?? id, subject)
      const { schemaType = codec.schemaType } = selector
      if (schemaType !== codec.schemaType)
        throw new SchemaError(`Schema ${codec.id} must be ${schemaType}, got ${codec.schemaType}`)
      return { codec, subject, version, size: codec.size }
    })
  }

  [Symbol.dispose](): void {
    this.#compiler[Symbol.dispose]()
  }

  async #load(locator: SchemaLocator): Promise<Codec> {
    const registry = this.requireRegistry()
    const { id, schema } = await fetchSchema(registry, locator)
    const codec = await this.#compiler.codec({ id, source: await registry.resolve(schema) })
    return refusingReads(codec, registry.readError(id, schema))
  }

  async #findVersion(caller: Caller, selector: SchemaSelector) {
    const registry = this.requireRegistry()
    const { id, schemaType, version } = selector
    if (id !== undefined) return this.#findId(caller, selector, id)
    if (selector.schema === undefined) {
      const subject = await this.#authorizedSubject(caller, 'DESCRIBE', selector)
      return registry
        .getVersion(subject, version)
        .catch(explain(`Cannot find version ${version ?? 'latest'} of subject ${subject}`))
    }
    const schema = { schemaType, schema: selector.schema }
    const name = await this.#compiler.nameOf(schema)
    const subject = await this.#authorizedSubject(caller, 'WRITE', selector, name)
    const registered = await registry
      .register(subject, schema)
      .catch(explain(`Cannot register the schema under subject ${subject}`))
    // The config may have added rules, without which an older version would match.
    const { metadata, ruleSet } = await registry.getSchema(registered, scopeOf(subject))
    return registry.lookup(subject, { ...schema, metadata, ruleSet })
  }

  /** Reveals nothing about a schema, not even whether it exists, unless the caller may read it. */
  async #findId(caller: Caller, selector: SchemaSelector, id: number) {
    const registry = this.requireRegistry()
    const needsName = selector.subject === undefined && (selector.strategy ?? 'topic') !== 'topic'
    const known = needsName
      ? undefined
      : await this.#authorizedSubject(caller, 'DESCRIBE', selector)
    try {
      const { schema, schemaType, references, metadata, ruleSet } = await registry.getSchema(
        id,
        scopeOf(known),
      )
      const subject =
        known ??
        (await this.#authorizedSubject(caller, 'DESCRIBE', selector, (await this.codec(id)).name))
      return await registry.lookup(subject, { schema, schemaType, references, metadata, ruleSet })
    } catch (cause) {
      const { errorCode, statusCode } = toProxyError(cause)
      const isRegistryFailure = cause instanceof SchemaRegistryError && cause.status !== 404
      if (isRegistryFailure || statusCode >= 500 || statusCode === 429) {
        throw new HttpError(errorCode, `Cannot look up schema ${id} in the registry`, {
          cause,
          statusCode,
        })
      }
      const place =
        known === undefined
          ? 'the subject of its record name, or that subject is not accessible'
          : `subject ${known}`
      throw new HttpError(
        codes.serializationFailed,
        `Schema ${id} is not registered under ${place}`,
      )
    }
  }

  /** The proxy calls the registry as itself, so it applies the registry's rules to the caller. */
  async #authorizedSubject(
    caller: Caller,
    operation: 'DESCRIBE' | 'WRITE',
    selector: SchemaSelector,
    recordName?: string,
  ): Promise<string> {
    const { subject = subjectName(selector.strategy ?? 'topic', selector, recordName) } = selector
    const name = subject.toWellFormed()
    await caller.requireTopics(operation, [topicOfSubject(name)])
    if (!caller.isAuthenticated) return name
    const { alias } = (await this.requireRegistry().getConfig(name)) ?? {}
    if (alias) await caller.requireTopics(operation, [topicOfSubject(alias)])
    return name
  }
}

/** Selects the context that a subject names, for a lookup by id. */
function scopeOf(subject: string | undefined): { subject: string | undefined } {
  const context = contextOf(subject)
  return { subject: context && `:${context}:` }
}

const registryCodes: Readonly<Record<number, number>> = {
  409: codes.incompatibleSchema,
  42201: codes.invalidSchema,
}

/** Adds the failed operation to an error of the registry. */
function explain(operation: string): (cause: unknown) => never {
  return (cause) => {
    if (!(cause instanceof SchemaRegistryError) || cause.retriable) throw cause
    const code = registryCodes[cause.errorCode ?? 0] ?? registryCodes[cause.status ?? 0]
    throw new HttpError(code ?? codes.serializationFailed, `${operation}: ${cause.message}`)
  }
}
