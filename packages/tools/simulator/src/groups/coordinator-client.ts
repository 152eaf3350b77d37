/** Sends requests to a group's last known coordinator, and rediscovers it after errors. */

import type { SeededRandom } from '@naru/fakes'
import type { ClockReading, GroupCoordinator, Responder } from '@naru/group-coordinator'
import { isError, kafkaErrors, type Result } from '@naru/model'
import { ClientConnection } from '../replication/client-connection.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'

export type Command<T> = (
  coordinator: GroupCoordinator,
  respond: Responder<T>,
  now: ClockReading,
) => void

const findCoordinatorTimeoutMs = 900
const retryBackoffMs = 30
const rediscoveryErrors = [kafkaErrors.NOT_COORDINATOR, kafkaErrors.COORDINATOR_NOT_AVAILABLE]

export class CoordinatorClient {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #groupId: string
  #connection: ClientConnection | undefined
  #isClosed = false

  constructor(cluster: ReplicationCluster, random: SeededRandom, groupId: string) {
    this.#cluster = cluster
    this.#random = random
    this.#groupId = groupId
  }

  close(): void {
    this.#isClosed = true
    this.#connection?.close()
  }

  /** A timeout or disconnect is reported as COORDINATOR_NOT_AVAILABLE. */
  send<T>(timeoutMs: number, command: Command<T>, onResponse: (response: Result<T>) => void): void {
    this.#connect((connection) => {
      connection.send<{ readonly value: Result<T> }>(
        timeoutMs,
        ({ groups }, _, respond) => {
          void groups?.execute(this.#groupId, command).then((value) => respond({ value }))
        },
        (response) => {
          const value =
            response === undefined ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : response.value
          if (rediscoveryErrors.some((expected) => isError(value, expected))) connection.close()
          onResponse(value)
        },
      )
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
    const bootstrap = new ClientConnection(this.#cluster, this.#random.pick(nodes), this.#random)
    bootstrap.send<Result<number>>(
      findCoordinatorTimeoutMs,
      ({ groups }, _, respond) => void groups?.find(this.#groupId).then(respond),
      (coordinatorId) => {
        bootstrap.close()
        const node = nodes.find(({ id }) => id === coordinatorId)
        if (node === undefined) clock.setTimer(retryBackoffMs, () => this.#connect(onConnected))
        else {
          this.#connection = new ClientConnection(this.#cluster, node, this.#random)
          onConnected(this.#connection)
        }
      },
    )
  }
}
