/**
 * A producer of numbered records for one partition. It behaves like Kafka's (idempotent, up to five
 * batches in flight, one during retries) and checks the responses.
 */

import type { SeededRandom } from '@naru/fakes'
import { isError, type KafkaError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import type { Acks } from '@naru/replicas'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { ClientConnection } from './client-connection.ts'
import { LeaderCache, type TopicIdPartition } from './leader-cache.ts'
import type { Acknowledgement } from './record-oracle.ts'
import type { ReplicationCluster } from './replication-cluster.ts'

interface Batch {
  readonly first: number
  readonly count: number
  isSent: boolean
  wasRetried: boolean
}

interface ProduceResult {
  readonly error: KafkaError
  readonly baseOffset: bigint
}

export interface ProducerOptions {
  readonly id: number
  readonly acks: Acks
  readonly isIdempotent: boolean
  readonly maxInFlight: number
  /** Records are padded with up to 300 bytes more than this. Default: 0. */
  readonly minPaddingBytes?: number
  /** The mean delay before a retry. Default: 20. */
  readonly retryBackoffMs?: number
  readonly onAcknowledged?: (ack: Acknowledgement) => void
}

const retriable: ReadonlySet<KafkaError> = new Set([
  kafkaErrors.NOT_LEADER_OR_FOLLOWER,
  kafkaErrors.NOT_ENOUGH_REPLICAS,
  kafkaErrors.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  kafkaErrors.REQUEST_TIMED_OUT,
  kafkaErrors.KAFKA_STORAGE_ERROR,
  kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION,
  kafkaErrors.UNKNOWN_TOPIC_ID,
])
const produceTimeoutMs = 500
const requestTimeoutMs = 800

export class SimulatedProducer {
  readonly options: ProducerOptions
  readonly name: TopicIdPartition
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #leaderCache: LeaderCache
  /** Oldest first. */
  #pending: Batch[] = []
  #nextSequence = 0
  #isBackingOff = false
  #isRetrying = false
  acknowledged = 0

  constructor(
    cluster: ReplicationCluster,
    random: SeededRandom,
    target: { readonly name: TopicIdPartition; readonly options: ProducerOptions },
  ) {
    this.#cluster = cluster
    this.#random = random
    this.name = target.name
    this.options = target.options
    this.#leaderCache = new LeaderCache(cluster, random, target.name)
  }

  get isIdle(): boolean {
    return this.#pending.length === 0
  }

  get sent(): number {
    return this.#nextSequence
  }

  /** Enqueues a new batch if the in-flight limit allows, and sends it when possible. */
  produce(): void {
    const count = 1 + this.#random.below(3)
    if (this.#pending.length >= this.options.maxInFlight) return
    this.#pending.push({ first: this.#nextSequence, count, isSent: false, wasRetried: false })
    this.#nextSequence += count
    this.#send()
  }

  /** Drops all pending batches, for example after the topic is deleted. */
  abandon(): void {
    this.#pending = []
    this.#leaderCache.invalidate()
  }

  #send(): void {
    if (this.#isBackingOff) return
    for (const batch of this.#pending) {
      const isFirst = batch === this.#pending[0]
      // A leader without state for this producer accepts any sequence number as the first.
      if ((this.#isRetrying || this.acknowledged === 0) && !isFirst) return
      if (batch.isSent) continue
      const { connection } = this.#leaderCache
      if (connection === undefined) {
        this.#backOff()
        return
      }
      batch.isSent = true
      this.#sendBatch(connection, batch)
    }
  }

  #sendBatch(connection: ClientConnection, batch: Batch): void {
    const { acks } = this.options
    const { topic, topicId, partition } = this.name
    const partitionData = [{ index: partition, records: this.#encode(batch) }]
    const topicData = [{ name: topic, topicId, partitionData }]
    const request = { transactionalId: null, acks, timeoutMs: produceTimeoutMs, topicData }
    if (acks === 0) {
      connection.write(apis.produce, request)
      // The response to a later request shows that the batch was processed, which fixes its order.
      const software = {
        clientSoftwareName: 'simulator',
        clientSoftwareVersion: '1',
        clusterId: null,
        nodeId: -1,
      }
      connection.send(apis.apiVersions, software, requestTimeoutMs, (response) =>
        this.#handleResponse(batch, response && { error: kafkaErrors.NONE, baseOffset: -1n }),
      )
      return
    }
    connection.send(apis.produce, request, requestTimeoutMs, (response) => {
      const result = response?.responses[0]?.partitionResponses[0]
      this.#handleResponse(
        batch,
        result && { ...result, error: kafkaErrorByCode(result.errorCode) },
      )
    })
  }

  #encode({ first, count }: Batch): Buffer {
    const { id, isIdempotent, minPaddingBytes = 0 } = this.options
    const timestamp = 1_700_000_000_000n
    const records = Array.from({ length: count }, (_, index) => {
      const padding = 'x'.repeat(minPaddingBytes + (((first + index) * 37) % 300))
      const value = Buffer.from(`${id}:${first + index}:${padding}`)
      return { key: null, value, headers: [], timestamp }
    })
    return encodeBatch(
      records,
      isIdempotent ? { producerId: BigInt(id), producerEpoch: 0, baseSequence: first } : {},
    )
  }

  #handleResponse(batch: Batch, result: ProduceResult | undefined): void {
    if (!this.#pending.includes(batch)) return
    batch.isSent = false
    if (result?.error === kafkaErrors.NONE) {
      this.#handleAck(batch, result.baseOffset)
      return
    }
    if (result === undefined || !isError(result.error, kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER)) {
      this.#leaderCache.invalidate()
    }
    const isStateLost = result !== undefined && this.#isStateLost(batch, result.error)
    if (result !== undefined && !isStateLost) this.#checkRetriable(batch, result.error)
    if (!this.options.isIdempotent || isStateLost) {
      // The outcome is unknown, so a retry could create duplicates.
      if (result === undefined) this.#cluster.oracle.recordTimeout(this.options.id, batch)
      this.#pending = this.#pending.filter((other) => other !== batch)
      this.#backOff()
      return
    }
    batch.wasRetried = true
    this.#isRetrying = true
    this.#backOff()
  }

  #handleAck(batch: Batch, baseOffset: bigint): void {
    const { topicId, partition } = this.name
    const { id, acks } = this.options
    this.#pending = this.#pending.filter((other) => other !== batch)
    this.acknowledged += batch.count
    const ack = { baseOffset, producer: id, first: batch.first, count: batch.count }
    if (acks === -1) this.#cluster.oracle.recordAck(topicId, partition, ack)
    this.options.onAcknowledged?.(ack)
    if (this.#pending.every(({ wasRetried }) => !wasRetried)) this.#isRetrying = false
    this.#send()
  }

  /**
   * Whether the batch was appended, never acknowledged, and then deleted. A replica that started
   * after it knows only later sequences and rejects the retry, so the client must drop the batch or
   * bump its epoch (KIP-360).
   */
  #isStateLost({ first }: Batch, error: KafkaError): boolean {
    const { topicId, partition } = this.name
    const { isIdempotent, id } = this.options
    if (!isIdempotent || !isError(error, kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER)) return false
    return this.#cluster.invariants.committedOf(topicId, partition).isDeleted(BigInt(id), first)
  }

  #checkRetriable(batch: Batch, error: KafkaError): void {
    const { isIdempotent, id } = this.options
    const isOldest = batch === this.#pending[0]
    const followsPendingBatch =
      isError(error, kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER) && !isOldest
    checkInvariant(
      followsPendingBatch || retriable.has(error),
      'valid produce requests never fail with a fatal error',
      () =>
        `producer ${id} (idempotent ${isIdempotent}) got ${error.name} for sequence ${batch.first} (oldest ${isOldest})`,
    )
  }

  #backOff(): void {
    if (this.#isBackingOff) return
    this.#isBackingOff = true
    const { retryBackoffMs = 20 } = this.options
    this.#cluster.clock.setTimer(retryBackoffMs * (0.5 + this.#random.below(100) / 100), () => {
      this.#isBackingOff = false
      this.#send()
    })
  }
}
