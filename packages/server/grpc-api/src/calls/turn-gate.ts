/** Makes steps (`turns.ts`) of the events of grpc-js, and paces the connections below it. */
import type { ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
} from '@grpc/grpc-js'
import type { Clock } from '@naru/base'
import { handleOf, internalsOf, onDataFrame, type SocketHandle } from '@naru/rpc'
import type { InFlightCalls } from './in-flight-calls.ts'
import { CloseBudget, PacedClose } from './paced-closes.ts'
import { PacedConnection, PacedReads } from './paced-reads.ts'
import { CallTurns, Turns } from './turns.ts'

type Call = ServerInterceptingCallInterface

/** Interceptors know a call by its stream, and handlers by its request metadata. */
const callTurns = new WeakMap<ServerHttp2Stream | Metadata, CallTurns>()

export function turnsOf(call: ServerHttp2Stream | Metadata): CallTurns {
  return callTurns.get(call) as CallTurns
}

/** grpc-js would decode all the messages of a frame on arrival. `inTurns` runs the result. */
export function decodedInTurn(decode: (bytes: Buffer) => object): (bytes: Buffer) => () => object {
  return (bytes) => () => decode(bytes)
}

/** Admits the connections and calls of one server. */
export class TurnGate {
  readonly #turns: Turns
  readonly #reads: PacedReads
  readonly #closes: CloseBudget
  readonly #connections = new WeakMap<SocketHandle, [PacedConnection, PacedClose]>()

  constructor(clock: Pick<Clock, 'monotonic' | 'setImmediate'>, inFlight: InFlightCalls) {
    this.#turns = new Turns(clock, inFlight)
    this.#reads = new PacedReads(clock)
    this.#closes = new CloseBudget(clock)
  }

  addConnection(socket: Socket): void {
    const handle = handleOf(socket)
    if (handle === undefined) return
    const connection = new PacedConnection((isReading) =>
      isReading ? handleOf(socket)?.readStart() : handleOf(socket)?.readStop(),
    )
    const close = new PacedClose(socket, this.#closes, () => connection.pause('close'))
    this.#connections.set(handle, [connection, close])
    this.#reads.connections.add(connection)
    socket.once('close', () => this.#reads.connections.delete(connection))
  }

  /** Calls `open` now, or in a turn. */
  admit(stream: ServerHttp2Stream, path: string, open: () => void): void {
    const handle = handleOf(stream.session?.socket)
    const entry = handle && this.#connections.get(handle)
    // The socket has closed, and its session is about to.
    if (entry === undefined) return
    const [connection, close] = entry
    close.add(stream)
    const turns = new CallTurns(this.#turns, connection, path)
    callTurns.set(stream, turns)
    this.#reads.onFrame(connection)
    onDataFrame(stream, () => this.#reads.onFrame(connection))
    if (turns.tryRun()) {
      open()
      return
    }
    const onOpened = this.#reads.addUnopened(connection)
    turns.deferOpening(() => {
      onOpened()
      open()
    })
  }
}

/** Makes steps of all that passes between `inner`, which gets the unwrapped call, and the rest. */
export function inTurns(inner: ServerInterceptor): ServerInterceptor {
  return (method, call) =>
    new SteppedCall(inner(method, call), internalsOf(call).stream, method.requestStream)
}

class SteppedCall extends ServerInterceptingCall {
  readonly #call: Call
  readonly #stream: ServerHttp2Stream
  readonly #turns: CallTurns
  readonly #isRequestStream: boolean

  constructor(call: Call, stream: ServerHttp2Stream, isRequestStream: boolean) {
    super(call)
    this.#call = call
    this.#stream = stream
    this.#turns = turnsOf(stream)
    this.#isRequestStream = isRequestStream
  }

  override start(listener: Parameters<Call['start']>[0]): void {
    this.#call.start({
      onReceiveMetadata: (metadata) => {
        callTurns.set(metadata, this.#turns)
        listener.onReceiveMetadata(metadata)
      },
      onReceiveMessage: (message: unknown) =>
        this.#receive(() =>
          listener.onReceiveMessage(typeof message === 'function' ? message() : message),
        ),
      onReceiveHalfClose: () => this.#receive(() => listener.onReceiveHalfClose()),
      onCancel: () => this.#turns.run('progress', () => listener.onCancel()),
    })
  }

  override sendMetadata(metadata: Metadata): void {
    this.#turns.send(() => this.#call.sendMetadata(metadata))
  }

  override sendMessage(message: unknown, callback: () => void): void {
    const onSent = () => this.#turns.run('progress', callback)
    this.#turns.send(() => this.#call.sendMessage(message, onSent))
  }

  override sendStatus(status: Parameters<Call['sendStatus']>[0]): void {
    this.#turns.send(() => this.#call.sendStatus(status))
  }

  /** A single request is not served if its call has ended while it waited. */
  #receive(step: () => void): void {
    this.#turns.run('request', () => {
      if (this.#isRequestStream || !this.#stream.closed) step()
    })
  }
}
