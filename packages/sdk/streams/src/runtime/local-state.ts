import { type Logger, min } from '@naru/base'
import {
  type Client,
  type ConsumedBatch,
  formatPartition,
  type Gap,
  type TopicPartition,
} from '@naru/client'
import { historyOf } from '@naru/model'
import { decoded } from '../processor/fetched-records.ts'
import { type ByteStore, MemoryByteStore } from '../state/byte-store.ts'
import { checkpointedOffsets, layoutOf } from '../state/checkpoint.ts'
import { StateCache } from '../state/state-cache.ts'
import { StateStore } from '../state/state-store.ts'
import type { PlannedStore } from '../state/store-definition.ts'
import type { Deployment } from './deployment.ts'
import type { StateDirectory } from './state-directory.ts'
import type { TaskConsumer } from './task-consumer.ts'

/** How far a store has been restored from its changelog partition. */
export interface RestoreProgress extends TopicPartition {
  readonly store: string
  /** Where the local state ended. */
  readonly startOffset: bigint
  /** Restoration is complete when this equals `endOffset`. */
  readonly offset: bigint
  readonly endOffset: bigint
}

/** An open store partition, or a global store. */
export interface Replica {
  readonly keyspace: string
  readonly store: StateStore
  /** The partitions that it is restored from. Empty if logging is disabled. */
  readonly sources: readonly TopicPartition[]
}

/** Tracks replicas on their way to fixed end offsets. */
export interface Restoration {
  /** Reports progress, and returns whether all have arrived. */
  advance(): boolean
}

interface LocalStateOptions {
  readonly client: Client
  readonly consumer: TaskConsumer
  readonly deployment: Deployment
  readonly directory: StateDirectory
  readonly logger: Logger
  readonly cacheMaxBytes: number
  readonly onRestore: (progress: RestoreProgress) => void
}

/** Kafka's default `delete.retention.ms`. */
const defaultDeleteRetentionMs = 86_400_000

const keyspaceOf = ({ name }: PlannedStore, partition: number | 'global') => `${name}/${partition}`

/**
 * The open stores of an instance. A *replica* is the local copy of one store partition. It either
 * *follows* its topic by consuming it, as standby, restoring and global stores do, or is written by
 * a running task.
 */
export class LocalState {
  readonly cache: StateCache
  readonly #options: LocalStateOptions
  readonly #replicas = new Map<string, Replica>()
  /** The replicas by source partition. */
  readonly #followers = new Map<string, Replica>()

  constructor(options: LocalStateOptions) {
    this.#options = options
    this.cache = new StateCache(options.cacheMaxBytes)
  }

  /** Discards local data from which the topic cannot be resumed. */
  async open(definition: PlannedStore, partition: number | 'global'): Promise<Replica> {
    const keyspace = keyspaceOf(definition, partition)
    const sources = this.#sourcesOf(definition, partition)
    const bytes =
      definition.storage === 'memory'
        ? new MemoryByteStore()
        : await this.#acquire(keyspace, definition, sources)
    const replica = { keyspace, sources, store: new StateStore(definition, bytes, this.cache) }
    this.#replicas.set(keyspace, replica)
    return replica
  }

  /** @throws StateStoreError if a read before this call may have returned damaged data. */
  verify(): Promise<void> {
    return this.#options.directory.verify()
  }

  /** Discards the writes since the last checkpoint. */
  close(replicas: Iterable<Replica> = this.#replicas.values()): void {
    for (const replica of replicas) {
      this.#unfollow(replica)
      replica.store.close()
      this.#replicas.delete(replica.keyspace)
      this.#options.directory.release(replica.keyspace)
    }
  }

  async follow(replicas: readonly Replica[]): Promise<void> {
    const starts = replicas.flatMap(({ store, sources }) =>
      sources.map((source, index) => ({
        ...source,
        offset: store.offsets[index] ?? ('earliest' as const),
      })),
    )
    await this.#options.consumer.assign(starts)
    for (const replica of replicas) {
      for (const source of replica.sources) this.#followers.set(formatPartition(source), replica)
    }
  }

  /** Stops following, so that a task can write. */
  async promote(replicas: readonly Replica[]): Promise<void> {
    await this.checkpoint(replicas)
    for (const replica of replicas) this.#unfollow(replica)
  }

  /** Ignores a batch that no replica follows. */
  apply(batch: ConsumedBatch): void {
    this.#followers.get(formatPartition(batch))?.store.restore(decoded(batch.records))
  }

  /** Ignores a partition that no replica follows. */
  addGap({ topic, partition, kind, offset, nextOffset }: Gap): void {
    const store = this.#followers.get(formatPartition({ topic, partition }))?.store
    if (store === undefined) return
    if (kind !== 'truncated') store.skipPurged()
    // Tasks purge the expired entries of their own changelogs.
    if (kind === 'deleted' && store.definition.changelogConfig !== undefined) return
    this.#options.logger.warn('streams-store-gap', { topic, partition, kind, offset, nextOffset })
  }

