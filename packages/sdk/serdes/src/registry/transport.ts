import { scheduler } from 'node:timers/promises'
import { backoffMs } from '@naru/base'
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

interface Instance {
  /** Has no credentials, so it is safe to print. */
  readonly baseUrl: string
  readonly headers: Headers
}

const contentType = 'application/vnd.schemaregistry.v1+json'
const maxResponseBytes = 32 << 20
const maxBackoffMs = 5000

/** Sends JSON requests to the instance that last worked, and fails over to the others. */
export class Transport {
  readonly #options: TransportOptions
  readonly #instances: readonly Instance[]
  #preferred = 0

  constructor(options: TransportOptions) {
    const { urls, headers } = options
    const list = typeof urls === 'string' ? urls.split(',') : urls
    if (list.length === 0) throw new TypeError('urls must have at least one URL')
    this.#options = options
    this.#instances = list.map((url) => parseInstance(url, new Headers(headers)))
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
        return (await this.#send(this.#instances[index] as Instance, method, path, body)) as T
      } catch (error) {
        const canRetry = attempt < (retries + 1) * length
        if (!(error instanceof SchemaRegistryError && error.retriable && canRetry)) throw error
      }
      if (attempt % length !== 0) continue
      // Unlike a Clock's timers, this one keeps the process alive while no socket is open.
      await scheduler.wait(backoffMs(backoff, attempt / length - 1))
    }
  }

  async #send(
    { baseUrl, headers }: Instance,
    method: string,
    path: string,
    body?: object,
  ): Promise<unknown> {
    const { fetch: send = fetch, requestTimeoutMs = 10_000 } = this.#options
    const request = {
      method,
      headers: new Headers(headers),
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(requestTimeoutMs),
    }
    if (body !== undefined) request.headers.set('content-type', contentType)
    let response: Response
    try {
      response = await send(baseUrl + path, request)
      if (response.ok) return await readJson(response)
    } catch (cause) {
      const root = ((cause as Error).cause ?? cause) as NodeJS.ErrnoException
      const reason = messageOf(root) || root.code
      throw new SchemaRegistryError(`Schema registry ${baseUrl} is unavailable: ${reason}`, {
        cause,
      })
    }
    const { status } = response
    // Errors from a proxy in front of the registry are not JSON.
    const { message, error_code: errorCode } = Object(await readJson(response).catch(() => ({})))
    const fallback = `Schema registry ${baseUrl} returned HTTP ${status} for ${method} ${path}`
    throw new SchemaRegistryError(message ?? fallback, { status, errorCode })
  }
}

function parseInstance(text: string, headers: Headers): Instance {
  const url = URL.parse(text)
  if (url === null || !/^https?:$/.test(url.protocol)) {
    const redacted = text.slice(text.lastIndexOf('@') + 1)
    throw new TypeError(`Schema registry URL must be an http or https URL, got "${redacted}"`)
  }
  headers.set('accept', contentType)
  if (url.username !== '') {
    const credentials = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`))
    headers.set('authorization', `Basic ${credentials.toString('base64')}`)
  }
  return { baseUrl: url.origin + url.pathname.replace(/\/$/, ''), headers }
}

async function readJson({ body }: Response): Promise<unknown> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of body ?? []) {
    size += chunk.length
    if (size > maxResponseBytes) throw new RangeError(`response exceeds ${maxResponseBytes} bytes`)
    chunks.push(chunk)
  }
  return JSON.parse(Buffer.concat(chunks).toString())
}
