import type { MemoryLease } from '@naru/base'
import type { KafkaError } from '@naru/model'
import type { Action, RequestContext } from '@naru/pipeline'
import type { Api } from '@naru/protocol'

/** The caller of a Kafka request. Responses advertise the endpoints of its `listener`. */
export interface HandlerContext extends RequestContext, RequestHooks {
  readonly apiVersion: number
  /** The same object for all requests of a connection. */
  readonly connection: object
  /** Closes the connection at once. Its requests get no response, and queued ones never start. */
  dropConnection(): void
}

/** Ties a request to the lifetime and memory of its connection. */
export interface RequestHooks {
  /**
   * Calls back once if the connection starts closing before the response, so that long polls can
   * complete early.
   */
  onClose(callback: () => void): void
  /** Calls back once if another request has to wait for this one, which may already be the case. */
  onNextRequest(callback: () => void): void
  /**
   * Calls back once the connection has closed, even long after the response, unless the result is
   * called first. The callback is never synchronous.
   */
  onDisconnect(callback: () => void): () => void
  /**
   * Transfers ownership of the response's memory lease to the connection, which always releases it.
   * `onSent` is called when the buffers may be reused, and never if the connection closes first.
   */
  attachToResponse(lease: MemoryLease | undefined, onSent: () => void): void
  /** Keeps the request's memory reserved beyond its response, until the result is called once. */
  retainRequest(): () => void
  /**
   * Stops reading further requests, until the result is called once. Has no effect if the client
   * has waived the order of responses, because its other requests must not wait for this one.
   */
  pauseConnection(): () => void
}

/** Handler result for requests that have no response: Produce with acks=0. */
export const noResponse = Symbol('no response')
/**
 * Handler result that closes the connection: the only way to report an error without a response.
 */
export const closeConnection = Symbol('close connection')

/** A response without its throttle time, which the dispatcher takes from the pipeline. */
export type ResponseBody<R> = Omit<R, 'throttleTimeMs'>

export type HandlerResult<R> = ResponseBody<R> | typeof noResponse | typeof closeConnection

export interface Handler<Q = unknown, R = unknown> {
  readonly api: Api<Q, R>
  /**
   * Whether a request may start before earlier ones on its connection complete. Responses stay in
   * order.
   */
  readonly isPipelined: boolean
  handle(request: Q, context: HandlerContext): HandlerResult<R> | Promise<HandlerResult<R>>
}

/** A handler with the declarations that the request pipeline needs. */
export interface Route<Q = unknown, R = unknown> extends Handler<Q, R> {
  actions(request: Q, apiVersion: number): readonly Action[]
  /** See `InterceptedRequest`. */
  readonly handlesDenials?: boolean
  /** Builds the response to a request that an interceptor denied. */
  deny(request: Q, apiVersion: number, denial: KafkaError): HandlerResult<R>
}

/** Handlers translate between the wire protocol and a service, and contain no business logic. */
export function defineHandler<Q, R>(
  api: Api<Q, R>,
  handle: (request: Q, context: HandlerContext) => HandlerResult<R> | Promise<HandlerResult<R>>,
  { isPipelined = false }: { isPipelined?: boolean } = {},
): Handler<Q, R> {
  return { api, handle, isPipelined }
}

/** Thrown by a handler for a request that exceeds a limit. Closes the connection; not a bug. */
export class RequestLimitError extends RangeError {
  override readonly name = 'RequestLimitError'
}
