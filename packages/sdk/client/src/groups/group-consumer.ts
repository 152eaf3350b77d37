/** A group consumer. It is a member of the group while its records are being iterated. */

import { unlessAborted } from '@naru/async'
import type { Cluster } from '../cluster.ts'
import { pastMarkers } from '../consumer/assignment.ts'
import { closedError, NaruError } from '../errors.ts'
import { isPosition } from '../offsets.ts'
import { isPartition, isPartitionList, type TopicPartition } from '../partition-views.ts'
import { type CloseOptions, closeTimeoutOf } from '../resources.ts'
import type { Delivered } from '../typed/index.ts'
import { checkArguments, is } from '../validation.ts'
import {
  type ConsumerGroupMetadata,
  isOffsetList,
  type OffsetToCommit,
} from './committed-offsets.ts'
import {
  type GroupConsumerOptions,
  type GroupSettings,
  resolveGroupSettings,
} from './group-member.ts'
import {
  checkConsumer,
  checkProcess,
  checkSubscribe,
  checkTransform,
  isTopics,
} from './group-options.ts'
import type {
  GroupRecord,
  Position,
  ProcessOptions,
  SubscribeOptions,
  Topics,
} from './group-record.ts'
import { GroupSession } from './group-session.ts'
import { RecordTasks } from './record-tasks.ts'
import {
  type Transaction,
  type Transformer,
  TransformLoop,
  type TransformOptions,
} from './transform.ts'

/** The shares of the timeout of `close` for which it waits for the records in flight. */
const drainShares = {
  handlers: 1 / 2,
  /** Short, because the body of the loop may be the caller, or the iterator may be forgotten. */
  loop: 1 / 10,
}

/**
 * A consumer that is a member of its group while `subscribe`, `batches`, `process` or `transform`
 * runs. Only one of these may run at a time. At other times, the remaining methods and
 * `groupMetadata` fail with NARU_INVALID, as do `seek`, `position`, `lag`, `pause` and `resume` for
 * a partition that is not assigned.
 *
 * A member outlives outages of any length, and reports them as `background-error` events. To stop
 * it, end the iteration, abort its `signal`, or close the consumer or its client.
 *
 * @example
 * ```ts
 * import { connect, serdes } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const consumer = client.consumer({ groupId: 'shipping', valueDeserializer: serdes.string })
 * for await (const record of consumer.subscribe('orders')) {
 *   console.log(record.value) // Counts as processed when the loop requests the next record.
 * }
 * ```
 */
export class GroupConsumer<K = Buffer, V = Buffer> implements AsyncDisposable {
  readonly #cluster: Cluster
  readonly #options: GroupConsumerOptions<K, V>
  readonly #closing = new AbortController()
  #session: GroupSession<K, V> | undefined
  #drainShare = drainShares.loop

  /** @internal */
  constructor(cluster: Cluster, options: GroupConsumerOptions<K, V>) {
    this.#cluster = cluster
    this.#options = checkConsumer(options)
  }

