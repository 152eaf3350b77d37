import { kafkaErrors, transactionStateTopic, zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import { brokerError, checkErrorCode, NaruError } from '../errors.ts'
import {
  flattenPartitions,
  formatPartition,
  isPartition,
  type TopicPartition,
} from '../partition-views.ts'
import { noIdentity, type ProducerIdentity } from '../producer/producer-session.ts'
import { TransactionRequests } from '../producer/transaction-requests.ts'
import { topicViewOf } from '../topic-view.ts'
import { checkArguments, checkOptions, is } from '../validation.ts'
import { listFromAllBrokers } from './all-brokers.ts'

/** A transactional id, with the state of its current or last transaction. */
export interface TransactionListing {
  readonly transactionalId: string
  /** Kafka's name, such as `Ongoing` or `CompleteCommit`. */
  readonly state: string
  readonly producerId: bigint
  /** Node id. */
  readonly coordinator: number
}

/** The current or last transaction of a transactional id, with its partitions. */
export interface TransactionView extends TransactionListing, ProducerIdentity {
  readonly timeoutMs: number
  /** Epoch milliseconds; undefined if no transaction has started. */
  readonly startTimeMs: number | undefined
  readonly partitions: readonly TopicPartition[]
}

/** Selects transactional ids. An omitted or empty field matches all. */
export interface TransactionFilter {
  readonly states?: readonly string[] | undefined
  readonly producerIds?: readonly bigint[] | undefined
}

/** A producer as a partition leader knows it. */
export interface ProducerView extends ProducerIdentity {
  readonly lastSequence: number
  /** Epoch milliseconds. */
  readonly lastTimestamp: bigint
  readonly coordinatorEpoch: number
  /** First offset of the open transaction, if there is one. */
  readonly transactionStartOffset: bigint | undefined
}

/**
 * Inspects and ends transactions (KIP-664).
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const open = await client.admin.transactions.list({ states: ['Ongoing'] })
 * console.log(open.map(({ transactionalId }) => transactionalId))
 * ```
 */
export class TransactionAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Lists transactional ids, sorted. Omits those whose coordinator is offline or moving. Rejects
   * with NARU_INVALID if `filter` has an unknown state, and with POLICY_VIOLATION if more ids match
   * on a broker than fit in a response.
   */
  async list(filter: TransactionFilter = {}): Promise<TransactionListing[]> {
    checkArguments('list', arguments, { filter: is.options })
    const rules = { states: is.arrayOf(is.string), producerIds: is.arrayOf(is.int64) }
    checkOptions('a transaction filter', filter, rules)
    const listings = await listFromAllBrokers(this.#cluster, (connection, nodeId) =>
      listOn(connection, nodeId, filter),
    )
    return listings.sort((a, b) => (a.transactionalId < b.transactionalId ? -1 : 1))
  }

  /**
   * Returns the transactional id of a producer. Unlike `list`, it waits for every coordinator, so
   * undefined means that none knows the producer.
   */
  async findProducer(producerId: bigint): Promise<string | undefined> {
    checkArguments('findProducer', arguments, { producerId: is.int64 })
    const call = this.#cluster.startCall()
    return call.retry(async () => {
      const isListed = new Map<number, boolean>()
      const [found] = await listFromAllBrokers(call, async (connection, nodeId) => {
        const before = await coordinatorsSeenBy(connection)
        const listings = await listOn(connection, nodeId, { producerIds: [producerId] })
        for (const { partition, leader, leaderEpoch } of await coordinatorsSeenBy(connection)) {
          const wasCoordinator = leader === nodeId && leaderEpoch === before[partition]?.leaderEpoch
          isListed.set(partition, isListed.get(partition) || wasCoordinator)
        }
        return listings
      })
      if (found !== undefined || isListed.values().every(Boolean)) return found?.transactionalId
      throw brokerError(kafkaErrors.COORDINATOR_NOT_AVAILABLE, `find producer ${producerId}`)
    })
  }

  /**
   * Describes the current or last transaction of an id. Rejects with TRANSACTIONAL_ID_NOT_FOUND for
   * an unknown id.
   */
  async describe(transactionalId: string): Promise<TransactionView> {
    checkArguments('describe', arguments, { transactionalId: is.string })
    const requests = new TransactionRequests(this.#cluster, transactionalId)
    return requests.withCoordinator(async (connection, coordinator) => {
      const response = await connection.request(apis.describeTransactions, {
        transactionalIds: [transactionalId],
      })
      const result = checked(
        response.transactionStates[0],
        `describe transaction ${transactionalId}`,
        connection,
      )
      const startTimeMs = Number(result.transactionStartTimeMs)
      return {
        transactionalId,
        state: result.transactionState,
        producerId: result.producerId,
        producerEpoch: result.producerEpoch,
        coordinator,
        timeoutMs: result.transactionTimeoutMs,
        startTimeMs: startTimeMs < 0 ? undefined : startTimeMs,
        partitions: flattenPartitions(result.topics),
      }
    })
  }

  /**
   * Lists the idempotent and transactional producers that have recently written to a partition, in
   * no particular order. Naru lists the 10,000 highest ids, and all with an open transaction.
   * Rejects with UNKNOWN_TOPIC_OR_PARTITION if the partition does not exist.
   */
  async describeProducers(target: TopicPartition): Promise<ProducerView[]> {
    checkArguments('describeProducers', arguments, { target: isPartition })
    return this.#withLeader(target, async (connection) => {
      const response = await connection.request(apis.describeProducers, {
        topics: topicsOf(target),
      })
      const operation = `describe the producers of ${formatPartition(target)}`
      const { activeProducers } = checked(response.topics[0]?.partitions[0], operation, connection)
      return activeProducers.map(({ currentTxnStartOffset: start, ...producer }) => {
        return { ...producer, transactionStartOffset: start < 0n ? undefined : start }
      })
    })
  }

  /**
   * Writes an abort marker to one partition, bypassing the coordinator. Use it only for a hanging
   * transaction: aborting part of one that later commits breaks atomicity. See `fenceProducers`.
   */
  async abort(
    target: TopicPartition,
    producer: ProducerIdentity & Pick<ProducerView, 'coordinatorEpoch'>,
  ): Promise<void> {
    checkArguments('abort', arguments, {
      target: isPartition,
      producer: is.shape({
        producerId: is.int64,
        producerEpoch: is.int32,
        coordinatorEpoch: is.int32,
      }),
    })
    const { producerId, producerEpoch, coordinatorEpoch } = producer
    const marker = {
      producerId,
      producerEpoch,
      // The epoch is -1 until the producer's first marker.
      coordinatorEpoch: Math.max(0, coordinatorEpoch),
      transactionResult: false,
      transactionVersion: 0,
      topics: topicsOf(target),
    }
    return this.#withLeader(target, async (connection) => {
      const { markers } = await connection.request(apis.writeTxnMarkers, { markers: [marker] })
      const operation = `abort the transaction of producer ${producerId} in ${formatPartition(target)}`
      checked(markers[0]?.topics[0]?.partitions[0], operation, connection)
    })
  }

  /**
   * Fences the producers with these ids and aborts their open transactions. Not atomic: the call
   * rejects with the first failure, and the other ids may still be fenced.
   */
  async fenceProducers(transactionalIds: readonly string[]): Promise<void> {
    checkArguments('fenceProducers', arguments, { transactionalIds: is.arrayOf(is.string) })
    const settings = {
      transactionTimeoutMs: this.#cluster.requestTimeoutMs,
      maxTransactionVersion: 2,
    } as const
    await Promise.all(
      transactionalIds.map((id) =>
        new TransactionRequests(this.#cluster, id).initProducerId(noIdentity, settings),
      ),
    )
  }

  #withLeader<T>(
    { topic, partition }: TopicPartition,
    attempt: (connection: Connection) => Promise<T>,
  ): Promise<T> {
    const call = this.#cluster.startCall()
    return call.retry(async (retries) =>
      attempt(await call.leader(topic, partition, { forceRefresh: retries > 0 })),
    )
  }
}

