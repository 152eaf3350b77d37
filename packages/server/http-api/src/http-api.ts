import type { IncomingMessage, ServerResponse } from 'node:http'
import { createRequire } from 'node:module'
import type { Socket } from 'node:net'
import {
  type Address,
  admitSocket,
  type CertificateSubject,
  type ConnectionQuota,
  type Logger,
} from '@naru/base'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { type Authenticator, type RequestPipeline, throttleTimeHeader } from '@naru/pipeline'
import { listenOn } from '@naru/platform'
import type { HostGuard } from '@naru/platform/http'
import type { TlsAcceptor } from '@naru/platform/tls'
import { ResponseBacklog } from './response-backlog.ts'
import { type Reply, type Route, type RouteSources, routes } from './routes.ts'

/** An ESM import evaluates every lazy export, including WebSocket, which adds 90 ms to startup. */
const { createServer }: typeof import('node:http') = createRequire(import.meta.url)('node:http')

export interface HttpApiOptions extends RouteSources {
  readonly quota: ConnectionQuota
  readonly pipeline: RequestPipeline
  readonly acceptsHost: HostGuard
  readonly tls?: Pick<TlsAcceptor, 'accept'> | undefined
  readonly authenticator?: Authenticator | undefined
  readonly logger: Logger
}

export interface HttpApi extends AsyncDisposable {
  /** The bound address. */
  readonly address: Address
}

/** Tight limits suffice for probes and scrapes. */
const limits = {
  maxHeaderBytes: 8_192,
  requestTimeoutMs: 5_000,
}

/** The subjects of verified client certificates. */
const subjects = new WeakMap<Socket, CertificateSubject | undefined>()

/** Port 0 picks a free one. */
export async function createHttpApi(
  options: HttpApiOptions & { readonly address: Address },
): Promise<HttpApi> {
  const { server, close } = createApiServer(options)
  return { address: await listenOn(server, options.address), [Symbol.asyncDispose]: close }
}

/** Serves connections that another process has accepted. */
export function createUnboundHttpApi(
  options: HttpApiOptions,
): AsyncDisposable & { accept(socket: Socket): void } {
  const { server, close } = createApiServer(options)
  // Node enforces `requestTimeout` only after this event.
  server.emit('listening')
  return { accept: (socket) => server.emit('connection', socket), [Symbol.asyncDispose]: close }
}

function createApiServer(options: HttpApiOptions) {
  const { quota, tls, logger } = options
  const { maxHeaderBytes: maxHeaderSize, requestTimeoutMs: requestTimeout } = limits
  const backlog = new ResponseBacklog()
  const server = createServer({ maxHeaderSize, requestTimeout }, (request, response) => {
    handleRequest({ ...options, backlog }, request, response).catch((error: unknown) => {
      logger.error('http-failed', { path: request.url, err: error })
      response.destroy()
    })
  })
  const [serveHttp] = server.listeners('connection') as [(socket: Socket) => void]
  const sockets = new Set<Socket>()
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    // Every connection may be evicted, or a few keep-alive clients would lock out the probes.
    if (!admitSocket(quota, socket, () => false)) return
    sockets.add(socket.once('close', () => sockets.delete(socket)))
    if (tls === undefined) serveHttp.call(server, socket)
    tls?.accept(socket, (secure, subject) => {
      subjects.set(secure, subject)
      serveHttp.call(server, secure)
    })
  })
  const close = () =>
    new Promise<void>((resolve) => {
      server.close(() => resolve())
      for (const socket of sockets) socket.destroy()
    })
  return { server, close }
}

async function handleRequest(
  {
    pipeline,
    authenticator,
    acceptsHost,
    backlog,
    ...sources
  }: HttpApiOptions & { backlog: ResponseBacklog },
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const path = request.url?.split('?', 1)[0] ?? ''
  const route = Object.hasOwn(routes, path) ? routes[path] : undefined
  const clientAddress = request.socket.remoteAddress ?? ''
  const isProbe = route?.actions().length === 0
  const { host } = request.headers
  if (!acceptsHost(host, { isProbe })) return send(response, unknownHost(host))
  const identity = await (isProbe ? undefined : authenticator)?.identifyRequest({
    clientAddress,
    certificateSubject: subjects.get(request.socket),
    authorization: request.headers.authorization,
  })
  if (isError(identity)) return send(response, unauthenticated(identity))
  const context = pipeline.contextOf(
    {
      protocol: 'http',
      listener: 'naru.http',
      clientAddress,
      header: (name) => request.headersDistinct[name]?.[0],
    },
    identity,
  )
  const exchange = pipeline.begin({
    protocol: 'http',
    // Clients must not be able to invent API names, which interceptors may use as keys.
    api: route === undefined ? 'unknown' : path,
    context,
    actions: () => route?.actions() ?? [],
  })
  try {
    const reply = exchange.denial ? deny(exchange.denial) : await serve(sources, route, request)
    exchange.complete(reply.statusCode === 200 ? 'completed' : 'failed')
    if (exchange.throttleTimeMs > 0) response.setHeader(throttleTimeHeader, exchange.throttleTimeMs)
    if (Buffer.isBuffer(reply.body)) backlog.add(request.socket, reply.body)
    send(response, reply)
  } catch (error) {
    exchange.complete('failed')
    throw error
  }
}

async function serve(
  sources: RouteSources,
  route: Route | undefined,
  { method }: IncomingMessage,
): Promise<Reply> {
  if (route === undefined) return { statusCode: 404, body: { paths: Object.keys(routes) } }
  if (method !== 'GET' && method !== 'HEAD') {
    return { statusCode: 405, body: {}, headers: { allow: 'GET, HEAD' } }
  }
  return route.handle(sources)
}

function unknownHost(host = ''): Reply {
  return { statusCode: 403, body: { message: `Host "${host}" is not in naru.http.allowed.hosts` } }
}

function unauthenticated(error: KafkaError): Reply {
  const { body } = deny(error)
  if (!isError(error, kafkaErrors.SASL_AUTHENTICATION_FAILED)) return { statusCode: 503, body }
  return { statusCode: 401, body, headers: { 'www-authenticate': 'Basic realm="naru", Bearer' } }
}

function deny(error: KafkaError): Reply {
  const statusCode = isError(error, kafkaErrors.THROTTLING_QUOTA_EXCEEDED) ? 429 : 403
  return { statusCode, body: { error: error.name, message: error.message } }
}

function send(response: ServerResponse, { statusCode, body, headers }: Reply): void {
  // Probe results must not be cached, and keep-alive connections would delay shutdown.
  response.writeHead(statusCode, {
    'content-type': 'application/json',
    ...headers,
    'cache-control': 'no-store',
    connection: 'close',
  })
  response.end(Buffer.isBuffer(body) ? body : `${JSON.stringify(body)}\n`)
}
