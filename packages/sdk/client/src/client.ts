import { Admin } from './admin/admin.ts'
import { BatchApi } from './batch-api.ts'
import { batchApi } from './batch-api-key.ts'
import type { Cluster, TopicView } from './cluster.ts'
import {
  type ConsumedBatch,
  type ConsumedRecord,
  type ConsumeOptions,
  consume,
  consumeBatches,
  type FetchedRecords,
  type FetchFrom,
  type FetchLimits,
  fetchOnce,
  PartitionConsumer,
  type PartitionConsumerOptions,
} from './consumer/index.ts'
import {
  checkMembership,
  GroupConsumer,
  type GroupConsumerOptions,
  GroupMembership,
  type GroupMembershipOptions,
  type GroupProtocol,
} from './groups/index.ts'
import {
  type IsolationLevel,
  isIsolationLevel,
  isPosition,
  type Position,
  resolvePosition,
} from './offsets.ts'
import { partitionFields } from './partition-views.ts'
import { type Bytes, Producer, type ProducerOptions } from './producer/index.ts'
import { Queue, type QueueOptions } from './queues/index.ts'
import { type CloseOptions, closeRules } from './resources.ts'
import { clientTracing, type Tracing } from './tracing/index.ts'
import {
  isTypedTopic,
  type KeyOf,
  nameOf,
  type TypedTopic,
  type ValueOf,
  withDeserializersOf,
} from './typed/index.ts'
import { checkArguments, checkOptions, is } from './validation.ts'

const isTopic = is.either(is.string, is.rule('a typed topic', isTypedTopic))
const isConsumed = is.rule('a consumed record or batch', (value) => {
  const { topic, headers, records } = Object(value)
  return typeof topic === 'string' && Array.isArray(records ?? headers)
})

/**
 * A client of one cluster, created by `connect`. `await using` closes it. Calls fail with a
 * `NaruError`; retriable errors are first retried for `retryTimeoutMs`, unless a method says
 * otherwise.
 *
 * @example
 * ```ts
 * import { connect, serdes } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const options = { from: 'earliest', untilEnd: true, valueDeserializer: serdes.string } as const
 * for await (const { partition, offset, value } of client.consume('orders', options)) {
 *   console.log(partition, offset, value)
 * }
 * ```
 */
export class Client implements AsyncDisposable {
  readonly #cluster: Cluster
  #admin: Admin | undefined

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** The admin API. It shares the client's connections, and need not be closed. */
  get admin(): Admin {
    this.#admin ??= new Admin(this.#cluster, this)
    return this.#admin
  }

