import { SerialQueue } from '@naru/async'
import { isError, kafkaErrors } from '@naru/model'
import type { Api } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import type { ConnectionPool } from '../connection/connection-pool.ts'
import { NaruError } from '../errors.ts'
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

/** A member's connection to the coordinator of its group, which may move to another broker. */
export class CoordinatorClient {
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #connections: ConnectionPool
  readonly #blockingConnections: ConnectionPool
  /** Node id; undefined until discovered. */
  #coordinatorId: number | undefined
  /** Start of the current run of failures. */
  #failingSinceMs: number | undefined
  #failures = 0
  readonly #orderedCalls = new SerialQueue()

  constructor(cluster: Cluster, groupId: string) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#connections = cluster.dedicatedConnections()
    this.#blockingConnections = cluster.dedicatedConnections()
  }

  async connection(connections = this.#connections): Promise<Connection> {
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
    return connection.request(api, request, { maxWaitMs })
  }

  /** Retries `attempt` until it succeeds or `backOff` throws. */
  async #withRetries<T>(attempt: (connection: Connection) => Promise<T>): Promise<T> {
    for (let retries = 0; ; retries++) {
      try {
        const response = await attempt(await this.connection())
        this.resetBackoff()
        return response
      } catch (error) {
        const kafka = NaruError.is(error) ? error.kafka : undefined
        if (
          isError(kafka, kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION) &&
          retries >= maxUnknownTopicRetries
        )
          throw error
        // The timeout of the open transaction bounds this wait, and may exceed `retryTimeoutMs`.
        if (isError(kafka, kafkaErrors.UNSTABLE_OFFSET_COMMIT)) await this.#cluster.backOff(retries)
        else await this.backOff(error)
      }
    }
  }

  /** Retries `attempt`, one call at a time, so that an old commit never replaces a new one. */
  inOrder<T>(attempt: (connection: Connection) => Promise<T>): Promise<T> {
    return this.#orderedCalls.run(() => this.#withRetries(attempt))
  }

  /** Makes one attempt to commit, for use within `inOrder`. */
  async commit(
    connection: Connection,
    offsets: readonly OffsetToCommit[],
    member: ConsumerGroupMetadata,
  ): Promise<void> {
    if (offsets.length === 0) return
    await commitOffsets(connection, this.#groupId, { offsets, member })
    this.#cluster.observe?.({ type: 'commit', groupId: this.#groupId, offsets })
  }

  /** Sends no member id: a fenced member learns of that from its next heartbeat. */
  async committed(
    partitions: readonly TopicPartition[],
    requireStable = true,
  ): Promise<CommittedOffset[]> {
    if (partitions.length === 0) return []
    return this.#withRetries((connection) =>
      fetchOffsets(connection, this.#groupId, { partitions, requireStable }),
    )
  }

  resetBackoff(): void {
    this.#failingSinceMs = undefined
    this.#failures = 0
  }

  /** Waits after a retriable error. Rethrows fatal errors, and any error after `retryTimeoutMs`. */
  async backOff(error: unknown): Promise<void> {
    const nowMs = this.#cluster.clock.monotonic()
    this.#failingSinceMs ??= nowMs
    const isExpired = nowMs - this.#failingSinceMs >= this.#cluster.retryTimeoutMs
    if (!NaruError.is(error) || isExpired) throw error
    const isRebalancing = rebalanceErrors.some((entry) => entry === error.kafka)
    if (!error.isRetriable && !isRebalancing) throw error
    if (!isRebalancing) this.#coordinatorId = undefined
    await this.#cluster.backOff(this.#failures++)
  }

  async close(): Promise<void> {
    await Promise.all([this.#connections.close(), this.#blockingConnections.close()])
  }
}
