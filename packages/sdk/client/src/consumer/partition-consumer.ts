import type { Cluster } from '../cluster.ts'
import { closedError, NaruError } from '../errors.ts'
import { isGroupMetadata } from '../group-metadata.ts'
import {
  type CommittedOffset,
  type ConsumerGroupMetadata,
  isOffsetList,
  nonMember,
  type OffsetToCommit,
} from '../groups/committed-offsets.ts'
import { CoordinatorClient } from '../groups/coordinator-client.ts'
import type { GroupStart } from '../groups/group-start.ts'
import { isPosition, type Position } from '../offsets.ts'
import {
  formatPartition,
  isPartition,
  isPartitionList,
  partitionFields,
  type TopicPartition,
} from '../partition-views.ts'
import type { Tracing } from '../tracing/index.ts'
import { checkArguments, checkOptions, is, type Rules } from '../validation.ts'
import {
  Assignment,
  isAbsolute,
  type PartitionPosition,
  partitionOf,
  positionOf,
} from './assignment.ts'
import type { ConsumedBatch } from './consumed.ts'
import {
  checkStart,
  type Deserializers,
  deserializerRules,
  type FetchOptions,
  fetchRules,
  type ResetOptions,
  resetRules,
} from './read-options.ts'
import { type PollLimits, pollRules, Reader } from './reader.ts'

/** The options of `Client.partitionConsumer`. */
export interface PartitionConsumerOptions<K = Buffer, V = Buffer>
  extends FetchOptions,
    ResetOptions,
    Deserializers<K, V> {
  /** The group that stores the offsets. The consumer does not join it. */
  readonly groupId?: string | undefined
  /**
   * The fetch wait doubles after each empty response, up to this limit.
   * @internal
   */
  readonly maxIdleWaitMs?: number | undefined
  /**
   * Whether the records are wrappers of runs (wrapped-runs.ts).
   * @internal
   */
  readonly asRuns?: boolean | undefined
}

/** A partition to assign, and where to start in it. */
export interface PartitionStart extends TopicPartition {
  /** Default: the committed offset of the group, or else `autoOffsetReset`. */
  readonly offset?: Position | undefined
  /** The leader epoch that was stored with an absolute `offset`, to detect truncation. */
  readonly leaderEpoch?: number | undefined
  /**
   * The topic to which an absolute `offset` refers, to detect its recreation.
   * @internal
   */
  readonly sourceTopicId?: string | undefined
}

/** Limits how long one `poll` waits, and how much it returns. */
export interface PollOptions extends PollLimits {
  /** Maximum time to wait for records. Default: unlimited. */
  readonly timeoutMs?: number | undefined
  /** Ends the wait when aborted. */
  readonly signal?: AbortSignal | undefined
}

const consumerRules: Rules<PartitionConsumerOptions<unknown, unknown>> = {
  ...fetchRules,
  ...resetRules,
  ...deserializerRules,
  groupId: is.name,
  maxIdleWaitMs: is.integer(0),
  asRuns: is.boolean,
}

/** A negative timeout, as from a deadline that has passed, does not wait. */
const rules: Rules<PollOptions> = {
  ...pollRules,
  timeoutMs: is.number(-Infinity),
  signal: is.signal,
}

const isStart = is.shape({
  ...partitionFields,
  offset: is.optional(isPosition),
  leaderEpoch: is.optional(is.int32),
})

/**
 * Consumes manually assigned partitions of any topics in batches. Methods may be called while a
 * `poll` is waiting. `seek`, `pause`, `resume`, `position`, `endOffset` and `lag` fail with
 * NARU_INVALID for a partition that is not assigned. Committed offsets require a `groupId`.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await using consumer = client.partitionConsumer({ groupId: 'audit' })
 * await consumer.assign([{ topic: 'orders', partition: 0, offset: 'earliest' }])
 * for (const { records } of await consumer.poll({ timeoutMs: 1000 })) console.log(records.length)
 * await consumer.commit()
 * ```
 */
