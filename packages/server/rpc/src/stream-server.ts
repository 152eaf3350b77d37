import net from 'node:net'
import {
  type ConnectionInjector,
  Metadata,
  Server,
  type ServerDuplexStream,
  status,
} from '@grpc/grpc-js'
import {
  type AcceptStream,
  type Address,
  admitSocket,
  type Clock,
  type ConnectionQuota,
  type MessageServer,
  type StreamService,
} from '@naru/base'
import { joinBufferedChunks, listenOn } from '@naru/platform'
import { createInjector } from './grpc-internals.ts'
import { GrpcStream } from './grpc-stream.ts'
import { limitInbound } from './inbound-limits.ts'
import { screenConnection } from './kafka-clients.ts'
import { lingerTimeoutMs, maxReceivedBytes, streamLimits } from './limits.ts'
import type { PeerSecurity } from './peer-security.ts'
import { withWindow } from './server-window.ts'
import { SocketMonitor } from './socket-monitor.ts'
import type { StreamCodecs } from './stream-codecs.ts'

type Call = ServerDuplexStream<Buffer, Buffer>

/** A peer sends its first message as soon as it has connected. */
const handshakeTimeoutMs = 10_000

interface StreamServerOptions {
  readonly codecs: StreamCodecs
  readonly clock: Clock
  readonly accept: AcceptStream
  readonly quota: ConnectionQuota
  readonly security: PeerSecurity
}

interface Connection {
  readonly monitor: SocketMonitor
  isEstablished: boolean
}

/**
 * Serves inter-broker streams. Owns the sockets, because gRPC does not report why a connection
 * closed.
 */
export class StreamServer implements MessageServer {
  readonly #codecs: StreamCodecs
  readonly #clock: Clock
  readonly #accept: AcceptStream
  readonly #quota: ConnectionQuota
  readonly #security: PeerSecurity
  readonly #listener = net.createServer({ noDelay: true }, (socket) =>
    this.#handleConnection(socket),
  )
  readonly #grpc = new Server({
    'grpc.max_receive_message_length': maxReceivedBytes,
    'grpc.max_concurrent_streams': 1,
    'grpc.enable_channelz': 0,
    interceptors: [
      withWindow(streamLimits.peer.windowBytes),
      limitInbound(maxReceivedBytes, (peer) => this.#connections.get(peer)?.monitor.destroy()),
    ],
  })
  readonly #injector: ConnectionInjector
  /** Keyed by remote address and port. */
  readonly #connections = new Map<string, Connection>()
  readonly #streams = new Set<GrpcStream>()
  #address: Address = { host: '', port: 0 }
  #isClosing = false

  constructor({ codecs, clock, accept, quota, security }: StreamServerOptions) {
    this.#security = security
    this.#codecs = codecs
    this.#clock = clock
    this.#accept = accept
    this.#quota = quota
    this.#injector = createInjector(this.#grpc)
    const raw = (bytes: Buffer) => bytes
    for (const service of ['peer', 'replication'] as const) {
      const handler = (call: Call) => this.#handleCall(call, service)
      this.#grpc.register(codecs[service].path, handler, raw, raw, 'bidi')
    }
  }

  async listen(address: Address): Promise<this> {
    try {
      this.#address = await listenOn(this.#listener, address)
      return this
    } catch (error) {
      this.#grpc.forceShutdown()
      throw error
    }
  }

  get address(): Address {
    return this.#address
  }

  #handleConnection(socket: net.Socket): void {
    const peer = `${socket.remoteAddress}:${socket.remotePort}`
    const monitor = new SocketMonitor()
    const connection = { monitor, isEstablished: false }
    if (!admitSocket(this.#quota, socket, () => connection.isEstablished)) return
    monitor.watch(socket)
    this.#connections.set(peer, connection)
    const handshake = this.#clock.setTimer(handshakeTimeoutMs, () => {
      if (!connection.isEstablished) monitor.destroy()
    })
    monitor.onClose(() => {
      handshake.cancel()
      this.#connections.delete(peer)
    })
    const { tls } = this.#security
    if (tls === undefined) void this.#serve(socket)
    tls?.acceptor.accept(socket, (secure) => {
      monitor.watchTls(secure)
      void this.#serve(secure)
    })
  }

  async #serve(socket: net.Socket): Promise<void> {
    const { tls, peerLogin } = this.#security
    if (peerLogin !== undefined) {
      if (!(await peerLogin.accept(socket))) return
    } else if (tls === undefined && !(await screenConnection(socket))) return
    joinBufferedChunks(socket)
    this.#injector.injectConnection(socket)
  }

  #handleCall(call: Call, service: StreamService): void {
    const connection = this.#connections.get(call.getPeer())
    if (connection === undefined || this.#isClosing) {
      call.emit('error', { code: status.UNAVAILABLE, details: 'stopping' })
      return
    }
    const { monitor } = connection
    call.sendMetadata(new Metadata())
    const stream = new GrpcStream({
      call,
      encoder: this.#codecs[service].response,
      decoder: this.#codecs[service].request,
      limits: streamLimits[service],
      clock: this.#clock,
      receivedBytes: () => monitor.bytesRead,
      // This is how grpc-js ends a call with a status. The status follows pending writes.
      abort: () => call.emit('error', { code: status.CANCELLED, details: 'reset' }),
      // The client closes the connection.
      onClose: () => {
        this.#streams.delete(stream)
        const linger = this.#clock.setTimer(lingerTimeoutMs, () => monitor.destroy())
        monitor.onClose(() => linger.cancel())
      },
    })
    this.#streams.add(stream)
    call.on('cancelled', () => stream.close(monitor.isClosedByPeer ? 'refused' : 'lost'))
    this.#accept(stream, service)
    call.once('data', () => {
      connection.isEstablished = true
    })
  }

  async close(): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    const closed = new Promise<void>((resolve) => this.#listener.close(() => resolve()))
    const timer = this.#clock.setTimer(lingerTimeoutMs, () => this.#destroyAll())
    if (this.#streams.size === 0) this.#destroyAll()
    for (const stream of this.#streams) stream.reset()
    await closed
    timer.cancel()
    this.#grpc.forceShutdown()
  }

  #destroyAll(): void {
    for (const { monitor } of this.#connections.values()) monitor.destroy()
  }
}
