/** All access to private state of grpc-js and Node. The test fails if an upgrade changes it. */

import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import {
  CallCredentials,
  ChannelCredentials,
  type ConnectionInjector,
  type experimental,
  type Server,
  ServerCredentials,
  type ServerInterceptingCallInterface,
} from '@grpc/grpc-js'

/** Private call state of grpc-js. Only an unwrapped call has these fields. */
interface CallInternals {
  readonly stream: ServerHttp2Stream
  readonly incomingEncoding: string
}

export function internalsOf(call: ServerInterceptingCallInterface): CallInternals {
  return call as unknown as CallInternals
}

interface ServerInternals {
  _streamHandler(
    interceptors: unknown,
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
  ): void
}

/** Sees each new stream ahead of grpc-js, which does not know of it until `open` is called. */
export type StreamGate = (stream: ServerHttp2Stream, path: string, open: () => void) => void

/**
 * Lets a server without channelz serve accepted sockets.
 *
 * Node parses all that a socket has buffered before it announces the first stream, which may have
 * been reset by then. grpc-js rejects an unknown method or content type ahead of any interceptor,
 * and its response to such a stream would throw an uncaught exception.
 */
export function createInjector(
  server: Server,
  gate: StreamGate = (_, __, open) => open(),
): ConnectionInjector {
  const internals = server as unknown as ServerInternals
  const handle = internals._streamHandler.bind(server)
  internals._streamHandler = (interceptors, stream, headers) => {
    const unlessReset = (next: () => void) =>
      stream.destroyed || stream.closed ? stream.destroy() : next()
    const open = () => unlessReset(() => handle(interceptors, stream, headers))
    stream.on('error', () => {})
    unlessReset(() => gate(stream, headers[':path'] ?? '', open))
  }
  return server.createConnectionInjector(ServerCredentials.createInsecure())
}

/** The native side of a socket. An HTTP/2 session reads from it directly, and ignores `pause`. */
export interface SocketHandle {
  readStart(): void
  readStop(): void
}

/** Also accepts `session.socket`. Undefined once the socket is closed. */
export function handleOf(socket: Socket | undefined): SocketHandle | undefined {
  return (socket as { _handle?: SocketHandle | null } | undefined)?._handle ?? undefined
}

/** Whether `socket.destroy(error)` is due to the peer, while the TCP socket is still open. */
export function isLeftByPeer(socket: Socket, error: Error | undefined): boolean {
  const { _parent: tcpSocket } = socket as { _parent?: Socket | null }
  return (error != null || socket.readableEnded) && tcpSocket?.destroyed !== true
}

/** Calls `listener` for each DATA frame as it is parsed, even while the stream is paused. */
export function onDataFrame(stream: ServerHttp2Stream, listener: () => void): void {
  const { push } = stream
  stream.push = (chunk) => {
    if (chunk !== null) listener()
    return push.call(stream, chunk)
  }
}

/** Whether a request message is incomplete. grpc-js pauses the stream when it has a whole one. */
export function isReceivingMessage(stream: ServerHttp2Stream): boolean {
  return !stream.isPaused() && !stream.readableEnded
}

/**
 * Ends a call with RST_STREAM. A status would queue behind the messages that are not being read.
 */
export function resetStream(stream: ServerHttp2Stream, code: number): void {
  stream.on('error', () => {})
  stream.close(code)
}

/**
 * Stops a paused call from reading ahead. By default grpc-js buffers 16 messages, regardless of
 * their size.
 */
export function readWhenFlowing(call: Pick<Readable, '_read' | 'isPaused' | 'on'>): void {
  const read = call._read.bind(call)
  let isReadPending = false
  call._read = (size) => {
    if (call.isPaused()) isReadPending = true
    else read(size)
  }
  call.on('resume', () => {
    // The event is asynchronous, so the call may have been paused again.
    if (!isReadPending || call.isPaused()) return
    isReadPending = false
    read(0)
  })
}

/** Credentials whose handshake is run by the caller, who can thus observe and use the socket. */
export class HandshakeCredentials extends ChannelCredentials {
  readonly #handshake: (socket: Socket) => Promise<Socket>

  constructor(handshake: (socket: Socket) => Promise<Socket>) {
    super()
    this.#handshake = handshake
  }

  _isSecure(): boolean {
    return true
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this
  }

  _createSecureConnector(): experimental.SecureConnector {
    return {
      connect: async (socket) => ({ socket: await this.#handshake(socket), secure: true }),
      waitForReady: async () => {},
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy() {},
    }
  }
}
