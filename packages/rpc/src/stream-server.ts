import http2, { type ServerHttp2Stream } from 'node:http2'
import net from 'node:net'
import {
  type AcceptStream,
  type Address,
  admitSocket,
  type Clock,
  type ConnectionQuota,
  type MessageServer,
  type StreamService,
  TransportError,
} from '@naru/base'
import { GrpcStream } from './grpc-stream.ts'
import { lingerMsMax, sessionOptions, streamLimits } from './limits.ts'
import { SocketFate } from './socket-fate.ts'
import type { StreamCodecs } from './stream-codecs.ts'

/** https://grpc.io/docs/guides/status-codes */
const statusCodes = { ok: '0', unimplemented: '12', unavailable: '14' } as const
const headers = { ':status': 200, 'content-type': 'application/grpc' } as const
/** A peer opens its stream as soon as it has connected. */
const handshakeTimeoutMs = 10_000

/** Serves streams. */
export class StreamServer implements MessageServer {
  readonly #codecs: StreamCodecs
  readonly #clock: Clock
  readonly #accept: AcceptStream
  readonly #quota: ConnectionQuota
  readonly #services: ReadonlyMap<string | undefined, StreamService>
  readonly #listener = net.createServer({ noDelay: true }, (socket) => this.#connected(socket))
  readonly #fates = new Set<SocketFate>()
  readonly #streams = new Set<GrpcStream>()
  #address: Address = { host: '', port: 0 }
  #isClosing = false

  constructor(codecs: StreamCodecs, clock: Clock, accept: AcceptStream, quota: ConnectionQuota) {
    this.#quota = quota
    this.#codecs = codecs
    this.#clock = clock
    this.#accept = accept
    this.#services = new Map([
      [codecs.peer.path, 'peer'],
      [codecs.replication.path, 'replication'],
    ])
  }

  listen({ host, port }: Address): Promise<this> {
    return new Promise((resolve, reject) => {
      this.#listener.once('error', (error: NodeJS.ErrnoException) => {
        const code = error.code ?? 'EIO'
        reject(new TransportError(code, `Cannot use ${host}:${port}: ${code}`, error))
      })
      this.#listener.listen(port, host, () => {
        this.#listener.removeAllListeners('error')
        this.#listener.on('error', () => {})
        const { address, port: bound } = this.#listener.address() as net.AddressInfo
        this.#address = { host: address, port: bound }
        resolve(this)
      })
    })
  }

  get address(): Address {
    return this.#address
  }

  #connected(socket: net.Socket): void {
    let hasStream = false
    if (!admitSocket(this.#quota, socket, () => hasStream)) return
    const fate = new SocketFate(socket)
    const handshake = this.#clock.setTimer(handshakeTimeoutMs, () => {
      if (!hasStream) fate.destroy()
    })
    fate.whenClosed(() => handshake.cancel())
    this.#fates.add(fate)
    fate.whenClosed(() => this.#fates.delete(fate))
    const { windowBytes } = streamLimits.peer
    const session = http2.performServerHandshake(socket, sessionOptions(windowBytes))
    session.setLocalWindowSize(windowBytes)
    session.on('error', fate.failed)
    session.on('stream', (call, { ':path': path }) => {
      hasStream ||= this.#services.has(path)
      this.#called(call, path, fate)
    })
  }

  #called(call: ServerHttp2Stream, path: string | undefined, fate: SocketFate): void {
    call.on('error', fate.failed)
    const service = this.#services.get(path)
    if (service === undefined || this.#isClosing) {
      const code = this.#isClosing ? statusCodes.unavailable : statusCodes.unimplemented
      call.respond({ ...headers, 'grpc-status': code }, { endStream: true })
      // Or it would stay open until its connection closes.
      call.resume()
      return
    }
    call.respond(headers, { waitForTrailers: true })
    call.on('wantTrailers', () => call.sendTrailers({ 'grpc-status': statusCodes.ok }))
    const stream = new GrpcStream({
      call,
      encoder: this.#codecs[service].response,
      decoder: this.#codecs[service].request,
      limits: streamLimits[service],
      clock: this.#clock,
      // It is the opener who closes the connection.
      onClose: () => {
        this.#streams.delete(stream)
        const linger = this.#clock.setTimer(lingerMsMax, () => fate.destroy())
        fate.whenClosed(() => linger.cancel())
      },
    })
    this.#streams.add(stream)
    call.on('close', () => stream.close(fate.isGone ? 'refused' : 'lost'))
    this.#accept(stream, service)
  }

  async close(): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    const closed = new Promise<void>((resolve) => this.#listener.close(() => resolve()))
    const timer = this.#clock.setTimer(lingerMsMax, () => this.#destroyAll())
    if (this.#streams.size === 0) this.#destroyAll()
    for (const stream of this.#streams) stream.reset()
    await closed
    timer.cancel()
  }

  #destroyAll(): void {
    for (const fate of this.#fates) fate.destroy()
  }
}
