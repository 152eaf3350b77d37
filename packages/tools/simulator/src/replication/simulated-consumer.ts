/**
 * A consumer of one partition that fetches from the leader or any replica (KIP-392), and checks the
 * records against the committed log.
 */

import type { SeededRandom } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { batchesOf, readBatchHeader } from '@naru/records'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { ClientConnection } from './client-connection.ts'
import { type FetchedPartition, fetchRequest } from './fetch-request.ts'
import { LeaderCache, type TopicIdPartition } from './leader-cache.ts'
import type { ReplicationCluster } from './replication-cluster.ts'

const earliestTimestamp = -2n
const requestTimeoutMs = 900
const retryBackoffMs = 20
/** The fraction of fetches sent to a random broker. */
const randomBrokerChance = 0.4

export class SimulatedConsumer {
  readonly id: number
  readonly name: TopicIdPartition
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #leaderCache: LeaderCache
  /** The connection to a random broker, which need not be the leader. */
  #randomConnection: ClientConnection | undefined
  #position = 0n
  /** The offset of the last position reset, which may be inside a batch. */
  #resetOffset = 0n
  #isStopped = false

  constructor(
    cluster: ReplicationCluster,
    random: SeededRandom,
    target: { readonly id: number; readonly name: TopicIdPartition },
  ) {
    this.#cluster = cluster
    this.#random = random
    this.id = target.id
    this.name = target.name
    this.#leaderCache = new LeaderCache(cluster, random, target.name)
    this.#poll()
  }

  get position(): bigint {
    return this.#position
  }

  stop(): void {
    this.#isStopped = true
  }

  #poll(): void {
    if (this.#isStopped) return
    const useRandomBroker = this.#random.chance(randomBrokerChance)
    const connection = useRandomBroker
      ? this.#connectToRandomBroker()
      : this.#leaderCache.connection
    if (connection === undefined) {
      this.#backOff()
      return
    }
    const currentLeaderEpoch = this.#random.chance(0.5) ? this.#leaderCache.leaderEpoch : -1
    const request = fetchRequest(this.name, this.#position, { currentLeaderEpoch })
    connection.send(apis.fetch, request, requestTimeoutMs, (response) =>
      this.#handleFetchResponse(response?.responses[0]?.partitions[0]),
    )
  }

  #connectToRandomBroker(): ClientConnection {
    if (this.#randomConnection?.isClosed === false && this.#random.chance(0.8))
      return this.#randomConnection
    this.#randomConnection?.close()
    const node = this.#random.pick(this.#cluster.brokerNodes)
    this.#randomConnection = new ClientConnection(this.#cluster, node)
    return this.#randomConnection
  }

  #handleFetchResponse(result: FetchedPartition | undefined): void {
    if (result?.errorCode === kafkaErrors.OFFSET_OUT_OF_RANGE.code) {
      // Some clients reset their position on this error, even if a follower returned it.
      checkInvariant(
        this.#isDeleted,
        'retained committed offsets are never out of range',
        () => `consumer ${this.id} at offset ${this.#position}`,
      )
      this.#seekToStart()
      return
    }
    if (result?.errorCode !== kafkaErrors.NONE.code) {
      this.#leaderCache.invalidate()
      this.#backOff()
      return
    }
    const { topicId, partition } = this.name
    const committed = this.#cluster.invariants.committedOf(topicId, partition)
    checkInvariant(
      result.highWatermark <= committed.endOffset,
      'fetched high watermark covers only committed records',
      () => `${this.id}: ${result.highWatermark} beyond ${committed.endOffset}`,
    )
    const records = result.records ?? Buffer.alloc(0)
    for (const batch of batchesOf(records)) {
      const { baseOffset, lastOffset } = readBatchHeader(batch)
      checkInvariant(
        baseOffset === this.#position ||
          (this.#resetOffset === this.#position && baseOffset < this.#position),
        'fetched batches are contiguous',
        () => `consumer ${this.id} at offset ${this.#position} got base offset ${baseOffset}`,
      )
      committed.checkConsumed(`consumer ${this.id}`, batch, baseOffset)
      this.#position = lastOffset + 1n
    }
    if (records.length === 0) this.#backOff()
    else this.#poll()
  }

  /** Whether a DeleteRecords request covers the current position. */
  get #isDeleted(): boolean {
    const { topicId, partition } = this.name
    return this.#position < this.#cluster.invariants.committedOf(topicId, partition).deletedBefore
  }

  /** Implements `auto.offset.reset=earliest` with a ListOffsets request to the leader. */
  #seekToStart(): void {
    const { topic, partition } = this.name
    const { connection } = this.#leaderCache
    if (connection === undefined) {
      this.#backOff()
      return
    }
    const isSameTopic = this.#leaderCache.watchTopicId()
    const partitions = [
      { partitionIndex: partition, currentLeaderEpoch: -1, timestamp: earliestTimestamp },
    ]
    const topics = [{ name: topic, partitions }]
    const request = { replicaId: -1, isolationLevel: 0, topics, timeoutMs: requestTimeoutMs }
    connection.send(apis.listOffsets, request, requestTimeoutMs, (response) => {
      const result = response?.topics[0]?.partitions[0]
      const isValid = result?.errorCode === kafkaErrors.NONE.code && isSameTopic()
      this.#handleStartOffset(isValid ? result.offset : undefined)
    })
  }

  #handleStartOffset(logStartOffset: bigint | undefined): void {
    if (logStartOffset === undefined) this.#leaderCache.invalidate()
    else if (logStartOffset > this.#position) {
      const { topicId, partition } = this.name
      const committed = this.#cluster.invariants.committedOf(topicId, partition)
      committed.checkStartOffset(`ListOffsets response to consumer ${this.id}`, logStartOffset)
      this.#position = logStartOffset
      this.#resetOffset = logStartOffset
    }
    this.#backOff()
  }

  #backOff(): void {
    this.#cluster.clock.setTimer(retryBackoffMs, () => this.#poll())
  }
}