export class PartitionConsumer<K = Buffer, V = Buffer> implements AsyncDisposable {
  readonly #cluster: Cluster
  readonly #groupId: string | undefined
  readonly #start: Position | 'none'
  readonly #assignment: Assignment
  readonly #reader: Reader<K, V>
  readonly #tracing: Tracing | undefined
  readonly #registration: Disposable
  #coordinator: CoordinatorClient | undefined
  #isClosed = false

  /** @internal */
  constructor(cluster: Cluster, options: PartitionConsumerOptions<K, V>) {
    checkOptions('partitionConsumer', options, consumerRules)
    this.#cluster = cluster
    this.#groupId = options.groupId
    this.#start = options.autoOffsetReset ?? (options.groupId === undefined ? 'latest' : 'earliest')
    this.#assignment = new Assignment(cluster, options)
    this.#reader = new Reader(cluster, this.#assignment, options)
    this.#tracing = cluster.tracing?.forConsumer(options)
    this.#registration = cluster.resources.add({ close: () => this.close() })
  }

  /** The assigned partitions, including paused ones. */
  get assignment(): TopicPartition[] {
    return this.#assignment.cursors.map(partitionOf)
  }

  /** The assigned partitions that are paused. */
  get paused(): TopicPartition[] {
    return this.#assignment.cursors.filter(({ isPaused }) => isPaused).map(partitionOf)
  }

