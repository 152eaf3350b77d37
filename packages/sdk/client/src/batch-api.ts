import type { Address } from '@naru/base'
import { BulkGroups } from './bulk/bulk-groups.ts'
import { BulkTopics } from './bulk/bulk-topics.ts'
import { type BulkOptions, Dispatcher } from './bulk/dispatcher.ts'
import type { Cluster } from './cluster.ts'
import { BatchConsumer, type FetchOptions } from './consumer/index.ts'
import { type LogSource, logSourceOf } from './consumer/log-source.ts'
import { TopicReader, type TopicReaderOptions } from './consumer/topic-reader.ts'
import type { Acks } from './encoded-batch.ts'
import { HistoryGuard } from './history/history-guard.ts'
import { logsOf } from './history/logs.ts'
import type { TopicPartition } from './partition-views.ts'
import { writeBatch, writeMirrored } from './producer/index.ts'
import type { ProduceRequests } from './producer/produce-requests.ts'
import { isSilent } from './silent-broker.ts'
import type { TopicView } from './topic-view.ts'

/** Encoded record batches and batched admin requests, for the services and the gRPC API. */
export class BatchApi {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** The cluster's partitions, for `readBatches` and `readPages`. */
  get logs(): LogSource {
    return logSourceOf(this.#cluster)
  }

  /**
   * Creates a consumer of undecoded batches, which the caller must dispose of.
   *
   * @throws NaruError with NARU_INVALID for an invalid fetch option.
   */
  batchConsumer(options: FetchOptions = {}): BatchConsumer {
    return new BatchConsumer(this.#cluster, options)
  }

  /** Admin operations on many topics at once. */
  topics(options: BulkOptions = {}): BulkTopics {
    return new BulkTopics(new Dispatcher(this.#cluster, options))
  }

  /** Admin operations on many groups at once. */
  groups(options: BulkOptions = {}): BulkGroups {
    return new BulkGroups(new Dispatcher(this.#cluster, options))
  }

  /** See {@link Cluster.isolated}. A client of the result must not be closed. */
  isolatedCluster(): Cluster {
    return this.#cluster.isolated()
  }

  /** Opens a reader with a resumable cursor, which the caller must dispose of. */
  topicReader(options: TopicReaderOptions): Promise<TopicReader> {
    return TopicReader.open(this.#cluster, options)
  }

  /** Creates the guard for one run of a service. `views` are the topics as it has seen them. */
  historyGuard(views?: Iterable<TopicView>): HistoryGuard {
    return new HistoryGuard(logsOf(this.#cluster), views)
  }

  /** The metadata by which the client routes its requests now, if it has any. Does no I/O. */
  cachedTopic(name: string): TopicView | undefined {
    return this.#cluster.peek(name)
  }

  /** The last address that the client has seen for a broker. Does no I/O. */
  addressOf(brokerId: number): Address | undefined {
    return this.#cluster.addressOf(brokerId)
  }

  /** Whether a broker neither responds nor refuses a connection within a few seconds. */
  isSilent(address: Address): Promise<boolean> {
    return isSilent(this.#cluster, address)
  }

  /**
   * Writes one encoded batch, and resolves with the offset of its first record. A retry can
   * duplicate a batch that has no producer id, and concurrent calls are not ordered. On failure,
   * the error's `outcome` tells whether the batch may have been stored. Batches for different
   * partitions share requests if they have the same `requests`.
   */
  writeBatch(
    target: TopicPartition,
    batch: { readonly records: Buffer; readonly acks?: Acks },
    requests?: ProduceRequests,
  ): Promise<bigint> {
    return writeBatch(this.#cluster, target, batch, { requests })
  }

  /**
   * Appends batches at their own offsets to a mirror topic of a Naru cluster. Without batches,
   * waits until a partition that is being reversed has committed its last record.
   */
  writeMirrored(target: TopicPartition, batches: Buffer): Promise<void> {
    return writeMirrored(this.#cluster, target, batches)
  }
}
