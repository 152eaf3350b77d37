/**
 * A consumer of one partition that fetches from the leader or any replica (KIP-392), and checks the
 * records against the committed log.
 */

import { BufferPool, MemoryPool } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { SeededRandom } from '@naru/fakes'
import { isError, kafkaErrors } from '@naru/model'
import { batchesOf, readBatchHeader } from '@naru/records'
import { type FetchedPartition, FetchMemory, fetch } from '@naru/services'
import { checkInvariant } from '../raft/raft-history.ts'
import { ClientConnection } from './client-connection.ts'
import { LeaderCache, type TopicIdPartition } from './leader-cache.ts'
import type { ReplicationCluster } from './replication-cluster.ts'

const waitMs = 200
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
    const { topic, topicId, partition } = this.name
    const currentLeaderEpoch = this.#random.chance(0.5) ? this.#leaderCache.leaderEpoch : -1
    connection.send<FetchedPartition>(
      requestTimeoutMs,
      ({ partitions }, { process: clock, runtime }, done) => {
        const lookup = partitions?.getReplica(topic, partition)
        const replica = lookup !== undefined && !isError(lookup) ? lookup : undefined
        const isSameTopic = replica?.topicId === topicId
        const fetchPartition = {
          replica: isSameTopic ? replica : undefined,
          fetchOffset: this.#position,
          maxBytes: 2_000,
          currentLeaderEpoch,
          lastFetchedEpoch: -1,
        }
        const request = {
          partitions: [fetchPartition],
          maxWaitMs: waitMs,
          minBytes: 1,
          maxBytes: 4_000,
          isReadCommitted: false,
          followers: { nearest: () => undefined },
          onClose: () => {},
          memory: new FetchMemory(new MemoryPool(256 << 20, clock), new BufferPool(0)),
        }
        void fetch({ clock, metadata: runtime as MetadataRuntime }, request).then(([result]) =>
          done(result as FetchedPartition),
        )
      },
      (result) => this.#handleFetchResponse(result),
    )
  }

  #connectToRandomBroker(): ClientConnection {
    if (this.#randomConnection?.isClosed === false && this.#random.chance(0.8))
      return this.#randomConnection
    this.#randomConnection?.close()
    const node = this.#random.pick(this.#cluster.nodes)
    this.#randomConnection = new ClientConnection(this.#cluster, node, this.#random)
    return this.#randomConnection
  }

  #handleFetchResponse(result: FetchedPartition | undefined): void {
    if (isError(result?.error, kafkaErrors.OFFSET_OUT_OF_RANGE)) {
      // Some clients reset their position on this error, even if a follower returned it.
      checkInvariant(
        this.#isDeleted,
        'retained committed offsets are never out of range',
        () => `consumer ${this.id} at offset ${this.#position}`,
      )
      this.#seekToStart()
      return
    }
    if (result === undefined || result.error !== kafkaErrors.NONE) {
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
    for (const batch of batchesOf(result.records)) {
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
    if (result.records.length === 0) this.#backOff()
    else this.#poll()
  }

  /** Whether a DeleteRecords request covers the current position. */
  get #isDeleted(): boolean {
    const { topicId, partition } = this.name
    return this.#position < this.#cluster.invariants.committedOf(topicId, partition).deletedBefore
  }

  /** Implements `auto.offset.reset=earliest` with a ListOffsets request to the leader. */
  #seekToStart(): void {
    const { topic, topicId, partition } = this.name
    const { connection } = this.#leaderCache
    if (connection === undefined) {
      this.#backOff()
      return
    }
    connection.send<bigint | undefined>(
      requestTimeoutMs,
      ({ partitions }, _, done) => {
        const replica = partitions?.getLeader(topic, partition)
        const isSameTopic =
          replica !== undefined && !isError(replica) && replica.topicId === topicId
        done(isSameTopic ? replica.leader?.logStartOffset : undefined)
      },
      (logStartOffset) => this.#handleStartOffset(logStartOffset),
    )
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
