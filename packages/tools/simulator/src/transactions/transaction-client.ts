/** The requests of a transactional producer, in one transaction version and without retries. */
import type { SeededRandom } from '@naru/fakes'
import { kafkaErrorByCode, kafkaErrors, type Result } from '@naru/model'
import { type Api, apis } from '@naru/protocol'
import type { ProducerIdAndEpoch } from '@naru/records'
import { CoordinatorClient } from '../groups/coordinator-client.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { LeaderCache, type TopicIdPartition } from '../replication/leader-cache.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'

export interface ClientOptions {
  readonly transactionalId: string
  readonly transactionVersion: 1 | 2
  readonly transactionTimeoutMs: number
  /** By default, each request chooses at random. */
  readonly acks?: -1 | 1
}

const groupId = 'g'
const nonMember = { groupId, memberId: '', groupInstanceId: null }
const timeoutMs = 900
/** The request versions that select transaction version 1. */
const version1Requests = new Map([
  [apis.produce.key, 9],
  [apis.addPartitionsToTxn.key, 3],
  [apis.txnOffsetCommit.key, 3],
  [apis.endTxn.key, 3],
])

export class TransactionClient {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #options: ClientOptions
  readonly #coordinator: CoordinatorClient
  readonly #group: CoordinatorClient
  readonly #leaders = new Map<TopicIdPartition, LeaderCache>()

  constructor(cluster: ReplicationCluster, random: SeededRandom, options: ClientOptions) {
    this.#cluster = cluster
    this.#random = random
    this.#options = options
    this.#coordinator = new CoordinatorClient(cluster, random, options.transactionalId, 1)
    this.#group = new CoordinatorClient(cluster, random, groupId)
  }

  /** Requests to coordinators never complete after this. */
  close(): void {
    this.#coordinator.close()
    this.#group.close()
    for (const leader of this.#leaders.values()) leader.invalidate()
  }

  initProducerId(producer: ProducerIdAndEpoch): Promise<Result<ProducerIdAndEpoch>> {
    return this.#send(
      this.#coordinator,
      apis.initProducerId,
      { ...this.#options, ...producer },
      topLevel,
    )
  }

  addPartition(
    { producerId, producerEpoch }: ProducerIdAndEpoch,
    { topic, partition }: TopicIdPartition,
  ) {
    const request = {
      transactions: [],
      v3AndBelowTransactionalId: this.#options.transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions: [partition] }],
    }
    return this.#send(
      this.#coordinator,
      apis.addPartitionsToTxn,
      request,
      (response) => response.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode,
    )
  }

  addOffsets(producer: ProducerIdAndEpoch) {
    return this.#send(
      this.#coordinator,
      apis.addOffsetsToTxn,
      { ...this.#options, ...producer, groupId },
      topLevel,
    )
  }

  endTransaction(
    producer: ProducerIdAndEpoch,
    committed: boolean,
  ): Promise<Result<ProducerIdAndEpoch>> {
    const request = { ...this.#options, ...producer, committed }
    return this.#send(this.#coordinator, apis.endTxn, request, topLevel)
  }

  /** Without a `producer`, the commit is not transactional. */
  commitOffset(offset: number, producer?: ProducerIdAndEpoch): Promise<Result<object>> {
    const partitions = [
      {
        partitionIndex: 0,
        committedOffset: BigInt(offset),
        committedLeaderEpoch: -1,
        committedMetadata: null,
      },
    ]
    const commit = { ...nonMember, topics: [{ ...fixedTopic, partitions }] }
    if (producer === undefined) {
      const request = { ...commit, generationIdOrMemberEpoch: -1, retentionTimeMs: -1n }
      return this.#send(this.#group, apis.offsetCommit, request, ofFirstPartition)
    }
    const request = { ...commit, ...this.#options, ...producer, generationIdOrMemberEpoch: -1 }
    return this.#send(this.#group, apis.txnOffsetCommit, request, ofFirstPartition)
  }

  fetchStableOffset() {
    const topics = [{ ...fixedTopic, partitionIndexes: [0] }]
    const groups = [{ groupId, memberId: null, memberEpoch: -1, topics }]
    const request = { groupId, topics: null, groups, requireStable: true }
    return this.#send(
      this.#group,
      apis.offsetFetch,
      request,
      ({ groups: [group] }) => group && (group.errorCode || ofFirstPartition(group)),
    )
  }

  /** Resolves with the base offset. */
  async produce(name: TopicIdPartition, records: Buffer): Promise<Result<bigint>> {
    const leader = this.#leaders.get(name) ?? new LeaderCache(this.#cluster, this.#random, name)
    this.#leaders.set(name, leader)
    const { connection } = leader
    if (connection === undefined) return kafkaErrors.LEADER_NOT_AVAILABLE
    const topicData = [
      {
        name: name.topic,
        topicId: name.topicId,
        partitionData: [{ index: name.partition, records }],
      },
    ]
    const acks = this.#options.acks ?? this.#random.pick([-1, -1, 1])
    const request = { ...this.#options, acks, timeoutMs, topicData }
    return new Promise((resolve) =>
      connection.send(
        apis.produce,
        request,
        timeoutMs,
        (response) => {
          const result = response?.responses[0]?.partitionResponses[0]
          if (result?.errorCode === kafkaErrors.NONE.code) return resolve(result.baseOffset)
          connection.close()
          resolve(result ? kafkaErrorByCode(result.errorCode) : kafkaErrors.REQUEST_TIMED_OUT)
        },
        this.#versionOf(apis.produce),
      ),
    )
  }

  #send<Q, R>(
    client: CoordinatorClient,
    api: Api<Q, R>,
    request: NoInfer<Q>,
    errorCode: (response: NoInfer<R>) => number | undefined,
  ): Promise<Result<R>> {
    const apiVersion = this.#versionOf(api)
    return new Promise((resolve) =>
      client.send({ api, apiVersion, request, errorCode, onSuccess: resolve, onError: resolve }),
    )
  }

  #versionOf({ key }: { key: number }): number | undefined {
    return this.#options.transactionVersion === 1 ? version1Requests.get(key) : undefined
  }
}

const topLevel = ({ errorCode }: { errorCode: number }) => errorCode
const ofFirstPartition = ({ topics }: { topics: { partitions: { errorCode: number }[] }[] }) =>
  topics[0]?.partitions[0]?.errorCode
