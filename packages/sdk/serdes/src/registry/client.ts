import type { Clock } from '@naru/base'
import { systemClock } from '@naru/platform'
import type { CompatibilityLevel, SchemaSource } from '@naru/schemas'
import { type CompiledSchema, compileSchema } from '../compile.ts'
import { SchemaError, SchemaRegistryError } from '../errors.ts'
import { RecordCodec } from '../record-codec.ts'
import { contextOf, contextOfUrl, defaultContext } from './contexts.ts'
import { LoadingCache } from './loading-cache.ts'
import { resolveReferences } from './references.ts'
import { readRulesError, writeRulesError } from './rules.ts'
import { Transport, type TransportOptions } from './transport.ts'
import type { ContextId, RegistryConfig, RegistryMode, Schema, SubjectVersion } from './types.ts'

/** The options of a `SchemaRegistryClient`. */
export interface SchemaRegistryOptions extends TransportOptions {
  /** The maximum number of compiled schemas to cache. Defaults to 1,000. */
  readonly cacheCapacity?: number | undefined
  /** Replaces the clock that expires cache entries, for tests. */
  readonly clock?: Clock | undefined
  /**
   * Writes and reads with a schema although it has rules, such as validation, masking or
   * encryption, which are then not applied. By default, that fails with `SchemaError`.
   */
  readonly skipRules?: boolean | undefined
}

type Flags<Name extends string> = { readonly [name in Name]?: boolean | undefined }

/**
 * A client of Confluent's Schema Registry API. Requests fail over between the URLs and are retried,
 * then reject with `SchemaRegistryError`; its `status` is 404 for an unknown subject, version or
 * id. A subject that is empty, `.` or `..` rejects with `SchemaError`. Only `codec` is cached,
 * because only the schema of an id is immutable.
 *
 * Ids and unqualified subjects belong to the default context, or to the one that the URLs end with,
 * as in `http://sr-1:8081/contexts/.prod`. A subject such as `:.prod:orders-value` names its own.
 *
 * @example
 * ```ts
 * import { SchemaRegistryClient } from '@naru/serdes'
 *
 * const registry = new SchemaRegistryClient({ urls: ['http://sr-1:8081', 'http://sr-2:8081'] })
 * const id = await registry.register('counts-value', { schema: '"long"' })
 * const { version } = await registry.getVersion('counts-value')
 * ```
 */
export class SchemaRegistryClient {
  /** The clock that expires cache entries, also for the serdes of this client. */
  readonly clock: Clock
  /** The maximum number of entries in each cache of this client and its serdes. */
  readonly cacheCapacity: number
  readonly #transport: Transport
  readonly #codecs: LoadingCache<RecordCodec>
  readonly #context: string
  readonly #skipRules: boolean

  /**
   * Makes no request.
   *
   * @throws TypeError unless `urls` has one or more http or https URLs.
   */
  constructor(options: SchemaRegistryOptions) {
    this.clock = options.clock ?? systemClock
    this.cacheCapacity = options.cacheCapacity ?? 1000
    this.#transport = new Transport(options)
    this.#codecs = new LoadingCache(this.clock, this.cacheCapacity)
    const { urls } = options
    this.#context = contextOfUrl((typeof urls === 'string' ? urls.split(',') : urls)[0] ?? '')
    this.#skipRules = options.skipRules === true
  }

