/**
 * The groups that this broker coordinates: those in the partitions of `__consumer_offsets` that it
 * leads.
 */
import { type Clock, type Logger, type Random, randomId } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import {
  type ClockReading,
  CoordinatorRuntime,
  type RecordCodec,
  type Responder,
} from '@naru/coordinator-runtime'
import {
  GroupCoordinator,
  type GroupRecord,
  type GroupSettings,
  GroupTopics,
  StateQuota,
} from '@naru/group-coordinator'
import type { MetadataRecord, TimelineEvent } from '@naru/metadata'
import {
  isError,
  kafkaErrors,
  type NodeId,
  offsetsTopic,
  type Result,
  zeroTopicId,
} from '@naru/model'
import type { LocalReplica } from '../partitions/local-replica.ts'
import type { Partitions } from '../partitions/partitions.ts'
import { storageError } from '../storage-error.ts'
import { coordinatorLog } from './coordinator-log.ts'
import type { OffsetsTopic } from './offsets-topic.ts'

export interface GroupCoordinatorsOptions {
  readonly metadata: Pick<MetadataRuntime, 'image'>
  readonly partitions: Partitions
  readonly topic: OffsetsTopic
  readonly codec: RecordCodec<GroupRecord>
  readonly settings: GroupSettings
  /** `offsets.commit.timeout.ms` */
  readonly commitTimeoutMs: number
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

type Command<T> = (coordinator: GroupCoordinator, respond: Responder<T>, time: ClockReading) => void

/** One partition of `__consumer_offsets`, in one leader epoch of this broker. */
interface CoordinatorShard {
  readonly core: GroupCoordinator
  readonly runtime: CoordinatorRuntime<GroupCoordinator, GroupRecord>
  readonly leader: LocalReplica['leader']
  unwatch(): void
}

/** Delay before a failed coordinator is reloaded. A failed load is likely to fail again. */
const reloadDelayMs = { running: 100, loading: 5_000 }
/** Leaves room for the random suffix of a member id within a protocol string. */
const maxMemberIdPrefixLength = 1_000

export class GroupCoordinators {
  readonly #options: GroupCoordinatorsOptions
  readonly #topics: GroupTopics
  readonly #quota: StateQuota
  readonly #shards = new Map<number, CoordinatorShard>()
  #isStopped = false

  constructor(options: GroupCoordinatorsOptions) {
    this.#options = options
    this.#topics = new GroupTopics(() => options.metadata.image.topics)
    this.#quota = new StateQuota(
      options.settings.maxStateBytes,
      () => this.#shards.values().reduce((bytes, { core }) => bytes + core.measureBytes(), 0),
      (usedBytes) => options.logger.warn('group-state-limit-reached', { usedBytes }),
    )
  }

  /** Generates a member id prefixed with the client id, as Kafka does. */
  newMemberId(client: string): string {
    const prefix = client.slice(0, maxMemberIdPrefixLength).toWellFormed()
    return `${prefix}-${randomId(this.#options.random)}`
  }

  /** The broker that coordinates a group. */
  async find(groupId: string): Promise<Result<NodeId>> {
    if (groupId === '') return kafkaErrors.INVALID_GROUP_ID
    const topic = await this.#options.topic.ensure()
    if (isError(topic)) return topic
    const leader = topic.partitions[partitionFor(groupId, topic.partitions.length)]?.leader ?? -1
    return leader < 0 ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : leader
  }

  /**
   * Runs `command` on the group's coordinator. Returns NOT_COORDINATOR if that is another broker.
   */
  async execute<T>(groupId: string, command: Command<T>): Promise<Result<T>> {
    if (groupId === '') return kafkaErrors.INVALID_GROUP_ID
    const count = this.#options.topic.image?.partitions.length ?? 0
    if (count === 0) return kafkaErrors.NOT_COORDINATOR
    const runtime = await this.#getRuntime(partitionFor(groupId, count))
    return runtime?.execute(command) ?? kafkaErrors.NOT_COORDINATOR
  }

  /**
   * Like `execute`, for offset commits, which are rejected once the reserve of a full disk is
   * exhausted.
   */
  async commit<T>(groupId: string, command: Command<T>): Promise<Result<T>> {
    const { topic, partitions } = this.#options
    const partition = partitionFor(groupId, topic.image?.partitions.length ?? 1)
    const replica = partitions.getTrustedLeader(offsetsTopic, partition)
    const isExhausted = !isError(replica) && replica.directory.reserve?.isExhausted
    return isExhausted ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : this.execute(groupId, command)
  }

