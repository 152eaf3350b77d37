/** What clients requested and observed, checked against the outcomes in the committed logs. */
import { offsetsTopic, transactionStateTopic } from '@naru/model'
import type { ProducerIdAndEpoch } from '@naru/records'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { CoordinatorModel } from './coordinator-model.ts'
import { PartitionModel } from './partition-model.ts'
import { Transaction } from './transaction.ts'

export class TransactionOracle {
  readonly #cluster: ReplicationCluster
  /** Indexed by id. */
  readonly #transactions: Transaction[] = []
  readonly #coordinator = new CoordinatorModel()
  readonly #models = new Map<string, PartitionModel>()
  /** By producer id, the highest epoch that InitProducerId has returned. */
  readonly #epochs = new Map<bigint, number>()

  constructor(cluster: ReplicationCluster) {
    this.#cluster = cluster
  }

  get transactionCount(): number {
    return this.#transactions.length
  }

  begin(): Transaction {
    const transaction = new Transaction(this.#transactions.length)
    this.#transactions.push(transaction)
    return transaction
  }

  onInitialized(producer: ProducerIdAndEpoch): void {
    if (!this.isFenced(producer)) this.#epochs.set(producer.producerId, producer.producerEpoch)
  }

  isFenced({ producerId, producerEpoch }: ProducerIdAndEpoch): boolean {
    return producerEpoch < (this.#epochs.get(producerId) ?? 0)
  }

  /** The model of a partition, updated to the end of its committed log. */
  modelOf({ topic, topicId, partition }: TopicIdPartition): PartitionModel {
    const { committedMetadata, invariants } = this.#cluster
    const stateTopic = committedMetadata.image.topics.get(transactionStateTopic)
    if (stateTopic) this.#coordinator.update(invariants.committedOf(stateTopic.topicId, 0))
    const log = invariants.committedOf(topicId, partition)
    const model = this.#models.get(log.name) ?? new PartitionModel(topic, log, this.#transactions)
    this.#models.set(log.name, model)
    model.update(this.#coordinator)
    return model
  }

  get offsetsModel(): PartitionModel | undefined {
    const topic = this.#cluster.committedMetadata.image.topics.get(offsetsTopic)
    return topic && this.modelOf({ topic: offsetsTopic, topicId: topic.topicId, partition: 0 })
  }

  /** Call this before a stable OffsetFetch, and the result with the offset that it returns. */
  expectStableOffset(): (offset: bigint) => void {
    const commits = () => this.offsetsModel?.records.map(({ transaction }) => transaction) ?? []
    const latest = commits().findLastIndex(({ isCommitAcknowledged }) => isCommitAcknowledged)
    return (offset) => {
      const transaction = this.#transactions[Number(offset)]
      transaction?.observe(true, 'OffsetFetch')
      const position = transaction ? commits().lastIndexOf(transaction) : -1
      const isInFlight = transaction !== undefined && position < 0
      checkInvariant(
        isInFlight || position >= latest,
        'a stable offset includes every acknowledged commit',
        () => `fetched ${offset}, expected ${commits()[latest]?.id} or later`,
      )
    }
  }
}
