/**
 * The share groups whose state this broker keeps: those in the partitions of `__share_group_state`
 * that it leads.
 */
import type { SharedLimit, Timer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { CoordinatorHost, type CoordinatorHostOptions } from '@naru/coordinators'
import type { TimelineEvent } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result, type TopicId } from '@naru/model'
import type { LocalReplica } from '@naru/replicas'
import {
  ShareCoordinator,
  type ShareState,
  type ShareStateRecord,
  type StateChange,
  type StateLoad,
  type StateWrite,
  type StoredProgress,
  shareStateRecordCodec,
} from '@naru/share-partition'
import type { LocatedOffset, SharePartitionId } from '../ports.ts'

export interface ShareCoordinatorsOptions
  extends Omit<CoordinatorHostOptions<ShareStateRecord>, 'codec'> {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'isCurrent'>
  /** `naru.share.state.max.bytes` */
  readonly memory: SharedLimit
  /** Asks the group's coordinator. */
  isShareGroup(groupId: string): Promise<Result<boolean>>
  /**
   * Asks the group's coordinator whether the topic was created after the group subscribed to its
   * name. Returns GROUP_ID_NOT_FOUND unless it is a share group.
   */
  isNewTopic(request: { groupId: string; name: string; topicId: TopicId }): Promise<Result<boolean>>
  /** Has the partition's leader load the share-partition, unless it has. */
  resumeDeadLetters(
    request: SharePartitionId & { groupId: string; principal: string },
  ): Promise<unknown>
}

export interface LoadResult extends ShareState {
  readonly isOverLimit: boolean
}

export interface ResetRequest extends StateChange {
  readonly principal: string
  readonly offsets: readonly LocatedOffset[]
}

/** A pending request to the group coordinator. A reset or deletion makes it stale. */
interface GroupCheck {
  readonly groupId: string
  isStale: boolean
}

const sweepIntervalMs = 60_000

export class ShareCoordinators {
  readonly #options: ShareCoordinatorsOptions
  readonly #host: CoordinatorHost<ShareCoordinator, ShareStateRecord>
  /** The checks of loads that would create state. */
  readonly #creations = new Set<GroupCheck>()
  /** The checks of sweeps that would delete state. */
  readonly #removals = new Set<GroupCheck>()
  #sweepTimer: Timer | undefined

