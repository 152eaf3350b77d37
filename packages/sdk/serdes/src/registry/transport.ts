import { scheduler } from 'node:timers/promises'
import { backoffMs } from '@naru/base'
import {
  type BaseUrl,
  defaultFetch,
  parseBaseUrl,
  sendRequest,
  type TextResponse,
} from '@naru/platform/http'
import { messageOf, SchemaRegistryError } from '../errors.ts'

export interface TransportOptions {
  /** Base URLs, as an array or comma-separated. `user:password@` enables basic authentication. */
  readonly urls: string | readonly string[]
  /** Sent with every request, such as `authorization`. */
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** Applies to each attempt. Defaults to 10,000. */
  readonly requestTimeoutMs?: number | undefined
  /** The number of additional rounds over all URLs after retriable errors. Defaults to 5. */
  readonly retries?: number | undefined
  /** The delay before the first retry; it doubles up to 5 seconds. Defaults to 250. */
  readonly retryBackoffMs?: number | undefined
  /** Replaces the global `fetch`, for example with `secureFetch` of `@naru/client`. */
  readonly fetch?: ((url: string, init: RequestInit) => Promise<Response>) | undefined
}

const contentType = 'application/vnd.schemaregistry.v1+json'
const maxResponseBytes = 32 << 20
const maxBackoffMs = 5000

/** Sends JSON requests to the instance that last worked, and fails over to the others. */
export class Transport {
  readonly #options: TransportOptions
  readonly #instances: readonly BaseUrl[]
  /** With lowercase names, so that the transport's own headers replace them. */
  readonly #headers: Readonly<Record<string, string>>
  #preferred = 0

  constructor(options: TransportOptions) {
    const { urls } = options
    const list = typeof urls === 'string' ? urls.split(',') : urls
    if (list.length === 0) throw new TypeError('urls must have at least one URL')
    this.#options = options
    this.#headers = Object.fromEntries(new Headers(options.headers))
    this.#instances = list.map(parseInstance)
  }

  async request<T>(method: string, path: string, body?: object): Promise<T> {
    const { retries = 5, retryBackoffMs = 250 } = this.#options
    const { length } = this.#instances
    const backoff = { initialMs: retryBackoffMs, maxMs: maxBackoffMs }
    const first = this.#preferred
    for (let attempt = 1; ; attempt++) {
      const index = (first + attempt - 1) % length
      this.#preferred = index
      try {
        return (await this.#send(this.#instances[index] as BaseUrl, method, path, body)) as T
      } catch (error) {
        const canRetry = attempt < (retries + 1) * length
        if (!(error instanceof SchemaRegistryError && error.retriable && canRetry)) throw error
      }
      if (attempt % length !== 0) continue
      // Unlike a Clock's timers, this one keeps the process alive while no socket is open.
      await scheduler.wait(backoffMs(backoff, attempt / length - 1))
    }
  }

  async #send(instance: BaseUrl, method: string, path: string, body?: object): Promise<unknown> {
    const { fetch: send = defaultFetch, requestTimeoutMs: timeoutMs = 10_000 } = this.#options
    const headers = {
      ...this.#headers,
      ...instance.headers,
      accept: contentType,
      ...(body !== undefined && { 'content-type': contentType }),
    }
    const request = { method, headers, body, timeoutMs, maxResponseBytes }
    let response: TextResponse
    try {
      response = await sendRequest(send, instance.url + path, request)
      // Every response of a registry has a body, so an empty one is an error.
      if (response.ok) return JSON.parse(response.text)
    } catch (cause) {
      const message = `Schema registry ${instance.url} is unavailable: ${messageOf(cause)}`
      throw new SchemaRegistryError(message, { cause })
    }
    const { status } = response
    const { message, error_code: errorCode } = response.fields()
    const fallback = `Schema registry ${instance.url} returned HTTP ${status} for ${method} ${path}`
    if (typeof errorCode === 'number')
      throw new SchemaRegistryError(message ?? fallback, { status, errorCode })
    // A proxy has responded. Callers would take its 404 for a missing schema, and skip records.
    const isDenied = status === 401 || status === 403
    throw new SchemaRegistryError(`${fallback}${message ? `: ${message}` : ''}`, {
      ...(isDenied && { status }),
    })
  }
}

function parseInstance(text: string): BaseUrl {
  const instance = parseBaseUrl(text)
  if (instance !== undefined) return instance
  const redacted = text.slice(text.lastIndexOf('@') + 1)
  throw new TypeError(`Schema registry URL must be an http or https URL, got "${redacted}"`)
}
