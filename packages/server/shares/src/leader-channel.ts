/** Requests to the leader of a partition on any broker, batched per broker and event-loop tick. */
import type { Clock } from '@naru/base'
import { BatchedOperation, type BrokerTransport, RetryBackoff } from '@naru/coordinators'
import { isError, kafkaErrorByCode, kafkaErrors, type NodeId, type Result } from '@naru/model'
import { array, int16, string, struct, type Type } from '@naru/protocol'

export interface LeaderChannelOptions extends BrokerTransport {
  readonly clock: Clock
}

export interface LeaderOperation<Q, R> {
  readonly name: string
  readonly request: Type<Q>
  /** Omitted if the operation succeeds with undefined. */
  readonly response?: Type<R>
  /** The estimated bytes of a request, or of its response if that is larger. */
  sizeOf(request: Q): number
  /** Called before each attempt. */
  route(request: NoInfer<Q>): Result<NodeId> | Promise<Result<NodeId>>
  /** Runs on the leader, possibly more than once for one call. */
  handle(request: Q): Promise<Result<R>>
}

/** Covers a failover, including the detection of a host that has failed silently. */
const maxRetryMs = 5_000

const leaderChanges = new Set(
  [
    kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS,
    kafkaErrors.COORDINATOR_NOT_AVAILABLE,
    kafkaErrors.LEADER_NOT_AVAILABLE,
    kafkaErrors.NOT_COORDINATOR,
    kafkaErrors.NOT_LEADER_OR_FOLLOWER,
    // The leader may not have applied the creation of the topic yet.
    kafkaErrors.UNKNOWN_TOPIC_ID,
    kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION,
  ].map(({ code }) => code),
)

export class LeaderChannel {
  readonly #options: LeaderChannelOptions
  readonly #backoff: RetryBackoff
  readonly #operations: { failCallsToFencedBrokers(): void }[] = []
  #isStopped = false

  constructor(options: LeaderChannelOptions) {
    this.#options = options
    this.#backoff = new RetryBackoff(options.clock)
  }

  /** Serves an operation, and returns a function that calls it and retries while leaders move. */
  register<Q, R = undefined>(operation: LeaderOperation<Q, R>): (request: Q) => Promise<Result<R>> {
    const send = this.#batch(operation)
    const { nodeId, clock } = this.#options
    const attempt = async (request: Q): Promise<Result<R>> => {
      const leader = await operation.route(request)
      if (isError(leader)) return leader
      return await (leader === nodeId ? operation.handle(request) : send(leader, request))
    }
    return async (request) => {
      const deadlineMs = clock.monotonic() + maxRetryMs
      for (let failures = 0; !this.#isStopped; failures = await this.#backoff.wait(failures)) {
        const result = await attempt(request)
        const shouldRetry = isError(result) && leaderChanges.has(result.code)
        if (!shouldRetry || clock.monotonic() >= deadlineMs) return result
      }
      return kafkaErrors.COORDINATOR_NOT_AVAILABLE.withMessage(`Broker ${nodeId} is stopping`)
    }
  }

  onMetadataChanged(): void {
    for (const operation of this.#operations) operation.failCallsToFencedBrokers()
    this.#backoff.wakeAll()
  }

  stop(): void {
    this.#isStopped = true
    this.#backoff.wakeAll()
  }

  #batch<Q, R>(operation: LeaderOperation<Q, R>) {
    const values = array(operation.response ?? (struct({}) as Type<R>))
    const batched = new BatchedOperation(this.#options, {
      ...operation,
      response: struct({ errorCode: int16, errorMessage: string, values }),
      schedule: (flush) => this.#options.clock.setImmediate(flush),
      handle: async (request: Q) => {
        const result = await operation.handle(request)
        if (isError(result))
          return { errorCode: result.code, errorMessage: result.message, values: [] }
        return { errorCode: 0, errorMessage: '', values: result === undefined ? [] : [result] }
      },
    })
    this.#operations.push(batched)
    return async (nodeId: NodeId, request: Q): Promise<Result<R>> => {
      const response = await batched.call(nodeId, request)
      if (response === undefined)
        return kafkaErrors.COORDINATOR_NOT_AVAILABLE.withMessage(`Broker ${nodeId} did not respond`)
      const { errorCode, errorMessage } = response
      if (errorCode === 0) return response.values[0] as R
      return kafkaErrorByCode(errorCode).withMessage(errorMessage)
    }
  }
}
