import {
  type ByteSocket,
  type Clock,
  DecodeError,
  type EvictionCause,
  type Logger,
  type MemoryHolder,
  type MemoryKind,
  type MemoryPool,
} from '@naru/base'
import type { ConnectionLogin } from './connection-login.ts'
import type { Dispatcher, Outcome, Session } from './dispatcher.ts'
import { closeConnection } from './handler.ts'
import { InFlightRequests } from './in-flight-requests.ts'
import { prepareLogin } from './login-dispatch.ts'
import { Mute } from './mute.ts'
import { ConnectionCost, type RequestClasses, type RequestOutline } from './request-classes.ts'
import { RequestReader } from './request-reader.ts'
import { type ResponseResources, ResponseWriter } from './response-writer.ts'

export interface ConnectionOptions {
  readonly socket: ByteSocket
  readonly dispatcher: Dispatcher
  readonly memory: MemoryPool
  readonly clock: Pick<Clock, 'monotonic' | 'setImmediate' | 'setTimer'>
  /** Shared by the connections of a listener. */
  readonly classes: RequestClasses
  readonly logger: Logger
  readonly session: Session
  /** Set if the client has yet to authenticate. */
  readonly login?: ConnectionLogin | undefined
  readonly maxRequestBytes: number
  /** Bytes of in-flight requests that this connection may hold. */
  readonly maxInFlightBytes: number
  readonly onClose: () => void
}

const evictionReasons: Readonly<Record<EvictionCause, string>> = {
  slow: 'Slow client evicted under memory pressure (queued.max.request.bytes)',
  shed: 'Client with a backlog evicted, because the container is near its memory limit',
}

/** `draining` reads no more requests. `closing` also starts none, and drops further responses. */
type State = 'open' | 'draining' | 'closing' | 'closed'

/**
 * One client connection: moves requests from the reader through the handlers to the writer, and
 * pauses the socket while any of them is full.
 */
export class Connection implements MemoryHolder<MemoryKind> {
  readonly #options: ConnectionOptions
  readonly #reader: RequestReader
  readonly #requests: InFlightRequests
  readonly #writer: ResponseWriter
  readonly #mute: Mute
  readonly #cost = new ConnectionCost()
  readonly #unwatch: () => void
  #state: State = 'open'
  #isPaused = false
  #isFlushScheduled = false
  #isReadScheduled = false
  #isDeferred = false
  #hasSentRequest = false

