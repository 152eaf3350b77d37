import { SerialQueue, unlessAborted } from '@naru/async'
import type { Cluster } from '../cluster.ts'
import type { Assignment, PartitionPosition } from '../consumer/assignment.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { type ConsumerGroupMetadata, isFencedError } from './committed-offsets.ts'
import { type CoordinatorClient, isTransient } from './coordinator-client.ts'
import type { GroupStart } from './group-start.ts'

/** Where a member starts, with the id that the topic had before the offset was looked up. */
export interface StartPosition extends PartitionPosition {
  readonly topicId: string | undefined
}

interface Options {
  readonly groupId: string
  readonly coordinator: CoordinatorClient
  readonly assignment: Assignment
  readonly start: GroupStart
  /** The member that commits the positions that `start` chooses. */
  readonly groupMetadata: () => ConsumerGroupMetadata
  /** Ends all lookups. */
  readonly signal: AbortSignal
  /** Starts to consume partitions. Calls do not overlap. */
  onFound(starts: readonly StartPosition[]): Promise<void>
  /** Receives a fatal error of a background lookup. */
  onError(error: unknown): void
}

/**
 * Finds where a member starts in its new partitions. A lookup that runs out of time continues in
 * the background, so that an offline partition blocks neither the others nor the next rebalance.
 */
export class StartPositions {
  readonly #cluster: Cluster
  readonly #options: Options
  /** By partition name. The identity of a value tells assignments of the same partition apart. */
  readonly #pending = new Map<string, TopicPartition>()
  readonly #callbacks = new SerialQueue()

  constructor(cluster: Cluster, options: Options) {
    this.#cluster = cluster
    this.#options = options
  }

  /** The partitions that the member owns, but does not consume yet. */
  get pending(): Iterable<TopicPartition> {
    return this.#pending.values()
  }

  async add(added: readonly TopicPartition[]): Promise<void> {
    const partitions = added.map(({ topic, partition }) => ({ topic, partition }))
    for (const entry of partitions) this.#pending.set(formatPartition(entry), entry)
    await this.#lookUp(partitions, { isIsolated: false })
    this.#retry(partitions).catch(this.#options.onError)
  }

  /** Drops pending partitions. Resolves when no call of `onFound` is in progress. */
  cancel(partitions: readonly TopicPartition[]): Promise<void> {
    for (const entry of partitions) this.#pending.delete(formatPartition(entry))
    return this.#callbacks.drain()
  }

  #stillPending(partitions: readonly TopicPartition[]): TopicPartition[] {
    if (this.#options.signal.aborted) return []
    return partitions.filter((entry) => this.#pending.get(formatPartition(entry)) === entry)
  }

  async #retry(partitions: readonly TopicPartition[]): Promise<void> {
    for (let retries = 0; this.#stillPending(partitions).length > 0; retries++) {
      await this.#cluster.backOff(retries, this.#options.signal)
      await this.#lookUp(this.#stillPending(partitions), { isIsolated: true })
    }
  }

  /** With `isIsolated`, a partition without a committed offset waits for no other. */
  async #lookUp(partitions: readonly TopicPartition[], { isIsolated }: { isIsolated: boolean }) {
    const { assignment, coordinator } = this.#options
    if (partitions.length === 0) return
    const topicIds = await this.#unlessUnavailable(assignment.identifyTopics(partitions))
    if (topicIds === undefined) return
    const committed = await this.#unlessUnavailable(coordinator.committed(partitions))
    if (committed === undefined) return
    const names = new Set(committed.map(formatPartition))
    const groups = Map.groupBy(partitions, (entry) =>
      isIsolated && !names.has(formatPartition(entry)) ? entry : undefined,
    )
    const lookups = [...groups.values()].map(async (group) => {
      const missing = group.filter((entry) => !names.has(formatPartition(entry)))
      const chosen = await this.#unlessUnavailable(this.#choose(missing))
      if (chosen === undefined) return
      const starts = [...committed, ...chosen].map((start) => ({
        ...start,
        topicId: topicIds.get(start.topic),
      }))
      await this.#callbacks.run(() => this.#start(group, starts))
    })
    await Promise.all(lookups)
  }

  /**
   * Chooses where to start in partitions without a committed offset, and commits the choice. If the
   * member failed before its first commit, its successor would otherwise choose again. With
   * `latest` it would skip what was written in between, and with `earliest` what was deleted in
   * between.
   */
  async #choose(partitions: readonly TopicPartition[]): Promise<PartitionPosition[]> {
    const { assignment, coordinator, start, groupMetadata } = this.#options
    const starts = await start.resolve(assignment, partitions)
    if (starts.length === 0) return starts
    await coordinator.inOrder(async () => {
      const connection = await coordinator.connection()
      const owned = new Set(this.#stillPending(partitions).map(formatPartition))
      const offsets = starts.filter((entry) => owned.has(formatPartition(entry)))
      await coordinator.commit(connection, offsets, groupMetadata())
    })
    return starts
  }

  async #start(
    partitions: readonly TopicPartition[],
    starts: readonly StartPosition[],
  ): Promise<void> {
    const names = new Set(this.#stillPending(partitions).map(formatPartition))
    for (const name of names) this.#pending.delete(name)
    const owned = starts.filter((start) => names.has(formatPartition(start)))
    if (owned.length > 0) await this.#options.onFound(owned)
  }

  async #unlessUnavailable<T>(lookup: Promise<T>): Promise<T | undefined> {
    const { groupId, signal } = this.#options
    try {
      return await unlessAborted(lookup, signal)
    } catch (error) {
      // A fenced member cancels its pending partitions at its next heartbeat.
      if (!(isTransient(error) || isFencedError(error)) || this.#cluster.isAborted) throw error
      this.#cluster.report('fetch', error, groupId)
      return undefined
    }
  }
}