async function listOn(
  connection: Connection,
  coordinator: number,
  { states = [], producerIds = [] }: TransactionFilter,
): Promise<TransactionListing[]> {
  const response = await connection.request(apis.listTransactions, {
    stateFilters: [...states],
    producerIdFilters: [...producerIds],
    durationFilter: -1n,
    transactionalIdPattern: null,
  })
  const isTooLarge = response.errorCode === kafkaErrors.POLICY_VIOLATION.code
  checkErrorCode(response.errorCode, 'list transactions', {
    address: connection.address,
    ...(isTooLarge && { message: 'Too many transactional ids match; filter them by state' }),
  })
  const [unknown] = response.unknownStateFilters
  if (unknown !== undefined)
    throw new NaruError(
      'NARU_INVALID',
      `Unknown transaction state ${unknown}: expected a name such as Ongoing or CompleteCommit`,
    )
  return response.transactionStates.map(({ transactionalId, transactionState, producerId }) => {
    return { transactionalId, state: transactionState, producerId, coordinator }
  })
}

/** The partitions of the transaction log in one broker's metadata. */
async function coordinatorsSeenBy(connection: Connection) {
  const { topics } = await connection.request(apis.metadata, {
    topics: [{ topicId: zeroTopicId, name: transactionStateTopic }],
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
  return topics.flatMap((topic) => topicViewOf(topic).partitions)
}

function topicsOf({ topic, partition }: TopicPartition) {
  return [{ name: topic, partitionIndexes: [partition] }]
}

/** Throws if the result is missing from the response or has an error. */
function checked<T extends { readonly errorCode: number }>(
  result: T | undefined,
  operation: string,
  { address }: Connection,
): T {
  checkErrorCode(result?.errorCode ?? -1, operation, { address })
  return result as T
}
