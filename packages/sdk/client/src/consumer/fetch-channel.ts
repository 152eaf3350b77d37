import { kafkaErrors } from '@naru/model'
import { apis, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { ConnectionPool } from '../connection/connection-pool.ts'
import type { Route } from '../connection/overdue.ts'
import { checkErrorCode } from '../errors.ts'
import { byTopic, formatPartition } from '../partition-views.ts'
import type { PartitionPosition } from './assignment.ts'
import { FetchSession, type FetchTarget } from './fetch-session.ts'
import type { FetchOptions } from './read-options.ts'

export type FetchedPartition = ResponseOf<
  typeof apis.fetch
>['responses'][number]['partitions'][number]

/** The broker has evicted the session, or disagrees about its state. */
const sessionErrorCodes = [
  kafkaErrors.FETCH_SESSION_ID_NOT_FOUND.code,
  kafkaErrors.INVALID_FETCH_SESSION_EPOCH.code,
  kafkaErrors.FETCH_SESSION_TOPIC_ID_ERROR.code,
]

/** A consumer's requests to one broker, of which at most one is in flight. */
export class FetchChannel {
  readonly session = new FetchSession()
  readonly nodeId: number
  isBusy = false
  /** The number of consecutive long polls that returned no records. */
  idlePolls = 0
  readonly #cluster: Cluster
  readonly #connections: ConnectionPool
  readonly #options: FetchOptions

  constructor(
    cluster: Cluster,
    connections: ConnectionPool,
    nodeId: number,
    options: FetchOptions,
  ) {
    this.#cluster = cluster
    this.#connections = connections
    this.nodeId = nodeId
    this.#options = options
  }

  /** Returns results by partition name. An incremental response omits unchanged partitions. */
  async fetch(
    targets: readonly FetchTarget[],
    maxWaitMs: number,
    route: Route,
  ): Promise<Map<string, FetchedPartition>> {
    const connection = await this.#cluster.broker(this.nodeId, this.#connections, route)
    const send = () => {
      const request = this.session.request(targets, { ...this.#options, fetchMaxWaitMs: maxWaitMs })
      return connection.request(apis.fetch, request, { maxWaitMs, route })
    }
    try {
      let response = await send()
      if (sessionErrorCodes.includes(response.errorCode)) {
        this.session.reset()
        response = await send()
      }
      checkErrorCode(response.errorCode, `fetch from broker ${this.nodeId}`, {
        address: connection.address,
      })
      this.session.accept(response.sessionId)
      // From version 13, responses carry topic ids instead of names.
      const names = new Map(targets.map(({ topicId, topic }) => [topicId, topic]))
      const results = new Map<string, FetchedPartition>()
      for (const { topic: name, topicId, partitions } of response.responses) {
        const topic = name || (names.get(topicId) ?? '')
        for (const result of partitions)
          results.set(formatPartition({ topic, partition: result.partitionIndex }), result)
      }
      return results
    } catch (error) {
      this.session.reset()
      throw error
    }
  }

  /** Returns where the leader epoch of each position ends in the log, by partition name. */
  async epochEndOffsets(positions: readonly (FetchTarget & PartitionPosition)[]) {
    const route = { type: 'leader', partitions: positions } as const
    const connection = await this.#cluster.broker(this.nodeId, this.#connections, route)
    const topics = byTopic(positions).map(([topic, partitions]) => ({ topic, partitions }))
    const response = await connection.request(
      apis.offsetForLeaderEpoch,
      { replicaId: -1, topics },
      { route },
    )
    return new Map(
      response.topics.flatMap(({ topic, partitions }) =>
        partitions.map(
          (result) => [formatPartition({ topic, partition: result.partition }), result] as const,
        ),
      ),
    )
  }

  /** Releases the session over a shared connection, since a long poll may block the channel's. */
  close(): void {
    const request = this.session.closeRequest()
    if (request === undefined) return
    this.#cluster
      .broker(this.nodeId)
      .then((connection) => connection.request(apis.fetch, request))
      // Best effort: the broker also evicts unused sessions.
      .catch(() => {})
  }
}
