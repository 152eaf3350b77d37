import type { KafkaError } from '@naru/model'
import type { Action } from './action.ts'
import {
  anonymous,
  type Peer,
  type PrincipalBuilder,
  type Principals,
  type Protocol,
  type RequestContext,
} from './request-context.ts'

/** Reports the throttle time in gRPC trailers and HTTP headers. */
export const throttleTimeHeader = 'naru-throttle-time-ms'
/** The only gRPC method that needs no login, because load balancers and the kubelet have none. */
export const healthCheckPath = '/grpc.health.v1.Health/Check'
const maxClientIdLength = 255

export interface InterceptedRequest {
  readonly protocol: Protocol
  /** `Produce`, `/naru.v1.ProducerService/Produce` or `/healthz/live`. */
  readonly api: string
  readonly context: RequestContext
  /** Set for an inbound message of a bidirectional stream that was admitted earlier. */
  readonly isStreamMessage?: boolean
  /** Kafka requests only. The records of a gRPC call are counted in its forwarded requests. */
  readonly requestBytes?: number
  /** Computes the permissions that the request needs. */
  actions(): readonly Action[]
  /** Set if the route checks the actions itself, to report a denial for each resource. */
  readonly handlesDenials?: boolean
  /** Ends the request with an error. Set for a stream, which outlasts changes of permissions. */
  readonly revoke?: ((denial: KafkaError) => void) | undefined
}

export interface Completion {
  /** A Kafka response with error codes is `completed`; only a closed connection is `failed`. */
  readonly status: 'completed' | 'denied' | 'failed' | 'cancelled'
  /** Kafka responses only. */
  readonly responseBytes?: number | undefined
  /** The body of a Kafka response. It must not be retained. */
  readonly response?: object | undefined
  /** Time for which the transport and the handler's synchronous part blocked the event loop. */
  readonly busyMs: number
}

/**
 * Runs before the handler, and denies the request by returning an error. Synchronous, because
 * waiting would reorder pipelined writes.
 */
export type Interceptor = (
  request: InterceptedRequest,
  exchange: Pick<Exchange, 'throttle' | 'onComplete'>,
) => KafkaError | undefined

export interface PipelineOptions {
  /** Run in order, up to the first that denies the request. */
  readonly interceptors?: readonly Interceptor[]
  /** Default: every caller is `User:ANONYMOUS`. */
  readonly principalBuilder?: PrincipalBuilder
}

/** The path shared by the requests of all transports. A broker has one. */
export class RequestPipeline {
  readonly principalOf: PrincipalBuilder
  readonly #interceptors: readonly Interceptor[]

  constructor({ interceptors = [], principalBuilder = () => anonymous }: PipelineOptions = {}) {
    this.#interceptors = interceptors
    this.principalOf = principalBuilder
  }

  /** Describes the caller of a gRPC call or HTTP request, who may be authenticated already. */
  contextOf(peer: Required<Peer>, identity?: Principals): RequestContext {
    const clientId = peer.header('naru-client-id') ?? peer.header('user-agent') ?? ''
    return {
      principal: identity?.principal ?? this.principalOf(peer),
      groups: identity?.groups,
      clientId: clientId.slice(0, maxClientIdLength),
      clientAddress: peer.clientAddress,
      listener: peer.listener,
      isForwarded: false,
    }
  }

  /**
   * Runs the interceptors. The transport calls the handler unless the exchange has a denial, and
   * completes the exchange in either case. Rethrows an interceptor's error.
   */
  begin(request: InterceptedRequest): Exchange {
    const exchange = new Exchange()
    try {
      for (const intercept of this.#interceptors) exchange.denial ??= intercept(request, exchange)
    } catch (error) {
      exchange.complete('failed')
      throw error
    }
    return exchange
  }
}

/** The state of one request, from its admission to its response. */
export class Exchange {
  denial: KafkaError | undefined
  /** Added to by the transport; see `Completion`. */
  busyMs = 0
  #throttleTimeMs = 0
  #callbacks: ((completion: Completion) => void)[] | undefined

  get throttleTimeMs(): number {
    return this.#throttleTimeMs
  }

  /** Asks the client to back off (KIP-219). The longest time wins. */
  throttle(timeMs: number): void {
    this.#throttleTimeMs = Math.max(this.#throttleTimeMs, Math.ceil(timeMs))
  }

  /** Callbacks run once, in reverse order. They may still call `throttle`, and must not throw. */
  onComplete(callback: (completion: Completion) => void): void {
    this.#callbacks ??= []
    this.#callbacks.unshift(callback)
  }

  /** Only the first call has an effect. */
  complete(status: Completion['status'], responseBytes?: number, response?: object): void {
    const callbacks = this.#callbacks
    if (callbacks === undefined) return
    this.#callbacks = undefined
    const completion: Completion = {
      status: this.denial === undefined ? status : 'denied',
      busyMs: this.busyMs,
      responseBytes,
      response,
    }
    for (const callback of callbacks) callback(completion)
  }
}
