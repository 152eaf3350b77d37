import { type BufferCodec, bufferCodec, type Type } from '@naru/protocol'

/**
 * A request that one broker can send to another. Brokers of different versions exchange these
 * messages, so a change of either type needs a new name.
 */
export interface BrokerOperation<Request, Response> {
  /** Identifies the operation on the wire. Must differ from the controller's operations too. */
  readonly name: string
  readonly request: BufferCodec<Request>
  readonly response: BufferCodec<Response>
  /** How long a caller waits for the response, after either message has last advanced. */
  readonly timeoutMs: number
}

/** Declares an operation whose messages have the given Kafka protocol types. */
export function defineOperation<Request, Response>(definition: {
  readonly name: string
  readonly request: Type<Request>
  readonly response: Type<Response>
  readonly timeoutMs: number
}): BrokerOperation<Request, Response> {
  const { request, response } = definition
  return { ...definition, request: bufferCodec(request), response: bufferCodec(response) }
}
