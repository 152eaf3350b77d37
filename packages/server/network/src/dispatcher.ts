/**
 * The request path shared by all APIs: parse the header, check the version, decode, handle, encode.
 */
import { ByteWriter, DecodeError, type Logger } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import {
  apis,
  BoundedReader,
  hasResponseHeaderTags,
  type RequestHeader,
  readRequestHeader,
  skipHeaderTags,
} from '@naru/protocol'
import {
  closeConnection,
  type Handler,
  type HandlerResult,
  noResponse,
  type RequestContext,
  RequestLimitError,
} from './handler.ts'

/** The chunks of a framed response, undefined for no response, or `closeConnection`. */
export type Outcome = Buffer[] | undefined | typeof closeConnection

export interface Dispatch {
  /** Whether the request may start before earlier requests have completed. */
  readonly isPipelined: boolean
  /**
   * Whether the response may be sent out of order. Requires a client opt-in and a pipelined API.
   */
  readonly isUnordered: boolean
  start(context: Omit<RequestContext, 'apiVersion' | 'clientId'>): Outcome | Promise<Outcome>
}

export class Dispatcher {
  readonly #handlers = new Map<number, Handler>()
  readonly #logger: Logger

  constructor(options: {
    handlers: readonly Handler[]
    logger: Logger
  }) {
    for (const handler of options.handlers) this.#handlers.set(handler.api.key, handler)
    this.#logger = options.logger
  }

  /**
   * Decodes a request. Throws DecodeError if the only valid reaction is to close the connection.
   */
  prepare(frame: Buffer): Dispatch {
    const reader = new BoundedReader(frame)
    const header = readRequestHeader(reader)
    const handler = this.#handlers.get(header.apiKey)
    if (handler === undefined) throw new DecodeError(`Unsupported API key ${header.apiKey}`)
    if (!handler.api.has(header.apiVersion)) {
      if (handler.api.key === apis.apiVersions.key) return unsupportedApiVersions(header)
      const version = `${handler.api.name} version ${header.apiVersion}`
      throw new DecodeError(
        `${version} is not supported, expected ${handler.api.minVersion} to ${handler.api.maxVersion}`,
      )
    }
    const { isPipelined } = handler
    const isUnordered =
      handler.api.isFlexible(header.apiVersion) && skipHeaderTags(reader) && isPipelined
    const request = handler.api.decodeRequest(reader, header.apiVersion)
    return {
      isPipelined,
      isUnordered,
      start: (context) => this.#start(handler, { header, request, context }),
    }
  }

  #start(
    handler: Handler,
    call: {
      header: RequestHeader
      request: unknown
      context: Omit<RequestContext, 'apiVersion' | 'clientId'>
    },
  ): Outcome | Promise<Outcome> {
    const { header, request } = call
    const context: RequestContext = {
      ...call.context,
      apiVersion: header.apiVersion,
      clientId: header.clientId ?? '',
    }
    try {
      const response = handler.handle(request, context)
      if (!(response instanceof Promise)) return encode(handler, header, response)
      return response
        .then((value) => encode(handler, header, value))
        .catch((error: unknown) => this.#handleError(handler, header, error))
    } catch (error) {
      return this.#handleError(handler, header, error)
    }
  }

  /** Logs an uncaught handler error and closes the connection, which makes the client retry. */
  #handleError(handler: Handler, header: RequestHeader, error: unknown): Outcome {
    const level = error instanceof RequestLimitError ? 'warn' : 'error'
    this.#logger[level]('request-failed', {
      api: handler.api.name,
      version: header.apiVersion,
      clientId: header.clientId,
      err: error,
    })
    return closeConnection
  }
}

function encode(
  handler: Handler,
  header: RequestHeader,
  response: HandlerResult<unknown>,
): Outcome {
  if (response === noResponse) return undefined
  if (response === closeConnection) return closeConnection
  const writer = new ByteWriter(256)
  writer.int32(header.correlationId)
  if (hasResponseHeaderTags(handler.api, header.apiVersion)) writer.unsignedVarint(0)
  handler.api.encodeResponse(writer, header.apiVersion, response)
  return frame(writer)
}

function frame(writer: ByteWriter): Buffer[] {
  const length = Buffer.allocUnsafe(4)
  length.writeInt32BE(writer.position)
  return [length, ...writer.finishChunks()]
}

/**
 * Responds to an unsupported ApiVersions version with the supported range, in v0, which every
 * client can decode (KIP-511).
 */
function unsupportedApiVersions(header: RequestHeader): Dispatch {
  const api = apis.apiVersions
  const writer = new ByteWriter(64)
  writer.int32(header.correlationId)
  api.encodeResponse(writer, 0, {
    errorCode: kafkaErrors.UNSUPPORTED_VERSION.code,
    apiKeys: [{ apiKey: api.key, minVersion: api.minVersion, maxVersion: api.maxVersion }],
    throttleTimeMs: 0,
    supportedFeatures: [],
    finalizedFeaturesEpoch: -1n,
    finalizedFeatures: [],
    zkMigrationReady: false,
  })
  return { isPipelined: false, isUnordered: false, start: () => frame(writer) }
}
