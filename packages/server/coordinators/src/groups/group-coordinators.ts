/**
 * The groups that this broker coordinates: those in the partitions of `__consumer_offsets` that it
 * leads.
 */
import { type ClusterTime, type Random, randomId } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import {
  GroupCoordinator,
  type GroupProgress,
  type GroupRecord,
  type GroupSettings,
  type GroupSummary,
  GroupTopics,
  groupRecordCodec,
  type IdleGroupSummary,
  type MatchingSteps,
  StateQuota,
  summarizeGroup,
} from '@naru/group-coordinator'
import type { MetadataRecord, TimelineEvent } from '@naru/metadata'
import {
  isError,
  kafkaErrors,
  type NodeId,
  type Result,
  type TopicId,
  zeroTopicId,
} from '@naru/model'
import type { LocalReplica } from '@naru/replicas'
import {
  type CoordinatorCommand,
  CoordinatorHost,
  type CoordinatorHostOptions,
  type CoordinatorMemory,
  type PartitionCounts,
} from '../hosting/coordinator-host.ts'
import { enforceRetention, preload, type Retention } from '../hosting/idle-state.ts'
import type { CoordinatorRuntime, Selector } from '../runtime/coordinator-runtime.ts'
import { EvictedGroups } from './evicted-groups.ts'
import { PatternMatching } from './pattern-matching.ts'

export interface GroupCoordinatorsOptions extends CoordinatorHostOptions {
  readonly clusterTime: ClusterTime
  readonly metadata: Pick<MetadataRuntime, 'image'>
  readonly settings: GroupSettings
  readonly random: Random
  /** `naru.metrics.max.series`: the offsets of groups on disk that `progress` includes. */
  readonly maxSeries: number
}

type Command<T> = CoordinatorCommand<GroupCoordinator, T>
type Runtime = CoordinatorRuntime<GroupCoordinator, GroupRecord, IdleGroupSummary>

/** Leaves room for the random suffix of a member id within a protocol string. */
const maxMemberIdPrefixLength = 1_000

export class GroupCoordinators {
  readonly #options: GroupCoordinatorsOptions
  readonly #topics: GroupTopics
  readonly #evicted: EvictedGroups
  readonly #host: CoordinatorHost<GroupCoordinator, GroupRecord, IdleGroupSummary>

  constructor(options: GroupCoordinatorsOptions) {
    this.#options = options
    this.#topics = new GroupTopics(() => options.metadata.image.topics)
    this.#evicted = new EvictedGroups(options.maxSeries)
    const quota = new StateQuota(
      options.settings,
      () => this.#host.shards.values().flatMap(({ core }) => core.measure()),
      (usedBytes, principal) =>
        options.logger.warn('group-state-limit-reached', { usedBytes, principal }),
    )
    const { settings, metadata } = options
    const isTopicDeleted = (topicId: TopicId) =>
      topicId !== zeroTopicId && !metadata.image.topicsById.has(topicId)
    const historyStartMs = () => Number(metadata.image.history?.id ?? 0n)
    const matching = new PatternMatching(options)
    this.#host = new CoordinatorHost(options, {
      codec: {
        ...groupRecordCodec,
        summarize: (records, lastWriteMs) => summarizeGroup(records, lastWriteMs, settings),
      },
      maxStateBytes: settings.maxStateBytes,
      createCore: ({ partition, signal }) => {
        signal.addEventListener('abort', () => this.#evicted.deletePartition(partition))
        const evictions = {
          onEvicted: (group: GroupProgress) => this.#evicted.add(partition, group),
          onLoaded: (groupId: string) => this.#evicted.delete(groupId),
        }
        const matchPatterns = (principal: string, steps: MatchingSteps) =>
          matching.run(principal, steps, signal)
        const ports = { quota, evictions, isTopicDeleted, historyStartMs, matchPatterns }
        return new GroupCoordinator(settings, this.#topics, ports)
      },
      onCreated: (runtime) => this.#startBackgroundWork(runtime),
    })
  }

  get memory(): CoordinatorMemory {
    return this.#host.memory
  }

  get partitionCounts(): PartitionCounts {
    return this.#host.partitionCounts
  }

  get failedCheckpoints(): number {
    return this.#host.failedCheckpoints
  }

  /** Generates a member id prefixed with the client id, as Kafka does. */
  newMemberId(client: string): string {
    const prefix = client.slice(0, maxMemberIdPrefixLength).toWellFormed()
    return `${prefix}-${randomId(this.#options.random)}`
  }

