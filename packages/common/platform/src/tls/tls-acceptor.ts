import type { Socket } from 'node:net'
import tls from 'node:tls'
import type { ByteTransport } from '@naru/base'
import { listenTcp, TcpSocket } from '../tcp-transport.ts'
import { subjectOf } from './subject.ts'

export interface TlsAcceptorOptions {
  readonly context: tls.SecureContextOptions
  /** With `requested`, a client may omit its certificate, but not present an invalid one. */
  readonly clientAuth: 'none' | 'requested' | 'required'
  readonly alpn?: string | undefined
  /** Restricts the clients further, by the subject of their certificate. */
  readonly acceptsClient?: ((subject: string) => boolean) | undefined
  readonly onRejected: (clientAddress: string, reason: string) => void
  /** The time allowed from a connection to the end of its handshake. */
  readonly timeoutMs: number
  readonly limits?: typeof defaultLimits
}

/** `subject` is that of the client's verified certificate. */
export type OnSecure = (socket: tls.TLSSocket, subject: string | undefined) => void

const defaultLimits = {
  /** Handshakes run on the event loop, so this bounds how long a burst of them can stall it. */
  maxActive: 64,
  /** After this time, an active handshake is aborted if others are waiting. */
  evictAfterMs: 2_000,
}

interface Handshake {
  readonly socket: Socket
  readonly onSecure: OnSecure
  readonly deadline: NodeJS.Timeout
  startMs: number
}

/**
 * Runs the server's side of TLS handshakes on sockets that a listener has accepted and counted. A
 * connection uses no TLS state until it has sent data and its turn has come.
 */
export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions
  readonly #limits: typeof defaultLimits
  readonly #server: tls.Server
  /** Waiting and active handshakes are in arrival order, and keyed by {@link endpointsOf}. */
  readonly #waiting = new Map<string, Handshake>()
  readonly #active = new Map<string, Handshake>()
  #wakeUp: NodeJS.Timeout | undefined

  constructor(options: TlsAcceptorOptions) {
    this.#options = options
    this.#limits = options.limits ?? defaultLimits
    this.#server = tls.createServer({
      ...options.context,
      requestCert: options.clientAuth !== 'none',
      // Left to `#verify`, which can report the reason.
      rejectUnauthorized: false,
      ...(options.alpn !== undefined && { ALPNProtocols: [options.alpn] }),
    })
    this.#server.on('secureConnection', (secure) => this.#complete(secure))
    this.#server.on('tlsClientError', (error: Error & { reason?: string }, secure) => {
      if (error.reason !== undefined) options.onRejected(secure.remoteAddress ?? '', error.reason)
      secure.destroy()
    })
  }

  /** Applies to later handshakes. Earlier sessions cannot be resumed. */
  update(context: tls.SecureContextOptions): void {
    this.#server.setSecureContext(context)
  }

  /** Calls `onSecure` after a successful handshake, and otherwise destroys the socket. */
  accept(socket: Socket, onSecure: OnSecure): void {
    const key = endpointsOf(socket)
    const deadline = setTimeout(() => socket.destroy(), this.#options.timeoutMs).unref()
    const handshake = { socket, onSecure, deadline, startMs: 0 }
    socket.on('error', () => {})
    socket.once('close', () => this.#release(key, handshake))
    socket.once('readable', () => {
      if (socket.readableLength === 0) socket.destroy()
      else this.#waiting.set(key, handshake)
      this.#startWaiting()
    })
  }

  /** Adds TLS to a listener. Sockets are handed over at once, and deliver data once verified. */
  get transport(): Pick<ByteTransport, 'listen'> {
    return {
      listen: (address, accept) =>
        listenTcp(address, (socket) => {
          const result = new TcpSocket(socket, { awaitsTls: true })
          this.accept(socket, (secure, subject) => result.upgrade(secure, subject))
          accept(result)
        }),
    }
  }

  #startWaiting(): void {
    const { maxActive, evictAfterMs } = this.#limits
    for (const [key, handshake] of this.#waiting) {
      if (this.#active.size >= maxActive) break
      this.#waiting.delete(key)
      if (handshake.socket.destroyed) continue
      handshake.startMs = performance.now()
      this.#active.set(key, handshake)
      this.#server.emit('connection', handshake.socket)
    }
    if (this.#waiting.size === 0 || this.#wakeUp !== undefined) return
    this.#wakeUp = setTimeout(() => this.#evictStalled(), evictAfterMs / 4).unref()
  }

  #evictStalled(): void {
    this.#wakeUp = undefined
    const cutoffMs = performance.now() - this.#limits.evictAfterMs
    for (const { socket, startMs } of this.#active.values().take(this.#waiting.size)) {
      if (startMs < cutoffMs) socket.destroy()
    }
    this.#startWaiting()
  }

  #complete(secure: tls.TLSSocket): void {
    secure.on('error', () => {})
    secure.disableRenegotiation()
    const key = endpointsOf(secure)
    const handshake = this.#active.get(key)
    if (handshake === undefined) return void secure.destroy()
    this.#release(key, handshake)
    const certificate = secure.getPeerX509Certificate()
    const subject = certificate && subjectOf(certificate)
    const problem = this.#verify(secure, subject)
    if (problem === undefined) handshake.onSecure(secure, subject)
    else {
      this.#options.onRejected(secure.remoteAddress ?? '', problem)
      secure.destroy()
    }
  }

  #verify(secure: tls.TLSSocket, subject: string | undefined): string | undefined {
    const { clientAuth, acceptsClient } = this.#options
    if (subject === undefined) {
      return clientAuth === 'required' ? 'A client certificate is required' : undefined
    }
    if (!secure.authorized) {
      return `The certificate of ${subject} is invalid: ${secure.authorizationError}`
    }
    if (acceptsClient?.(subject) !== false) return undefined
    return `The certificate of ${subject} does not belong to a broker (naru.broker.principals)`
  }

  #release(key: string, handshake: Handshake): void {
    clearTimeout(handshake.deadline)
    if (this.#waiting.get(key) === handshake) this.#waiting.delete(key)
    if (this.#active.get(key) !== handshake) return
    this.#active.delete(key)
    this.#startWaiting()
  }
}

/** Identifies a connection: Node does not expose the socket under a TLS socket. */
function endpointsOf({ localAddress, localPort, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`
}
