import type { Clock } from '@naru/base'
import type { Fetch } from '@naru/platform/http'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { SchemaRegistryClient, SchemaRegistryError } from '@naru/serdes'
import { fetchSchema, LoadingCache, type SchemaLocator } from '@naru/serdes/internal'
import { type Codec, CodecCompiler, refusingReads } from '@naru/serdes/internal/isolated'
import { type Caller, HttpError, withCredentials } from '@naru/service-kit'
import { serviceUnavailable } from '../http/errors.ts'

const cacheCapacity = 200

/** Reads schemas as the caller, and shares only the compiled codecs between callers. */
export class Schemas implements Disposable {
  readonly #url: string
  readonly #send: Fetch
  readonly #clock: Clock
  readonly #codecs: LoadingCache<Codec>
  readonly #compiler: CodecCompiler

  constructor(url: string, send: Fetch, clock: Clock) {
    this.#url = url
    this.#send = send
    this.#clock = clock
    this.#codecs = new LoadingCache(clock, cacheCapacity)
    this.#compiler = new CodecCompiler(clock, serviceFlags)
  }

  async codec(caller: Caller, locator: SchemaLocator): Promise<Codec> {
    const registry = this.#registry(caller)
    const { id, schema, fingerprint } = await fetchSchema(registry, locator)
    const codec = await this.#codecs.get(fingerprint, async () =>
      this.#compiler.codec({ id, source: await registry.resolve(schema) }),
    )
    return refusingReads(codec, registry.readError(id, schema))
  }

  /** Encodes JSON with the latest schema of the subject. */
  async encode(caller: Caller, subject: string, json: string): Promise<Buffer> {
    const registry = this.#registry(caller)
    try {
      const { id } = await registry.getVersion(subject)
      return await (await this.codec(caller, { id })).fromJson(json)
    } catch (error) {
      const status = error instanceof SchemaRegistryError && error.retriable ? 424 : 422
      throw new HttpError(
        status,
        `Cannot encode with subject ${subject}: ${(error as Error).message}`,
      )
    }
  }

  [Symbol.dispose](): void {
    this.#compiler[Symbol.dispose]()
  }

  #registry({ headers }: Caller): SchemaRegistryClient {
    if (this.#url === '') throw serviceUnavailable('The console has no schema.registry.url')
    const fetch = withCredentials(this.#send, async () => headers)
    return new SchemaRegistryClient({ urls: this.#url, clock: this.#clock, fetch, retries: 1 })
  }
}