  /** Runs `command` on the coordinators of all partitions that this broker leads. */
  async executeAll<T>(command: Command<T>): Promise<Result<T>[]> {
    const { partitions } = this.#options.topic.image ?? { partitions: [] }
    const results: Result<T>[] = []
    for (const { partition } of partitions) {
      const runtime = await this.#getRuntime(partition)
      if (runtime !== undefined) results.push(await runtime.execute(command))
    }
    return results
  }

  /** Loads the coordinators eagerly at startup, so that dead members time out. */
  async start(): Promise<void> {
    for (const { partition } of this.#options.topic.image?.partitions ?? []) {
      await this.#getRuntime(partition)
    }
  }

  /** Called when a local replica becomes leader or its assignment changes. */
  onElection(replica: LocalReplica): void {
    const { leader, topic, partition } = replica
    if (topic !== offsetsTopic || leader === undefined || this.#isStopped) return
    if (this.#shards.get(partition)?.leader === leader) return
    this.#unload(partition)
    const unwatch = replica.watch(() => {
      if (replica.leader !== leader) this.#unload(partition)
    })
    const core = new GroupCoordinator(this.#options.settings, this.#topics, this.#quota)
    const runtime = this.#createRuntime(replica, core)
    this.#shards.set(partition, { core, leader, unwatch, runtime })
    // Topics may have been deleted while the partition had no leader.
    this.#deleteOrphanedOffsets(runtime)
  }

  /** Deletes the committed offsets of deleted topics. */
  onEvents(events: readonly TimelineEvent[]): void {
    if (!events.some(({ type }) => type === 'topicDeleted')) return
    for (const { runtime } of this.#shards.values()) this.#deleteOrphanedOffsets(runtime)
  }

  /** Tracks created, expanded and deleted topics, so that subscribed groups rebalance. */
  onMetadataRecords(records: readonly MetadataRecord[]): void {
    const { topicsById } = this.#options.metadata.image
    const changed = new Set<string>()
    for (const record of records) {
      if (record.type === 'removeTopic') this.#topics.onTopicDeleted(record.topicId)
      if (record.type !== 'topic' && record.type !== 'partition') continue
      const topic = topicsById.get(record.topicId)
      if (topic !== undefined) changed.add(topic.name)
    }
    if (changed.size > 0) this.#topics.onTopicsChanged(changed)
  }

  stop(): void {
    this.#isStopped = true
    for (const partition of [...this.#shards.keys()]) this.#unload(partition)
  }

  /** Loads the coordinator on first use. */
  async #getRuntime(partition: number): Promise<CoordinatorShard['runtime'] | undefined> {
    // Many responses require no replication, so a possibly deposed leader must not serve them.
    const replica = this.#options.partitions.getTrustedLeader(offsetsTopic, partition)
    if (isError(replica)) return undefined
    try {
      if (replica.leader === undefined) await replica.open()
    } catch (error) {
      storageError(error)
    }
    return this.#shards.get(partition)?.runtime
  }

  #deleteOrphanedOffsets(runtime: CoordinatorShard['runtime']): void {
    const { topicsById } = this.#options.metadata.image
    void runtime.execute<undefined>((coordinator, respond) => {
      coordinator.onTopicsDeleted((id) => id !== zeroTopicId && !topicsById.has(id))
      respond(undefined)
    })
  }

  #createRuntime(replica: LocalReplica, core: GroupCoordinator): CoordinatorShard['runtime'] {
    const { codec, clock, logger, commitTimeoutMs } = this.#options
    const runtime = new CoordinatorRuntime({
      core,
      codec,
      log: coordinatorLog(replica, commitTimeoutMs),
      clock,
      logger: logger.child(`groups-${replica.partition}`),
      onFailed: (err, phase) => {
        logger.error('coordinator-failed', { partition: replica.partition, phase, err })
        clock.setTimer(reloadDelayMs[phase], () => this.#reload(replica, runtime))
      },
    })
    return runtime
  }

  #reload(replica: LocalReplica, failed: CoordinatorShard['runtime']): void {
    if (this.#shards.get(replica.partition)?.runtime !== failed) return
    this.#unload(replica.partition)
    this.onElection(replica)
  }

  #unload(partition: number): void {
    const shard = this.#shards.get(partition)
    if (shard === undefined) return
    this.#shards.delete(partition)
    shard.unwatch()
    shard.runtime.close()
  }
}

/** The partition of a group, as in Kafka: by Java's `hashCode` of its name. */
function partitionFor(groupId: string, count: number): number {
  let hash = 0
  for (let i = 0; i < groupId.length; i++) hash = (Math.imul(31, hash) + groupId.charCodeAt(i)) | 0
  // Like Kafka's `Utils.abs`, maps Integer.MIN_VALUE to 0.
  return hash === -(2 ** 31) ? 0 : Math.abs(hash) % count
}
