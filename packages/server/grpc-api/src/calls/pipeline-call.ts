import {
  Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  status,
} from '@grpc/grpc-js'
import type { Clock, Logger, Random, Timer } from '@naru/base'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import {
  type Action,
  type Authenticator,
  type Exchange,
  healthCheckPath,
  type Identity,
  type Principals,
  type RequestContext,
  type RequestPipeline,
  throttleTimeHeader,
} from '@naru/pipeline'
import { grpcListener } from '../grpc-listener.ts'
import { statusWithDetails } from './call-status.ts'
import type { Caller, CallerLease, Callers } from './callers.ts'
import { identifyCall } from './identify-call.ts'
import { actionsOf, openingActionsOf } from './method-actions.ts'
import { parsePeer } from './peer-address.ts'
import { setMemoryOwner } from './response-memory.ts'

export interface PipelinePorts {
  readonly pipeline: RequestPipeline
  readonly authenticator?: Authenticator | undefined
  readonly callers: Callers
  /** The name under which this port is registered. Default: `grpcListener`. */
  readonly listener?: string
  /** Set if the listener authenticates. */
  readonly connections?: { claim(peer: string, principal: string): boolean } | undefined
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

type Method = Parameters<ServerInterceptor>[0]
type Call = ServerInterceptingCallInterface

/**
 * The tunnel's messages are fragments of Kafka requests, which pass the pipeline once they are
 * decoded.
 */
const tunnelPath = '/naru.v1.KafkaService/Connect'
const tooManyConnections = kafkaErrors.THROTTLING_QUOTA_EXCEEDED.withMessage(
  'The principal has used up its share of the connections (naru.principal.share.percent)',
).withDetails({ retryAfterMs: 1_000 })
const tokenExpired = kafkaErrors.SASL_AUTHENTICATION_FAILED.withMessage('The token has expired')
/** The longest delay of a timer. */
const maxLifetimeMs = 2 ** 31 - 1

/** The request metadata is the only object that both an interceptor and a handler see. */
const callersByMetadata = new WeakMap<Metadata, Caller>()

export function callerOf(call: { readonly metadata: Metadata }): Caller {
  return callersByMetadata.get(call.metadata) as Caller
}

/** Passes every call through the request pipeline, including health checks and reflection. */
export function throughPipeline(ports: PipelinePorts): ServerInterceptor {
  return (method, call) => new PipelineCall(ports, method, call)
}

/**
 * A call is admitted when its request arrives. A bidirectional stream is admitted when it opens,
 * and again for each inbound message.
 */
class PipelineCall extends ServerInterceptingCall {
  readonly #ports: PipelinePorts
  readonly #method: Method
  #context: RequestContext | undefined
  #exchange: Exchange | undefined
  #lease: CallerLease | undefined
  /** The actions of the first message, which determines what a stream may send. */
  #firstActions: readonly Action[] | undefined
  #expiry: Timer | undefined
  #reverification: Timer | undefined
  #watch: Disposable | undefined
  #isEnded = false

  constructor(ports: PipelinePorts, method: Method, call: Call) {
    super(call)
    this.#ports = ports
    this.#method = method
  }

