import net from 'node:net'
import {
  type Address,
  admitSocket,
  type ByteSocket,
  type ByteTransport,
  TransportError,
  unlimitedConnections,
} from '@naru/base'
import { listenOn, transportError } from './listening.ts'
import { resetSocket } from './reset-socket.ts'

type Events = Parameters<ByteSocket['handle']>[0]

/** A paused socket reads ahead until it has this much, which no budget accounts for. */
const readAheadBytes = 16 << 10

/** TCP on Node's sockets. */
export const tcpTransport: ByteTransport = {
  listen: async (address, accept) => {
    const options = { noDelay: true, keepAlive: true, highWaterMark: readAheadBytes }
    const server = net.createServer(options, (socket) => accept(new TcpSocket(socket)))
    return {
      address: await listenOn(server, address),
      close: () => new Promise((resolve) => server.close(() => resolve())),
    }
  },

  connect: (address, timeoutMs, quota = unlimitedConnections) =>
    new Promise((resolve, reject) => {
      const socket = net.connect({ ...address, noDelay: true })
      if (!admitSocket(quota, socket, () => true)) {
        throw new TransportError(
          'EMFILE',
          `Cannot connect to ${address.host}:${address.port}: the connection limit is reached`,
        )
      }
      socket.setTimeout(timeoutMs, () => {
        socket.destroy()
        const { host, port } = address
        reject(
          new TransportError(
            'ETIMEDOUT',
            `Connection to ${host}:${port} timed out after ${timeoutMs} ms`,
          ),
        )
      })
      socket.once('error', (error) => reject(transportError(error, address)))
      socket.once('connect', () => {
        socket.setTimeout(0)
        socket.removeAllListeners('timeout')
        socket.removeAllListeners('error')
        resolve(new TcpSocket(socket))
      })
    }),
}

class TcpSocket implements ByteSocket {
  readonly remote: Address
  readonly local: Address
  readonly #socket: net.Socket
  #error: TransportError | undefined

  constructor(socket: net.Socket) {
    this.#socket = socket
    // A dual-stack listener reports IPv4 peers as IPv4-mapped addresses.
    const host = (socket.remoteAddress ?? '').replace(/^::ffff:(?=\d+\.)/, '')
    this.remote = { host, port: socket.remotePort ?? 0 }
    this.local = { host: socket.localAddress ?? '', port: socket.localPort ?? 0 }
    // An error before `handle` is called must not crash the process; `close` follows it.
    socket.on('error', (error) => {
      this.#error = transportError(error, this.remote)
    })
  }

  get queuedBytes(): number {
    return this.#socket.writableLength
  }

  handle(events: Events): void {
    this.#socket.on('data', (chunk: Buffer) => events.data(chunk))
    this.#socket.on('drain', () => events.drain())
    this.#socket.on('close', () => events.close(this.#error))
  }

  write(buffers: readonly Uint8Array[], onFlushed?: () => void): boolean {
    const socket = this.#socket
    if (socket.destroyed) return false
    // After an error, the kernel may still reference the buffers.
    const onWritten = (error?: Error | null) => (error ? undefined : onFlushed?.())
    socket.cork()
    let isWritable = true
    for (let index = 0; index < buffers.length; index++) {
      const isLast = index === buffers.length - 1
      isWritable = socket.write(buffers[index] as Uint8Array, isLast ? onWritten : undefined)
    }
    socket.uncork()
    return isWritable
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  end(): void {
    // `socket.end()` would wait for the peer, which may never close.
    if (!this.#socket.writableEnded) this.#socket.destroySoon()
  }

  reset(): void {
    resetSocket(this.#socket)
  }
}
