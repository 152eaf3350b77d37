import net from 'node:net'
import { type Address, admitSocket, type ConnectionQuota, sleep } from '@naru/base'
import { joinBufferedChunks, listenOn } from '@naru/platform'
import type { TlsAcceptor } from '@naru/platform/tls'
import type { ApiPorts, ApiServer } from './api-server.ts'
import { ConnectionOwners } from './connection-owners.ts'

export interface GrpcApiOptions extends Omit<ApiPorts, 'connections'> {
  /** Port 0 selects an ephemeral port. */
  readonly address: Address
  readonly quota: ConnectionQuota
  readonly tls?: Pick<TlsAcceptor, 'accept'> | undefined
  /** Loads the services before listening. Default: on the first connection. */
  readonly isPreloaded?: boolean
  /**
   * While an isolated broker deflects clients, it closes every connection. A channel moves to its
   * next address only then, and this broker may be unable to forward calls.
   */
  readonly isolation?: {
    readonly isDeflecting: boolean
    whileDeflecting(listener: () => void): void
  }
}

export interface GrpcApi extends AsyncDisposable {
  /** The bound address. */
  readonly address: Address
}

/** How long connections may take to close after their calls have completed. */
const lingerTimeoutMs = 200
/** The HTTP/2 client connection preface (RFC 9113 §3.4). */
const prefaceBytes = 24

/** Listens for clients of the public gRPC API. Loading it takes about 0.4 s of CPU and 10 MB. */
export async function createGrpcApi(options: GrpcApiOptions): Promise<GrpcApi> {
  const sockets = new Set<net.Socket>()
  const connections = options.authenticator && new ConnectionOwners(options.quota)
  let server = options.isPreloaded ? load({ ...options, connections }) : undefined
  await server
  const serve = (socket: net.Socket) => {
    server ??= load({ ...options, connections })
    server.then(
      ({ inject }) => {
        // The socket may have been evicted while gRPC was loading.
        if (socket.destroyed) return
        joinBufferedChunks(socket)
        inject(socket)
      },
      (error: unknown) => {
        options.logger.error('grpc-failed', { err: error })
        socket.destroy()
      },
    )
  }
  const listener = net.createServer({ noDelay: true, keepAlive: true }, (socket) => {
    const { tls, quota } = options
    let http2Socket = tls ? undefined : socket
    socket.on('error', () => {})
    const hasPreface = () => (http2Socket?.bytesRead ?? 0) >= prefaceBytes
    if (options.isolation?.isDeflecting) return void socket.destroy()
    if (!admitSocket(quota, socket, connections?.track(socket) ?? hasPreface)) return
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket))
    if (tls === undefined) serve(socket)
    tls?.accept(socket, (secure) => {
      http2Socket = secure
      serve(secure)
    })
  })
  const closeSockets = () => {
    for (const socket of sockets) socket.destroy()
  }
  options.isolation?.whileDeflecting(closeSockets)
  const address = await listenOn(listener, options.address)
  return {
    address,
    [Symbol.asyncDispose]: async () => {
      const closed = new Promise<void>((resolve) => listener.close(() => resolve()))
      const started = await server?.catch(() => undefined)
      await started?.drain()
      await Promise.race([closed, sleep(options.clock, lingerTimeoutMs)])
      await started?.close()
      closeSockets()
      await closed
    },
  }
}

/** The modules that are slowest to load. */
const heavyModules = [
  () => import('@naru/client'),
  () => import('grpc-health-check'),
  () => import('./reflection.ts'),
  () => import('./data/data-services.ts'),
]

/** Loads one module per event-loop tick, because the broker already has requests or peers. */
async function load(options: ApiPorts): Promise<ApiServer> {
  for (const loadModule of heavyModules) {
    await loadModule()
    await new Promise<void>((next) => options.clock.setImmediate(next))
  }
  const { createApiServer } = await import('./api-server.ts')
  return createApiServer(options)
}
