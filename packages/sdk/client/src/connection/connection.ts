/** One connection to a broker. */
import {
  type Address,
  ByteReader,
  type ByteSocket,
  type ByteTransport,
  ByteWriter,
  type Clock,
  DecodeError,
  FrameSplitter,
  type Timer,
  type TransportError,
} from '@naru/base'
import { kafkaErrors } from '@naru/model'
import {
  type Api,
  apis,
  type ForwardedIdentity,
  type HeaderTags,
  hasResponseHeaderTags,
  readHeaderTags,
  writeRequestHeader,
} from '@naru/protocol'
import { NaruError } from '../errors.ts'
import type { Observer } from '../instrumentation.ts'
import type { Security } from '../security/security.ts'
import { formatAddress, notKafkaError, unreachableError } from './diagnosis.ts'
import { type OverdueListener, overdueAfterMs, type Route, routeOf } from './overdue.ts'
import { type SaslMechanism, SaslSession } from './sasl-session.ts'
import { Throttle } from './throttle.ts'

const maxResponseBytes = 256 << 20
/** Identifies this client in ApiVersions requests (KIP-511). */
export const clientSoftware = {
  clientSoftwareName: 'naru',
  clientSoftwareVersion: '0.1.0',
  clusterId: null,
  nodeId: -1,
}

export interface RequestOptions {
  /** Time for which the broker may delay the response; added to the request timeout. */
  readonly maxWaitMs?: number
  /** When to start asking other brokers whether this one was replaced. Default: 2 s at most. */
  readonly watchAfterMs?: number | undefined
  /** Lets a Naru broker send later responses ahead of this one. */
  readonly isUnordered?: boolean
  /** Why the request goes to this broker. Default: the route that the request implies. */
  readonly route?: Route
}

interface InFlightRequest {
  /** Increases with each request. */
  readonly sequence: number
  readonly deliver: (frame: Buffer) => void
  readonly fail: (error: NaruError) => void
  /** Expires when the request becomes overdue, and then when it times out. */
  timer: Timer
  unwatch: (() => void) | undefined
}

export interface ConnectionOptions {
  readonly transport: Pick<ByteTransport, 'connect'>
  readonly clock: Clock
  readonly security?: Security | undefined
  /** Replaces the mechanism of `security`. */
  readonly customSasl?: SaslMechanism | undefined
  readonly clientId: string
  readonly requestTimeoutMs: number
  /** The caller on whose behalf a broker opens the connection. */
  readonly forwardedFor?: ForwardedIdentity
  /** The default of {@link RequestOptions.isUnordered}. */
  readonly isUnordered?: boolean
  readonly observe?: Observer | undefined
  readonly onOverdue?: OverdueListener | undefined
}

export class Connection {
  readonly address: Address
  readonly #options: ConnectionOptions
  readonly #socket: ByteSocket
  readonly #splitter = new FrameSplitter(maxResponseBytes)
  readonly #inFlight = new Map<number, InFlightRequest>()
  readonly #versions = new Map<number, { min: number; max: number }>()
  readonly #features = new Map<string, number>()
  readonly #throttle: Throttle
  readonly #sasl: SaslSession | undefined
  #nextSequence = 1
  /** Highest request sequence that has received a response. */
  #lastCompletedSequence = 0
  /** The first bytes received, used to diagnose a server that is not a Kafka broker. */
  #firstBytes: Buffer | undefined
  #closeError: NaruError | undefined

  private constructor(address: Address, socket: ByteSocket, options: ConnectionOptions) {
    this.address = address
    this.#socket = socket
    this.#options = options
    this.#throttle = new Throttle(options.clock)
    const sasl = socket.isAuthenticated ? undefined : (options.customSasl ?? options.security?.sasl)
    this.#sasl =
      sasl &&
      new SaslSession(sasl, {
        address,
        clock: options.clock,
        send: (api, request) =>
          this.#send(api, this.versionOf(api), request, { isUnordered: false }),
        abort: (error) => this.#abort(error),
      })
    socket.handle({
      data: (chunk) => this.#receive(chunk),
      drain() {},
      close: (error) => this.#markClosed(this.#disconnectError(error)),
    })
  }

