import type { IncomingMessage, ServerResponse } from 'node:http'
import { createRequire } from 'node:module'
import { type Address, admitSocket, type ConnectionQuota, type Logger } from '@naru/base'
import { listenOn } from '@naru/platform'
import { type Health, healthPaths } from './health-paths.ts'

/** An ESM import evaluates every lazy export, including WebSocket, which adds 90 ms to startup. */
const { createServer }: typeof import('node:http') = createRequire(import.meta.url)('node:http')

export interface HttpApiOptions {
  /** Port 0 picks a free one. */
  readonly address: Address
  readonly quota: ConnectionQuota
  readonly health: Health
  readonly logger: Logger
}

export interface HttpApi extends AsyncDisposable {
  /** The bound address. */
  readonly address: Address
}

/** Tight limits suffice for health probes. */
const limits = {
  maxHeaderBytes: 8_192,
  requestTimeoutMs: 5_000,
}

export async function createHttpApi({
  address,
  quota,
  health,
  logger,
}: HttpApiOptions): Promise<HttpApi> {
  const { maxHeaderBytes, requestTimeoutMs } = limits
  const options = { maxHeaderSize: maxHeaderBytes, requestTimeout: requestTimeoutMs }
  const established = new WeakSet<object>()
  const server = createServer(options, (request, response) => {
    established.add(request.socket)
    handleRequest(health, request, response).catch((error: unknown) => {
      logger.error('http-failed', { path: request.url, err: error })
      response.destroy()
    })
  })
  server.on('connection', (socket) => admitSocket(quota, socket, () => established.has(socket)))
  return {
    address: await listenOn(server, address),
    [Symbol.asyncDispose]: () =>
      new Promise((resolve) => {
        server.close(() => resolve())
        server.closeAllConnections()
      }),
  }
}

async function handleRequest(
  health: Health,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const path = request.url?.replace(/\?.*/s, '') ?? ''
  const report = Object.hasOwn(healthPaths, path) ? healthPaths[path] : undefined
  if (report === undefined) {
    send(response, 404, { paths: Object.keys(healthPaths) })
  } else if (request.method !== 'GET' && request.method !== 'HEAD') {
    response.setHeader('allow', 'GET, HEAD')
    send(response, 405, {})
  } else {
    const { isHealthy, ...body } = await report(health)
    send(response, isHealthy ? 200 : 503, body)
  }
}

function send(response: ServerResponse, statusCode: number, body: object): void {
  // Probe results must not be cached, and keep-alive connections would delay shutdown.
  response.writeHead(statusCode, {
    'content-type': 'application/json',
    'cache-control': 'no-store',
    connection: 'close',
  })
  response.end(`${JSON.stringify(body)}\n`)
}