  /** The currently assigned partitions. Empty while the consumer is not a member. */
  get assignment(): readonly TopicPartition[] {
    return (
      this.#session?.owned.assignment.cursors.map(({ topic, partition }) => ({
        topic,
        partition,
      })) ?? []
    )
  }

  /**
   * The membership to pass to `Transaction.sendOffsets` (KIP-447). If partitions were lost since
   * the last delivery, it names the old generation, so that the coordinator rejects their offsets.
   */
  get groupMetadata(): ConsumerGroupMetadata {
    return this.#subscribed.owned.groupMetadata
  }

  /**
   * Joins the group on the first `next`, and yields the records of each partition in offset order,
   * at least once. A new group starts at `autoOffsetReset`, and any other at its committed offsets.
   *
   * A record counts as processed when the next one is requested, so the record at which a loop
   * breaks or throws is delivered again, unless it was committed explicitly. Ending the iteration,
   * also through `signal`, leaves the group and, unless `commit` is `manual`, commits the processed
   * offsets.
   *
   * The iteration throws NARU_INVALID for an invalid option, a `DeserializationError`, the error of
   * a rebalance callback, or a `NaruError` that ends the membership, as when an ACL denies the
   * group or a topic. A topic that does not exist is reported as a `background-error`, and awaited.
   */
  subscribe<T extends Topics>(
    topics: T,
    options?: SubscribeOptions,
  ): AsyncGenerator<Delivered<T, K, V>['record']>
  async *subscribe(topics: Topics, options: SubscribeOptions = {}): AsyncGenerator<unknown> {
    checkArguments('subscribe', arguments, { topics: isTopics, options: is.options })
    const checked = checkSubscribe('subscribe', topics, options)
    using _ = this.#register()
    const session = this.#join(topics, checked, drainShares.loop)
    try {
      for (let pending = await session.next(); pending; pending = await session.next()) {
        const delivery = session.owned.begin(pending.cursor)
        if (delivery === undefined) continue
        const tracer = session.tracing?.tracer
        for (const next of pending.records) {
          if (session.isStopping || !session.owned.renew(delivery)) break
          const record = session.takeRecord(pending, next)
          if (tracer === undefined) yield record
          else yield* tracer.iterate(record)
        }
        session.owned.end(delivery)
      }
    } finally {
      await this.#leave(session)
    }
  }

  /**
   * Like `subscribe`, but yields batches, each with records of one partition. The caller must
   * acknowledge every batch with `processed`, in any order. The committed offset of a partition
   * does not pass its first unacknowledged record.
   */
  batches<T extends Topics>(
    topics: T,
    options?: SubscribeOptions,
  ): AsyncGenerator<Delivered<T, K, V>['batch']>
  async *batches(topics: Topics, options: SubscribeOptions = {}): AsyncGenerator<unknown> {
    checkArguments('batches', arguments, { topics: isTopics, options: is.options })
    const checked = checkSubscribe('batches', topics, options)
    using _ = this.#register()
    const session = this.#join(topics, checked, drainShares.loop)
    try {
      for (let pending = await session.next(); pending; pending = await session.next()) {
        const batch = session.deliverBatch(pending)
        if (batch !== undefined) yield batch
      }
    } finally {
      await this.#leave(session)
    }
  }

  /**
   * Calls `handle` concurrently, preserving order per partition or key, and commits up to the first
   * unprocessed record. A record is processed when the result of `handle` resolves, or when it is
   * written to the `deadLetterTopic`. Delivery is at least once.
   *
   * A record that waits behind another takes no concurrency slot, and is dropped if its partition
   * is revoked or lost, or the consumer stops. The partition's next owner receives it.
   *
   * Resolves once the signal has aborted and the running handlers have returned, or the consumer
   * is closed. Rejects with the error of a record that fails permanently, which stays uncommitted,
   * or as `subscribe` throws.
   */
  process<T extends Topics>(
    topics: T,
    handle: (record: Delivered<T, K, V>['record']) => unknown,
    options?: ProcessOptions,
  ): Promise<void>
  async process(
    topics: Topics,
    handle: (record: GroupRecord<K, V>) => unknown,
    options: ProcessOptions = {},
  ): Promise<void> {
    checkArguments('process', arguments, {
      topics: isTopics,
      handle: is.function,
      options: is.options,
    })
    const checked = checkProcess(topics, options)
    using _ = this.#register()
    const {
      onDeserializationError = (error): Promise<void> => tasks.reject(error, error.record, error),
    } = this.#options
    const session = this.#join(topics, { ...checked, onDeserializationError }, drainShares.handlers)
    const traced = session.tracing?.wrap(handle) ?? handle
    const tasks: RecordTasks<K, V> = new RecordTasks(this.#cluster, session, traced, checked)
    try {
      await tasks.run()
    } finally {
      await this.#leave(session)
    }
  }

  /**
   * Processes records exactly once. Calls `transform` for the available batches in turn, then
   * commits the output and the input offsets in one transaction. Outside of transactions, it
   * commits only the start position of a new group.
   *
   * A transaction takes input for at most a second. Batches start at one record and grow to at most
   * 500, as far as a call stays within a fifth of the producer's `transactionTimeoutMs`.
   *
   * After a transient failure or an outage it aborts, rewinds and calls `transform` again, so
   * effects outside the transaction can repeat. Resolves when the signal aborts or the consumer is
   * closed. Rejects if `transform` throws, the producer fails or `maxRetries` is exhausted, with
   * NARU_TIMEOUT if one record twice outlasts `transactionTimeoutMs`, or as `subscribe` throws.
   */
  transform<OutK, OutV, T extends Topics = string | readonly string[] | RegExp>(
    topics: T,
    options: TransformOptions<OutK, OutV>,
    transform: (
      batch: Delivered<T, K, V>['input'],
      transaction: Transaction<OutK, OutV>,
    ) => unknown,
  ): Promise<void>
  async transform<OutK, OutV>(
    topics: Topics,
    options: TransformOptions<OutK, OutV>,
    transform: Transformer<K, V, OutK, OutV>,
  ): Promise<void> {
    checkArguments('transform', arguments, {
      topics: isTopics,
      options: is.object,
      transform: is.function,
    })
    const checked = checkTransform(topics, options)
    using _ = this.#register()
    const { groupId } = this.#options
    const signal = AbortSignal.any([
      this.#closing.signal,
      ...(options.signal ? [options.signal] : []),
    ])
    // Aborts a predecessor's open transaction, whose pending offsets would block the offset fetch.
    const initialize = () => options.producer.initTransactions()
    const task = { task: 'transform', groupId, signal } as const
    await unlessAborted(this.#cluster.persist(initialize, task), signal)
    if (signal.aborted) return
    const overrides = { ...checked, commit: 'manual' } as const
    const session = this.#join(topics, overrides, drainShares.handlers)
    try {
      const traced = session.tracing?.wrap(transform) ?? transform
      const loop = new TransformLoop(this.#cluster, session, traced, options)
      await session.handlers.run(() => loop.run())
    } finally {
      await this.#leave(session)
    }
  }

  /**
   * Commits `offsets`, each that of the next record to consume, or else the processed offsets.
   * Commits apply in call order, and explicit offsets may be lower than the committed ones. Rejects
   * with ILLEGAL_GENERATION, and commits nothing, if one of their partitions is not assigned.
   * Rejects with the coordinator's error, such as UNKNOWN_MEMBER_ID, if the member was removed from
   * the group, and with NARU_INVALID if an offset is negative.
   */
  async commit(offsets?: readonly OffsetToCommit[]): Promise<void> {
    checkArguments('commit', arguments, { offsets: is.optional(isOffsetList) })
    const { owned } = this.#subscribed
    await (offsets === undefined ? owned.commit() : owned.commitOffsets(offsets))
  }

  /**
   * Moves the position of an assigned partition and discards its buffered records. Resolves with
   * the new offset. An absolute offset takes effect synchronously. The next commit may move the
   * committed offset backward.
   */
  async seek(partition: TopicPartition, position: Position): Promise<bigint> {
    checkArguments('seek', arguments, { partition: isPartition, position: isPosition })
    return this.#subscribed.owned.assignment.seek(partition, position)
  }

  /**
   * Rewinds every partition to its committed offset, or else to where it was assigned. Call it
   * after aborting a transaction.
   */
  async seekToCommitted(): Promise<void> {
    checkArguments('seekToCommitted', arguments)
    return this.#subscribed.owned.seekToCommitted()
  }

  /** The offset of the next record to deliver from an assigned partition. */
  position(partition: TopicPartition): bigint {
    checkArguments('position', arguments, { partition: isPartition })
    return this.#subscribed.owned.assignment.require(partition).offset
  }

  /**
   * The position after the transaction markers and aborted records that are known to start at an
   * offset, or undefined. An explicit `commit` stores exactly what it is given.
   * @internal
   */
  pastMarkers(position: OffsetToCommit): { offset: bigint; leaderEpoch: number } | undefined {
    const [cursor] = this.#session?.owned.assignment.select([position]) ?? []
    return cursor && pastMarkers(cursor, position.offset)
  }

  /** The distance from `position` to the end offset of the last fetch; undefined before that. */
  lag(partition: TopicPartition): bigint | undefined {
    checkArguments('lag', arguments, { partition: isPartition })
    return this.#subscribed.owned.assignment.lag(partition)
  }

  /** Suspends fetching from the partitions until `resume` or until they are reassigned. */
  pause(partitions: readonly TopicPartition[]): void {
    checkArguments('pause', arguments, { partitions: isPartitionList })
    this.#subscribed.owned.setPaused(partitions, true)
  }

  /** Undoes `pause`. Each partition continues at its position. */
  resume(partitions: readonly TopicPartition[]): void {
    checkArguments('resume', arguments, { partitions: isPartitionList })
    this.#subscribed.owned.setPaused(partitions, false)
  }

  /**
   * After `onRevoking`, stops waiting for in-flight records. The next owner receives them again.
   */
  release(partitions: readonly TopicPartition[]): void {
    checkArguments('release', arguments, { partitions: isPartitionList })
    this.#subscribed.owned.release(partitions)
  }

  /** Rejoins a classic group, for example because the user data of an assignor has changed. */
  requestRejoin(): void {
    checkArguments('requestRejoin', arguments)
    this.#subscribed.member.requestRejoin()
  }

  /**
   * Stops delivery, commits the processed offsets unless commits are manual, and leaves the group,
   * all within `timeoutMs`. The running iteration or call then ends without an error, and later
   * ones fail with NARU_CLOSED.
   *
   * Running handlers of `process` and `transform` get half of the time, and the body of a loop gets
   * a tenth. A record that is unfinished by then stays uncommitted, as does that of a handler or a
   * loop body that itself awaits this call. A failed commit is reported as a `background-error`.
   */
  async close(options: CloseOptions = {}): Promise<void> {
    checkArguments('close', arguments, { options: is.options })
    const timeoutMs = closeTimeoutOf(options)
    this.#closing.abort()
    await this.#session?.close({ drainMs: this.#drainShare * timeoutMs, timeoutMs })
  }

  /** Calls `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #subscribed(): GroupSession<K, V> {
    if (this.#session !== undefined && !this.#session.hasLeft) return this.#session
    throw this.#closing.signal.aborted
      ? closedError('consumer')
      : this.#stateError('is not subscribed')
  }

  /** Lets the client close this consumer, until the result is disposed of. */
  #register(): Disposable {
    if (this.#closing.signal.aborted) throw closedError('consumer')
    if (this.#cluster.closed.aborted) throw closedError('client')
    return this.#cluster.resources.addMember({ close: (options) => this.close(options) })
  }

  #join(
    topics: Topics,
    overrides: Partial<GroupSettings<K, V>>,
    drainShare: number,
  ): GroupSession<K, V> {
    if (this.#session !== undefined) throw this.#stateError('is already subscribed')
    const settings = resolveGroupSettings(topics, { ...this.#options, ...overrides })
    this.#drainShare = drainShare
    this.#session = new GroupSession(this.#cluster, settings)
    return this.#session
  }

  /** The session stays accessible meanwhile, so that `onRevoked` can commit. */
  async #leave(session: GroupSession<K, V>): Promise<void> {
    try {
      await session.leave()
    } finally {
      this.#session = undefined
    }
  }

  #stateError(state: string): NaruError {
    return new NaruError('NARU_INVALID', `the consumer of group ${this.#options.groupId} ${state}`)
  }
}
