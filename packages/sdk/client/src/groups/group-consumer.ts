/** A group consumer. It is a member of the group while its records are being iterated. */

import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import type { Position } from '../offsets.ts'
import type { TopicPartition } from '../partition-views.ts'
import { CoordinatorClient } from './coordinator-client.ts'
import { createMember, type GroupConsumerOptions, type RejoinHook } from './group-member.ts'
import type { GroupBatch, GroupRecord, SubscribeOptions } from './group-record.ts'
import { groupDefaults } from './membership.ts'
import { OwnedPartitions } from './owned-partitions.ts'
import { type PollOptions, pollBatches, pollRecords } from './poll.ts'
import { type ProcessOptions, RecordTasks } from './record-tasks.ts'

export class GroupConsumer {
  readonly #cluster: Cluster
  readonly #options: GroupConsumerOptions
  readonly #hook: RejoinHook
  #owned: OwnedPartitions | undefined

  constructor(cluster: Cluster, options: GroupConsumerOptions, hook: RejoinHook = {}) {
    this.#hook = hook
    this.#cluster = cluster
    this.#options = options
  }

  /** The currently assigned partitions. */
  get assignment(): readonly TopicPartition[] {
    return this.#owned?.partitions ?? []
  }

  /**
   * Joins the group and yields records. A record counts as processed when the next one is
   * requested. Ending the iteration commits the processed offsets and leaves the group.
   */
  async *subscribe(
    topics: string | readonly string[] | RegExp,
    options: SubscribeOptions = {},
  ): AsyncGenerator<GroupRecord> {
    for await (const { record, end } of this.#consume(topics, options, pollRecords)) {
      yield record
      end()
    }
  }

  /**
   * Like `subscribe`, but yields batches, which are acknowledged independently with `processed`.
   */
  batches(
    topics: string | readonly string[] | RegExp,
    options: SubscribeOptions = {},
  ): AsyncGenerator<GroupBatch> {
    return this.#consume(topics, options, pollBatches)
  }

  /**
   * Calls `handle` concurrently, preserving order per partition or key, and commits up to the first
   * unprocessed record. Resolves when the signal aborts; rejects if a record fails permanently.
   */
  async process(
    topics: string | readonly string[] | RegExp,
    handle: (record: GroupRecord) => unknown,
    options: ProcessOptions = {},
  ): Promise<void> {
    const tasks = new RecordTasks(this.#cluster, handle, options)
    const signals = options.signal === undefined ? [] : [options.signal]
    const signal = AbortSignal.any([...signals, tasks.failed])
    const deliveries = this.#consume(topics, { ...options, signal }, pollRecords, () =>
      tasks.idle(),
    )
    for await (const { record, end } of deliveries) await tasks.add(record, end)
    tasks.throwIfFailed()
  }

  /** Commits the processed offsets of all assigned partitions. */
  async commit(): Promise<void> {
    await this.#subscribed.commit()
  }

  /** Seeks an assigned partition. Resolves with the new offset. */
  seek(partition: TopicPartition, position: Position): Promise<bigint> {
    return this.#subscribed.seek(partition, position)
  }

  /** Suspends fetching from the partitions until `resume` or until they are reassigned. */
  pause(partitions: readonly TopicPartition[]): void {
    this.#subscribed.setPaused(partitions, true)
  }

  resume(partitions: readonly TopicPartition[]): void {
    this.#subscribed.setPaused(partitions, false)
  }

  /**
   * After `onRevoking`, stops waiting for in-flight records. The next owner receives them again.
   */
  release(partitions: readonly TopicPartition[]): void {
    this.#subscribed.release(partitions)
  }

  get #subscribed(): OwnedPartitions {
    if (this.#owned === undefined)
      throw invalid(`the consumer of group ${this.#options.groupId} is not subscribed`)
    return this.#owned
  }

  /** Holds group membership during the iteration. Awaits `drain` before leaving. */
  async *#consume<T>(
    topics: string | readonly string[] | RegExp,
    { autoOffsetReset = 'latest', signal }: SubscribeOptions,
    poll: (cluster: Cluster, owned: OwnedPartitions, options: PollOptions) => AsyncGenerator<T>,
    drain?: () => Promise<void>,
  ): AsyncGenerator<T> {
    if (this.#owned !== undefined)
      throw invalid(`the consumer of group ${this.#options.groupId} is already subscribed`)
    const coordinator = new CoordinatorClient(this.#cluster, this.#options.groupId)
    const owned = this.#createOwnedPartitions(() => member.groupMetadata, {
      coordinator,
      autoOffsetReset,
    })
    const options = { ...this.#options, topics: typeof topics === 'string' ? [topics] : topics }
    const member = createMember(this.#cluster, options, {
      ...this.#hook,
      coordinator,
      handler: owned,
    })
    this.#owned = owned
    const membership = member.run()
    membership.catch((error: unknown) => owned.fail(error))
    try {
      yield* poll(this.#cluster, owned, { ...this.#options, signal })
    } finally {
      await drain?.()
      owned.finish()
      member.stop()
      this.#owned = undefined
      await membership.finally(() => coordinator.close())
    }
  }

  #createOwnedPartitions(
    groupMetadata: () => ConsumerGroupMetadata,
    { coordinator, autoOffsetReset }: { coordinator: CoordinatorClient; autoOffsetReset: Position },
  ): OwnedPartitions {
    const enableAutoCommit = this.#options.commit !== 'manual'
    const options = { ...groupDefaults, ...this.#options, autoOffsetReset, enableAutoCommit }
    return new OwnedPartitions(this.#cluster, options, { coordinator, groupMetadata })
  }
}

function invalid(message: string): NaruError {
  return new NaruError('NARU_INVALID', message)
}
