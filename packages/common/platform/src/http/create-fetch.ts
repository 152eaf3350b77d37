import type { Readable } from 'node:stream'
import type { ConnectionOptions } from 'node:tls'
import { abortable } from '@naru/async'
import type { Dispatcher } from 'undici'
import { distantAddressTimeoutMs, hostLookups } from '../host-lookups.ts'
import { trustOptions } from '../tls/trust.ts'

/** The part of the global `fetch` that Naru uses. */
export type Fetch = (url: string, init?: RequestInit) => Promise<Response>

type LoadTls = () => Promise<ConnectionOptions | undefined>

export interface FetchOptions {
  readonly allowsProxy?: boolean
  /** The URL of an HTTP proxy, with any credentials. It overrides `allowsProxy`. */
  readonly proxyUrl?: string | undefined
}

/** The limit of the Fetch standard. */
const maxRedirections = 20
/** A `Response` with one of these statuses cannot have a body. */
const emptyStatuses = [204, 205, 304]

/**
 * Returns a `fetch` with connections of its own, so that its TLS options affect no other client.
 * `undici` is loaded by the first request. Each request calls `loadTls`, and uses new connections
 * if a value has changed. Idle connections close by themselves, and do not keep the process alive.
 *
 * Bodies must be strings or bytes. Unlike the global `fetch`, it
 * - never times out a response, because a push query may be silent for any time;
 * - connects to every port, including those that browsers block;
 * - sends `.` and `..` segments as they are, so a forwarded path keeps its meaning;
 * - opens a new connection for a request with `Connection: close`;
 * - returns a redirect as a response, unless `redirect` is `follow`, the default.
 *
 * With `allowsProxy`, it follows Node's `--use-env-proxy` as the global `fetch` does. A request
 * with `Connection: close` is always direct, because a proxy would hide that the server is down.
 */
export function createFetch(loadTls?: LoadTls, options: FetchOptions = {}): Fetch {
  let dispatchers: ReturnType<typeof createDispatchers> | undefined
  let lastTls: ConnectionOptions | undefined
  const send: Fetch = async (url, { method = 'GET', redirect = 'follow', ...init } = {}) => {
    const tls = await loadTls?.()
    if (dispatchers === undefined || !hasSameValues(tls, lastTls))
      dispatchers = createDispatchers(tls, options)
    lastTls = tls
    const { pooled, unpooled } = await dispatchers
    const headers = Object.fromEntries(new Headers(init.headers))
    const request = {
      ...splitUrl(url),
      method,
      headers,
      body: (init.body ?? null) as string | Uint8Array | null,
      signal: init.signal ?? null,
      ...(redirect === 'follow' && { maxRedirections }),
    }
    const dispatcher = headers['connection'] === 'close' ? unpooled : pooled
    return toResponse(await dispatcher.request(request))
  }
  // undici notices an abort only once it has a connection.
  return (url, init) => abortable(send(url, init), init?.signal ?? undefined)
}

const partialChainFetch = createFetch(undefined, { allowsProxy: true })

/**
 * For a caller without a truststore. This is the global `fetch`, unless `NODE_EXTRA_CA_CERTS` has
 * an authority without its root, which the global one cannot be made to trust.
 */
export const defaultFetch: Fetch = (url, init) =>
  trustOptions().allowPartialTrustChain ? partialChainFetch(url, init) : fetch(url, init)

function hasSameValues(a: ConnectionOptions = {}, b: ConnectionOptions = {}): boolean {
  const names = Object.keys({ ...a, ...b }) as (keyof ConnectionOptions)[]
  return names.every((name) => a[name] === b[name])
}

function isEnvProxyEnabled(): boolean {
  const { NODE_USE_ENV_PROXY, NODE_OPTIONS = '' } = process.env
  const flags = [...NODE_OPTIONS.split(' '), ...process.execArgv]
  return NODE_USE_ENV_PROXY === '1' || flags.includes('--use-env-proxy')
}

async function createDispatchers(
  tls: ConnectionOptions | undefined,
  { allowsProxy, proxyUrl }: FetchOptions,
) {
  const undici = await import('undici')
  const { Agent, EnvHttpProxyAgent, ProxyAgent, interceptors } = undici
  const { lookup } = hostLookups
  const connect = {
    lookup,
    autoSelectFamilyAttemptTimeout: distantAddressTimeoutMs,
    ...tls,
    ...trustOptions(tls?.ca),
  }
  // With HTTP/2, all requests to a server would share one connection, and fail with it.
  const options = { connect: connect as object, allowH2: false, headersTimeout: 0, bodyTimeout: 0 }
  const DefaultAgent = allowsProxy && isEnvProxyEnabled() ? EnvHttpProxyAgent : Agent
  // Proxies commonly allow tunnels only to TLS ports.
  const pooled =
    proxyUrl === undefined
      ? new DefaultAgent(options)
      : new ProxyAgent({
          ...options,
          uri: proxyUrl,
          requestTls: options.connect,
          proxyTunnel: false,
        })
  return {
    pooled: pooled.compose(interceptors.redirect()),
    unpooled: new Agent({ ...options, pipelining: 0 }).compose(interceptors.redirect()),
  }
}

function splitUrl(url: string): { origin: string; path: string } {
  const { origin, pathname, search } = new URL(url)
  // The URL parser resolves dot segments. It is needed only if the path has characters to escape.
  const verbatim = /^[^/]+\/\/[^/?#\\]+(\/[!"$-~]*)$/.exec(url)?.[1]
  return { origin, path: verbatim ?? pathname + search }
}

function toResponse(data: Dispatcher.ResponseData): Response {
  const { statusCode: status, body, context } = data
  // undici decodes the reason phrase as UTF-8, and a `Response` rejects characters above U+00FF.
  // There is no phrase in a response that a proxy has forwarded without a tunnel.
  const statusText = (data.statusText ?? '').replace(/[^ -~]/g, '?')
  // A failure reaches the reader of the body, if there is one.
  body.on('error', () => {})
  try {
    const headers = Object.entries(data.headers).map(([name, value]) => [name, String(value)])
    const isEmpty = emptyStatuses.includes(status)
    if (isEmpty) body.resume()
    const init = { status, statusText, headers: headers as [string, string][] }
    const { history = [] } = (context ?? {}) as { history?: readonly URL[] }
    const response = new Response(isEmpty ? null : toWebStream(body), init)
    return Object.defineProperty(response, 'redirected', { value: history.length > 1 })
  } catch (error) {
    body.destroy()
    throw error
  }
}

/** Cancellation closes the connection, also while a read is pending. */
function toWebStream(body: Readable): ReadableStream<Uint8Array> {
  const chunks = body[Symbol.asyncIterator]()
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next()
      if (done) controller.close()
      else controller.enqueue(value)
    },
    cancel: () => void body.destroy(),
  })
}