  override start(listener: Parameters<Call['start']>[0]): void {
    const isTunnel = this.#method.path === tunnelPath
    super.start({
      onReceiveMetadata: (metadata) => {
        const open = (identity?: Principals) => {
          if (this.#passes(() => this.#open(metadata, identity)))
            listener.onReceiveMetadata(metadata)
        }
        if (this.#ports.authenticator === undefined || this.#method.path === healthCheckPath) open()
        else void this.#authenticate(this.#ports.authenticator, metadata, open)
      },
      onReceiveMessage: (message: object) => {
        if (isTunnel) listener.onReceiveMessage(message)
        else if (this.#passes(() => this.#admit(message)))
          this.#timed(() => listener.onReceiveMessage(message))
      },
      onReceiveHalfClose: () => {
        if (!this.#isEnded) this.#timed(() => listener.onReceiveHalfClose())
      },
      // grpc-js calls this at the end of every call.
      onCancel: () => {
        this.#isEnded = true
        this.#exchange?.complete('cancelled')
        this.#expiry?.cancel()
        this.#reverification?.cancel()
        this.#watch?.[Symbol.dispose]()
        this.#lease?.release()
        this.#lease = undefined
        listener.onCancel()
      },
    })
  }

  /** After a denial, the handler of a stream runs until it sees the cancellation. */
  override sendMessage(message: unknown, callback: () => void): void {
    if (!this.#isEnded) this.#timed(() => super.sendMessage(message, callback))
  }

  override sendStatus(result: Parameters<Call['sendStatus']>[0]): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#exchange?.complete(result.code === status.OK ? 'completed' : 'failed')
    const throttleTimeMs = this.#exchange?.throttleTimeMs ?? 0
    const metadata = result.metadata ?? new Metadata()
    if (throttleTimeMs > 0) metadata.set(throttleTimeHeader, String(throttleTimeMs))
    super.sendStatus({ ...result, metadata })
  }

  /** No message is read before the call opens. A stream ends when its token expires. */
  async #authenticate(
    authenticator: Authenticator,
    metadata: Metadata,
    open: (identity: Principals) => void,
  ): Promise<void> {
    const { clock } = this.#ports
    const identity = await this.#identify(authenticator, metadata)
    if (isError(identity)) return void this.#passes(() => identity)
    if (identity.lifetimeMs !== undefined && !this.#isEnded) {
      const delayMs = Math.min(identity.lifetimeMs, maxLifetimeMs)
      this.#expiry = clock.setTimer(delayMs, () => this.#passes(() => tokenExpired))
    }
    if (this.#method.requestStream || this.#method.responseStream)
      this.#scheduleReverification(authenticator, metadata, identity)
    open(identity)
  }

  /**
   * Verifies a stream's credentials again when its password is set, which may be to the same one,
   * and periodically, in case the key that signed its token has been withdrawn.
   */
  #scheduleReverification(authenticator: Authenticator, metadata: Metadata, last: Identity): void {
    if (authenticator.reverificationMs === undefined || this.#isEnded) return
    const reverify = async (hasChanged: boolean) => {
      this.#reverification?.cancel()
      this.#watch?.[Symbol.dispose]()
      if (this.#isEnded) return
      const result = await this.#identify(authenticator, metadata)
      // Other errors say only that the credentials cannot be verified now.
      if (isError(result) && (hasChanged || result.name === 'SASL_AUTHENTICATION_FAILED'))
        this.#passes(() => result)
      this.#scheduleReverification(authenticator, metadata, isError(result) ? last : result)
    }
    const { clock } = this.#ports
    this.#reverification = clock.setTimer(
      authenticator.reverificationMs,
      () => void reverify(false),
    )
    this.#watch = last.watch?.(() => void reverify(true))
  }

  #identify(authenticator: Authenticator, metadata: Metadata) {
    return identifyCall(authenticator, this, metadata).catch((err: unknown) => {
      this.#ports.logger.error('call-failed', { method: this.#method.path, err })
      return kafkaErrors.UNKNOWN_SERVER_ERROR
    })
  }

  #open(metadata: Metadata, identity: Principals | undefined): KafkaError | undefined {
    this.#context = this.#ports.pipeline.contextOf(
      {
        protocol: 'grpc',
        listener: this.#ports.listener ?? grpcListener,
        clientAddress: parsePeer(this.getPeer()).host,
        header: (name) => metadata.get(name)[0]?.toString(),
      },
      identity,
    )
    // An owner would protect the connection from eviction, and exempt it from its user's share.
    if (this.#method.path === healthCheckPath) return undefined
    if (this.#ports.connections?.claim(this.getPeer(), this.#context.principal) === false)
      return tooManyConnections
    const lease = this.#ports.callers.acquire(this.#context)
    if (isError(lease)) return lease
    this.#lease = lease
    setMemoryOwner(metadata, this.#context.principal)
    callersByMetadata.set(metadata, this.#lease.caller)
    return this.#method.requestStream ? this.#admit(undefined) : undefined
  }

  #admit(message: object | undefined): KafkaError | undefined {
    const { path, responseStream } = this.#method
    const isStreamMessage = this.#exchange !== undefined
    // A malformed message decodes to an error, and never reaches the handler.
    const actions = () =>
      message === undefined || isError(message) ? [] : actionsOf(path, message)
    if (responseStream && message !== undefined) this.#firstActions ??= actions()
    const isStreamStart = responseStream && !isStreamMessage
    const exchange = this.#ports.pipeline.begin({
      protocol: 'grpc',
      api: path,
      context: this.#context as RequestContext,
      isStreamMessage,
      actions: isStreamStart
        ? () => [...openingActionsOf(path), ...(this.#firstActions ?? [])]
        : actions,
      revoke: isStreamStart ? (denial) => this.#passes(() => denial) : undefined,
    })
    if (this.#exchange === undefined) this.#exchange = exchange
    else {
      // A stream is charged as it runs.
      exchange.busyMs = this.#exchange.busyMs
      this.#exchange.busyMs = 0
      exchange.complete('completed')
      this.#exchange.throttle(exchange.throttleTimeMs)
    }
    return exchange.denial
  }

  #timed(work: () => void): void {
    const { clock } = this.#ports
    const startMs = clock.monotonic()
    work()
    if (this.#exchange !== undefined) this.#exchange.busyMs += clock.monotonic() - startMs
  }

  /** Ends the call if `check` returns an error or throws. */
  #passes(check: () => KafkaError | undefined): boolean {
    if (this.#isEnded) return false
    const { random, logger } = this.#ports
    const newRequestId = () => random.bytes(8).toString('hex')
    try {
      const reason = check()
      if (reason === undefined) return true
      this.sendStatus(statusWithDetails(reason, newRequestId()))
    } catch (error) {
      const requestId = newRequestId()
      logger.error('call-failed', { method: this.#method.path, requestId, err: error })
      this.sendStatus(statusWithDetails(kafkaErrors.UNKNOWN_SERVER_ERROR, requestId))
    }
    return false
  }
}