  /** Connects, negotiates API versions and logs in, unless `signal` aborts first. */
  static async open(
    address: Address,
    options: ConnectionOptions,
    signal: AbortSignal,
  ): Promise<Connection> {
    let socket: ByteSocket
    try {
      socket = await connectUnlessAborted(address, options, signal)
    } catch (error) {
      throw unreachableError(address, error)
    }
    const connection = new Connection(address, socket, options)
    const abort = () => connection.close()
    signal.addEventListener('abort', abort)
    try {
      if (signal.aborted) abort()
      await connection.#handshake()
    } catch (error) {
      socket.reset()
      throw error
    } finally {
      signal.removeEventListener('abort', abort)
    }
    options.observe?.({ type: 'connect', broker: connection.#name })
    return connection
  }

  get isOpen(): boolean {
    return this.#closeError === undefined
  }

  /** Returns the highest version that both client and broker support. */
  versionOf<Q, R>(api: Api<Q, R>, maxVersion = api.maxVersion): number {
    const supported = this.#versions.get(api.key)
    const version = Math.min(maxVersion, supported?.max ?? -1)
    if (supported !== undefined && version >= Math.max(api.minVersion, supported.min))
      return version
    const isController = !this.#versions.has(apis.metadata.key)
    throw new NaruError('NARU_UNSUPPORTED', `${this.#name} does not support ${api.name}`, {
      reason: 'UNSUPPORTED_API',
      address: this.address,
      ...(isController && { hint: "This is a controller listener: use a broker's client port" }),
    })
  }

  /** The finalized level of a cluster feature when the connection was opened (KIP-584), or 0. */
  featureLevel(name: string): number {
    return this.#features.get(name) ?? 0
  }

  request<Q, R>(
    api: Api<Q, R>,
    request: Q,
    { maxVersion = api.maxVersion, ...options }: RequestOptions & { maxVersion?: number } = {},
  ): Promise<R> {
    const apiVersion = this.versionOf(api, maxVersion)
    const send = () => this.#send(api, apiVersion, request, options)
    const sasl = this.#sasl
    return this.#throttle.run(sasl === undefined ? send : () => sasl.run(send))
  }

  close(): void {
    const closed = closedError()
    if (this.#inFlight.size > 0) this.#abort(closed)
    this.#markClosed(closed)
    this.#socket.end()
  }

  get #name(): string {
    return formatAddress(this.address)
  }

  get #isNegotiated(): boolean {
    return this.#versions.size > 0
  }

  async #handshake(): Promise<void> {
    const { forwardedFor } = this.#options
    if (this.#sasl !== undefined) {
      await this.#negotiateVersions(undefined)
      await this.#sasl.login()
      if (forwardedFor === undefined) return
    }
    // Only a broker that has logged in may forward an identity.
    await this.#negotiateVersions(forwardedFor)
  }

