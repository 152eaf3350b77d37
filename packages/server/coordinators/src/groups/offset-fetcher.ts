/**
 * Serves OffsetFetch through a failover of the coordinator.
 *
 * A librdkafka consumer (2.16) whose OffsetFetch gets NOT_COORDINATOR or COORDINATOR_NOT_AVAILABLE
 * stays in its group, but never reads those partitions. It repeats the request after
 * COORDINATOR_LOAD_IN_PROGRESS or a closed connection, and even then only if its assignment has not
 * changed meanwhile. So a request waits for a coordinator that can serve it, and follows one that
 * has moved.
 */
import type { Clock } from '@naru/base'
import {
  isError,
  type KafkaError,
  kafkaErrorByCode,
  kafkaErrors,
  type NodeId,
  type Result,
} from '@naru/model'
import {
  array,
  boolean,
  int16,
  int32,
  int64,
  nullableArray,
  nullableString,
  string,
  struct,
  uuid,
  type ValueOf,
} from '@naru/protocol'
import { BatchedOperation, type BrokerTransport } from '../channels/batched-operation.ts'
import { RetryBackoff } from '../channels/retry-backoff.ts'
import type { GroupCoordinators } from './group-coordinators.ts'
import {
  type FetchedOffset,
  type OffsetQuery,
  type OffsetQueryPorts,
  queryOffsets,
} from './offset-query.ts'

export interface OffsetFetcherOptions extends BrokerTransport, OffsetQueryPorts {
  readonly groups: OffsetQueryPorts['groups'] & Pick<GroupCoordinators, 'coordinatorOf'>
  readonly clock: Clock
}

export interface OffsetRequest {
  /** If false, a group that this broker does not coordinate gets NOT_COORDINATOR. */
  readonly mayForward: boolean
  /** Calls back if the client's connection starts closing, which ends the waits. */
  onClose(callback: () => void): void
}

/** Undefined if the coordinator is another broker, and the offsets could not be had from it. */
type Outcome = Result<FetchedOffset[]> | undefined

/** Clients wait as long for a commit, by the default of `offsets.commit.timeout.ms`. */
const maxWaitMs = 5_000
/** The link to the coordinator also carries Raft and controller requests. */
const maxForwardedBytes = 4 << 20
const entryBytes = 64
const failoverErrors = [
  kafkaErrors.NOT_COORDINATOR,
  kafkaErrors.COORDINATOR_NOT_AVAILABLE,
  kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS,
]

const forwardedQuery = struct({
  groupId: string,
  memberId: nullableString,
  memberEpoch: int32,
  requireStable: boolean,
  topics: nullableArray(struct({ name: string, partitionIndexes: array(int32) })),
})

const forwardedResult = struct({
  errorCode: int16,
  /** Null after an error, or if they are too large. */
  offsets: nullableArray(
    struct({
      topic: string,
      topicId: uuid,
      partition: int32,
      offset: int64,
      leaderEpoch: int32,
      metadata: string,
      isUnstable: boolean,
    }),
  ),
})
type ForwardedResult = ValueOf<typeof forwardedResult>

export class OffsetFetcher {
  readonly #options: OffsetFetcherOptions
  readonly #operation: BatchedOperation<OffsetQuery, ForwardedResult>
  readonly #backoff: RetryBackoff

  constructor(options: OffsetFetcherOptions) {
    this.#options = options
    this.#backoff = new RetryBackoff(options.clock)
    this.#operation = new BatchedOperation<OffsetQuery, ForwardedResult>(options, {
      name: 'fetchOffsets',
      request: forwardedQuery,
      response: forwardedResult,
      sizeOf,
      handle: (query) => this.#serveForwarded(query),
    })
  }

  /**
   * Returns a function that fetches the offsets of a group, which the caller must have authorized.
   * Its calls share one deadline, after which they resolve with COORDINATOR_LOAD_IN_PROGRESS.
   */
  forRequest(request: OffsetRequest): (query: OffsetQuery) => Promise<Outcome> {
    const { nodeId, groups, clock } = this.#options
    let deadlineMs = clock.monotonic() + maxWaitMs
    request.onClose(() => {
      deadlineMs = Number.NEGATIVE_INFINITY
    })
    return async (query) => {
      for (let failures = 0; ; failures = await this.#backoff.wait(failures)) {
        const coordinator = groups.coordinatorOf(query.groupId)
        if (isError(coordinator, kafkaErrors.INVALID_GROUP_ID)) return coordinator as KafkaError
        if (coordinator !== nodeId && !request.mayForward) return kafkaErrors.NOT_COORDINATOR
        const outcome = isError(coordinator) ? coordinator : await this.#ask(coordinator, query)
        const isFailover =
          outcome === undefined
            ? groups.coordinatorOf(query.groupId) !== coordinator
            : failoverErrors.some((error) => isError(outcome, error))
        if (!isFailover) return outcome
        if (clock.monotonic() >= deadlineMs) return kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS
      }
    }
  }

  onMetadataChanged(): void {
    this.#operation.failCallsToFencedBrokers()
    this.#backoff.wakeAll()
  }

  async #ask(coordinator: NodeId, query: OffsetQuery): Promise<Outcome> {
    if (coordinator === this.#options.nodeId) return queryOffsets(query, this.#options)
    if (sizeOf(query) > maxForwardedBytes) return undefined
    const result = await this.#operation.call(coordinator, query)
    return result?.errorCode ? kafkaErrorByCode(result.errorCode) : (result?.offsets ?? undefined)
  }

  /** Never forwards, so brokers that disagree about the coordinator cause no loop. */
  async #serveForwarded(query: OffsetQuery): Promise<ForwardedResult> {
    const offsets = await queryOffsets(query, this.#options)
    if (isError(offsets)) return { errorCode: offsets.code, offsets: null }
    const bytes = offsets.reduce((sum, { metadata }) => sum + entryBytes + metadata.length, 0)
    return { errorCode: kafkaErrors.NONE.code, offsets: bytes > maxForwardedBytes ? null : offsets }
  }
}

/** The estimated bytes of a query's result. */
function sizeOf({ groupId, topics }: OffsetQuery): number {
  return (topics ?? []).reduce(
    (sum, { name, partitionIndexes }) =>
      sum + (entryBytes + name.length) * Math.max(1, partitionIndexes.length),
    entryBytes + groupId.length,
  )
}