  async checkpoint(
    followers: readonly Replica[] = [...new Set(this.#followers.values())],
  ): Promise<void> {
    const { consumer } = this.#options
    await Promise.all(
      followers.map(({ store, sources }) =>
        store.checkpoint(sources.map((source) => consumer.position(source))),
      ),
    )
  }

  /**
   * Restores followers up to their high watermarks. The last stable offset would not do: committed
   * records may follow the open transaction of an earlier owner (KAFKA-10167).
   * @param barrier Resolves when earlier owners can commit nothing more.
   */
  async restore(followers: readonly Replica[], barrier?: Promise<unknown>): Promise<Restoration> {
    const { consumer, onRestore } = this.#options
    const lookups = followers.map(async ({ store, sources }) => {
      const starts = sources.map((source) => ({
        ...source,
        startOffset: consumer.position(source),
      }))
      await barrier
      const ends = await this.#offsets(sources, 'latest')
      const { name } = store.definition
      return starts.map((start, index) => ({
        ...start,
        store: name,
        offset: -1n,
        endOffset: ends[index] ?? 0n,
      }))
    })
    const partitions = (await Promise.all(lookups)).flat()
    return {
      advance() {
        for (const progress of partitions) {
          const offset = min(consumer.position(progress), progress.endOffset)
          if (offset === progress.offset) continue
          progress.offset = offset
          onRestore({ ...progress })
        }
        return partitions.every(({ offset, endOffset }) => offset === endOffset)
      },
    }
  }

  /** By task, the number of changelog offsets beyond the local checkpoints. */
  async lags(): Promise<Record<string, number>> {
    const { client, deployment } = this.#options
    const logged = deployment.plan.subtopologies
      .flatMap(({ stores }) => stores)
      .filter((store) => store.changelogConfig !== undefined)
    const ends = new Map(
      await Promise.all(
        logged.map(async (store) => [store, await client.offsets(store.topic, 'latest')] as const),
      ),
    )
    const lags = deployment.tasks.map(({ id, subtopology, partition }) => {
      const lagOf = (store: PlannedStore) =>
        Math.max(
          0,
          Number((ends.get(store)?.get(partition) ?? 0n) - this.#offsetOf(store, partition)),
        )
      return [id, subtopology.stores.reduce((sum, store) => sum + lagOf(store), 0)]
    })
    return Object.fromEntries(lags)
  }

  #offsetOf(definition: PlannedStore, partition: number): bigint {
    const keyspace = keyspaceOf(definition, partition)
    const bytes = this.#options.directory.peek(keyspace, this.#originOf(definition))
    const offsets =
      this.#replicas.get(keyspace)?.store.offsets ?? (bytes && checkpointedOffsets(bytes))
    return offsets?.[0] ?? 0n
  }

  async #acquire(
    keyspace: string,
    definition: PlannedStore,
    sources: readonly TopicPartition[],
  ): Promise<ByteStore> {
    const [starts, ends] = await Promise.all([
      this.#offsets(sources, 'earliest'),
      this.#offsets(sources, 'latest'),
    ])
    const deleteRetentionMs = Number(
      definition.changelogConfig?.['delete.retention.ms'] ?? defaultDeleteRetentionMs,
    )
    const canResume = (bytes: ByteStore, idleMs: number) =>
      checkpointedOffsets(bytes).every((offset, index) => {
        const end = ends[index] ?? 0n
        // After `delete.retention.ms`, compaction may have removed tombstones that this copy has
        // not seen, and deleted keys would stay. Only the last record or marker is sure to remain.
        if (idleMs > deleteRetentionMs && offset < end - 1n) return false
        return offset >= (starts[index] ?? 0n) && offset <= end
      })
    return this.#options.directory.acquire(keyspace, this.#originOf(definition), canResume)
  }

  /**
   * Identifies what local data was built from. Data of another origin is discarded. The history is
   * part of it, because the same offsets can hold other records after a restore.
   */
  #originOf(definition: PlannedStore): string {
    const { topics, incarnation } = this.#options.deployment
    const { topicId = incarnation, partitions = [] } = topics.get(definition.topic) ?? {}
    const history = historyOf(partitions.reduce((max, it) => Math.max(max, it.leaderEpoch), 0))
    const origin = `${topicId} ${layoutOf(definition)}`
    return history === 0 ? origin : `${origin} history=${history}`
  }

  #sourcesOf({ topic }: PlannedStore, scope: number | 'global'): TopicPartition[] {
    return (this.#options.deployment.topics.get(topic)?.partitions ?? [])
      .filter(({ partition }) => scope === 'global' || partition === scope)
      .map(({ partition }) => ({ topic, partition }))
  }

  async #offsets(sources: readonly TopicPartition[], position: 'earliest' | 'latest') {
    if (sources[0] === undefined) return []
    const partitions = sources.map(({ partition }) => partition)
    const offsets = await this.#options.client.offsets(sources[0].topic, position, partitions)
    return partitions.map((partition) => offsets.get(partition))
  }

  #unfollow({ sources }: Replica): void {
    this.#options.consumer.unassign(sources)
    for (const source of sources) this.#followers.delete(formatPartition(source))
  }
}
