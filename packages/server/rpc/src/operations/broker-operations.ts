import { assert, type Clock } from '@naru/base'
import type { NodeId } from '@naru/model'
import type { BrokerOperation } from './broker-operation.ts'

/** Carries encoded requests to the `dispatch` of other brokers. */
export interface PeerCalls {
  /** Resolves with the encoded response, or with undefined on failure or timeout. */
  callPeer(
    nodeId: NodeId,
    request: { operation: string; payload: Buffer; timeoutMs: number },
  ): Promise<Buffer | undefined>
}

export interface BrokerOperationsOptions {
  /** This broker. */
  readonly nodeId: NodeId
  readonly clock: Pick<Clock, 'setTimer'>
  readonly peers: PeerCalls
}

/** Calls the operations of any broker, and serves those that are registered on this one. */
export class BrokerOperations {
  readonly #options: BrokerOperationsOptions
  readonly #handlers = new Map<string, (payload: Buffer) => Promise<Buffer>>()

  constructor(options: BrokerOperationsOptions) {
    this.#options = options
  }

  /** Serves `operation` from now on. Earlier calls fail. */
  register<Request, Response>(
    { name, request, response }: BrokerOperation<Request, Response>,
    handle: (request: Request) => Promise<Response>,
  ): void {
    assert(!this.#handlers.has(name), `Operation ${name} is already registered`)
    this.#handlers.set(name, async (payload) =>
      response.encode(await handle(request.decode(payload))),
    )
  }

  /**
   * Calls an operation of a broker, which may be this one. Resolves with undefined if there is no
   * valid response within the operation's timeout. The request may still have taken effect.
   */
  async call<Request, Response>(
    nodeId: NodeId,
    { name, request, response, timeoutMs }: BrokerOperation<Request, Response>,
    message: Request,
  ): Promise<Response | undefined> {
    const payload = request.encode(message)
    const bytes = await (nodeId === this.#options.nodeId
      ? this.#callLocal(name, payload, timeoutMs)
      : this.#options.peers.callPeer(nodeId, { operation: name, payload, timeoutMs }))
    return bytes && response.tryDecode(bytes)
  }

  /**
   * Serves an encoded request. Returns undefined if its operation is not registered, and rejects
   * with DecodeError if it is malformed.
   */
  dispatch(name: string, payload: Buffer): Promise<Buffer> | undefined {
    return this.#handlers.get(name)?.(payload)
  }

  async #callLocal(name: string, payload: Buffer, timeoutMs: number): Promise<Buffer | undefined> {
    const { promise: timeout, resolve } = Promise.withResolvers<undefined>()
    const timer = this.#options.clock.setTimer(timeoutMs, () => resolve(undefined))
    try {
      return await Promise.race([this.dispatch(name, payload), timeout])
    } finally {
      timer.cancel()
    }
  }
}
