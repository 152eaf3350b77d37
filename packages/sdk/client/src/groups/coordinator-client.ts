import { SerialQueue } from '@naru/async'
import { isError, kafkaErrors } from '@naru/model'
import { type Api, apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { type Connection, clientSoftware } from '../connection/connection.ts'
import type { ConnectionPool } from '../connection/connection-pool.ts'
import { brokerError, closedError, hasKafkaError, NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import type { TopicPartition } from '../partition-views.ts'
import {
  type CommittedOffset,
  commitOffsets,
  fetchOffsets,
  type OffsetToCommit,
} from './committed-offsets.ts'

/** Transient errors that clear once the member receives its next generation or epoch. */
const rebalanceErrors = [kafkaErrors.REBALANCE_IN_PROGRESS, kafkaErrors.STALE_MEMBER_EPOCH]

/** Enough for a coordinator to learn of a new topic. A deleted one must not delay a rebalance. */
const maxUnknownTopicRetries = 6

/** Whether a request to a coordinator may succeed later. */
export function isTransient(error: unknown): error is NaruError {
  return NaruError.is(error) && (error.isRetriable || hasKafkaError(error, ...rebalanceErrors))
}

/** A member's connection to the coordinator of its group, which may move to another broker. */
export class CoordinatorClient {
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #connections: ConnectionPool
  readonly #blockingConnections: ConnectionPool
  readonly #closing = new AbortController()
  /** Node id; undefined until discovered. */
  #coordinatorId: number | undefined
  /** The consecutive failures of the membership, and since when they are unreported. */
  #outage: { failures: number; unreportedSinceMs: number } | undefined
  /** Counts the JoinGroup requests. */
  readonly #joins = { started: 0, ended: 0 }
  readonly #orderedCalls = new SerialQueue()
  /** The last call that has run out of time. */
  #expired: { readonly atMs: number; readonly error: NaruError } | undefined

  constructor(cluster: Cluster, groupId: string) {
    this.#cluster = cluster.withSignal(this.#closing.signal)
    this.#groupId = groupId
    this.#connections = cluster.dedicatedConnections()
    this.#blockingConnections = cluster.dedicatedConnections()
  }

  async connection(connections = this.#connections): Promise<Connection> {
    if (this.#closing.signal.aborted) throw closedError('consumer')
    this.#coordinatorId ??= await this.#cluster.coordinatorOf(this.#groupId)
    return this.#cluster.broker(this.#coordinatorId, connections, {
      type: 'group',
      key: this.#groupId,
    })
  }

  /**
   * Sends JoinGroup or SyncGroup on a dedicated connection, so that it does not block heartbeats.
   */
  async requestBlocking<Q, R>(api: Api<Q, R>, request: Q, maxWaitMs: number): Promise<R> {
    const connection = await this.connection(this.#blockingConnections)
    if (api.name !== apis.joinGroup.name) return connection.request(api, request, { maxWaitMs })
    // The connection has been idle since the last rebalance. If it has died meanwhile, the request
    // would take the whole rebalance timeout to reveal that.
    await connection.request(apis.apiVersions, clientSoftware)
    this.#joins.started++
    return connection.request(api, request, { maxWaitMs }).finally(() => this.#joins.ended++)
  }

  /**
   * Retries `attempt`, one call at a time, so that an old commit never replaces a new one. If a
   * call has spent its whole timeout waiting behind one that then timed out, it fails with the same
   * error, without an attempt of its own.
   */
  inOrder(attempt: () => Promise<void>): Promise<void> {
    const deadlineMs = this.#newDeadline()
    return this.#orderedCalls.run(() => {
      const expired = this.#expired
      if (expired !== undefined && expired.atMs > deadlineMs) throw expired.error
      return this.#withRetries(deadlineMs, attempt)
    })
  }

  /** Makes one attempt to commit, for use within `inOrder`. */
  async commit(
    connection: Connection,
    offsets: readonly OffsetToCommit[],
    member: ConsumerGroupMetadata,
    topicIds: readonly (string | undefined)[] = [],
  ): Promise<void> {
    if (offsets.length === 0) return
    const { ended } = this.#joins
    try {
      await commitOffsets(connection, this.#groupId, { offsets, member, topicIds })
    } catch (error) {
      // A cooperative member commits while it rejoins, so its own join may overtake the commit.
      const hasRejoined = this.#joins.started > ended
      if (!hasRejoined || !hasKafkaError(error, kafkaErrors.ILLEGAL_GENERATION)) throw error
      throw brokerError(kafkaErrors.REBALANCE_IN_PROGRESS, `commit for group ${this.#groupId}`)
    }
    this.#cluster.observe?.({ type: 'commit', groupId: this.#groupId, offsets })
  }

  /** Sends no member id: a fenced member learns of that from its next heartbeat. */
  async committed(
    partitions: readonly TopicPartition[],
    requireStable = true,
  ): Promise<CommittedOffset[]> {
    if (partitions.length === 0) return []
    return this.#withRetries(this.#newDeadline(), async () =>
      fetchOffsets(await this.connection(), this.#groupId, { partitions, requireStable }),
    )
  }

  resetBackoff(): void {
    this.#outage = undefined
  }

  /**
   * Waits after a failed step of the membership, or rethrows an error that is not transient. A
   * membership has no deadline: an outage is reported after each `retryTimeoutMs`. Only a member
   * inside a broker fails at that point, because its caller can turn to another broker.
   */
  async backOff(error: unknown, signal?: AbortSignal): Promise<void> {
    this.#requireTransient(error)
    const nowMs = this.#cluster.clock.monotonic()
    this.#outage ??= { failures: 0, unreportedSinceMs: nowMs }
    const retries = this.#outage.failures++
    if (nowMs - this.#outage.unreportedSinceMs >= this.#cluster.retryTimeoutMs) {
      if (this.#cluster.isForwarding) {
        const operation = `reach the coordinator of group ${this.#groupId}`
        throw brokerError(kafkaErrors.COORDINATOR_NOT_AVAILABLE, operation, {
          message: error.message,
        })
      }
      this.#outage.unreportedSinceMs = nowMs
      this.#cluster.report('membership', error, this.#groupId)
    }
    this.#cluster.observe?.({ type: 'retry', retries, error })
    await this.#cluster.backOff(retries, signal)
  }

  /** Fails the calls in progress. */
  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all([this.#connections.close(), this.#blockingConnections.close()])
  }

  #newDeadline(): number {
    return this.#cluster.clock.monotonic() + this.#cluster.retryTimeoutMs
  }

  async #withRetries<T>(firstDeadlineMs: number, attempt: () => Promise<T>): Promise<T> {
    let deadlineMs = firstDeadlineMs
    for (let retries = 0; ; retries++) {
      try {
        return await attempt()
      } catch (error) {
        this.#requireTransient(error)
        const { UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID } = kafkaErrors
        const isMissing = hasKafkaError(error, UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID)
        if (isMissing && retries >= maxUnknownTopicRetries) throw error
        // The timeout of the open transaction bounds this wait, and may exceed `retryTimeoutMs`.
        if (isError(error.kafka, kafkaErrors.UNSTABLE_OFFSET_COMMIT))
          deadlineMs = this.#newDeadline()
        else if (!this.#cluster.mayRetry(deadlineMs)) {
          this.#expired = { atMs: this.#cluster.clock.monotonic(), error }
          throw error
        }
        this.#cluster.observe?.({ type: 'retry', retries, error })
        await this.#cluster.backOff(retries)
      }
    }
  }

  /** Rethrows an error that must not be retried. After others, the coordinator may have moved. */
  #requireTransient(error: unknown): asserts error is NaruError {
    if (!isTransient(error) || this.#cluster.isAborted) throw error
    if (!hasKafkaError(error, ...rebalanceErrors, kafkaErrors.UNSTABLE_OFFSET_COMMIT))
      this.#coordinatorId = undefined
  }
}
