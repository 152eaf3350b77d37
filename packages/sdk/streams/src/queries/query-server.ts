/** Queries between instances: a POST of a `Query`, and a response with one JSON `Row` per line. */
import { createHmac, hash, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { type AddressInfo, isIPv6 } from 'node:net'
import { json } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import type { Clock } from '@naru/base'
import { TopologyError } from '../errors.ts'
import type { StateStore } from '../state/state-store.ts'
import { type Query, type QueryEndpoint, type Row, select } from './query.ts'

const maxRequestBytes = 1 << 20
const maxConnections = 1024
/** Releases the iterator of a caller that has stopped reading. */
const idleTimeoutMs = 300_000

export interface QueryServerOptions {
  /** The address to listen on. */
  readonly host: string
  /** Default: any free port. */
  readonly port?: number
  /** How other instances reach this one. Default: `host`. */
  readonly advertisedHost?: string
  /** The same on all instances. Without it, whoever may describe the group can query the stores. */
  readonly secret?: string | undefined
}

type StoreLookup = (name: string, partition: number) => StateStore | undefined

export async function startQueryServer(
  { host, port = 0, advertisedHost = host, secret }: QueryServerOptions,
  token: string,
  findStore: StoreLookup,
): Promise<AsyncDisposable & { readonly endpoint: QueryEndpoint }> {
  if (advertisedHost === '0.0.0.0' || advertisedHost === '::') {
    throw new TopologyError(
      `queryServer.advertisedHost must be a routable address, got ${advertisedHost}`,
    )
  }
  const server = createServer()
  server.maxConnections = maxConnections
  server.timeout = idleTimeoutMs
  await once(server.listen(port, host), 'listening')
  const hostname = isIPv6(advertisedHost) ? `[${advertisedHost}]` : advertisedHost
  const endpoint = { url: `http://${hostname}:${(server.address() as AddressInfo).port}`, token }
  const expected = signEndpoint(endpoint, secret).token
  server.on('request', (request, response) => {
    const status = statusOf(request, expected)
    if (status !== 200) response.writeHead(status, { connection: 'close' }).end()
    else respond(request, response, findStore).catch(() => response.destroy())
  })
  return {
    endpoint,
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections()
      await once(server, 'close')
    },
  }
}

/** The signature covers the URL, so a rogue member of the group receives none that is of use. */
export function signEndpoint({ url, token }: QueryEndpoint, secret?: string): QueryEndpoint {
  if (secret === undefined) return { url, token }
  return { url, token: createHmac('sha256', secret).update(`${url} ${token}`).digest('base64url') }
}

function statusOf({ headers }: IncomingMessage, token: string): number {
  const digest = (text = '') => hash('sha256', text, 'buffer')
  if (!timingSafeEqual(digest(headers.authorization), digest(`Bearer ${token}`))) return 401
  return Number(headers['content-length']) <= maxRequestBytes ? 200 : 413
}

async function respond(request: IncomingMessage, response: ServerResponse, findStore: StoreLookup) {
  const query = (await json(request)) as Query
  const store = findStore(query.store, query.partition)
  if (store === undefined) {
    response.writeHead(503).end()
    return
  }
  response.writeHead(200, { 'content-type': 'application/x-ndjson' }).flushHeaders()
  await pipeline(async function* () {
    for await (const row of select(store, query.selection)) yield `${JSON.stringify(row)}\n`
  }, response)
}

/** Throws if the response does not begin within `timeoutMs`, or is truncated. */
export async function* queryRemote(
  { url, token }: QueryEndpoint,
  query: Query,
  clock: Clock,
  timeoutMs: number,
): AsyncGenerator<Row> {
  const abort = new AbortController()
  const timer = clock.setTimer(timeoutMs, () => abort.abort(new Error(`${url} did not respond`)))
  const { status, body } = await fetch(url, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify(query),
    signal: abort.signal,
  }).finally(() => timer.cancel())
  if (status !== 200 || body === null) throw new Error(`${url} responded with status ${status}`)
  let partial = ''
  for await (const chunk of body.pipeThrough(new TextDecoderStream())) {
    const lines = (partial + chunk).split('\n')
    partial = lines.pop() as string
    for (const line of lines) yield JSON.parse(line)
  }
}