  constructor(options: ShareCoordinatorsOptions) {
    this.#options = options
    this.#host = new CoordinatorHost(
      { ...options, codec: shareStateRecordCodec },
      {
        createCore: ({ logEndOffset, signal }) => {
          const core = new ShareCoordinator(logEndOffset, options.memory)
          signal.addEventListener('abort', () => core.close())
          return core
        },
        onCreated: () => this.#scheduleSweep(),
      },
    )
  }

  async load(request: StateLoad): Promise<Result<LoadResult>> {
    const { groupId, topicId } = request
    const error = this.#validateDiskSpace(groupId)
    if (error !== undefined) return error
    const topic = this.#options.metadata.image.topicsById.get(topicId)
    if (topic === undefined) return kafkaErrors.UNKNOWN_TOPIC_ID
    const loaded = await this.#loadIf(request, (core) => core.has(request))
    if (loaded !== undefined) return loaded
    const check = { groupId, isStale: false }
    using _pending = track(this.#creations, check)
    const isNewTopic = await this.#options.isNewTopic({ groupId, name: topic.name, topicId })
    if (isError(isNewTopic)) return isNewTopic
    // All partitions of a new topic count as added, so they are read from their first records.
    const partitionCount = isNewTopic ? 0 : request.partitionCount
    const created = await this.#loadIf({ ...request, partitionCount }, () => !check.isStale)
    return created ?? kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS
  }

  /** Resolves with whether the owner of the state is over its memory limit. */
  async write(request: StateWrite): Promise<Result<boolean>> {
    const { groupId } = request
    return await (this.#validateDiskSpace(groupId) ??
      this.#host.execute<boolean>(groupId, (core, respond) => core.write(request, respond)))
  }

  async describe(groupId: string): Promise<Result<StoredProgress[]>> {
    const progress = await this.#host.execute<StoredProgress[]>(groupId, (core, respond) =>
      core.describe(groupId, respond),
    )
    const { topicsById } = this.#options.metadata.image
    return isError(progress) ? progress : progress.filter(({ topicId }) => topicsById.has(topicId))
  }

  /** All groups, for metrics. Includes uncommitted changes and deleted topics. */
  *progress(): Generator<{ groupId: string; partitions: StoredProgress[] }> {
    const { partitions, topic } = this.#options
    for (const [partition, { core, runtime }] of [...this.#host.shards]) {
      if (!runtime.isActive || isError(partitions.getTrustedLeader(topic.name, partition))) continue
      for (const groupId of core.groupIds()) yield { groupId, partitions: core.progressOf(groupId) }
    }
  }

  version(groupId: string): Promise<Result<bigint>> {
    return this.#host.execute(groupId, (core, respond) => core.readVersion(respond))
  }

  async reset(request: ResetRequest): Promise<Result<undefined>> {
    const { groupId, offsets: targets } = request
    const { topicsById } = this.#options.metadata.image
    const offsets = targets.map((target) => ({
      ...target,
      partitionCount: topicsById.get(target.topicId)?.partitions.length ?? 0,
    }))
    if (offsets.some(({ partition, partitionCount }) => partition >= partitionCount))
      return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
    return await (this.#validateDiskSpace(groupId) ??
      this.#host.execute<undefined>(groupId, (core, respond) => {
        invalidate(this.#removals, groupId)
        core.reset({ ...request, offsets }, respond)
      }))
  }

  /** Allowed on a full disk, because it frees space. */
  delete(
    request: { groupId: string; version?: bigint },
    topicIds: readonly TopicId[] | null,
  ): Promise<Result<undefined>> {
    return this.#host.execute(request.groupId, (core, respond) => {
      invalidate(this.#creations, request.groupId)
      core.delete(request, topicIds === null ? undefined : new Set(topicIds), respond)
    })
  }

  /** Loads the coordinators eagerly at startup, so that the first request need not wait. */
  start(): Promise<void> {
    return this.#host.start()
  }

  /** Called when a local replica becomes leader or its assignment changes. */
  onElection(replica: LocalReplica): void {
    this.#host.onElection(replica)
  }

  onEvents(events: readonly TimelineEvent[]): void {
    if (events.some(({ type }) => type === 'topicDeleted')) void this.#removeDeletedTopics()
  }

  stop(): void {
    this.#host.stop()
    this.#sweepTimer?.cancel()
  }

  /** Resolves with undefined, and changes nothing, unless `condition` holds. */
  #loadIf(
    request: StateLoad,
    condition: (core: ShareCoordinator) => boolean,
  ): Promise<Result<LoadResult | undefined>> {
    return this.#host.execute(request.groupId, (core, respond) => {
      if (!condition(core)) return respond(undefined)
      invalidate(this.#removals, request.groupId)
      core.load(request, (state) =>
        respond(isError(state) ? state : { ...state, isOverLimit: core.isOverLimit(state.owner) }),
      )
    })
  }

  /**
   * Removes the state of topics that were deleted while a partition had no leader, and the state
   * that a load created while its group was being deleted. Resumes the dead letters that a failover
   * has interrupted in a group without workers.
   */
  #scheduleSweep(): void {
    this.#sweepTimer ??= this.#options.clock.setTimer(sweepIntervalMs, () => void this.#sweep())
  }

  async #sweep(): Promise<void> {
    await this.#removeDeletedTopics()
    for (const groupId of this.#cores().flatMap((core) => core.groupIds()))
      await this.#removeIfOrphaned(groupId)
    const archiving = this.#cores().flatMap((core) => [...core.archiving()])
    await Promise.all(archiving.map((request) => this.#options.resumeDeadLetters(request)))
    this.#sweepTimer = undefined
    if (this.#host.shards.size > 0) this.#scheduleSweep()
  }

  async #removeIfOrphaned(groupId: string): Promise<void> {
    const { topic, isShareGroup } = this.#options
    // A later shard may have state that another broker has written since the check.
    const runtime = this.#host.shards.get(topic.partitionFor(groupId))?.runtime
    const check = { groupId, isStale: false }
    using _pending = track(this.#removals, check)
    if (runtime === undefined || (await isShareGroup(groupId)) !== false) return
    await runtime.execute<undefined>((core, respond) =>
      check.isStale ? respond(undefined) : core.delete({ groupId }, undefined, respond),
    )
  }

  async #removeDeletedTopics(): Promise<void> {
    const { metadata } = this.#options
    const isMissing = (topicId: TopicId) => !metadata.image.topicsById.has(topicId)
    const suspects = this.#cores().flatMap((core) =>
      core.groupIds().flatMap((groupId) => {
        const topicIds = core.topicIdsOf(groupId).filter(isMissing)
        return topicIds.length === 0 ? [] : { groupId, topicIds }
      }),
    )
    // A topic may be missing only because the local image lags.
    if (suspects.length === 0 || !(await metadata.isCurrent())) return
    await Promise.all(
      suspects.map(({ groupId, topicIds }) => this.delete({ groupId }, topicIds.filter(isMissing))),
    )
  }

  #cores(): ShareCoordinator[] {
    return [...this.#host.shards.values()].flatMap(({ core, runtime }) =>
      runtime.isActive ? core : [],
    )
  }

  /** Like offset commits, writes may use the reserve of a full disk until it is exhausted. */
  #validateDiskSpace(groupId: string): KafkaError | undefined {
    if (!this.#host.isDiskExhausted(groupId)) return undefined
    const message = `Cannot store the state of share group ${groupId}: its coordinator's disk is full`
    return kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(message)
  }
}

function track(checks: Set<GroupCheck>, check: GroupCheck): Disposable {
  checks.add(check)
  return { [Symbol.dispose]: () => checks.delete(check) }
}

function invalidate(checks: ReadonlySet<GroupCheck>, groupId: string): void {
  for (const check of checks) if (check.groupId === groupId) check.isStale = true
}
