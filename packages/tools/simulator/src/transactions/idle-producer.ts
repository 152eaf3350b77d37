/**
 * A transactional id that is seldom used, so that its coordinator keeps it on disk. It must keep
 * its producer id, and never repeat an epoch.
 */
import type { SeededRandom } from '@naru/fakes'
import { apis } from '@naru/protocol'
import type { ProducerIdAndEpoch } from '@naru/records'
import { CoordinatorClient } from '../groups/coordinator-client.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'

const errorCode = (response: { errorCode: number }) => response.errorCode

export class IdleProducer {
  readonly transactionalId: string
  /** Whether the id has been initialized after the faults. */
  isVerified = false
  readonly #random: SeededRandom
  readonly #client: CoordinatorClient
  /** The last response to InitProducerId. */
  #producer: ProducerIdAndEpoch | undefined
  #isBusy = false

  constructor(cluster: ReplicationCluster, random: SeededRandom, transactionalId: string) {
    this.transactionalId = transactionalId
    this.#random = random
    this.#client = new CoordinatorClient(cluster, random, transactionalId, 1)
  }

  step({ isFinishing }: { isFinishing: boolean }): void {
    if (this.#isBusy || this.isVerified) return
    const producer = this.#producer
    if (isFinishing || producer === undefined || this.#random.chance(0.02))
      this.#initialize({ isFinal: isFinishing })
    else if (this.#random.chance(0.03)) this.#list(producer)
  }

  close(): void {
    this.#client.close()
  }

  #initialize({ isFinal }: { isFinal: boolean }): void {
    const { transactionalId } = this
    this.#isBusy = true
    this.#client.send({
      api: apis.initProducerId,
      request: { transactionalId, transactionTimeoutMs: 1_000, producerId: -1n, producerEpoch: -1 },
      errorCode,
      onSuccess: ({ producerId, producerEpoch }) => {
        const last = this.#producer ?? { producerId, producerEpoch: -1 }
        checkInvariant(
          producerId === last.producerId && producerEpoch > last.producerEpoch,
          'an idle transactional id keeps its producer id and epoch',
          () =>
            `${transactionalId}: ${producerId}/${producerEpoch} after ${last.producerId}/${last.producerEpoch}`,
        )
        this.#producer = { producerId, producerEpoch }
        this.isVerified = isFinal
        this.#isBusy = false
      },
      onError: () => {
        this.#isBusy = false
      },
    })
  }

  #list({ producerId }: ProducerIdAndEpoch): void {
    this.#client.send({
      api: apis.listTransactions,
      request: {
        stateFilters: [],
        producerIdFilters: [],
        durationFilter: -1n,
        transactionalIdPattern: null,
      },
      errorCode,
      onSuccess: ({ transactionStates: all }) => {
        const own = all.filter(({ transactionalId }) => transactionalId === this.transactionalId)
        // There is one partition, of which the broker may no longer be the leader.
        checkInvariant(
          all.length === 0 || (own.length === 1 && own[0]?.producerId === producerId),
          'a transactional id is listed once',
          () => `${this.transactionalId} in ${all.map(({ transactionalId }) => transactionalId)}`,
        )
      },
      onError: () => {},
    })
  }
}
