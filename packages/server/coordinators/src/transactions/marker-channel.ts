/** Delivers the markers of decided transactions to the leaders of their partitions. */
import type { Clock, Logger } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { isError, kafkaErrors, type NodeId, type Result, type TopicPartition } from '@naru/model'
import { boolean, int8, int16, int32, int64, struct, type ValueOf } from '@naru/protocol'
import type { TransactionMarker } from '@naru/records'
import type { BrokerTransport } from '../channels/batched-operation.ts'
import { RetryBackoff } from '../channels/retry-backoff.ts'
import { PartitionsOperation, partitionList } from './partitions-operation.ts'

export interface MarkerChannelOptions extends BrokerTransport {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'isCurrent'>
  readonly clock: Clock
  readonly logger: Logger
  /** Writes to a partition that this broker leads, and resolves once the marker is committed. */
  writeLocal(partition: TopicPartition, marker: TransactionMarker): Promise<Result<undefined>>
}

const markerRequest = struct({
  marker: struct({
    producerId: int64,
    producerEpoch: int16,
    coordinatorEpoch: int32,
    isCommit: boolean,
    transactionVersion: int8,
  }),
  partitions: partitionList,
})

/** Much longer than a failover. Until then, retries are not logged. */
const stallWarningMs = 30_000

export class MarkerChannel {
  readonly #options: MarkerChannelOptions
  readonly #operation: PartitionsOperation<ValueOf<typeof markerRequest>>
  readonly #backoff: RetryBackoff

  constructor(options: MarkerChannelOptions) {
    this.#options = options
    this.#backoff = new RetryBackoff(options.clock)
    this.#operation = new PartitionsOperation(options, {
      name: 'writeMarkers',
      request: markerRequest,
      handle: ({ marker, partitions }) =>
        Promise.all(partitions.map((partition) => options.writeLocal(partition, marker))),
    })
  }

  /** Retries until every partition has the marker or is deleted, or until `signal` aborts. */
  async write(
    marker: TransactionMarker,
    partitions: readonly TopicPartition[],
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, logger } = this.#options
    let warnAtMs = clock.monotonic() + stallWarningMs
    let remaining = partitions
    let failures = 0
    while (!signal.aborted) {
      const byLeader = Map.groupBy(remaining, (partition) => this.#leaderOf(partition))
      const attempts = Array.from(byLeader, ([leader, leaderPartitions]) =>
        leader === undefined
          ? this.#withoutDeleted(leaderPartitions)
          : this.#send(leader, marker, leaderPartitions),
      )
      remaining = (await Promise.all(attempts)).flat()
      if (remaining.length === 0) return
      if (clock.monotonic() >= warnAtMs) {
        warnAtMs = Number.POSITIVE_INFINITY
        logger.warn('transaction-markers-stalled', {
          ...remaining[0],
          producerId: `${marker.producerId}`,
          remainingPartitions: remaining.length,
        })
      }
      failures = await this.#backoff.wait(failures)
    }
  }

  onMetadataChanged(): void {
    this.#operation.failCallsToFencedBrokers()
    this.#backoff.wakeAll()
  }

  /** Returns the partitions to retry. */
  async #send(
    leader: NodeId,
    marker: TransactionMarker,
    partitions: TopicPartition[],
  ): Promise<TopicPartition[]> {
    if (leader < 0) return partitions
    const errors = await this.#operation.call(leader, { marker, partitions })
    return partitions.filter((partition, index) => {
      const error = errors[index]
      // Only a mirror topic (a read-only copy from another cluster) returns this. No marker is
      // needed: the topic has rejected the transaction's records too, or is already promoted.
      if (isError(error, kafkaErrors.POLICY_VIOLATION)) return false
      if (!isError(error, kafkaErrors.INVALID_PRODUCER_EPOCH)) return error !== undefined
      // A later epoch has ended the transaction in this partition, so no retry can succeed.
      this.#options.logger.warn('transaction-marker-superseded', {
        ...partition,
        producerId: `${marker.producerId}`,
      })
      return false
    })
  }

  /**
   * Drops the partitions that were deleted. A partition may also be missing because the local
   * metadata lags, so none is dropped unless the controller confirms that it is current.
   */
  async #withoutDeleted(partitions: TopicPartition[]): Promise<TopicPartition[]> {
    if (!(await this.#options.metadata.isCurrent())) return partitions
    return partitions.filter((partition) => this.#leaderOf(partition) !== undefined)
  }

  /** -1 if the partition is offline, undefined if it does not exist. */
  #leaderOf({ topic, partition }: TopicPartition): NodeId | undefined {
    return this.#options.metadata.image.topics.get(topic)?.partitions[partition]?.leader
  }
}