  /** @internal */
  get [batchApi](): BatchApi {
    return new BatchApi(this.#cluster)
  }

  /** @internal */
  get [clientTracing](): Tracing | undefined {
    return this.#cluster.tracing
  }

  /**
   * Creates a producer, without any I/O. `close` flushes and closes it with the client.
   *
   * @throws NaruError with NARU_INVALID for an invalid option.
   */
  producer<K = Bytes, V = Bytes>(options: ProducerOptions<K, V> = {}): Producer<K, V> {
    checkArguments('producer', arguments, { options: is.options })
    const producer = new Producer(this.#cluster, options)
    this.#cluster.resources.addWeak(producer)
    return producer
  }

  /**
   * Consumes a topic without a group, and commits nothing. Yields the records of each partition in
   * offset order; partitions are interleaved, and those that are added later are not read. Starts
   * on the first `next`, and ends when the caller stops iterating, `signal` aborts, or `until` or
   * `untilEnd` is reached. Without such a limit, it outlives any outage once it has found its start
   * offsets, and ends when the client closes.
   *
   * The iteration throws a `DeserializationError`, or a `NaruError` if the topic does not exist or
   * an offset is out of range (OFFSET_OUT_OF_RANGE). A position is never reset. With a limit, it
   * also throws if a partition is unavailable for `retryTimeoutMs`, or the client closes first.
   */
  consume<K = Buffer, V = Buffer, T extends string | TypedTopic = string>(
    topic: T,
    options: ConsumeOptions<K, V>,
  ): AsyncGenerator<ConsumedRecord<KeyOf<T, K>, ValueOf<T, V>>> {
    checkArguments('consume', arguments, { topic: isTopic, options: is.object })
    return consume(this.#cluster, nameOf(topic), withDeserializersOf(topic, options))
  }

  /** Like `consume`, but yields non-empty batches, each with records of one partition. */
  consumeBatches<K = Buffer, V = Buffer, T extends string | TypedTopic = string>(
    topic: T,
    options: ConsumeOptions<K, V>,
  ): AsyncGenerator<ConsumedBatch<KeyOf<T, K>, ValueOf<T, V>>> {
    checkArguments('consumeBatches', arguments, { topic: isTopic, options: is.object })
    return consumeBatches(this.#cluster, nameOf(topic), withDeserializersOf(topic, options))
  }

  /**
   * Returns topic metadata, from the cache if possible; `admin.describeTopic` always asks a broker.
   * By default, creates the topic if the cluster allows it. Rejects with UNKNOWN_TOPIC_OR_PARTITION
   * if the topic is still missing after `unknownTopicTimeoutMs`.
   */
  async topic(name: string, options: { readonly create?: boolean } = {}): Promise<TopicView> {
    checkArguments('topic', arguments, { name: is.string, options: is.options })
    const { create = true } = checkOptions('topic', options, { create: is.boolean })
    return this.#cluster.topic(name, { create })
  }

  /**
   * Fetches once, for callers that keep track of offsets themselves. Resolves with the records from
   * `from.offset` on, in offset order, or with none if none arrives within `maxWaitMs`. Continue at
   * `nextOffset`, which can advance without records, past transaction markers and aborted records.
   * If it does not advance, there is nothing more to read yet: the call waits out a quota, even
   * beyond `maxWaitMs`. Rejects with a `GapError` if the offset is outside the log.
   */
  async fetch(from: FetchFrom, options: FetchLimits = {}): Promise<FetchedRecords> {
    checkArguments('fetch', arguments, {
      from: is.shape({ ...partitionFields, offset: is.int64 }),
      options: is.options,
    })
    return fetchOnce(this.#cluster, from, options)
  }

  /**
   * Resolves a position to an offset in each of `partitions` (default: all), keyed by partition. A
   * timestamp after the last record yields the end offset. Relative positions are clamped to the
   * log, but an absolute offset is returned unchecked. Rejects with UNKNOWN_TOPIC_OR_PARTITION if
   * the topic does not exist.
   */
  async offsets(
    topic: string,
    position: Position,
    partitions?: readonly number[],
    isolationLevel?: IsolationLevel,
  ) {
    checkArguments('offsets', arguments, {
      topic: is.string,
      position: isPosition,
      partitions: is.optional(is.arrayOf(is.integer(0))),
      isolationLevel: is.optional(isIsolationLevel),
    })
    const call = this.#cluster.startCall()
    const all = (await call.topic(topic)).partitions.map(({ partition }) => partition)
    return resolvePosition(call, { topic, partitions: partitions ?? all, isolationLevel }, position)
  }

  /**
   * Creates a consumer of manually assigned partitions. Close it when it is no longer needed.
   *
   * @throws NaruError with NARU_INVALID for an invalid option.
   */
  partitionConsumer<K = Buffer, V = Buffer>(
    options: PartitionConsumerOptions<K, V> = {},
  ): PartitionConsumer<K, V> {
    checkArguments('partitionConsumer', arguments, { options: is.options })
    return new PartitionConsumer(this.#cluster, options)
  }

  /**
   * Creates a group consumer, without any I/O. It joins the group when it starts to consume.
   *
   * @throws NaruError with NARU_INVALID for an invalid option.
   */
  consumer<K = Buffer, V = Buffer>(options: GroupConsumerOptions<K, V>): GroupConsumer<K, V> {
    checkArguments('consumer', arguments, { options: is.object })
    return new GroupConsumer(this.#cluster, options)
  }

  /**
   * Creates a queue for the share group `groupId`, without any I/O. Each call of its `process`
   * joins the group as one worker. Requires Naru, or Kafka 4.2 or later.
   *
   * @throws NaruError with NARU_INVALID for an invalid option.
   */
  queue<K = Buffer, V = Buffer>(groupId: string, options: QueueOptions<K, V> = {}): Queue<K, V> {
    checkArguments('queue', arguments, { groupId: is.name, options: is.options })
    return new Queue(this.#cluster, groupId, options)
  }

  /**
   * Creates a member of a group with an application-defined protocol. It joins on `run`.
   *
   * @throws NaruError with NARU_INVALID for an invalid option.
   */
  groupMembership(options: GroupMembershipOptions, protocol: GroupProtocol): GroupMembership {
    checkArguments('groupMembership', arguments, { options: is.object, protocol: is.object })
    return new GroupMembership(this.#cluster, checkMembership(options, protocol), protocol)
  }

  /**
   * Calls `operation` with the OpenTelemetry `process` span of a consumed record or batch active,
   * so that its spans and sends become children of that span, and its failure is recorded. In the
   * body of a `subscribe` or `consume` loop, that is the span which the loop has started for the
   * record. Otherwise it is a new one, which names `groupId`. Without an SDK, only calls
   * `operation`.
   *
   * @example
   * ```ts
   * import { connect } from '@naru/client'
   *
   * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
   * const producer = client.producer()
   * for await (const record of client.consumer({ groupId: 'billing' }).subscribe('orders')) {
   *   await client.withSpan(record, () => producer.send({ topic: 'copies', value: record.value }))
   * }
   * ```
   */
  async withSpan<T>(
    input: ConsumedRecord<unknown, unknown> | ConsumedBatch<unknown, unknown>,
    operation: () => T,
    options: { readonly groupId?: string | undefined } = {},
  ): Promise<Awaited<T>> {
    checkArguments('withSpan', arguments, {
      input: isConsumed,
      operation: is.function,
      options: is.options,
    })
    checkOptions('withSpan', options, { groupId: is.string })
    const tracer = this.#cluster.tracing?.forConsumer(options)?.tracer
    return await (tracer === undefined ? operation() : tracer.process(input, operation))
  }

  /**
   * Returns a view of this client that stops retrying when `signal` aborts: a call then rejects
   * with the error of its last attempt. A request in flight is not cancelled. Closing the view
   * closes only what it has created, not the shared connections.
   */
  withSignal(signal: AbortSignal): Client {
    checkArguments('withSignal', arguments, { signal: is.signal })
    return new Client(this.#cluster.withSignal(signal))
  }

  /**
   * Closes everything that the client has created, within `timeoutMs`. Group consumers, queues and
   * memberships close first, as by their own `close`, in at most two thirds of that time. Then
   * readers and event streams end, and producers flush and abort their open transactions. Sends
   * that are still unacknowledged at the timeout fail with NARU_CLOSED. May be called from a
   * handler. Without `timeoutMs`, the limit is 30 s, but queues first finish their running jobs.
   */
  async close(options: CloseOptions = {}): Promise<void> {
    checkArguments('close', arguments, { options: is.options })
    const checked = checkOptions('close', options, closeRules)
    try {
      await this.#cluster.resources.close(this.#cluster.clock, checked)
    } finally {
      await this.destroy()
    }
  }

  /**
   * Closes the connections immediately, as a crash would. Unacknowledged sends and running
   * consumers fail with NARU_CLOSED, and nothing more is committed.
   */
  async destroy(): Promise<void> {
    checkArguments('destroy', arguments)
    return this.#cluster.close()
  }

  /** Calls `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
