import net from 'node:net'
import { type Address, admitSocket, type ConnectionQuota, pause } from '@naru/base'
import { listenOn } from '@naru/platform'
import type { ApiPorts, ApiServer } from './api-server.ts'

export interface GrpcApiOptions extends ApiPorts {
  /** Port 0 picks a free one. */
  readonly address: Address
  readonly quota: ConnectionQuota
}

export interface GrpcApi extends AsyncDisposable {
  /** Where it listens. */
  readonly address: Address
}

/** How long connections may take to close once their calls are over. */
const lingerMsMax = 200

/** Listens for clients of the public gRPC API. gRPC itself is loaded when the first one comes: it costs more than the rest. */
export async function createGrpcApi(options: GrpcApiOptions): Promise<GrpcApi> {
  const sockets = new Set<net.Socket>()
  let server: Promise<ApiServer> | undefined
  const listener = net.createServer({ noDelay: true, keepAlive: true }, (socket) => {
    socket.on('error', () => {})
    if (!admitSocket(options.quota, socket, () => socket.bytesRead > 0)) return
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket))
    server ??= load(options)
    server.then(
      ({ inject }) => {
        // It may have been evicted while gRPC was loading.
        if (!socket.destroyed) inject(socket)
      },
      (error: unknown) => {
        options.logger.error('grpc-failed', { err: error })
        socket.destroy()
      },
    )
  })
  const address = await listenOn(listener, options.address)
  return {
    address,
    [Symbol.asyncDispose]: async () => {
      const closed = new Promise<void>((resolve) => listener.close(() => resolve()))
      const started = await server?.catch(() => undefined)
      await started?.drain()
      await Promise.race([closed, pause(options.clock, lingerMsMax)])
      await started?.close()
      for (const socket of sockets) socket.destroy()
      await closed
    },
  }
}

/** What takes longest to load. */
const heavy = [
  () => import('@naru/client'),
  () => import('grpc-health-check'),
  () => import('./reflection.ts'),
  () => import('./data/data-services.ts'),
]

/** Loads one part in a turn: all at once the broker would stand still, and just when the clients of a dead one come to it. */
async function load(options: GrpcApiOptions): Promise<ApiServer> {
  for (const part of heavy) {
    await part()
    await new Promise<void>((next) => options.clock.afterTurn(next))
  }
  const { createApiServer } = await import('./api-server.ts')
  return createApiServer(options)
}
