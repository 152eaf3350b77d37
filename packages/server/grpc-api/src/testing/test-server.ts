/** A `limitedServer` on a loopback port, with handlers of raw bytes and plain HTTP/2 clients. */
import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import type { UntypedHandleCall } from '@grpc/grpc-js'
import { type Clock, MemoryPool, silentLogger } from '@naru/base'
import { listenOn, systemClock, systemRandom } from '@naru/platform'
import { decodedInTurn } from '../calls/turn-gate.ts'
import { limitedServer } from '../limited-server.ts'

/** Real ticks, in which time passes only through `spend`, so that no test depends on the CPU. */
export class WorkClock implements Clock {
  readonly now = systemClock.now
  readonly setTimer = systemClock.setTimer
  readonly setImmediate = systemClock.setImmediate
  longestTickMs = 0
  #nowMs = 0
  #tick: { elapsedMs: number } | undefined

  /** The same object until the tick ends. */
  get tick(): { elapsedMs: number } {
    if (this.#tick === undefined) {
      this.#tick = { elapsedMs: 0 }
      this.setImmediate(() => (this.#tick = undefined))
    }
    return this.#tick
  }

  monotonic(): number {
    return this.#nowMs
  }

  spend(ms: number): void {
    this.#nowMs += ms
    this.tick.elapsedMs += ms
    this.longestTickMs = Math.max(this.longestTickMs, this.tick.elapsedMs)
  }
}

export function frameOf(message: Buffer | string = ''): Buffer {
  const frame = Buffer.concat([Buffer.alloc(5), Buffer.from(message)])
  frame.writeUInt32BE(frame.length - 5, 1)
  return frame
}

interface Options {
  readonly clock?: Clock
  readonly memory?: MemoryPool
  /** Called for each message that is decoded or encoded. */
  readonly onCodec?: () => void
}

export async function startServer(
  onTestFinished: (cleanUp: () => void) => void,
  { clock = systemClock, memory, onCodec }: Options,
) {
  const { server, inject } = limitedServer({
    clock,
    random: systemRandom,
    logger: silentLogger,
    memory: memory ?? new MemoryPool(256 << 20, clock),
    keepaliveMs: 600_000,
    maxIdleMs: 600_000,
    maxStreams: 1_000,
  })
  const listener = net.createServer({ noDelay: true }, (socket) => inject(socket))
  const address = await listenOn(listener, { host: '127.0.0.1', port: 0 })
  onTestFinished(() => {
    server.forceShutdown()
    listener.close()
  })
  const codec = (bytes: Buffer) => {
    onCodec?.()
    return bytes
  }
  return {
    handle(path: string, type: 'unary' | 'serverStream' | 'bidi', handler: UntypedHandleCall) {
      server.register(path, handler, codec, decodedInTurn(codec), type)
    },
    async connect(settings: http2.Settings = {}) {
      const socket = net.connect({ ...address, noDelay: true })
      const options = { settings, maxSessionMemory: 1_000, createConnection: () => socket }
      const session = http2.connect('http://broker', options).on('error', () => {})
      onTestFinished(() => void socket.destroy())
      await once(session, 'remoteSettings')
      const open = (path: string) =>
        session
          .request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
          .on('error', () => {})
          .resume()
      /** Resolves with the status. */
      const call = async (path: string, request?: string) =>
        (await once(open(path).end(frameOf(request)), 'trailers'))[0]['grpc-status'] as string
      return { socket, session, open, call }
    },
  }
}
