import { readFile } from 'node:fs/promises'
import type { Clock } from '@naru/base'
import { defaultFetch, sendRequest } from '@naru/platform/http'
import { NaruError } from '../errors.ts'

export interface TokenEndpoint {
  /** An `http:` or `https:` endpoint, or a `file:` that holds the token. */
  readonly url: URL
  readonly clientId: string
  readonly clientSecret: string
  readonly scope: string | undefined
}

const timeoutMs = 10_000
const maxResponseBytes = 1 << 20
/** Kafka's `sasl.login.refresh.window.factor`. */
const refreshFactor = 0.8

/** Obtains and caches tokens with the client credentials grant (RFC 6749 §4.4, KIP-768). */
export function tokenProvider(endpoint: TokenEndpoint, clock: Clock): () => Promise<string> {
  if (endpoint.url.protocol === 'file:') {
    return async () => (await readFile(endpoint.url, 'utf8')).trim()
  }
  let token: Promise<string>
  let refreshAtMs = Number.NEGATIVE_INFINITY
  const refresh = async () => {
    // Concurrent logins share the request. After a failure, the next one repeats it.
    refreshAtMs = Number.POSITIVE_INFINITY
    let lifetimeMs = 0
    try {
      const response = await requestToken(endpoint)
      lifetimeMs = 1_000 * (Number(response.expires_in) || 0)
      return response.access_token
    } finally {
      refreshAtMs = clock.monotonic() + refreshFactor * lifetimeMs
    }
  }
  return () => {
    if (clock.monotonic() >= refreshAtMs) token = refresh()
    return token
  }
}

async function requestToken({ url, clientId, clientSecret, scope }: TokenEndpoint) {
  const response = await sendRequest(defaultFetch, url.href, {
    method: 'POST',
    headers: {
      authorization: `Basic ${Buffer.from(`${clientId}:${clientSecret}`).toString('base64')}`,
      'content-type': 'application/x-www-form-urlencoded',
    },
    body: String(
      new URLSearchParams({ grant_type: 'client_credentials', ...(scope && { scope }) }),
    ),
    timeoutMs,
    maxResponseBytes,
  })
  const { access_token: token, expires_in } = response.fields()
  if (response.ok && typeof token === 'string') return { access_token: token, expires_in }
  const message = `${url.origin} did not issue a token: HTTP status ${response.status}`
  if (response.status >= 500 || response.status === 429) throw new Error(message)
  throw new NaruError('NARU_AUTHENTICATION', message, { reason: 'AUTHENTICATION_FAILED' })
}
