/** A group consumer. It is a member of the group while its records are being iterated. */

import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import type { Position } from '../offsets.ts'
import type { TopicPartition } from '../partition-views.ts'
import {
  type GroupConsumerOptions,
  type GroupSettings,
  type RejoinHook,
  resolveGroupSettings,
} from './group-member.ts'
import type { GroupBatch, GroupRecord, SubscribeOptions, Topics } from './group-record.ts'
import { GroupSession } from './group-session.ts'
import { type ProcessOptions, RecordTasks } from './record-tasks.ts'
import { runTransform, type Transformer, type TransformOptions } from './transform.ts'

export class GroupConsumer<K = Buffer, V = Buffer> {
  readonly #cluster: Cluster
  readonly #options: GroupConsumerOptions<K, V>
  readonly #hook: RejoinHook
  #session: GroupSession<K, V> | undefined

  constructor(cluster: Cluster, options: GroupConsumerOptions<K, V>, hook: RejoinHook = {}) {
    this.#hook = hook
    this.#cluster = cluster
    this.#options = options
  }

  /** The currently assigned partitions. */
  get assignment(): readonly TopicPartition[] {
    return this.#session?.owned.partitions ?? []
  }

  /**
   * For `sendOffsets` (KIP-447). If partitions were lost since the last delivery, it names the old
   * generation, so that the coordinator rejects their offsets.
   */
  get groupMetadata(): ConsumerGroupMetadata {
    return this.#subscribed.owned.groupMetadata
  }

  /**
   * Joins the group and yields records. A record counts as processed when the next one is
   * requested. Ending the iteration commits the processed offsets and leaves the group.
   */
  async *subscribe(
    topics: Topics,
    options: SubscribeOptions = {},
  ): AsyncGenerator<GroupRecord<K, V>> {
    const session = this.#join(topics, options)
    try {
      for (let pending = await session.next(); pending; pending = await session.next()) {
        const delivery = session.owned.begin(pending.cursor)
        if (delivery === undefined) continue
        for (const next of pending.records) {
          if (session.isStopping || !session.owned.renew(delivery)) break
          yield session.takeRecord(pending, next)
        }
        session.owned.end(delivery)
      }
    } finally {
      await this.#leave(session)
    }
  }

  /**
   * Like `subscribe`, but yields batches, which are acknowledged independently with `processed`.
   */
  async *batches(topics: Topics, options: SubscribeOptions = {}): AsyncGenerator<GroupBatch<K, V>> {
    const session = this.#join(topics, options)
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
   * unprocessed record. Resolves when the signal aborts; rejects if a record fails permanently.
   */
  async process(
    topics: Topics,
    handle: (record: GroupRecord<K, V>) => unknown,
    options: ProcessOptions = {},
  ): Promise<void> {
    const tasks = new RecordTasks(this.#cluster, handle, options)
    const session = this.#join(topics, {
      ...options,
      signal: AbortSignal.any([tasks.failed, ...(options.signal ? [options.signal] : [])]),
      onDeserializationError:
        this.#options.onDeserializationError ??
        ((error) => tasks.reject(error, error.record, error)),
    })
    try {
      for (let pending = await session.next(); pending; pending = await session.next()) {
        for (const next of pending.records) {
          const delivery = session.isStopping ? undefined : session.owned.begin(pending.cursor)
          if (delivery === undefined) break
          await tasks.add(session.takeRecord(pending, next), () => session.owned.end(delivery))
        }
      }
    } finally {
      await tasks.idle()
      await this.#leave(session)
    }
    tasks.throwIfFailed()
  }

  /**
   * Processes records exactly once. Calls `transform` for each available batch, then commits its
   * output and the input offsets in one transaction. After a transient failure it aborts, rewinds
   * and calls `transform` again. Reads with `read_committed` by default, and never auto-commits.
   * Resolves when the signal aborts; rejects if `transform` throws or the producer fails.
   */
  async transform<OutK, OutV>(
    topics: Topics,
    options: TransformOptions<OutK, OutV>,
    transform: Transformer<K, V, OutK, OutV>,
  ): Promise<void> {
    // Aborts a predecessor's open transaction, whose pending offsets would block the offset fetch.
    await options.producer.initTransactions()
    const { isolationLevel = 'read_committed' } = this.#options
    const session = this.#join(topics, { ...options, isolationLevel, commit: 'manual' })
    try {
      await runTransform(this.#cluster, session, transform, options)
    } finally {
      await this.#leave(session)
    }
  }

  /** Commits `offsets`, or else the processed offsets, of the assigned partitions. */
  async commit(offsets?: readonly (TopicPartition & { readonly offset: bigint })[]): Promise<void> {
    const { owned } = this.#subscribed
    await (offsets === undefined ? owned.commit() : owned.commitOffsets(offsets))
  }

  /** Seeks an assigned partition. Resolves with the new offset. */
  seek(partition: TopicPartition, position: Position): Promise<bigint> {
    return this.#subscribed.owned.assignment.seek(partition, position)
  }

  /**
   * Rewinds every partition to its committed offset, or else to where it was assigned. Call it
   * after aborting a transaction.
   */
  seekToCommitted(): Promise<void> {
    return this.#subscribed.owned.seekToCommitted()
  }

  /** The offset of the next record to deliver from an assigned partition. */
  position(partition: TopicPartition): bigint {
    return this.#subscribed.owned.assignment.require(partition).offset
  }

  /** The distance from `position` to the end offset of the last fetch; undefined before that. */
  lag(partition: TopicPartition): bigint | undefined {
    return this.#subscribed.owned.assignment.lag(partition)
  }

  /** Suspends fetching from the partitions until `resume` or until they are reassigned. */
  pause(partitions: readonly TopicPartition[]): void {
    this.#subscribed.owned.assignment.setPaused(partitions, true)
  }

  resume(partitions: readonly TopicPartition[]): void {
    this.#subscribed.owned.assignment.setPaused(partitions, false)
  }

  /**
   * After `onRevoking`, stops waiting for in-flight records. The next owner receives them again.
   */
  release(partitions: readonly TopicPartition[]): void {
    this.#subscribed.owned.release(partitions)
  }

  /** Rejoins a classic group, for example because the user data of an assignor has changed. */
  requestRejoin(): void {
    this.#subscribed.member.requestRejoin()
  }

  get #subscribed(): GroupSession<K, V> {
    if (this.#session === undefined) throw this.#stateError('is not subscribed')
    return this.#session
  }

  #join(topics: Topics, overrides: Partial<GroupSettings<K, V>>): GroupSession<K, V> {
    if (this.#session !== undefined) throw this.#stateError('is already subscribed')
    const settings = resolveGroupSettings(topics, { ...this.#options, ...overrides })
    this.#session = new GroupSession(this.#cluster, settings, this.#hook)
    return this.#session
  }

  /** The session stays accessible meanwhile, so that `onRevoked` can commit. */
  async #leave(session: GroupSession<K, V>): Promise<void> {
    try {
      await session.close()
    } finally {
      this.#session = undefined
    }
  }

  #stateError(state: string): NaruError {
    return new NaruError('NARU_INVALID', `the consumer of group ${this.#options.groupId} ${state}`)
  }
}
