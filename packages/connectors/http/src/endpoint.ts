import {
  ConnectError,
  DataError,
  RetriableError,
  type RetryContext,
  retryInTask,
  type TaskContext,
} from '@naru/connect-api'
import { loadKeyStores } from '@naru/connect-api/internal'
import { createFetch, type Fetch } from '@naru/platform/http'
import { type EndpointConfig, type endpointKeys, headersOf, isRetriedStatus } from './keys.ts'
import { tokenOf, tokenRequest } from './oauth.ts'

type Context = TaskContext<typeof endpointKeys>

export interface Request {
  readonly method: string
  readonly url: string
  readonly body?: { readonly content: Buffer; readonly type: string }
  /** Error statuses that count as success. */
  readonly acceptedStatuses?: readonly number[]
  /** A longer successful response fails. Without a limit, the response is cut short instead. */
  readonly maxResponseBytes?: number
}

const maxBackoffMs = 30_000
const maxRetryAfterMs = 120_000
const maxErrorBytes = 500
const maxResultBytes = 64 << 10
const minTokenLength = 8
/** The statuses that reject the content of a request, and not the client or the endpoint. */
const invalidContent = [400, 409, 413, 422]

/** A failed request that is worth repeating. */
class AttemptError extends Error {
  /** The error to throw once the retries are used up. */
  readonly final: ConnectError
  /** The delay that the server asked for. Zero or NaN if it named none. */
  readonly retryAfterMs: number

  constructor(final: ConnectError, retryAfterMs = 0) {
    super(final.message)
    this.final = final
    this.retryAfterMs = retryAfterMs
  }
}

const unavailable = (reason: string) =>
  new RetriableError(reason, { hint: 'Check that the server is up and reachable from the worker' })

/** Replaces each `${name}` for which `values` has an entry. A value cannot change the path. */
export function expandUrl(
  template: string,
  values: Readonly<Record<string, () => string>>,
): string {
  return template.replace(/\$\{(topic|key|offset|entityName)\}/g, (placeholder, name: string) => {
    const value = values[name]?.()
    if (value === undefined) return placeholder
    if (value === '.' || value === '..' || !value.isWellFormed())
      throw new DataError(`The ${name} "${value}" is not valid in a URL`)
    return encodeURIComponent(value)
  })
}

export class Endpoint {
  readonly #context: Pick<Context, 'config' | 'logger'> & RetryContext
  readonly #fetch: Fetch
  readonly #headers: Headers
  #hasToken = false

  static async open(context: Context): Promise<Endpoint> {
    const tls = await loadKeyStores(context)
    const proxyUrl = proxyUrlOf(context.config)
    const isPlain = proxyUrl === undefined && Object.keys(tls).length === 0
    const send = isPlain ? fetch : createFetch(async () => tls, { allowsProxy: true, proxyUrl })
    return new Endpoint(context, send)
  }

  private constructor(context: Context, send: Fetch) {
    this.#context = context
    this.#fetch = send
    this.#headers = headersOf(context.config)
  }