  /** The broker that coordinates a group. */
  async find(groupId: string): Promise<Result<NodeId>> {
    if (groupId === '') return kafkaErrors.INVALID_GROUP_ID
    return this.#options.topic.findLeader(groupId)
  }

  /** Like `find`, but from the local metadata alone. */
  coordinatorOf(groupId: string): Result<NodeId> {
    return groupId === '' ? kafkaErrors.INVALID_GROUP_ID : this.#options.topic.leaderOf(groupId)
  }

  /**
   * Runs `command` on the group's coordinator. Returns NOT_COORDINATOR if that is another broker.
   */
  async execute<T>(groupId: string, command: Command<T>): Promise<Result<T>> {
    if (groupId === '') return kafkaErrors.INVALID_GROUP_ID
    return this.#host.execute(groupId, command)
  }

  /**
   * Like `execute`, for offset commits, which are rejected once the reserve of a full disk is
   * exhausted.
   */
  async commit<T>(groupId: string, command: Command<T>): Promise<Result<T>> {
    const isExhausted = this.#host.isDiskExhausted(groupId)
    return isExhausted ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : this.execute(groupId, command)
  }

  /** The leader epoch in which the group's coordinator wrote at that time, or -1. */
  leaderEpochAt(groupId: string, timestamp: bigint): Promise<Result<number>> {
    return this.#host.leaderEpochAt(groupId, timestamp)
  }

  /** The partition of `__consumer_offsets` that holds a group. */
  partitionOf(groupId: string): number {
    return this.#options.topic.partitionFor(groupId)
  }

  /** Undefined unless this broker coordinates the partition. */
  runtimeOf(partition: number): Promise<Runtime | undefined> {
    return this.#host.getRuntime(partition)
  }

  /** The groups that `select` accepts, of all partitions that this broker leads. */
  async list<L>(select: Selector<GroupSummary, L>): Promise<Result<L[]>> {
    const lists: L[][] = []
    for (const { partition } of this.#options.topic.image?.partitions ?? []) {
      const runtime = await this.#host.getRuntime(partition)
      const listed = await runtime?.list<GroupSummary, L>(
        (core, respond) => core.listGroups(respond),
        ({ id, summary }) => ({ groupId: id, ...summary, state: 'Empty' }),
        select,
      )
      const result = listed ?? kafkaErrors.NOT_COORDINATOR
      if (!isError(result)) lists.push(result)
      else if (!isError(result, kafkaErrors.NOT_COORDINATOR)) return result
      // The coordinator has failed or has no lease. No other broker is known to list its groups.
      else if (this.#host.shards.has(partition)) return kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS
    }
    return ([] as L[]).concat(...lists)
  }

  /**
   * The groups that are in memory, and the most recently active of the others. Does not wait for
   * replication or the disk.
   */
  *progress(): Generator<GroupProgress> {
    const { partitions, topic } = this.#options
    // Taken at once, because a group may leave or enter memory while the caller is paused.
    const evicted = this.#evicted.byPartition()
    const sources = [...this.#host.shards].flatMap(([partition, { core, runtime }]) => {
      if (!runtime.isActive || isError(partitions.getTrustedLeader(topic.name, partition)))
        return []
      return [core.progress(), evicted.get(partition)?.map(({ progress }) => progress) ?? []]
    })
    for (const groups of sources) yield* groups
  }

  /** Loads the coordinators eagerly at startup, so that dead members time out. */
  start(): Promise<void> {
    return this.#host.start()
  }

  /** Called when a local replica becomes leader or its assignment changes. */
  onElection(replica: LocalReplica): void {
    this.#host.onElection(replica)
  }

  /** Deletes the offsets of deleted topics. A group on disk loses them when it is loaded. */
  onEvents(events: readonly TimelineEvent[]): void {
    if (!events.some(({ type }) => type === 'topicDeleted')) return
    for (const { runtime } of this.#host.shards.values())
      void runtime.forEachResident((core, groupId) => core.deleteOrphanedOffsets(groupId))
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
    this.#host.stop()
  }

  #startBackgroundWork(runtime: Runtime): void {
    const { settings, clock } = this.#options
    void preload(runtime, clock)
    const retention: Retention<GroupCoordinator> = {
      retentionMs: settings.offsetsRetentionMs,
      checkIntervalMs: settings.retentionCheckMs,
      firstCheckMs: settings.retentionCheckMs,
      apply: (core, groupId, time) => core.applyRetention(groupId, time),
    }
    void enforceRetention(runtime, retention, this.#options)
  }
}
