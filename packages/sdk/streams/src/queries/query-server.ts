/**
 * Queries between instances: a POST of a `Query`, and a response with one JSON `Row` per line. TLS
 * with the endpoint's token as the pre-shared key authenticates both sides without certificates.
 * The request `"tasks"` gets the status of one task per line instead, and `"report"` gets the
 * application's own report of the instance.
 */
import { createHmac, hash } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { Agent, createServer, request as httpsRequest } from 'node:https'
import { type AddressInfo, isIPv6 } from 'node:net'
import { json } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import type { Clock } from '@naru/base'
import { hostLookups } from '@naru/platform'
import { TopologyError } from '../errors.ts'
import type { StateStore } from '../state/state-store.ts'
import { type Query, type QueryEndpoint, type Row, select } from './query.ts'

const maxRequestBytes = 1 << 20
const maxConnections = 1024
/** Releases the iterator of a caller that has stopped reading. */
const idleTimeoutMs = 300_000
const handshakeTimeout = 10_000
/** RFC 7905. With TLS 1.3, a server could ignore the key and present a certificate instead. */
const pskOnly = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', maxVersion: 'TLSv1.2' } as const
const ndjson = { 'content-type': 'application/x-ndjson' }
const { lookup } = hostLookups
const agent = new Agent({ ...pskOnly, lookup, keepAlive: true, maxCachedSessions: 0 })

const keyOf = ({ token }: QueryEndpoint) => hash('sha256', token, 'buffer')

/** The listener at which other instances query the stores of this one. */
export interface QueryServerOptions {
  /** The address to listen on. */
  readonly host: string
  /** Default: any free port. */
  readonly port?: number
  /** How other instances reach this one. Default: `host`. */
  readonly advertisedHost?: string
  /**
   * A secret that all instances share. Without it, whoever may describe the group can query the
   * stores.
   */
  readonly secret?: string | undefined
}

type StatusRequest = 'tasks' | 'report'
type StatusLookup = (request: StatusRequest) => readonly object[]
type StoreLookup = (name: string, partition: number) => StateStore | undefined

export async function startQueryServer(
  { host, port = 0, advertisedHost = host, secret }: QueryServerOptions,
  token: string,
  findStore: StoreLookup,
  statusOf: StatusLookup = () => [],
): Promise<AsyncDisposable & { readonly endpoint: QueryEndpoint }> {
  if (advertisedHost === '0.0.0.0' || advertisedHost === '::') {
    throw new TopologyError(
      `queryServer.advertisedHost must be a routable address, got ${advertisedHost}`,
    )
  }
  const pskCallback = () => keyOf(signEndpoint(endpoint, secret))
  const server = createServer({ ...pskOnly, pskCallback, handshakeTimeout })
  server.maxConnections = maxConnections
  server.timeout = idleTimeoutMs
  await once(server.listen(port, host), 'listening')
  const hostname = isIPv6(advertisedHost) ? `[${advertisedHost}]` : advertisedHost
  const endpoint: QueryEndpoint = {
    url: `https://${hostname}:${(server.address() as AddressInfo).port}`,
    token,
  }
  server.on('request', (request, response) => {
    if (Number(request.headers['content-length']) <= maxRequestBytes)
      respond(request, response, findStore, statusOf).catch(() => response.destroy())
    else response.writeHead(413, { connection: 'close' }).end()
  })
  return {
    endpoint,
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections()
      await once(server, 'close')
    },
  }
}

/** The signature covers the URL, so each instance has a key of its own. */
export function signEndpoint({ url, token }: QueryEndpoint, secret?: string): QueryEndpoint {
  if (secret === undefined) return { url, token }
  return { url, token: createHmac('sha256', secret).update(`${url} ${token}`).digest('base64url') }
}

async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  findStore: StoreLookup,
  statusOf: StatusLookup,
) {
  const query = (await json(request)) as Query | StatusRequest
  if (typeof query === 'string') {
    const lines = statusOf(query).map((line) => `${JSON.stringify(line)}\n`)
    response.writeHead(200, ndjson).end(lines.join(''))
    return
  }
  const store = findStore(query.store, query.partition)
  if (store === undefined) {
    response.writeHead(503).end()
    return
  }
  response.writeHead(200, ndjson).flushHeaders()
  await pipeline(async function* () {
    for await (const row of select(store, query.selection)) yield `${JSON.stringify(row)}\n`
  }, response)
}

/** Throws if the response does not begin within `timeoutMs`, or is truncated. */
export async function* queryRemote<Line = Row>(
  endpoint: QueryEndpoint,
  query: Query | StatusRequest,
  clock: Clock,
  timeoutMs: number,
): AsyncGenerator<Line> {
  const { url } = endpoint
  const options = {
    method: 'POST',
    agent,
    pskCallback: () => ({ identity: 'naru-streams', psk: keyOf(endpoint) }),
    checkServerIdentity: () => undefined,
  }
  const request = httpsRequest(url, options).end(JSON.stringify(query))
  const timer = clock.setTimer(timeoutMs, () =>
    request.destroy(new Error(`${url} did not respond`)),
  )
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    request.on('response', resolve).on('error', reject),
  ).finally(() => timer.cancel())
  if (response.statusCode !== 200) {
    response.resume()
    throw new Error(`${url} responded with status ${response.statusCode}`)
  }
  let partial = ''
  for await (const chunk of response.setEncoding('utf8')) {
    const lines = (partial + chunk).split('\n')
    partial = lines.pop() as string
    for (const line of lines) yield JSON.parse(line)
  }
}
