import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'

const capturing = new AsyncLocalStorage<SocketMonitor>()

subscribe('net.client.socket', (message) => {
  capturing.getStore()?.watch((message as { socket: Socket }).socket)
})

/**
 * Observes the TCP connection under a gRPC call. gRPC reports UNAVAILABLE for both a dead process
 * and a broken network; fast failover depends on distinguishing them.
 */
export class SocketMonitor {
  /** More than one only while gRPC races the addresses of a host (RFC 8305). */
  readonly #sockets = new Set<Socket>()
  readonly #closeCallbacks: (() => void)[] = []
  readonly #onConnect: (() => void) | undefined
  #closedBytesRead = 0
  #isCapturing = true
  #isClosedByPeer = false
  #lastError: string | undefined

  constructor(onConnect?: () => void) {
    this.#onConnect = onConnect
  }

  get bytesRead(): number {
    return this.#sockets
      .values()
      .reduce((sum, { bytesRead }) => sum + bytesRead, this.#closedBytesRead)
  }

  /** The code of the last socket error, such as ECONNREFUSED. */
  get lastError(): string | undefined {
    return this.#lastError
  }

  /** Whether the remote kernel closed (FIN), reset or refused (RST) the connection. */
  get isClosedByPeer(): boolean {
    return this.#isClosedByPeer
  }

  /** Watches the sockets that `connect` creates, even asynchronously. grpc-js exposes none. */
  capture<T>(connect: () => T): T {
    return capturing.run(this, connect)
  }

  /** Callbacks of the call inherit its async context, but their sockets are unrelated. */
  stopCapturing(): void {
    this.#isCapturing = false
  }

  watch(socket: Socket): void {
    if (!this.#isCapturing) return
    this.#sockets.add(socket)
    socket.once('connect', () => this.#handleConnect(socket))
    this.#watchPeer(socket)
    socket.on('close', () => {
      this.#closedBytesRead += socket.bytesRead
      this.#sockets.delete(socket)
      if (this.#sockets.size > 0) return
      for (const callback of this.#closeCallbacks.splice(0)) callback()
    })
  }

  /** A TLS socket takes over the events of the watched socket that it wraps. */
  watchTls(secure: Socket): void {
    this.#watchPeer(secure)
  }

  /** Invokes `callback` once no socket is open, synchronously if none is. */
  onClose(callback: () => void): void {
    if (this.#sockets.size === 0) callback()
    else this.#closeCallbacks.push(callback)
  }

  /** Also aborts a pending connect, which grpc-js would leave to the kernel for minutes. */
  destroy(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  #watchPeer(socket: Socket): void {
    socket.on('end', () => {
      this.#isClosedByPeer = true
    })
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      this.#lastError = code
      this.#isClosedByPeer ||= code === 'ECONNREFUSED' || code === 'ECONNRESET' || code === 'EPIPE'
    })
  }

  #handleConnect(socket: Socket): void {
    this.stopCapturing()
    this.#isClosedByPeer = false
    this.#lastError = undefined
    for (const other of this.#sockets) if (other !== socket) other.destroy()
    this.#onConnect?.()
  }
}