  async #negotiateVersions(forwardedFor: ForwardedIdentity | undefined): Promise<void> {
    const api = apis.apiVersions
    let response = await this.#send(api, 3, clientSoftware, { forwardedFor })
    // A broker that does not support this version responds with a v0 error (KIP-511).
    if (response.errorCode === kafkaErrors.UNSUPPORTED_VERSION.code) {
      response = await this.#send(api, 0, clientSoftware)
    }
    for (const { apiKey, minVersion, maxVersion } of response.apiKeys) {
      this.#versions.set(apiKey, { min: minVersion, max: maxVersion })
    }
    for (const { name, maxVersionLevel } of response.finalizedFeatures)
      this.#features.set(name, maxVersionLevel)
    this.#firstBytes = undefined
  }

  #send<Q, R>(
    api: Api<Q, R>,
    apiVersion: number,
    request: Q,
    {
      maxWaitMs = 0,
      watchAfterMs = overdueAfterMs(maxWaitMs),
      isUnordered = this.#options.isUnordered ?? false,
      forwardedFor,
      route,
    }: RequestOptions & HeaderTags = {},
  ): Promise<R> {
    if (this.#closeError !== undefined) return Promise.reject(this.#closeError)
    const sequence = this.#nextSequence++
    const correlationId = correlationIdOf(sequence)
    const writer = new ByteWriter(256)
    const { clientId } = this.#options
    try {
      writeRequestHeader(writer, api, {
        apiVersion,
        correlationId,
        clientId,
        isUnordered,
        forwardedFor,
      })
      api.encodeRequest(writer, apiVersion, request)
    } catch (error) {
      if (!(error instanceof RangeError || error instanceof TypeError)) throw error
      const message = `Cannot encode the ${api.name} request: ${error.message}`
      return Promise.reject(new NaruError('NARU_INVALID', message, { cause: error }))
    }
    const length = Buffer.alloc(4)
    length.writeInt32BE(writer.position)
    const report = this.#startReport(api.name, apiVersion, correlationId, writer.position)
    return new Promise((resolve, reject) => {
      const fail = (error: NaruError) => {
        report?.(0, error)
        reject(error)
      }
      const timeoutMs = this.#options.requestTimeoutMs + maxWaitMs
      const deliver = (frame: Buffer) => {
        try {
          const response = decode(api, apiVersion, frame)
          this.#applyThrottle(response as { throttleTimeMs?: number })
          report?.(frame.length)
          resolve(response)
        } catch (error) {
          fail(this.#malformedResponseError(error))
        }
      }
      const timer = this.#options.clock.setTimer(Math.min(watchAfterMs, timeoutMs), () =>
        this.#onOverdue(inFlight, {
          api: api.name,
          maxWaitMs,
          elapsedMs: watchAfterMs,
          route: route ?? routeOf(api, request),
        }),
      )
      const inFlight: InFlightRequest = { sequence, deliver, fail, timer, unwatch: undefined }
      this.#inFlight.set(correlationId, inFlight)
      this.#socket.write([length, ...writer.finishChunks()])
    })
  }

  /**
   * Reports the request to the listener, and waits for the rest of its timeout.
   *
   * The timeout of a request that the broker may not have read starts again when the throttling
   * ends. For example, two fetches are sent together, and the first response has a throttle time of
   * 18 s. The broker reads the second fetch only after that time, so its silence is no failure.
   */
  #onOverdue(
    inFlight: InFlightRequest,
    request: { api: string; maxWaitMs: number; elapsedMs: number; route: Route | undefined },
  ): void {
    const { api, maxWaitMs, elapsedMs, route } = request
    const { clock, requestTimeoutMs, onOverdue } = this.#options
    const { address } = this
    const timeoutMs = requestTimeoutMs + maxWaitMs
    const timeOut = () => {
      const mayBeUnread = this.#lastCompletedSequence < inFlight.sequence
      const remainingMs = this.#throttle.untilMs + timeoutMs - clock.monotonic()
      if (mayBeUnread && remainingMs > 0) {
        inFlight.timer = clock.setTimer(remainingMs, timeOut)
        return
      }
      const message = `${this.#name} did not respond to ${api} in ${timeoutMs} ms`
      const options = { address, reason: 'REQUEST_TIMEOUT', outcome: 'unknown' } as const
      const error = new NaruError('NARU_TIMEOUT', message, options)
      if (mayBeUnread) this.#abort(error)
      else this.#complete(inFlight).fail(error)
    }
    if (elapsedMs >= timeoutMs) {
      timeOut()
      return
    }
    inFlight.timer = clock.setTimer(timeoutMs - elapsedMs, timeOut)
    // Callers that wait for the handshake watch it themselves.
    if (!this.#isNegotiated) return
    inFlight.unwatch = onOverdue?.({
      address,
      route,
      longPollEndMs: clock.monotonic() - elapsedMs + maxWaitMs,
      abandon: (error, { isBrokerGone }) =>
        isBrokerGone ? this.#abort(error) : this.#complete(inFlight).fail(error),
    })
  }

  /** Stops tracking a request. A response that arrives later is ignored. */
  #complete(inFlight: InFlightRequest): InFlightRequest {
    this.#inFlight.delete(correlationIdOf(inFlight.sequence))
    inFlight.timer.cancel()
    inFlight.unwatch?.()
    return inFlight
  }

  /** Returns a function that reports the end of a request, if there is an observer. */
  #startReport(api: string, apiVersion: number, correlationId: number, requestBytes: number) {
    const { observe, clock } = this.#options
    if (observe === undefined) return undefined
    const startMs = clock.monotonic()
    return (responseBytes: number, error?: NaruError) => {
      const durationMs = clock.monotonic() - startMs
      observe({
        type: 'request',
        broker: this.#name,
        api,
        apiVersion,
        correlationId,
        durationMs,
        requestBytes,
        responseBytes,
        error,
      })
    }
  }

  #applyThrottle({ throttleTimeMs = 0 }): void {
    if (throttleTimeMs <= 0) return
    this.#throttle.extend(throttleTimeMs)
    this.#options.observe?.({ type: 'throttle', broker: this.#name, throttleTimeMs })
  }

  #receive(chunk: Buffer): void {
    if (!this.#isNegotiated) this.#firstBytes ??= chunk
    try {
      for (const frame of this.#splitter.push(chunk)) this.#deliver(frame)
    } catch (error) {
      this.#abort(this.#malformedResponseError(error))
    }
  }

  #deliver(frame: Buffer): void {
    const correlationId = new ByteReader(frame).int32()
    const inFlight = this.#inFlight.get(correlationId)
    // Ignore a response with no matching in-flight request.
    if (inFlight === undefined) return
    this.#lastCompletedSequence = Math.max(this.#lastCompletedSequence, inFlight.sequence)
    this.#complete(inFlight).deliver(frame)
  }

  /**
   * Resets the connection and fails all in-flight requests. Responses are ordered, so one that
   * never arrives would block the rest.
   */
  #abort(error: NaruError): void {
    this.#markClosed(error)
    this.#socket.reset()
  }

  #markClosed(error: NaruError): void {
    if (this.#closeError !== undefined) return
    this.#closeError = error
    // The broker may still apply a request that was written, even if this side has closed.
    const isInDoubt = this.#isNegotiated && error.outcome !== 'unknown'
    const failure = isInDoubt ? error.withUnknownOutcome() : error
    for (const inFlight of this.#inFlight.values()) this.#complete(inFlight).fail(failure)
    this.#throttle.release()
    if (error.code !== 'NARU_CLOSED')
      this.#options.observe?.({ type: 'disconnect', broker: this.#name, error })
  }

  #disconnectError(cause: TransportError | undefined): NaruError {
    const address = this.address
    if (!this.#isNegotiated && this.#firstBytes !== undefined)
      return notKafkaError(address, this.#firstBytes, cause)
    const [reason, suffix] = this.#isNegotiated
      ? (['CONNECTION_LOST', ''] as const)
      : (['CLOSED_WITHOUT_RESPONSE', ' without a response'] as const)
    const text = `${this.#name} closed the connection${suffix}`
    return new NaruError('NARU_UNREACHABLE', text, { reason, address, outcome: 'unknown', cause })
  }

  #malformedResponseError(cause: unknown): NaruError {
    const address = this.address
    if (!this.#isNegotiated)
      return notKafkaError(address, this.#firstBytes ?? Buffer.alloc(0), cause)
    const detail = cause instanceof DecodeError ? cause.message : String(cause)
    const text = `${this.#name} sent a malformed response: ${detail}`
    const reason = 'MALFORMED_RESPONSE'
    return new NaruError('NARU_NOT_KAFKA', text, { reason, address, outcome: 'unknown', cause })
  }
}

function correlationIdOf(sequence: number): number {
  return sequence & 0x7fffffff
}

/** A connection attempt to a dead host lasts until its timeout, which must not delay a close. */
function connectUnlessAborted(
  address: Address,
  { transport, requestTimeoutMs }: ConnectionOptions,
  signal: AbortSignal,
): Promise<ByteSocket> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(closedError())
    if (signal.aborted) return abort()
    signal.addEventListener('abort', abort)
    Promise.try(() => transport.connect(address, requestTimeoutMs))
      .then((socket) => (signal.aborted ? socket.reset() : resolve(socket)), reject)
      .finally(() => signal.removeEventListener('abort', abort))
  })
}

function closedError(): NaruError {
  return new NaruError('NARU_CLOSED', 'the connection was closed', { reason: 'CLOSED' })
}

function decode<Q, R>(api: Api<Q, R>, version: number, frame: Buffer): R {
  const reader = new ByteReader(frame)
  reader.int32()
  if (hasResponseHeaderTags(api, version)) readHeaderTags(reader)
  try {
    return api.decodeResponse(reader, version)
  } catch (error) {
    // An UNSUPPORTED_VERSION response has a v0 body (KIP-511).
    if (api.key !== apis.apiVersions.key || !(error instanceof DecodeError)) throw error
    const v0Reader = new ByteReader(frame, 4)
    return api.decodeResponse(v0Reader, 0)
  }
}
