import net from 'node:net'
import {
  type Address,
  admitSocket,
  type ByteServer,
  type ByteSocket,
  type ByteTransport,
  type CertificateSubject,
  type ConnectionQuota,
  TransportError,
  unlimitedConnections,
} from '@naru/base'
import { distantAddressTimeoutMs, hostLookups } from './host-lookups.ts'
import { listenOn, transportError } from './listening.ts'
import { resetSocket } from './reset-socket.ts'

type Events = Parameters<ByteSocket['handle']>[0]

/**
 * A paused socket keeps reading until it has buffered this much. The broker's memory limit for
 * requests does not count these bytes, so the amount is kept small.
 */
const readAheadBytes = 16 << 10

/** TCP on Node's sockets. */
export const tcpTransport: ByteTransport = {
  listen: (address, accept) => listenTcp(address, (socket) => accept(new TcpSocket(socket))),
  connect: async (address, timeoutMs, quota) =>
    new TcpSocket(await connectTcp(address, timeoutMs, quota)),
}

export async function listenTcp(
  address: Address,
  accept: (socket: net.Socket) => void,
): Promise<ByteServer> {
  const options = { noDelay: true, keepAlive: true, highWaterMark: readAheadBytes }
  const server = net.createServer(options, accept)
  return {
    address: await listenOn(server, address),
    close: () => new Promise((resolve) => server.close(() => resolve())),
  }
}

export async function connectTcp(
  address: Address,
  timeoutMs: number,
  quota = unlimitedConnections,
): Promise<net.Socket> {
  const startMs = performance.now()
  try {
    return await attemptConnection(address, timeoutMs, quota)
  } catch (error) {
    // If a host has several addresses, Node gives each but the last only 250 ms, which is too short
    // for a distant host. If one was abandoned that way, try again with more time for each.
    const { cause } = error as Error
    const hasSkippedAddress =
      cause instanceof AggregateError && cause.errors.some(({ code }) => code === 'ETIMEDOUT')
    const remainingMs = Math.floor(timeoutMs - (performance.now() - startMs))
    if (!hasSkippedAddress || remainingMs <= 0) throw error
    const options = { ...address, autoSelectFamilyAttemptTimeout: distantAddressTimeoutMs }
    return attemptConnection(options, remainingMs, quota)
  }
}

function attemptConnection(
  address: Address & Pick<net.TcpNetConnectOpts, 'autoSelectFamilyAttemptTimeout'>,
  timeoutMs: number,
  quota: ConnectionQuota,
): Promise<net.Socket> {
  const { host, port } = address
  return new Promise((resolve, reject) => {
    const socket = net.connect({ ...address, noDelay: true, lookup: hostLookups.lookup })
    if (!admitSocket(quota, socket, () => true)) {
      const message = `Cannot connect to ${host}:${port}: the connection limit is reached`
      throw new TransportError('EMFILE', message)
    }
    socket.setTimeout(timeoutMs, () => {
      socket.destroy()
      const message = `Connection to ${host}:${port} timed out after ${timeoutMs} ms`
      reject(new TransportError('ETIMEDOUT', message))
    })
    socket.on('error', (error) => reject(transportError(error, address)))
    socket.once('connect', () => {
      socket.setTimeout(0)
      socket.removeAllListeners('timeout')
      resolve(socket)
    })
  })
}

export class TcpSocket implements ByteSocket {
  readonly remote: Address
  readonly local: Address
  certificateSubject: CertificateSubject | undefined
  readonly #tcp: net.Socket
  /** The socket that carries the data: `#tcp`, or the TLS socket on top of it. */
  #socket: net.Socket
  /** While set, the bytes on `#tcp` belong to a TLS handshake. */
  #awaitsTls: boolean
  #events: Events | undefined
  #error: TransportError | undefined

  constructor(socket: net.Socket, { awaitsTls = false } = {}) {
    this.#tcp = socket
    this.#socket = socket
    this.#awaitsTls = awaitsTls
    // A dual-stack listener reports IPv4 peers as IPv4-mapped addresses.
    const host = (socket.remoteAddress ?? '').replace(/^::ffff:(?=\d+\.)/, '')
    this.remote = { host, port: socket.remotePort ?? 0 }
    this.local = { host: socket.localAddress ?? '', port: socket.localPort ?? 0 }
    this.#recordErrors()
  }

  /** Continues on the TLS socket that wraps the connection. */
  upgrade(secure: net.Socket, certificateSubject?: CertificateSubject): void {
    this.#socket = secure
    this.#awaitsTls = false
    this.certificateSubject = certificateSubject
    this.#recordErrors()
    if (this.#events !== undefined) this.#forwardData(this.#events)
  }

  get queuedBytes(): number {
    return this.#socket.writableLength
  }

  handle(events: Events): void {
    this.#events = events
    if (!this.#awaitsTls) this.#forwardData(events)
    this.#socket.on('close', () => events.close(this.#error))
  }

  write(buffers: readonly Uint8Array[], onFlushed?: () => void): boolean {
    const socket = this.#socket
    if (socket.destroyed) return false
    // `onFlushed` lets the caller reuse the buffers, so it is not called after an error, when the
    // kernel may still reference them.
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
    if (!this.#awaitsTls) this.#socket.resume()
  }

  end(): void {
    // `socket.end()` would wait for the peer, which may never close.
    if (this.#awaitsTls) this.#tcp.destroy()
    else if (!this.#socket.writableEnded) this.#socket.destroySoon()
  }

  reset(): void {
    if (this.#socket === this.#tcp) resetSocket(this.#tcp)
    // RST must be sent through the underlying TCP socket, and cannot be sent at all once the TLS
    // socket has begun to shut down (see reset-socket.ts).
    else if (this.#socket.writableEnded || this.#socket.destroyed) this.#socket.destroy()
    else this.#tcp.resetAndDestroy()
  }

  #forwardData(events: Events): void {
    this.#socket.on('data', (chunk: Buffer) => events.data(chunk))
    this.#socket.on('drain', () => events.drain())
  }

  /** An error before `handle` is called must not crash the process; `close` follows it. */
  #recordErrors(): void {
    this.#socket.on('error', (error) => {
      this.#error = transportError(error, this.remote)
    })
  }
}
