import type { Clock } from '@naru/base'
import { type ClientQuotaKey, kafkaErrors } from '@naru/model'
import {
  type AccessControl,
  type Completion,
  healthCheckPath,
  type InterceptedRequest,
  type Interceptor,
  type RequestContext,
} from '@naru/pipeline'
import { apis } from '@naru/protocol'
import type { ClientQuotas, QuotaClient } from '@naru/quotas'

/** A consumer that owes more, as one does that reconnects to evade its pause, gets no records. */
const maxFetchDebtMs = 10_000
const fetchApis: ReadonlySet<string> = new Set([apis.fetch.name, apis.shareFetch.name])

/**
 * Charges requests to their callers' quotas. Only Kafka requests report sizes, so the records of a
 * gRPC call are charged once, by the partition leader that it forwards them to.
 */
export class QuotaMeter {
  readonly #quotas: ClientQuotas
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #allows: AccessControl['allows']

  constructor(
    quotas: ClientQuotas,
    clock: Pick<Clock, 'monotonic'>,
    allows: AccessControl['allows'],
  ) {
    this.#quotas = quotas
    this.#clock = clock
    this.#allows = allows
  }

  readonly interceptor: Interceptor = (request, exchange) => {
    // Health probes must not fail because of a default quota.
    const isProbe = request.protocol === 'http' || request.api === healthCheckPath
    if (this.#quotas.isEmpty || isProbe || this.#isMirrorAppend(request)) return undefined
    const { protocol, context, isStreamMessage } = request
    if (protocol === 'grpc' && !isStreamMessage) {
      // Calls share a connection with those of other callers, so it cannot be paused.
      const retryAfterMs = Math.ceil(this.#charge('request_percentage', context, 0))
      if (retryAfterMs > 0) {
        const message = `The request quota is exceeded; retry in ${retryAfterMs} ms`
        return kafkaErrors.THROTTLING_QUOTA_EXCEEDED.withMessage(message).withDetails({
          retryAfterMs,
        })
      }
    }
    exchange.onComplete((completion) => exchange.throttle(this.#chargeRequest(request, completion)))
    return undefined
  }

  hasProduceQuota(context: RequestContext): boolean {
    return this.#limitOf('producer_byte_rate', context) !== undefined
  }

  /** One second's worth, which keeps the pause after a fetch short. */
  readonly fetchAllowance = (context: RequestContext): number => {
    const limit = this.#limitOf('consumer_byte_rate', context)
    if (limit === undefined) return Number.POSITIVE_INFINITY
    return this.#charge('consumer_byte_rate', context, 0) > maxFetchDebtMs ? 0 : limit
  }

  /**
   * Like replication, a mirror append is exempt. A mirror carries the records of all producers of
   * its source, so under the default quota of a single one, it would never catch up.
   *
   * No other Produce request needs ALTER, and a caller who has ALTER on the cluster could grant
   * itself the right to change its quota anyway. Any other caller is charged for the attempt.
   */
  #isMirrorAppend(request: InterceptedRequest): boolean {
    if (request.api !== apis.produce.name) return false
    return request
      .actions()
      .some((action) => action.operation === 'ALTER' && this.#allows(request.context, action))
  }

  #chargeRequest({ api, context, requestBytes = 0 }: InterceptedRequest, completion: Completion) {
    const { responseBytes = 0, busyMs } = completion
    return Math.max(
      this.#charge('request_percentage', context, busyMs),
      api === apis.produce.name ? this.#charge('producer_byte_rate', context, requestBytes) : 0,
      fetchApis.has(api) ? this.#charge('consumer_byte_rate', context, responseBytes) : 0,
    )
  }

  #limitOf(key: ClientQuotaKey, context: RequestContext): number | undefined {
    return this.#quotas.isEmpty ? undefined : this.#quotas.limitOf(key, clientOf(context))
  }

  #charge(key: ClientQuotaKey, context: RequestContext, amount: number): number {
    return this.#quotas.charge(key, clientOf(context), amount, this.#clock.monotonic())
  }
}

function clientOf({ principal, clientId }: RequestContext): QuotaClient {
  return { user: principal.slice(principal.indexOf(':') + 1), clientId }
}