  constructor(options: ConnectionOptions) {
    const { socket, memory } = options
    this.#options = options
    this.#reader = new RequestReader({
      memory,
      maxRequestBytes: options.maxRequestBytes,
      principal: () => options.session.principal,
      onReady: () => this.#read(),
    })
    this.#requests = new InFlightRequests({
      maxInFlightBytes: options.maxInFlightBytes,
      onOutcome: (outcome, resources) => this.#respond(outcome, resources),
      onCapacity: () => this.#scheduleFlush(),
    })
    this.#writer = new ResponseWriter(socket, memory, () => this.#scheduleFlush())
    this.#mute = new Mute(options.clock, () => this.#read())
    options.session.mute = (timeMs) => {
      if (this.#state === 'open') this.#mute.extend(timeMs)
    }
    options.session.drop = () => this.#drop()
    this.#unwatch = memory.watch(this)
    socket.handle({
      data: (chunk) => this.#receive(chunk),
      drain() {},
      close: () => this.#handleClose(),
    })
  }

  get remoteHost(): string {
    return this.#options.socket.remote.host
  }

  get transferredBytes(): number {
    return this.#reader.receivedBytes + this.#writer.sentBytes
  }

  /** Whether the client has logged in or, if it need not, has sent a complete request. */
  get isEstablished(): boolean {
    return this.#options.login?.isAuthenticated ?? this.#hasSentRequest
  }

  /** Whether the client is waiting for the broker. */
  get isBusy(): boolean {
    return !this.#requests.isEmpty || this.#reader.isWaitingForMemory || this.#isDeferred
  }

  /** Whether the broker is waiting for the client to read. */
  get isStalled(): boolean {
    return this.#writer.isBlocked
  }

  heldBytes(kind: MemoryKind): number {
    if (kind === 'response') return this.#writer.heldBytes
    // A frame that awaits its turn waits for the broker, not for the client.
    const isWaiting = this.#isDeferred || this.#requests.isPaused
    const frameBytes = isWaiting ? 0 : this.#reader.heldBytes(kind)
    return frameBytes + this.#requests.heldBytes(kind)
  }

  get hasBacklog(): boolean {
    return this.#reader.isWaitingForMemory || this.#requests.isFull || this.#writer.isBlocked
  }

  evict(cause: EvictionCause): void {
    this.#warn('connection-evicted', evictionReasons[cause])
    this.reset()
  }

  /** Responds to in-flight requests, to long polls immediately, and then closes. */
  end(): void {
    if (this.#state !== 'open') return
    this.#state = 'draining'
    this.#options.socket.pause()
    this.#reader.close()
    this.#requests.interrupt()
    this.#flush()
  }

  /**
   * Ends a connection whose credentials are gone. Running requests get their responses, so that a
   * producer learns what was written. Those behind them never start: a JoinGroup may take minutes.
   */
  revoke(): void {
    this.#requests.abandonWaiting({ startWrites: false })
    this.end()
  }

  reset(): void {
    this.#close()
    this.#options.socket.reset()
  }

  /** Avoids a reset if it can: only an orderly close makes kafkajs try another broker. */
  #drop(): void {
    if (this.#state === 'closed') return
    const { isFlushed } = this.#writer
    this.#close()
    if (isFlushed) this.#options.socket.end()
    else this.#options.socket.reset()
  }

  #receive(chunk: Buffer): void {
    if (this.#state !== 'open') return
    this.#reader.push(chunk)
    this.#read()
  }

  #read(): void {
    while (this.#state === 'open' && !this.#isFull) {
      const request = this.#peek()
      if (request === undefined || !this.#mayRun(request) || !this.#acceptNext()) break
    }
    this.#startRequests()
    this.#updatePause()
  }

  /** Unless the connection may use the event loop now, makes it wait for a turn. */
  #mayRun(request: RequestOutline): boolean {
    if (this.#isDeferred) return false
    const slicer = this.#options.classes.slicerOf(request, this.#cost)
    if (!slicer.shouldYield()) return true
    this.#isDeferred = true
    slicer.defer(() => {
      this.#isDeferred = false
      this.#startRequests()
      this.#read()
    }, this.#cost.recordTurn)
    return false
  }

  #peek(): RequestOutline | undefined {
    const { login } = this.#options
    if (login?.isBlocked) return undefined
    try {
      const request = this.#reader.peek(login?.maxRequestBytes)
      this.#hasSentRequest ||= request !== undefined
      return request
    } catch (error) {
      this.#reject(error)
      return undefined
    }
  }

  #acceptNext(): boolean {
    const { dispatcher, session, login } = this.#options
    const { frame, reservation } = this.#reader.take()
    this.#cost.recordRequest()
    try {
      const sasl = login && prepareLogin(login, frame)
      this.#requests.add(sasl ?? dispatcher.prepare(frame, session), reservation)
      return true
    } catch (error) {
      reservation.release()
      this.#reject(error)
      return false
    }
  }

  /** Like Kafka, responds to the requests before a malformed one and then closes. */
  #reject(error: unknown): void {
    if (!(error instanceof DecodeError)) throw error
    this.#warn('invalid-request', error.message)
    if (this.#state !== 'open') return
    if (this.#requests.isEmpty && this.#writer.isFlushed) this.reset()
    else this.end()
  }

  #startRequests(): void {
    while (this.#isResponding && !this.#writer.isBlocked) {
      const request = this.#requests.peek()
      if (request === undefined || !this.#mayRun(request)) break
      this.#requests.startNext()
    }
  }

  #respond(outcome: Outcome, resources: ResponseResources): void {
    if (!this.#isResponding || outcome === undefined) resources.lease?.release()
    else if (outcome === closeConnection) {
      resources.lease?.release()
      this.#state = 'closing'
    } else if (!this.#writer.enqueue(outcome, resources)) {
      this.#warn('connection-evicted', 'Unsent responses exceed queued.max.request.bytes')
      this.reset()
    } else if (this.#options.login?.isFailed) this.#state = 'closing'
    this.#scheduleFlush()
  }

  /** Responses that complete together leave in one write. */
  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    queueMicrotask(() => {
      this.#isFlushScheduled = false
      this.#flush()
    })
  }

  #flush(): void {
    if (this.#state === 'closed') return
    this.#writer.flush()
    this.#startRequests()
    this.#updatePause()
    if (this.#reader.hasBacklog && !this.#mute.isActive) this.#scheduleRead()
    if (this.#state === 'draining' && this.#requests.isEmpty) this.#state = 'closing'
    if (this.#state === 'closing' && this.#writer.isFlushed) this.#options.socket.end()
  }

  /** Defers the backlog to the next event-loop tick, for fairness to other connections. */
  #scheduleRead(): void {
    if (this.#isReadScheduled) return
    this.#isReadScheduled = true
    this.#options.clock.setImmediate(() => {
      this.#isReadScheduled = false
      this.#read()
    })
  }

  get #isResponding(): boolean {
    return this.#state === 'open' || this.#state === 'draining'
  }

  get #isFull(): boolean {
    const { isFull, isPaused } = this.#requests
    return isFull || isPaused || this.#writer.isBlocked || this.#mute.isActive
  }

  #updatePause(): void {
    const shouldPause = this.#isFull || this.#reader.hasBacklog || this.#reader.isWaitingForMemory
    if (shouldPause === this.#isPaused || this.#state !== 'open') return
    this.#isPaused = shouldPause
    if (shouldPause) this.#options.socket.pause()
    else this.#options.socket.resume()
  }

  #handleClose(): void {
    if (this.#state === 'open') this.#dispatchQueuedWrites()
    this.#close()
    this.#options.onClose()
  }

  /** A producer with acks=0 may disconnect while its requests are still queued. */
  #dispatchQueuedWrites(): void {
    this.#state = 'closing'
    this.#requests.interrupt()
    this.#reader.stopWaiting()
    do this.#requests.abandon({ startWrites: true })
    while (this.#peek() !== undefined && this.#acceptNext())
  }

  #close(): void {
    this.#state = 'closed'
    this.#unwatch()
    this.#mute.cancel()
    this.#options.login?.close()
    this.#reader.close()
    this.#requests.interrupt()
    this.#requests.abandon({ startWrites: false })
    this.#requests.disconnect()
    this.#writer.close()
  }

  #warn(event: string, reason: string): void {
    const { logger, session } = this.#options
    logger.warn(event, { client: this.remoteHost, listener: session.listener, reason })
  }
}
