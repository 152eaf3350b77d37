import type { MemoryLease } from '@naru/base'
import type { Api } from '@naru/protocol'

/** Per-request information and hooks available to a handler. */
export interface RequestContext {
  readonly apiVersion: number
  readonly clientId: string
  readonly clientHost: string
  /**
   * The listener that accepted the connection. Responses advertise endpoints of the same listener.
   */
  readonly listener: string
  readonly connectionId: number
  /**
   * Calls back once if the connection starts closing before the response, so that long polls can
   * complete early.
   */
  onClose(callback: () => void): void
  /**
   * Transfers ownership of the response's memory lease to the connection, which always releases it.
   * `onSent` is called when the buffers may be reused, and never if the connection closes first.
   */
  attachToResponse(lease: MemoryLease | undefined, onSent: () => void): void
  /** Keeps the request's memory reserved beyond its response, until the result is called once. */
  retainRequest(): () => void
}

/** Handler result for requests that have no response: Produce with acks=0. */
export const noResponse = Symbol('no response')
/**
 * Handler result that closes the connection: the only way to report an error without a response.
 */
export const closeConnection = Symbol('close connection')

export type HandlerResult<R> = R | typeof noResponse | typeof closeConnection

export interface Handler<Q = unknown, R = unknown> {
  readonly api: Api<Q, R>
  /**
   * Whether a request may start before earlier ones on its connection complete. Responses stay in
   * order.
   */
  readonly isPipelined: boolean
  handle(request: Q, context: RequestContext): HandlerResult<R> | Promise<HandlerResult<R>>
}

/** Handlers translate between the wire protocol and a service, and contain no business logic. */
export function defineHandler<Q, R>(
  api: Api<Q, R>,
  handle: (request: Q, context: RequestContext) => HandlerResult<R> | Promise<HandlerResult<R>>,
  { isPipelined = false }: { isPipelined?: boolean } = {},
): Handler<Q, R> {
  return { api, handle, isPipelined }
}

/** Thrown by a handler for a request that exceeds a limit. Closes the connection; not a bug. */
export class RequestLimitError extends RangeError {
  override readonly name = 'RequestLimitError'
}