  /**
   * The group to pass to `Transaction.sendOffsets`. The consumer is not a member, so only the
   * transactional id fences zombies. Throws NARU_INVALID without a `groupId`.
   */
  get groupMetadata(): ConsumerGroupMetadata {
    if (this.#groupId !== undefined) return { ...nonMember, groupId: this.#groupId }
    throw new NaruError('NARU_INVALID', 'groupId is required to use committed offsets')
  }

  /**
   * Adds partitions to the assignment, or moves those that are already in it. Absolute offsets take
   * effect synchronously and are not checked until the next fetch; other positions are looked up
   * first. If a lookup fails, the other partitions may still be assigned. Rejects with NARU_INVALID
   * if a partition has neither an offset nor a committed one, and `autoOffsetReset` is `none`.
   */
  async assign(partitions: readonly PartitionStart[]): Promise<void> {
    checkArguments('assign', arguments, { partitions: is.arrayOf(isStart) })
    for (const start of partitions) checkStart(start)
    const lookups = [...Map.groupBy(partitions, ({ offset }) => offset)].map(
      async ([position, entries]) => {
        const starts: (PartitionStart & { offset: bigint })[] = isAbsolute(position)
          ? entries.map((entry) => ({ ...entry, offset: position }))
          : await this.#lookUp(entries, position)
        for (const start of starts)
          this.#assignment.set(start, start.offset, start.leaderEpoch).topicId = start.sourceTopicId
      },
    )
    await Promise.all(lookups)
  }

  /**
   * Like `assign`, for a caller that is a `member` of the group through `Client.groupMembership`.
   * @internal
   */
  async assignAsMember(
    partitions: readonly TopicPartition[],
    member: ConsumerGroupMetadata,
    start: GroupStart,
  ): Promise<void> {
    const topicIds = await this.#assignment.identifyTopics(partitions)
    const committed = await this.committed(partitions)
    const chosen = await start.resolve(this.#assignment, without(partitions, committed))
    // kafkajs commits no start, so the only ones committed are those that prevent skipped records.
    await this.commit(
      chosen.filter((position) => !start.isFromBeginning(position)),
      member,
    )
    await this.assign(withTopicIds([...committed, ...chosen], topicIds))
  }

  /**
   * The `sourceTopicId` of a partition's position, if it is known.
   * @internal
   */
  topicIdOf(partition: TopicPartition): string | undefined {
    return this.#assignment.topicIdOf(partition)
  }

  /**
   * When an assigned partition was last fetched, on the monotonic clock, and its `endOffset` then.
   * @internal
   */
  lastFetchOf(partition: TopicPartition): { fetchedAtMs: number; endOffset: bigint } | undefined {
    const { fetchedAtMs, endOffset } = this.#assignment.select([partition])[0] ?? {}
    if (fetchedAtMs === undefined || endOffset === undefined) return undefined
    return { fetchedAtMs, endOffset }
  }

  /** Removes partitions, by default all, and discards their buffered records. */
  unassign(partitions: readonly TopicPartition[] = this.assignment): void {
    checkArguments('unassign', arguments, { partitions: is.optional(isPartitionList) })
    this.#assignment.delete(partitions)
  }

  /**
   * Waits for records, returns at most one batch per partition, and advances the positions. The
   * result is empty on timeout, abort or close, and also if only a position or an end offset has
   * changed.
   *
   * Rejects with a `NaruError`, such as a `DeserializationError`, if a partition cannot be read or
   * is unavailable for the client's `retryTimeoutMs`. No record is skipped, and the consumer
   * remains usable. Rejects with NARU_CLOSED if called after `close`.
   */
  async poll(options: PollOptions = {}): Promise<ConsumedBatch<K, V>[]> {
    checkArguments('poll', arguments, { options: is.options })
    const { timeoutMs = Infinity, signal } = checkOptions('poll', options, rules)
    this.#requireOpen()
    const { progress } = this.#reader
    let isExpired = false
    const expire = () => {
      isExpired = true
      this.#assignment.changed.notify()
    }
    const timer =
      timeoutMs === Infinity ? undefined : this.#cluster.clock.setTimer(timeoutMs, expire)
    try {
      const isDone = () => isExpired || this.#isClosed || this.#reader.progress !== progress
      const batches = (await this.#reader.next(signal, isDone)) ? this.#reader.drain(options) : []
      for (const batch of batches) this.#tracing?.tracer?.receive(batch)
      return batches
    } finally {
      timer?.cancel()
    }
  }

  /**
   * Moves the position of a partition and discards its buffered records. Resolves with the new
   * offset. An absolute offset takes effect synchronously; `leaderEpoch` is the epoch that was
   * stored with it, to detect truncation.
   */
  async seek(partition: TopicPartition, position: Position, leaderEpoch?: number): Promise<bigint> {
    checkArguments('seek', arguments, {
      partition: isPartition,
      position: isPosition,
      leaderEpoch: is.optional(is.int32),
    })
    return this.#assignment.seek(partition, position, leaderEpoch)
  }

  /** Rewinds every partition to its committed offset, or else to where it was assigned. */
  async seekToCommitted(): Promise<void> {
    checkArguments('seekToCommitted', arguments)
    const { cursors } = this.#assignment
    this.#assignment.rewind(cursors, await this.committed(cursors))
  }

  /** Stops returning records of the partitions. Those already fetched are kept for `resume`. */
  pause(partitions: readonly TopicPartition[]): void {
    checkArguments('pause', arguments, { partitions: isPartitionList })
    this.#assignment.setPaused(partitions, true)
  }

  /** Undoes `pause`. Each partition continues at its position. */
  resume(partitions: readonly TopicPartition[]): void {
    checkArguments('resume', arguments, { partitions: isPartitionList })
    this.#assignment.setPaused(partitions, false)
  }

  /** The offset of the next record. It also passes transaction markers and aborted records. */
  position(partition: TopicPartition): bigint {
    checkArguments('position', arguments, { partition: isPartition })
    return this.#assignment.require(partition).offset
  }

  /** The positions of all partitions, as `commit` and `sendOffsets` take them. */
  positions(): PartitionPosition[] {
    checkArguments('positions', arguments)
    return this.#assignment.cursors.map(positionOf)
  }

  /**
   * The last stable offset as of the last fetch, or the high watermark under read_uncommitted.
   * Undefined before the first fetch.
   */
  endOffset(partition: TopicPartition): bigint | undefined {
    checkArguments('endOffset', arguments, { partition: isPartition })
    return this.#assignment.require(partition).endOffset
  }

  /** The distance from `position` to `endOffset`, at least 0. Undefined before the first fetch. */
  lag(partition: TopicPartition): bigint | undefined {
    checkArguments('lag', arguments, { partition: isPartition })
    return this.#assignment.lag(partition)
  }

  /**
   * Commits offsets, by default the positions, which cover every record that `poll` has returned.
   * Commits apply in call order, and may move an offset backward. If the group has members,
   * `member` must be one of them, or the coordinator rejects the commit. Rejects with NARU_INVALID
   * if an offset is negative.
   */
  async commit(
    offsets: readonly OffsetToCommit[] = this.positions(),
    member = this.groupMetadata,
  ): Promise<void> {
    checkArguments('commit', arguments, {
      offsets: is.optional(isOffsetList),
      member: is.optional(isGroupMetadata),
    })
    const group = this.#group
    const topicIds = offsets.map(this.#assignment.topicIdOf)
    await group.inOrder(async () =>
      group.commit(await group.connection(), offsets, member, topicIds),
    )
  }

  /**
   * Returns committed offsets, omitting partitions that have none. Waits for open transactions that
   * have sent offsets (KIP-447), unless `requireStable` is false.
   */
  async committed(
    partitions: readonly TopicPartition[] = this.assignment,
    options: { readonly requireStable?: boolean } = {},
  ): Promise<CommittedOffset[]> {
    checkArguments('committed', arguments, {
      partitions: is.optional(isPartitionList),
      options: is.options,
    })
    const { requireStable } = checkOptions('committed', options, { requireStable: is.boolean })
    return this.#group.committed(partitions, requireStable)
  }

  /** Ends a waiting `poll` and closes the consumer's connections. Commits nothing. */
  async close(): Promise<void> {
    checkArguments('close', arguments)
    this.#isClosed = true
    this.#registration[Symbol.dispose]()
    this.unassign()
    await Promise.all([this.#reader[Symbol.asyncDispose](), this.#coordinator?.close()])
  }

  /** Calls `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #group(): CoordinatorClient {
    this.#requireOpen()
    this.#coordinator ??= new CoordinatorClient(this.#cluster, this.groupMetadata.groupId)
    return this.#coordinator
  }

  #requireOpen(): void {
    if (this.#isClosed) throw closedError('consumer')
  }

  async #lookUp(partitions: readonly TopicPartition[], position: Position | undefined) {
    const topicIds = await this.#assignment.currentTopicIds(partitions)
    const positions = await this.#resolve(partitions, position)
    // The lookup of an offset waits for a topic that is being created, which has an id by now.
    const unidentified = partitions.filter(({ topic }) => !topicIds.has(topic))
    const lateIds = await this.#assignment.currentTopicIds(unidentified)
    return withTopicIds(positions, new Map([...topicIds, ...lateIds]))
  }

  async #resolve(
    partitions: readonly TopicPartition[],
    position: Position | undefined,
  ): Promise<PartitionPosition[]> {
    if (position !== undefined) return this.#assignment.resolve(partitions, position)
    const committed = this.#groupId === undefined ? [] : await this.committed(partitions)
    const missing = without(partitions, committed)
    return [...committed, ...(await this.#assignment.resolve(missing, this.#start))]
  }
}

function without(partitions: readonly TopicPartition[], excluded: readonly TopicPartition[]) {
  const names = new Set(excluded.map(formatPartition))
  return partitions.filter((entry) => !names.has(formatPartition(entry)))
}

function withTopicIds(
  positions: readonly PartitionPosition[],
  topicIds: ReadonlyMap<string, string>,
) {
  return positions.map((position) => ({ ...position, sourceTopicId: topicIds.get(position.topic) }))
}