  /**
   * The codec of a schema id; a promise only on a cache miss. `messageName` is the full name of the
   * Protobuf message to write, by default the first in the file. `subject` selects the context, as
   * for `getSchema`. Fails as `getSchema` and `compile` do.
   */
  codec(id: number, messageName?: string, subject?: string): RecordCodec | Promise<RecordCodec> {
    const isPlain = messageName === undefined && subject === undefined
    return this.#codecs.get(isPlain ? id : `${id}:${messageName ?? ''}:${subject ?? ''}`, () =>
      this.#loadCodec(id, messageName, subject),
    )
  }

  /**
   * Like `codec`, for the schema that has this GUID. If several contexts have it, the client's own
   * is preferred.
   */
  codecOfGuid(guid: string): RecordCodec | Promise<RecordCodec> {
    return this.#codecs.get(`guid:${guid}`, async () => {
      const { id, subject } = await this.locateGuid(guid)
      return this.#loadCodec(id, undefined, subject)
    })
  }

  /** @internal The id of a GUID, and a subject that selects its context. */
  async locateGuid(guid: string): Promise<{ id: number; subject: string }> {
    const ids = await this.listIdsOfGuid(guid)
    const found = ids.find(({ context }) => context === this.#context) ?? ids[0]
    if (found !== undefined) return { id: found.id, subject: `:${found.context}:` }
    throw new SchemaRegistryError(`Schema ${guid} not found`, { status: 404, errorCode: 40403 })
  }

  /**
   * Fetches a schema's references and compiles it, without registering it. Rejects with
   * `SchemaError` if the schema is invalid.
   */
  async compile(schema: Schema, messageName?: string): Promise<CompiledSchema> {
    return compileSchema(await this.resolve(schema), messageName)
  }

  /**
   * Fetches the texts of a schema's direct and indirect references, even soft-deleted ones. Rejects
   * with `SchemaError` for a cycle, or more than 1,000 references or 8 Mi characters. References
   * are relative to the context of `subject`.
   */
  async resolve(schema: Schema & { readonly subject?: string | undefined }): Promise<SchemaSource> {
    const references = await resolveReferences(schema, ({ subject, version }) =>
      this.getVersion(subject, version, { deleted: true }),
    )
    return { ...schema, references }
  }

  /**
   * Registers a schema under a subject and resolves with its id, also if it was already registered.
   * `id` and `version` require IMPORT mode. Rejects with the status 409 if the schema is
   * incompatible, and 422 if it is invalid.
   */
  async register(
    subject: string,
    schema: Schema & { readonly id?: number; readonly version?: number },
    { normalize }: Flags<'normalize'> = {},
  ): Promise<number> {
    const path = pathOf(['subjects', subject, 'versions'], { normalize })
    return this.#inContext(
      subject,
      await this.#transport.request<{ id: number }>('POST', path, schema),
    ).id
  }

  /**
   * Finds the version of a subject that has this schema. Rejects with the status 404 if none has.
   */
  async lookup(
    subject: string,
    schema: Schema,
    { normalize }: Flags<'normalize'> = {},
  ): Promise<SubjectVersion> {
    const path = pathOf(['subjects', subject], { normalize })
    const entry = await this.#transport.request<SubjectVersion>('POST', path, schema)
    return withType(this.#inContext(subject, entry))
  }

  /**
   * Fetches the schema that has this id, without the texts of its references. A `subject` such as
   * `:.prod:` selects the context of the id. With an unqualified one, the registry prefers the
   * context in which that subject has the id.
   */
  async getSchema(
    id: number,
    { subject }: { readonly subject?: string | undefined } = {},
  ): Promise<Schema & { readonly subject?: string | undefined }> {
    const path = pathOf(['schemas', 'ids', id], { subject })
    const schema = withType(await this.#transport.request<Schema>('GET', path))
    return contextOf(subject) === undefined ? schema : { ...schema, subject }
  }

  /** Fetches the schema that has this GUID, without the texts of its references. */
  async getSchemaByGuid(guid: string): Promise<Schema> {
    const path = pathOf(['schemas', 'guids', guid])
    return withType(await this.#transport.request<Schema>('GET', path))
  }

  /** Lists the id of the schema with this GUID in each context that has it; empty if none has. */
  async listIdsOfGuid(guid: string): Promise<ContextId[]> {
    return (await this.#find<ContextId[]>(pathOf(['schemas', 'guids', guid, 'ids']))) ?? []
  }

  /**
   * Fetches a version of a subject, by default the latest. `deleted` includes soft-deleted ones.
   */
  async getVersion(
    subject: string,
    version: number | 'latest' = 'latest',
    { deleted }: Flags<'deleted'> = {},
  ): Promise<SubjectVersion> {
    const path = pathOf(['subjects', subject, 'versions', version], { deleted })
    const entry = await this.#transport.request<SubjectVersion>('GET', path)
    return withType(this.#inContext(subject, entry))
  }

  /** Lists the names of the contexts, such as `.prod`. The default context is `.`. */
  async listContexts(): Promise<string[]> {
    return this.#transport.request('GET', '/contexts')
  }

  /**
   * Lists the subjects of all contexts, or of the one in the URLs. `deleted` includes soft-deleted
   * ones.
   */
  async listSubjects({ deleted }: Flags<'deleted'> = {}): Promise<string[]> {
    return this.#transport.request('GET', pathOf(['subjects'], { deleted }))
  }

  /** Lists the version numbers of a subject. `deleted` includes soft-deleted ones. */
  async listVersions(subject: string, { deleted }: Flags<'deleted'> = {}): Promise<number[]> {
    return this.#transport.request('GET', pathOf(['subjects', subject, 'versions'], { deleted }))
  }

  /**
   * Checks a schema against the versions that the subject's compatibility level covers, without
   * registering it. An incompatible schema does not reject: `messages` has the reasons.
   */
  async checkCompatibility(
    subject: string,
    schema: Schema,
    { normalize }: Flags<'normalize'> = {},
  ): Promise<{ isCompatible: boolean; messages: string[] }> {
    type Verdict = { is_compatible: boolean; messages?: string[] }
    const flags = { normalize, verbose: true }
    const path = pathOf(['compatibility', 'subjects', subject, 'versions'], flags)
    const verdict = await this.#transport.request<Verdict>('POST', path, schema)
    return { isCompatible: verdict.is_compatible, messages: verdict.messages ?? [] }
  }

  /**
   * Deletes all versions of a subject, and resolves with their numbers. A permanent delete must
   * follow a soft delete.
   */
  async deleteSubject(subject: string, { permanent }: Flags<'permanent'> = {}): Promise<number[]> {
    return this.#transport.request('DELETE', pathOf(['subjects', subject], { permanent }))
  }

  /**
   * Deletes a version. A permanent delete must follow a soft delete. Does not accept `latest`,
   * because a retry would then delete a second version.
   */
  async deleteVersion(
    subject: string,
    version: number,
    { permanent }: Flags<'permanent'> = {},
  ): Promise<void> {
    const path = pathOf(['subjects', subject, 'versions', version], { permanent })
    await this.#transport.request('DELETE', path)
  }

  /** Fetches the global config, or a subject's own config: undefined if it has none. */
  async getConfig(subject?: string): Promise<RegistryConfig | undefined> {
    type Config = RegistryConfig & { compatibilityLevel?: CompatibilityLevel }
    const config = await this.#find<Config>(pathOf(['config', subject]))
    if (config === undefined) return undefined
    const { compatibilityLevel, ...others } = config
    return { ...others, compatibility: compatibilityLevel }
  }

  /** Updates the config of a subject, or else the global config. */
  async setConfig(config: RegistryConfig, subject?: string): Promise<void> {
    await this.#transport.request('PUT', pathOf(['config', subject]), config)
  }

  /** Reverts a subject to the global config. Rejects with the status 404 if it has no own one. */
  async deleteConfig(subject: string): Promise<void> {
    await this.#transport.request('DELETE', pathOf(['config', subject]))
  }

  /** Fetches the global mode, or a subject's own mode: undefined if it has none. */
  async getMode(subject?: string): Promise<RegistryMode | undefined> {
    return (await this.#find<{ mode: RegistryMode }>(pathOf(['mode', subject])))?.mode
  }

  /** Sets the mode of a subject, or else the global mode. `force` allows IMPORT despite schemas. */
  async setMode(
    mode: RegistryMode,
    subject?: string,
    { force }: Flags<'force'> = {},
  ): Promise<void> {
    await this.#transport.request('PUT', pathOf(['mode', subject], { force }), { mode })
  }

  /** Reverts a subject to the global mode. */
  async deleteMode(subject: string): Promise<void> {
    await this.#transport.request('DELETE', pathOf(['mode', subject]))
  }

  /** @internal Throws `SchemaError` if writing with the schema would skip one of its rules. */
  checkRules(id: number, schema: Schema): void {
    const error = this.#writeError(id, schema)
    if (error !== undefined) throw error
  }

  /** @internal The error of reading with the schema, if that would skip one of its rules. */
  readError(id: number, schema: Schema): SchemaError | undefined {
    return this.#skipRules ? undefined : readRulesError(id, schema)
  }

  #writeError(id: number, schema: Schema): SchemaError | undefined {
    return this.#skipRules ? undefined : writeRulesError(id, schema)
  }

  async #loadCodec(id: number, messageName?: string, subject?: string): Promise<RecordCodec> {
    const schema = await this.getSchema(id, { subject })
    return new RecordCodec(
      id,
      await this.compile(schema, messageName),
      this.#writeError(id, schema),
      this.readError(id, schema),
    )
  }

  /** A fallback or an alias may lead to another context, whose ids mean nothing in this one. */
  #inContext<T extends { id: number; subject?: string }>(subject: string, entry: T): T {
    const context = contextOf(entry.subject) ?? defaultContext
    if (!entry.subject || context === (contextOf(subject) ?? this.#context)) return entry
    throw new SchemaRegistryError(
      `Subject '${subject}' not found. It resolves to ${entry.subject}`,
      {
        status: 404,
        errorCode: 40401,
      },
    )
  }

  async #find<T>(path: string): Promise<T | undefined> {
    try {
      return await this.#transport.request<T>('GET', path)
    } catch (error) {
      if (error instanceof SchemaRegistryError && error.status === 404) return undefined
      throw error
    }
  }
}

function pathOf(
  segments: readonly (string | number | undefined)[],
  parameters: Readonly<Record<string, string | boolean | undefined>> = {},
): string {
  const encoded = segments.filter((segment) => segment !== undefined).map(encodeURIComponent)
  // URL normalization would turn an empty, `.` or `..` segment into another resource's path.
  if (encoded.some((segment) => /^\.{0,2}$/.test(segment))) {
    throw new SchemaError('A subject must not be empty, "." or ".."')
  }
  const query = Object.entries(parameters).flatMap(([name, value]) =>
    value ? `${name}=${encodeURIComponent(value)}` : [],
  )
  return `/${encoded.join('/')}${query.length > 0 ? '?' : ''}${query.join('&')}`
}

/** Registries omit the type of Avro schemas. */
function withType<T extends Schema>(response: T): T {
  if (typeof response?.schema !== 'string') {
    throw new SchemaRegistryError('Schema registry returned a response without a schema')
  }
  return { ...response, schemaType: response.schemaType ?? 'AVRO' }
}
