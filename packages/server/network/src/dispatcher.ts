/** The path of every Kafka request: decode, pass the request pipeline, handle, encode. */
import { ByteWriter, type Clock, DecodeError, type Logger } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import { type Exchange, onCluster, type Principal, type RequestPipeline } from '@naru/pipeline'
import {
  apis,
  BoundedReader,
  type ForwardedIdentity,
  hasResponseHeaderTags,
  type RequestHeader,
  readHeaderTags,
  readRequestHeader,
} from '@naru/protocol'
import {
  closeConnection,
  type HandlerContext,
  type HandlerResult,
  noResponse,
  type RequestHooks,
  RequestLimitError,
  type Route,
} from './handler.ts'

/** The chunks of a framed response, undefined for no response, or `closeConnection`. */
export type Outcome = Buffer[] | undefined | typeof closeConnection

/** The identity of a connection. */
export interface Session {
  readonly listener: string
  /** Undefined until the first request. */
  principal: Principal | undefined
  groups?: readonly Principal[] | undefined
  clientAddress: string
  isForwarded: boolean
  /** Stops reading from the connection for this long (KIP-219). Set by the connection. */
  mute?: (timeMs: number) => void
  /** Closes the connection at once. Set by the connection. */
  drop?: () => void
  /** Counts the connection toward a principal's share. False if that is used up. */
  readonly claim?: ((principal: Principal) => boolean) | undefined
  /** Whether the connection is a broker's. Undefined if the listener does not authenticate. */
  readonly isBroker?: (() => boolean) | undefined
}

export interface Dispatch {
  /** Whether the request may start before earlier requests have completed. */
  readonly isPipelined: boolean
  /** Whether the response may be sent out of order. Requires a client opt-in. */
  readonly isUnordered: boolean
  start(hooks: RequestHooks): Outcome | Promise<Outcome>
}

export interface DispatcherOptions {
  readonly routes: readonly Route[]
  readonly pipeline: RequestPipeline
  /** The only listener that accepts forwarded identities. */
  readonly interBrokerListener?: string
  /** Measures the processing time of requests. */
  readonly clock?: Pick<Clock, 'monotonic'>
  readonly logger: Logger
}

interface Call {
  readonly route: Route
  readonly header: RequestHeader
  readonly request: unknown
  readonly requestBytes: number
  readonly decodeMs: number
  readonly session: Session
  readonly forwardedFor: ForwardedIdentity | undefined
}

/** The size of a frame's length prefix. */
const lengthBytes = 4

/** Long polls hold memory for as long as the client chooses, so a connection runs one at a time. */
const longPolls = new Set([
  apis.fetch.key,
  apis.shareFetch.key,
  apis.joinGroup.key,
  apis.syncGroup.key,
])

export class Dispatcher {
  readonly #routes: ReadonlyMap<number, Route>
  readonly #options: DispatcherOptions

  constructor(options: DispatcherOptions) {
    this.#routes = new Map(options.routes.map((route) => [route.api.key, route]))
    this.#options = options
  }

  /**
   * Decodes a request. Throws DecodeError if the only valid reaction is to close the connection.
   */
  prepare(frame: Buffer, session: Session): Dispatch {
    const startMs = this.#now()
    const reader = new BoundedReader(frame)
    const header = readRequestHeader(reader)
    const route = this.#routes.get(header.apiKey)
    if (route === undefined) throw new DecodeError(`Unsupported API key ${header.apiKey}`)
    const { api, isPipelined } = route
    const requestBytes = frame.length
    if (!api.has(header.apiVersion))
      return this.#prepareUnsupported({ route, header, requestBytes, decodeMs: 0, session })
    const tags = api.isFlexible(header.apiVersion) ? readHeaderTags(reader) : undefined
    const forwardedFor = tags?.forwardedFor
    if (forwardedFor !== undefined) this.#validateForwarding(header, session)
    const request = api.decodeRequest(reader, header.apiVersion)
    const decodeMs = this.#now() - startMs
    const call = { route, header, request, requestBytes, decodeMs, session, forwardedFor }
    // A forwarding connection multiplexes independent calls.
    const mayReorder = isPipelined || (session.isForwarded && !longPolls.has(api.key))
    return {
      isPipelined,
      isUnordered: mayReorder && tags?.isUnordered === true,
      start: (hooks) => this.#start(call, hooks),
    }
  }

  /** Only ApiVersions gets a response: in v0, which every client can decode (KIP-511). */
  #prepareUnsupported(unsupported: Omit<Call, 'request' | 'forwardedFor'>): Dispatch {
    const { route, header } = unsupported
    const { key: apiKey, name, minVersion, maxVersion } = route.api
    if (apiKey !== apis.apiVersions.key) {
      throw new DecodeError(
        `${name} version ${header.apiVersion} is not supported, expected ${minVersion} to ${maxVersion}`,
      )
    }
    const handle = () => ({
      errorCode: kafkaErrors.UNSUPPORTED_VERSION.code,
      apiKeys: [{ apiKey, minVersion, maxVersion }],
    })
    const call = {
      ...unsupported,
      route: { ...route, handle },
      header: { ...header, apiVersion: 0 },
      request: {},
      forwardedFor: undefined,
    }
    return { isPipelined: false, isUnordered: false, start: (hooks) => this.#start(call, hooks) }
  }

