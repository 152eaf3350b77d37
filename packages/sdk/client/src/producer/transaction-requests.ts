/** The requests of a transactional id to its coordinators, retried across coordinator changes. */
import { isError, kafkaErrors, zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import type { ConnectionPool } from '../connection/connection-pool.ts'
import type { CoordinatorType } from '../connection/overdue.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import { byTopic, type TopicPartition } from '../partition-views.ts'
import type { ProducerSettings } from './producer-options.ts'
import type { ProducerIdentity } from './producer-session.ts'

/** A consumer offset to commit in a transaction. */
export interface TransactionOffset extends TopicPartition {
  /** Offset of the next record to consume. */
  readonly offset: bigint
  /** Leader epoch of the last consumed record. */
  readonly leaderEpoch?: number | undefined
  readonly metadata?: string | undefined
  /**
   * The id of the topic that was read, which keeps the offset out of a new topic of the same name.
   * @internal
   */
  readonly sourceTopicId?: string | undefined
}

/** The broker infers the transaction version from the request version (KIP-890). */
const maxVersions = {
  1: { produce: 11, txnOffsetCommit: 4, endTxn: 4 },
  2: { produce: apis.produce.maxVersion, txnOffsetCommit: 6, endTxn: 5 },
}
/** Later versions of TxnOffsetCommit have topic ids instead of names. */
const maxCommitVersionWithNames = 5
/** Later versions of AddPartitionsToTxn are for brokers only. */
const maxAddPartitionsVersion = 3

type Settings = Pick<ProducerSettings, 'transactionTimeoutMs' | 'maxTransactionVersion'>

export class TransactionRequests {
  readonly #cluster: Cluster
  readonly #transactionalId: string
  readonly #connections: ConnectionPool | undefined
  readonly #coordinators = {
    group: new Map<string, number>(),
    transaction: new Map<string, number>(),
  }
  #version: 1 | 2 = 1
  #hasLostRequest = false

  /** Uses the shared connections of the cluster unless `connections` is given. */
  constructor(cluster: Cluster, transactionalId: string, connections?: ConnectionPool) {
    this.#cluster = cluster
    this.#transactionalId = transactionalId
    this.#connections = connections
  }

  /** The transaction version, negotiated by `initProducerId`. */
  get version(): 1 | 2 {
    return this.#version
  }

  /** Whether a request of the current epoch got no response, and so may still reach a broker. */
  get hasLostRequest(): boolean {
    return this.#hasLostRequest
  }

  get maxProduceVersion(): number {
    return maxVersions[this.#version].produce
  }

  /** Bumps the epoch of `identity` (KIP-360), or with `noIdentity` fences all other producers. */
  initProducerId(
    identity: ProducerIdentity,
    { transactionTimeoutMs, maxTransactionVersion }: Settings,
  ): Promise<ProducerIdentity> {
    return this.withCoordinator(async (connection) => {
      const request = { ...this.#header(identity), transactionTimeoutMs }
      const { errorCode, producerId, producerEpoch } = await connection.request(
        apis.initProducerId,
        request,
      )
      this.#check(errorCode, 'initialize', connection)
      this.#hasLostRequest = false
      this.#version =
        connection.featureLevel('transaction.version') >= 2 ? maxTransactionVersion : 1
      return { producerId, producerEpoch }
    })
  }

  addPartitions(identity: ProducerIdentity, partitions: readonly TopicPartition[]): Promise<void> {
    const request = {
      transactions: [],
      v3AndBelowTransactionalId: this.#transactionalId,
      v3AndBelowProducerId: identity.producerId,
      v3AndBelowProducerEpoch: identity.producerEpoch,
      v3AndBelowTopics: byTopic(partitions).map(([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ partition }) => partition),
      })),
    }
    return this.withCoordinator(async (connection) => {
      const response = await connection.request(apis.addPartitionsToTxn, request, {
        maxVersion: maxAddPartitionsVersion,
      })
      for (const { name, resultsByPartition } of response.resultsByTopicV3AndBelow) {
        for (const { partitionIndex, partitionErrorCode } of resultsByPartition) {
          // Another partition of the request has the actual error.
          if (partitionErrorCode === kafkaErrors.OPERATION_NOT_ATTEMPTED.code) continue
          this.#check(partitionErrorCode, `add ${name}:${partitionIndex} to`, connection)
        }
      }
    })
  }

  addGroup(identity: ProducerIdentity, groupId: string): Promise<void> {
    return this.withCoordinator(async (connection) => {
      const request = { ...this.#header(identity), groupId }
      const { errorCode } = await connection.request(apis.addOffsetsToTxn, request)
      this.#check(errorCode, `add group ${groupId} to`, connection)
    })
  }

  commitOffsets(
    identity: ProducerIdentity,
    offsets: readonly TransactionOffset[],
    group: ConsumerGroupMetadata,
  ): Promise<void> {
    const bySource = Map.groupBy(offsets, ({ topic, sourceTopicId }) => sourceTopicId ?? topic)
    const topics = [...bySource.values()].map((ofTopic) => ({
      name: ofTopic[0]?.topic ?? '',
      topicId: ofTopic[0]?.sourceTopicId ?? zeroTopicId,
      partitions: ofTopic.map(({ partition, offset, leaderEpoch = -1, metadata = '' }) => ({
        partitionIndex: partition,
        committedOffset: offset,
        committedLeaderEpoch: leaderEpoch,
        committedMetadata: metadata,
      })),
    }))
    const member = { ...group, generationIdOrMemberEpoch: group.generationId }
    const request = { ...member, ...this.#header(identity), topics }
    const names = new Map(topics.map(({ topicId, name }) => [topicId, name]))
    const maxVersion = Math.min(
      maxVersions[this.#version].txnOffsetCommit,
      names.has(zeroTopicId) ? maxCommitVersionWithNames : Infinity,
    )
    return this.#retry('group', group.groupId, async (connection) => {
      const response = await connection.request(apis.txnOffsetCommit, request, { maxVersion })
      for (const { partitions, ...topic } of response.topics) {
        const name = topic.name || names.get(topic.topicId)
        for (const { partitionIndex, errorCode } of partitions)
          this.#check(errorCode, `commit an offset of ${name}:${partitionIndex} in`, connection)
      }
    })
  }

  /** Resolves with the identity for the next transaction in version 2. */
  end(
    identity: ProducerIdentity,
    result: 'commit' | 'abort',
  ): Promise<ProducerIdentity | undefined> {
    const request = { ...this.#header(identity), committed: result === 'commit' }
    const maxVersion = maxVersions[this.#version].endTxn
    return this.withCoordinator(async (connection) => {
      const response = await connection.request(apis.endTxn, request, { maxVersion })
      try {
        this.#check(response.errorCode, result, connection)
      } catch (error) {
        throw mayHaveEnded(error) ? error.withUnknownOutcome() : error
      }
      if (response.producerId < 0n) return undefined
      this.#hasLostRequest = false
      return response
    })
  }

  withCoordinator<T>(attempt: (connection: Connection, nodeId: number) => Promise<T>): Promise<T> {
    return this.#retry('transaction', this.#transactionalId, attempt)
  }

  #retry<T>(
    type: CoordinatorType,
    key: string,
    attempt: (connection: Connection, nodeId: number) => Promise<T>,
  ): Promise<T> {
    const cached = this.#coordinators[type]
    const locateAndAttempt = async () => {
      const nodeId = cached.get(key) ?? (await this.#cluster.coordinatorOf(key, type))
      cached.set(key, nodeId)
      try {
        return await attempt(
          await this.#cluster.broker(nodeId, this.#connections, { type, key }),
          nodeId,
        )
      } catch (error) {
        const isBusy =
          NaruError.is(error) && isError(error.kafka, kafkaErrors.CONCURRENT_TRANSACTIONS)
        if (!isBusy) cached.delete(key)
        this.#hasLostRequest ||=
          NaruError.is(error) && error.kafka === undefined && error.outcome === 'unknown'
        throw error
      }
    }
    return this.#cluster.retry(locateAndAttempt, { isEager: true })
  }

  #header(identity: ProducerIdentity) {
    return { transactionalId: this.#transactionalId, ...identity }
  }

  #check(errorCode: number, operation: string, { address }: Connection): void {
    checkErrorCode(errorCode, `${operation} transaction ${this.#transactionalId}`, { address })
  }
}

/** A coordinator also returns these errors after it has appended the decision to its log. */
function mayHaveEnded(error: unknown): error is NaruError {
  const { NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE, UNKNOWN_SERVER_ERROR } = kafkaErrors
  const errors = [NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE, UNKNOWN_SERVER_ERROR]
  return NaruError.is(error) && errors.some((expected) => isError(error.kafka, expected))
}
