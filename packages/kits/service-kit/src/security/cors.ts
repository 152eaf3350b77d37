/** Cross-origin resource sharing (Fetch Standard §3.2) for an allowlist of origins. */
import type { HttpReply, HttpRequest } from '../routes.ts'

/** Comma-separated lists. */
export interface CorsPolicy {
  /** `*` stands for any origin, without credentials. */
  readonly origins: string
  readonly methods: string
  readonly headers: string
}

const preflightMaxAgeSeconds = 600

export class Cors {
  readonly #origins: ReadonlySet<string>
  readonly #methods: readonly string[]
  readonly #headers: readonly string[]

  constructor({ origins, methods, headers }: CorsPolicy) {
    // Browsers send an origin in lower case and without a default port.
    this.#origins = new Set(split(origins).map((origin) => URL.parse(origin)?.origin ?? origin))
    this.#methods = split(methods.toUpperCase())
    this.#headers = split(headers)
  }

  /**
   * Adds the response headers, and returns whether the request may cross origins. Some requests
   * need no preflight, so the server enforces the policy too.
   */
  admit(request: HttpRequest, { raw }: HttpReply): boolean {
    if (this.#origins.size === 0) return false
    // Headers of the raw response also reach streamed responses, which bypass the reply.
    raw.setHeader('vary', 'Origin')
    const { origin, authorization = '' } = request.headers
    if (origin === undefined) return false
    const isListed = origin !== '*' && this.#origins.has(origin)
    if (!isListed && !this.#origins.has('*')) return false
    raw.setHeader('access-control-allow-origin', isListed ? origin : '*')
    raw.setHeader('access-control-expose-headers', 'Retry-After, Naru-Gaps, Naru-Open-Transactions')
    if (isListed) raw.setHeader('access-control-allow-credentials', 'true')
    // Any page can make a browser attach the password that it has cached for this service.
    else if (/^basic\b/i.test(authorization)) return false
    return this.#methods.includes(preflightMethodOf(request) ?? request.method)
  }

  /** Responds to an admitted request if it is a preflight, and returns whether it was. */
  handlePreflight(request: HttpRequest, reply: HttpReply): boolean {
    if (preflightMethodOf(request) === undefined) return false
    void reply.headers({
      'access-control-allow-methods': this.#methods.join(),
      'access-control-allow-headers': this.#headers.join(),
      'access-control-max-age': preflightMaxAgeSeconds,
    })
    void reply.code(204).send()
    return true
  }
}

function preflightMethodOf({ method, headers }: HttpRequest): string | undefined {
  return method === 'OPTIONS' ? headers['access-control-request-method'] : undefined
}

function split(list: string): string[] {
  return list.split(/[\s,]+/).filter(Boolean)
}