  #validateForwarding({ apiKey }: RequestHeader, session: Session): void {
    const { listener, principal } = session
    if (session.isBroker?.() === false) {
      throw new DecodeError(
        `Only a broker may forward an identity, got ${principal} (naru.broker.principals)`,
      )
    }
    if (listener === this.#options.interBrokerListener && apiKey === apis.apiVersions.key) return
    throw new DecodeError(
      `A forwarded identity requires ApiVersions on the inter-broker listener, got API key ${apiKey} on ${listener}`,
    )
  }

  #start(call: Call, hooks: RequestHooks): Outcome | Promise<Outcome> {
    const { route, header, request } = call
    try {
      const context = this.#contextOf(call, hooks)
      const exchange = this.#options.pipeline.begin({
        protocol: 'kafka',
        api: route.api.name,
        context,
        requestBytes: call.requestBytes,
        handlesDenials: route.handlesDenials === true,
        actions: () =>
          call.forwardedFor
            ? forwardingActions(call.session)
            : route.actions(request, header.apiVersion),
      })
      return this.#respond(call, context, exchange)
    } catch (error) {
      return this.#handleError(call, error)
    }
  }

  #contextOf({ session, header }: Call, hooks: RequestHooks): HandlerContext {
    const { listener, clientAddress, isForwarded } = session
    session.principal ??= this.#options.pipeline.principalOf({
      protocol: 'kafka',
      listener,
      clientAddress,
    })
    return {
      principal: session.principal,
      groups: session.groups,
      clientId: header.clientId ?? '',
      clientAddress,
      listener,
      isForwarded,
      apiVersion: header.apiVersion,
      connection: session,
      dropConnection: session.drop ?? ignore,
      onClose: hooks.onClose,
      onNextRequest: hooks.onNextRequest,
      onDisconnect: hooks.onDisconnect,
      attachToResponse: hooks.attachToResponse,
      retainRequest: hooks.retainRequest,
      pauseConnection: hooks.pauseConnection,
    }
  }

  #respond(call: Call, context: HandlerContext, exchange: Exchange): Outcome | Promise<Outcome> {
    try {
      const startMs = this.#now()
      const result = invoke(call, context, exchange)
      exchange.busyMs += call.decodeMs + this.#now() - startMs
      if (!(result instanceof Promise)) return this.#complete(call, exchange, result)
      return result
        .then((value) => this.#complete(call, exchange, value))
        .catch((error: unknown) => this.#handleError(call, error, exchange))
    } catch (error) {
      return this.#handleError(call, error, exchange)
    }
  }

  #complete(call: Call, exchange: Exchange, result: HandlerResult<unknown>): Outcome {
    if (result === closeConnection) {
      exchange.complete('failed')
      return closeConnection
    }
    const { throttleTimeMs } = exchange
    const startMs = this.#now()
    const writer = result === noResponse ? undefined : encode(call, result, throttleTimeMs)
    exchange.busyMs += this.#now() - startMs
    const responseBytes = writer && writer.position - lengthBytes
    exchange.complete('completed', responseBytes, result === noResponse ? undefined : result)
    if (exchange.throttleTimeMs > 0) call.session.mute?.(exchange.throttleTimeMs)
    if (result === noResponse || writer === undefined) return undefined
    // The throttle time may depend on the size of the response that carries it.
    const isCurrent = exchange.throttleTimeMs === throttleTimeMs
    return frame(isCurrent ? writer : encode(call, result, exchange.throttleTimeMs))
  }

  #now(): number {
    return this.#options.clock?.monotonic() ?? 0
  }

  /** Logs an uncaught error and closes the connection, which makes the client retry. */
  #handleError({ route, header }: Call, error: unknown, exchange?: Exchange): Outcome {
    const level = error instanceof RequestLimitError ? 'warn' : 'error'
    this.#options.logger[level]('request-failed', {
      api: route.api.name,
      version: header.apiVersion,
      clientId: header.clientId,
      err: error,
    })
    exchange?.complete('failed')
    return closeConnection
  }
}

function ignore(): void {}

/** An authenticated broker needs no ACL. */
function forwardingActions({ isBroker }: Session) {
  return isBroker === undefined ? [onCluster('CLUSTER_ACTION')] : []
}

function invoke(
  { route, request, session, forwardedFor }: Call,
  context: HandlerContext,
  { denial }: Exchange,
) {
  if (forwardedFor !== undefined) {
    // Otherwise the caller's requests would run under the forwarding broker's principal.
    if (denial !== undefined) return closeConnection
    if (session.claim?.(forwardedFor.principal) === false) return closeConnection
    session.principal = forwardedFor.principal
    session.groups = forwardedFor.groups
    session.clientAddress = forwardedFor.clientAddress
    session.isForwarded = true
  }
  return denial ? route.deny(request, context.apiVersion, denial) : route.handle(request, context)
}

function encode(
  { route: { api }, header }: Call,
  body: object,
  throttleTimeMs: number,
): ByteWriter {
  const writer = new ByteWriter(256)
  // Filled in by `frame`.
  writer.int32(0)
  writer.int32(header.correlationId)
  if (hasResponseHeaderTags(api, header.apiVersion)) writer.unsignedVarint(0)
  api.encodeResponse(writer, header.apiVersion, { ...body, throttleTimeMs })
  return writer
}

function frame(writer: ByteWriter): Buffer[] {
  const length = writer.position - lengthBytes
  const chunks = writer.finishChunks()
  chunks[0]?.writeInt32BE(length)
  return chunks
}
