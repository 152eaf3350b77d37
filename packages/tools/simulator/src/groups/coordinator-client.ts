/** Sends requests to the last known coordinator of a key, and rediscovers it after errors. */

import type { SeededRandom } from '@naru/fakes'
import { type KafkaError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { type Api, apis } from '@naru/protocol'
import { ClientConnection } from '../replication/client-connection.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'

export interface Call<Q, R> {
  readonly api: Api<Q, R>
  readonly request: NoInfer<Q>
  /** Defaults to the latest. */
  readonly apiVersion?: number | undefined
  readonly timeoutMs?: number
  /** Extracts the error code, whose position depends on the API. */
  readonly errorCode: (response: R) => number | undefined
  readonly onSuccess: (response: R) => void
  /** A timeout or disconnect is reported as COORDINATOR_NOT_AVAILABLE, without a response. */
  readonly onError: (error: KafkaError, response: R | undefined) => void
}

const requestTimeoutMs = 900
const retryBackoffMs = 30
const rediscoveryErrors: ReadonlySet<unknown> = new Set([
  kafkaErrors.NOT_COORDINATOR,
  kafkaErrors.COORDINATOR_NOT_AVAILABLE,
])

export class CoordinatorClient {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #key: string
  readonly #keyType: number
  #connection: ClientConnection | undefined
  #isClosed = false

  /** `keyType` is 0 for a group id and 1 for a transactional id. */
  constructor(cluster: ReplicationCluster, random: SeededRandom, key: string, keyType = 0) {
    this.#cluster = cluster
    this.#random = random
    this.#key = key
    this.#keyType = keyType
  }

  close(): void {
    this.#isClosed = true
    this.#connection?.close()
  }

  send<Q, R>(call: Call<Q, R>): void {
    this.#connect((connection) => {
      connection.send(
        call.api,
        call.request,
        call.timeoutMs ?? requestTimeoutMs,
        (response) => {
          if (this.#isClosed) return
          const code = response === undefined ? undefined : call.errorCode(response)
          const error =
            code === undefined ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : kafkaErrorByCode(code)
          if (rediscoveryErrors.has(error)) connection.close()
          if (error === kafkaErrors.NONE) call.onSuccess(response as R)
          else call.onError(error, response)
        },
        call.apiVersion,
      )
    })
  }

  /** Calls `done` with the committed offsets by partition, or with undefined on failure. */
  fetchOffsets(done: (offsets: ReadonlyMap<number, bigint> | undefined) => void): void {
    const group = { groupId: this.#key, memberId: null, memberEpoch: -1, topics: null }
    this.send({
      api: apis.offsetFetch,
      request: { groupId: '', topics: null, groups: [group], requireStable: false },
      errorCode: ({ groups }) => groups[0]?.errorCode,
      onSuccess: ({ groups }) => {
        const partitions = groups[0]?.topics[0]?.partitions ?? []
        done(new Map(partitions.map((entry) => [entry.partitionIndex, entry.committedOffset])))
      },
      onError: () => done(undefined),
    })
  }

  /** Discovers the coordinator through a random broker, unless already connected. */
  #connect(onConnected: (connection: ClientConnection) => void): void {
    if (this.#isClosed) return
    if (this.#connection?.isClosed === false) {
      onConnected(this.#connection)
      return
    }
    const { nodes, clock } = this.#cluster
    const bootstrap = new ClientConnection(this.#cluster, this.#random.pick(nodes))
    const request = { key: '', keyType: this.#keyType, coordinatorKeys: [this.#key] }
    bootstrap.send(apis.findCoordinator, request, requestTimeoutMs, (response) => {
      bootstrap.close()
      const node = nodes.find(({ id }) => id === response?.coordinators[0]?.nodeId)
      if (node === undefined) clock.setTimer(retryBackoffMs, () => this.#connect(onConnected))
      else {
        this.#connection = new ClientConnection(this.#cluster, node)
        onConnected(this.#connection)
      }
    })
  }
}
