import { Admin } from './admin/admin.ts'
import type { Cluster } from './cluster.ts'
import {
  BatchConsumer,
  type ConsumedBatch,
  type ConsumedRecord,
  type ConsumeOptions,
  consume,
  consumeBatches,
  type FetchedRecords,
  type FetchFrom,
  type FetchLimits,
  type FetchOptions,
  fetchBatches,
  fetchOnce,
  PartitionConsumer,
  type PartitionConsumerOptions,
} from './consumer/index.ts'
import type { Acks } from './encoded-batch.ts'
import {
  GroupConsumer,
  type GroupConsumerOptions,
  GroupMembership,
  type GroupMembershipOptions,
  type GroupProtocol,
} from './groups/index.ts'
import { type IsolationLevel, type Position, resolvePosition } from './offsets.ts'
import type { TopicPartition } from './partition-views.ts'
import {
  type Bytes,
  initProducerId,
  Producer,
  type ProducerIdentity,
  type ProducerOptions,
  writeBatch,
  writeMirrored,
} from './producer/index.ts'
import type { TopicView } from './topic-view.ts'

/** A client of one cluster. `await using` closes it. */
export class Client implements AsyncDisposable {
  readonly #cluster: Cluster
  /** Weak, because an idle producer need not be closed. */
  readonly #producers = new Set<WeakRef<Pick<Producer, 'close'>>>()
  readonly #finalizer = new FinalizationRegistry<WeakRef<Pick<Producer, 'close'>>>((reference) =>
    this.#producers.delete(reference),
  )
  #admin: Admin | undefined

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  get admin(): Admin {
    this.#admin ??= new Admin(this.#cluster)
    return this.#admin
  }

  producer<K = Bytes, V = Bytes>(options: ProducerOptions<K, V> = {}): Producer<K, V> {
    const producer = new Producer(this.#cluster, options)
    const reference = new WeakRef(producer)
    this.#producers.add(reference)
    this.#finalizer.register(producer, reference)
    return producer
  }

  /** Consumes a topic without a group, until the caller stops iterating. */
  consume<K = Buffer, V = Buffer>(
    topic: string,
    options: ConsumeOptions<K, V>,
  ): AsyncGenerator<ConsumedRecord<K, V>> {
    return consume(this.#cluster, topic, options)
  }

  /** Like `consume`, but yields record batches. */
  consumeBatches<K = Buffer, V = Buffer>(
    topic: string,
    options: ConsumeOptions<K, V>,
  ): AsyncGenerator<ConsumedBatch<K, V>> {
    return consumeBatches(this.#cluster, topic, options)
  }

  /** Returns cached topic metadata. By default, creates the topic if the cluster allows it. */
  topic(name: string, { create = true } = {}): Promise<TopicView> {
    return this.#cluster.topic(name, { create })
  }

  /** Fetches once from an offset, for callers that keep track of offsets themselves. */
  fetch(from: FetchFrom, options: FetchLimits = {}): Promise<FetchedRecords> {
    return fetchOnce(this.#cluster, from, options)
  }

  /** Like `fetch`, but returns the undecoded batches. The last one may be partial. */
  async fetchBatches(from: FetchFrom, options: Omit<FetchLimits, 'budget'> = {}): Promise<Buffer> {
    return (await fetchBatches(this.#cluster, from, options)).batches
  }

  /** Resolves a position to an offset in each of `partitions` (default: all). */
  async offsets(
    topic: string,
    position: Position,
    partitions?: readonly number[],
    isolationLevel?: IsolationLevel,
  ) {
    const all = (await this.#cluster.topic(topic)).partitions.map(({ partition }) => partition)
    return resolvePosition(
      this.#cluster,
      { topic, partitions: partitions ?? all, isolationLevel },
      position,
    )
  }

  /** Creates a consumer of manually assigned partitions, which the caller must close. */
  partitionConsumer<K = Buffer, V = Buffer>(
    options: PartitionConsumerOptions<K, V> = {},
  ): PartitionConsumer<K, V> {
    return new PartitionConsumer(this.#cluster, options)
  }

  /** Creates a consumer of undecoded batches, which the caller must dispose of. */
  batchConsumer(options: FetchOptions = {}): BatchConsumer {
    return new BatchConsumer(this.#cluster, options)
  }

  /** Creates a group consumer. */
  consumer<K = Buffer, V = Buffer>(options: GroupConsumerOptions<K, V>): GroupConsumer<K, V> {
    return new GroupConsumer(this.#cluster, options)
  }

  /** Creates a member of a group with an application-defined protocol. It joins on `run`. */
  groupMembership(options: GroupMembershipOptions, protocol: GroupProtocol): GroupMembership {
    return new GroupMembership(this.#cluster, options, protocol)
  }

  /** Allocates a producer id for callers that assign sequence numbers themselves (KIP-98). */
  initProducerId(): Promise<ProducerIdentity> {
    return initProducerId(this.#cluster)
  }

  /** Writes one encoded batch. Resolves with the offset of its first record. */
  writeBatch(
    target: TopicPartition,
    batch: { readonly records: Buffer; readonly acks?: Acks },
  ): Promise<bigint> {
    return writeBatch(this.#cluster, target, batch)
  }

  /** Appends batches at their own offsets to a mirror topic of a Naru cluster. */
  writeMirrored(target: TopicPartition, batches: Buffer): Promise<void> {
    return writeMirrored(this.#cluster, target, batches)
  }

  /** Returns a view of this client that stops retrying when `signal` aborts. */
  withSignal(signal: AbortSignal): Client {
    return new Client(this.#cluster.withSignal(signal))
  }

  /** Flushes and closes the producers of this client, then closes its connections. */
  async close(): Promise<void> {
    await Promise.all([...this.#producers].map((producer) => producer.deref()?.close()))
    await this.destroy()
  }

  /** Closes the connections immediately. Unacknowledged sends fail. */
  destroy(): Promise<void> {
    return this.#cluster.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
