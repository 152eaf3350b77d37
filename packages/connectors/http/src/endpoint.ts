import {
  type ConfigKeys,
  type ConfigOf,
  type ConfigProblem,
  ConnectError,
  DataError,
  RetriableError,
  retry,
  type TaskContext,
} from '@naru/connect-api'

export const endpointKeys = {
  url: {
    type: 'string',
    aliases: ['http.api.url'],
    format: {
      pattern: /^https?:\/\/[^/?#@$\s]+([/?]\S*)?$/,
      description: 'an http or https URL without credentials',
    },
    documentation:
      'The URL. Its path and query may contain placeholders, whose values are percent-encoded.',
  },
  headers: {
    type: 'password',
    default: '',
    aliases: ['http.request.headers'],
    documentation: 'Request headers, each as `Name:value`, separated by `header.separator`.',
  },
  'header.separator': { type: 'string', default: '|', documentation: 'Separates the headers.' },
  'auth.type': {
    type: 'string',
    default: 'none',
    oneOf: ['none', 'basic', 'bearer'],
    isCaseInsensitive: true,
    documentation:
      '`basic` uses `connection.user` and `connection.password`; `bearer` uses `bearer.token`.',
  },
  'connection.user': { type: 'string', default: '', documentation: 'The user for `basic`.' },
  'connection.password': {
    type: 'password',
    default: '',
    documentation: 'The password for `basic`.',
  },
  'bearer.token': { type: 'password', default: '', documentation: 'The token for `bearer`.' },
  'http.request.timeout.ms': {
    type: 'int',
    default: '30s',
    min: 1,
    documentation: 'The time for one request and its response.',
  },
  'max.retries': {
    type: 'int',
    default: '10',
    min: 0,
    documentation: 'Retries of a transient failure, before the task restarts.',
  },
  'retry.backoff.ms': {
    type: 'int',
    default: '500',
    min: 1,
    documentation: 'The first delay, which doubles up to 30 s. `Retry-After` overrides it.',
  },
} as const satisfies ConfigKeys

type EndpointConfig = ConfigOf<typeof endpointKeys>

export interface Request {
  readonly method: string
  readonly url: string
  readonly body?: { readonly content: Buffer; readonly type: string }
  /** Error statuses that count as success. */
  readonly acceptedStatuses?: readonly number[]
  /** The most that is read of a successful response. Default: the response is discarded. */
  readonly maxResponseBytes?: number
}

const maxBackoffMs = 30_000
const maxRetryAfterMs = 120_000
const maxErrorBytes = 500
const minTokenLength = 8
/** The statuses that reject the content of a request, and not the client or the endpoint. */
const invalidContent = [400, 409, 413, 422]

class UnavailableError extends RetriableError {
  /** The delay that the server asked for. Zero or NaN if it named none. */
  readonly retryAfterMs: number

  constructor(reason: string, retryAfterMs = 0) {
    super(reason, { hint: 'Check that the server is up and reachable from the worker' })
    this.retryAfterMs = retryAfterMs
  }
}

export function validateEndpoint(config: EndpointConfig): ConfigProblem[] {
  const credential = (
    { none: undefined, basic: 'connection.user', bearer: 'bearer.token' } as const
  )[config['auth.type']]
  if (credential !== undefined && config[credential] === '') {
    return [{ key: credential, message: `auth.type=${config['auth.type']} requires ${credential}` }]
  }
  if (!URL.canParse(config.url)) return [{ key: 'url', message: 'url has an invalid host or port' }]
  try {
    headersOf(config)
    return []
  } catch {
    return [{ key: 'headers', message: 'headers must have the form Name:value|Name:value' }]
  }
}

/** Replaces each `${name}` for which `values` has an entry. A value cannot change the path. */
export function expandUrl(
  template: string,
  values: Readonly<Record<string, () => string>>,
): string {
  return template.replace(/\$\{(topic|key|offset)\}/g, (placeholder, name: string) => {
    const value = values[name]?.()
    if (value === '.' || value === '..')
      throw new DataError(`The ${name} "${value}" is not valid in a URL`)
    return value === undefined ? placeholder : encodeURIComponent(value.toWellFormed())
  })
}

export class Endpoint {
  readonly #context: Pick<
    TaskContext<typeof endpointKeys>,
    'config' | 'clock' | 'logger' | 'signal'
  >
  readonly #headers: Headers

  constructor(context: TaskContext<typeof endpointKeys>) {
    this.#context = context
    this.#headers = headersOf(context.config)
  }

  /**
   * Resolves with the body of a successful response.
   * @throws DataError if the server rejects the content, RetriableError if it stays unavailable.
   */
  send(request: Request): Promise<Buffer> {
    const { config, clock, logger, signal } = this.#context
    const attempt = async () => {
      const outcome = await this.#attempt(request)
      if (Buffer.isBuffer(outcome)) return outcome
      signal.throwIfAborted()
      throw outcome
    }
    return retry(attempt, {
      clock,
      signal,
      backoff: { initialMs: config['retry.backoff.ms'], maxMs: maxBackoffMs },
      maxRetries: config['max.retries'],
      isRetriable: (error) => error instanceof UnavailableError,
      retryAfterMs: (error) => (error as UnavailableError).retryAfterMs || undefined,
      onRetry: (error, delayMs) =>
        logger.warn('request-retrying', { reason: (error as Error).message, delayMs }),
    })
  }

  async #attempt(request: Request): Promise<Buffer | UnavailableError> {
    const { method, url, maxResponseBytes } = request
    // The path and the query may hold a secret or a record's key.
    const subject = `${method} ${new URL(url).origin}`
    let response: Response
    let content: Buffer
    try {
      response = await this.#fetch(request)
      content = await readUpTo(response, ((response.ok && maxResponseBytes) || maxErrorBytes) + 1)
    } catch (error) {
      const { cause = error } = error as Error
      return new UnavailableError(
        `${subject} failed: ${(cause as NodeJS.ErrnoException).code ?? cause}`,
      )
    }
    const { status } = response
    const ok = response.ok || request.acceptedStatuses?.includes(status)
    if (ok && content.length <= (maxResponseBytes ?? Infinity)) return content
    if (ok) {
      throw new ConnectError(`The response to ${subject} exceeds ${maxResponseBytes} bytes`, {
        hint: 'Request smaller pages, or raise max.response.bytes',
      })
    }
    const reason = `${subject} returned status ${status}: ${this.#excerptOf(content)}`
    if (status === 408 || status === 429 || status >= 500) {
      const retryAfterMs = Number(response.headers.get('retry-after')) * 1000
      return new UnavailableError(reason, Math.min(Math.max(0, retryAfterMs), maxRetryAfterMs))
    }
    if (invalidContent.includes(status)) throw new DataError(reason)
    const isDenied = status === 401 || status === 403
    throw new ConnectError(reason, {
      hint: isDenied
        ? 'Check auth.type and the credentials'
        : 'Check url; redirects are not followed',
    })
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

  #fetch({ method, url, body }: Request): Promise<Response> {
    const { config, signal } = this.#context
    const headers = new Headers(this.#headers)
    if (body !== undefined && !headers.has('content-type')) headers.set('content-type', body.type)
    return fetch(url, {
      method,
      headers,
      body: body?.content ?? null,
      redirect: 'manual',
      signal: AbortSignal.any([signal, AbortSignal.timeout(config['http.request.timeout.ms'])]),
    })
  }
}

function headersOf(config: EndpointConfig): Headers {
  const entries = config.headers
    .split(config['header.separator'] || '|')
    .filter((entry) => entry.trim() !== '')
  const headers = new Headers(
    entries.map((entry) => entry.trim().split(/:(.*)/s, 2) as [string, string]),
  )
  const userInfo = Buffer.from(`${config['connection.user']}:${config['connection.password']}`)
  if (config['auth.type'] === 'basic')
    headers.set('authorization', `Basic ${userInfo.toString('base64')}`)
  if (config['auth.type'] === 'bearer')
    headers.set('authorization', `Bearer ${config['bearer.token'].trim()}`)
  return headers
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
