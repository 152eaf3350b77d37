import type { IncomingMessage, ServerResponse } from 'node:http'
import { createRequire } from 'node:module'
import { type Address, admitSocket, type ConnectionQuota, type Logger } from '@naru/base'
import { listenOn } from '@naru/platform'
import { type Health, healthPaths } from './health-paths.ts'

/** An import would touch every export of the module, WebSocket among them, and load what that needs: 90 ms of each start. */
const { createServer }: typeof import('node:http') = createRequire(import.meta.url)('node:http')

export interface HttpApiOptions {
  /** Port 0 picks a free one. */
  readonly address: Address
  readonly quota: ConnectionQuota
  readonly health: Health
  readonly logger: Logger
}

export interface HttpApi extends AsyncDisposable {
  /** Where it listens. */
  readonly address: Address
}

/** Probes are small and short. */
const limits = {
  headerBytesMax: 8_192,
  requestMsMax: 5_000,
}

export async function createHttpApi({
  address,
  quota,
  health,
  logger,
}: HttpApiOptions): Promise<HttpApi> {
  const { headerBytesMax, requestMsMax } = limits
  const options = { maxHeaderSize: headerBytesMax, requestTimeout: requestMsMax }
  const established = new WeakSet<object>()
  const server = createServer(options, (request, response) => {
    established.add(request.socket)
    answer(health, request, response).catch((error: unknown) => {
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

async function answer(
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
    const { isWell, ...told } = await report(health)
    send(response, isWell ? 200 : 503, told)
  }
}

function send(response: ServerResponse, statusCode: number, body: object): void {
  // Who probes a moment later wants to know anew, and a connection that is kept would hold up a stop.
  response.writeHead(statusCode, {
    'content-type': 'application/json',
    'cache-control': 'no-store',
    connection: 'close',
  })
  response.end(`${JSON.stringify(body)}\n`)
}