  /**
   * Resolves with the body of a successful response.
   * @throws DataError if the server rejects the content, RetriableError if it stays unavailable.
   */
  async send(request: Request): Promise<Buffer> {
    const { config, logger } = this.#context
    try {
      return await retryInTask(this.#context, () => this.#authorized(request), {
        backoff: { initialMs: config['retry.backoff.ms'], maxMs: maxBackoffMs },
        maxRetries: config['max.retries'],
        isRetriable: (error) => error instanceof AttemptError,
        retryAfterMs: (error) => (error as AttemptError).retryAfterMs || undefined,
        onRetry: (error, delayMs) =>
          logger.warn('request-retrying', { reason: (error as Error).message, delayMs }),
      })
    } catch (error) {
      throw error instanceof AttemptError ? error.final : error
    }
  }

  /** An OAuth token is used until the server rejects it. */
  async #authorized(request: Request): Promise<Buffer> {
    if (this.#context.config['auth.type'] === 'oauth2') {
      if (this.#hasToken) {
        const response = await this.#exchange(request, this.#headers)
        if (response.status !== 401) return this.#bodyOf(request, response)
      }
      await this.#renewToken()
    }
    return this.#bodyOf(request, await this.#exchange(request, this.#headers))
  }

  async #renewToken(): Promise<void> {
    const { config } = this.#context
    const { headers, form } = tokenRequest(config)
    const body = { content: form, type: 'application/x-www-form-urlencoded' }
    const request = { method: 'POST', url: config['oauth2.token.url'], body }
    const { ok, status, content } = await this.#exchange(request, headers)
    const reason = `oauth2.token.url returned status ${status}`
    if (isTransient(status)) throw new AttemptError(unavailable(reason))
    if (!ok) throw new ConnectError(reason, { hint: 'Check the oauth2.client keys' })
    this.#headers.set('authorization', `Bearer ${tokenOf(content, config)}`)
    this.#hasToken = true
  }

  async #exchange(request: Request, common: Headers): Promise<Exchange> {
    const { config, signal } = this.#context
    const { method, url, body, maxResponseBytes = maxResultBytes } = request
    const headers = new Headers(common)
    if (body !== undefined && !headers.has('content-type')) headers.set('content-type', body.type)
    try {
      const response = await this.#fetch(url, {
        method,
        headers,
        body: body?.content ?? null,
        redirect: 'manual',
        signal: AbortSignal.any([signal, AbortSignal.timeout(config['http.request.timeout.ms'])]),
      })
      const { ok, status } = response
      const content = await readUpTo(response, (ok ? maxResponseBytes : maxErrorBytes) + 1)
      return { ok, status, content, retryAfter: response.headers.get('retry-after') }
    } catch (error) {
      signal.throwIfAborted()
      const { cause = error } = error as Error
      const reason = (cause as NodeJS.ErrnoException).code ?? cause
      throw new AttemptError(unavailable(`${subjectOf(request)} failed: ${reason}`))
    }
  }

  #bodyOf(request: Request, { ok, status, content, retryAfter }: Exchange): Buffer {
    const { maxResponseBytes, acceptedStatuses } = request
    const subject = subjectOf(request)
    if (ok || acceptedStatuses?.includes(status)) {
      if (maxResponseBytes === undefined) return content.subarray(0, maxResultBytes)
      if (content.length <= maxResponseBytes) return content
      throw new ConnectError(`The response to ${subject} exceeds ${maxResponseBytes} bytes`, {
        hint: 'Request smaller pages, or raise max.response.bytes',
      })
    }
    const error = errorOf(
      status,
      `${subject} returned status ${status}: ${this.#excerptOf(content)}`,
    )
    if (!isTransient(status) && !isRetriedStatus(this.#context.config, status)) throw error
    throw new AttemptError(error, Math.min(Math.max(0, Number(retryAfter) * 1000), maxRetryAfterMs))
  }

  /** A server may quote rejected credentials in a form that the worker does not know. */
  #excerptOf(content: Buffer): string {
    return [...this.#headers]
      .filter(([name]) => name !== 'accept' && name !== 'content-type')
      .map(([, value]) => value.slice(value.lastIndexOf(' ') + 1))
      .filter((token) => token.length >= minTokenLength)
      .reduce((text, token) => text.replaceAll(token, '[hidden]'), content.toString())
      .slice(0, maxErrorBytes)
  }
}

interface Exchange {
  readonly ok: boolean
  readonly status: number
  readonly content: Buffer
  readonly retryAfter: string | null
}

const isTransient = (status: number) => status === 408 || status === 429 || status >= 500

/** The path and the query may hold a secret or a record's key. */
const subjectOf = ({ method, url }: Request) => `${method} ${new URL(url).origin}`

function errorOf(status: number, reason: string): ConnectError {
  if (isTransient(status)) return unavailable(reason)
  if (invalidContent.includes(status)) return new DataError(reason)
  const isDenied = status === 401 || status === 403
  return new ConnectError(reason, {
    hint: isDenied
      ? 'Check auth.type and the credentials'
      : 'Check url; redirects are not followed',
  })
}

function proxyUrlOf(config: EndpointConfig): string | undefined {
  const host = config['http.proxy.host']
  if (host === '') return undefined
  const url = new URL(
    `${host.includes('://') ? '' : 'http://'}${host}:${config['http.proxy.port']}`,
  )
  url.username = encodeURIComponent(config['http.proxy.user'])
  url.password = encodeURIComponent(config['http.proxy.password'])
  return url.href
}

/** Reads a response body, and stops once it has at least `maxBytes`. */
async function readUpTo(response: Response, maxBytes: number): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of response.body ?? []) {
    chunks.push(chunk)
    size += chunk.length
    if (size >= maxBytes) break
  }
  return Buffer.concat(chunks)
}
