/**
 * The share groups whose state this broker keeps: those in the partitions of `__share_group_state`
 * that it leads.
 *
 * A group's existence is known to its group coordinator, which may be another broker. That one is
 * asked before state is created. A periodic *sweep* asks it too, and deletes *orphaned* state,
 * whose group no longer exists. See docs/internals/SHARE-GROUPS.md.
 */
import { SerialQueue } from '@naru/async'
import type { SharedLimit, Timer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import {
  CoordinatorHost,
  type CoordinatorHostOptions,
  type CoordinatorMemory,
  type CoordinatorRuntime,
  type PartitionCounts,
  preload,
} from '@naru/coordinators'
import type { TimelineEvent } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result, type TopicId } from '@naru/model'
import type { LocalReplica } from '@naru/replicas'
import {
  type PageRead,
  RateLimiter,
  type Reservation,
  ShareCoordinator,
  type ShareState,
  type ShareStateRecord,
  type StateChange,
  type StateLoad,
  type StateWrite,
  type StoredPage,
  type StoredProgress,
  shareStateRecordCodec,
} from '@naru/share-partition'
import type { LocatedOffset, SharePartitionId } from '../ports.ts'

export interface ShareCoordinatorsOptions extends CoordinatorHostOptions {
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
  /** Asks the partition's leader to load the share-partition, and so write its dead letters. */
  resumeDeadLetters(
    request: SharePartitionId & { groupId: string; principal: string },
  ): Promise<unknown>
  /** Called by each sweep for the groups in memory, with all topics in which they have state. */
  recordTopics(groupId: string, topicIds: readonly TopicId[]): Promise<unknown>
}

export interface LoadResult extends ShareState {
  readonly isOverLimit: boolean
}

export interface ResetRequest extends StateChange {
  readonly principal: string
  readonly offsets: readonly LocatedOffset[]
}

/**
 * A pending request that asks the group coordinator whether a group exists. The response must not
 * be acted on (`isStale`) if a conflicting load, reset or deletion has run in the meantime.
 */
interface GroupCheck {
  readonly groupId: string
  isStale: boolean
}

type Runtime = CoordinatorRuntime<ShareCoordinator, ShareStateRecord, readonly TopicId[]>

const maxConcurrentDeletions = 100
const maxCountMs = 1_000
const sweepIntervalMs = 60_000
/**
 * Orphaned state is left by a write, such as one that races with the deletion of its group. A group
 * that has left memory is therefore checked only for this long after its last write.
 */
const orphanCheckMs = 10 * sweepIntervalMs

export class ShareCoordinators {
  readonly #options: ShareCoordinatorsOptions
  readonly #host: CoordinatorHost<ShareCoordinator, ShareStateRecord, readonly TopicId[]>
  /** The checks of loads that would create state. */
  readonly #creations = new Set<GroupCheck>()
  /** The checks of sweeps that would delete state. */
  readonly #removals = new Set<GroupCheck>()
  readonly #rates = new RateLimiter()
  /** One step of counting runs per turn of the event loop, however many requests ask for it. */
  readonly #countTurns = new SerialQueue()
  #sweepTimer: Timer | undefined

  constructor(options: ShareCoordinatorsOptions) {
    this.#options = options
    this.#host = new CoordinatorHost(options, {
      codec: shareStateRecordCodec,
      maxStateBytes: options.memory.capacity,
      createCore: ({ logEndOffset, signal }) => {
        const core = new ShareCoordinator(logEndOffset, options.memory)
        signal.addEventListener('abort', () => core.close())
        return core
      },
      onCreated: (runtime) => {
        void preload(runtime, options.clock)
        this.#scheduleSweep()
      },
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

  readPages(request: PageRead): Promise<Result<StoredPage[]>> {
    return this.#host.execute(request.groupId, (core, respond) => core.readPages(request, respond))
  }

  reserve(request: { groupId: string; rate: number; count: number }): Reservation {
    return this.#rates.reserve(request, this.#options.clock.monotonic())
  }

  async describe(groupId: string): Promise<Result<StoredProgress[]>> {
    const progress = await this.#host.execute<StoredProgress[]>(groupId, (core, respond) =>
      core.describe(groupId, respond),
    )
    const { topicsById } = this.#options.metadata.image
    return isError(progress) ? progress : progress.filter(({ topicId }) => topicsById.has(topicId))
  }

  /** Like `describe`, with each `delayedCount` that is ready in time. A later call continues. */
  async describeDelayed(groupId: string): Promise<Result<StoredProgress[]>> {
    const { clock } = this.#options
    const deadlineMs = clock.monotonic() + maxCountMs
    const count = async (progress: StoredProgress): Promise<StoredProgress> => {
      if (progress.unfinishedCount === 0) return { ...progress, delayedCount: 0 }
      for (;;) {
        await this.#countTurns.run(() => new Promise<void>((next) => clock.setImmediate(next)))
        if (clock.monotonic() >= deadlineMs) return progress
        const counted = await this.#host.execute<StoredProgress | undefined>(
          groupId,
          (core, respond) => core.describeDelayed({ ...progress, groupId }, clock.now(), respond),
        )
        if (counted === undefined || isError(counted)) return progress
        if (counted.delayedCount !== undefined) return counted
      }
    }
    const partitions = await this.describe(groupId)
    return isError(partitions) ? partitions : Promise.all(partitions.map(count))
  }

  /** The groups in memory, for metrics. Includes uncommitted changes and deleted topics. */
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
    for (const runtime of this.#runtimes()) await this.#sweepShard(runtime)
    this.#sweepTimer = undefined
    if (this.#host.shards.size > 0) this.#scheduleSweep()
  }

  async #sweepShard(runtime: Runtime): Promise<void> {
    const { clock, resumeDeadLetters, recordTopics } = this.#options
    const groupIds: string[] = []
    await runtime.forEachResident((core, groupId) => {
      if (core.topicIdsOf(groupId).length > 0) groupIds.push(groupId)
    })
    for await (const entries of runtime.scan({ fromMs: clock.now() - orphanCheckMs }))
      groupIds.push(...entries.map(({ id }) => id))
    for (const groupId of groupIds) await this.#removeIfOrphaned(runtime, groupId)
    const tasks: Promise<unknown>[] = []
    await runtime.forEachResident((core, groupId) => {
      for (const request of core.archiving(groupId)) tasks.push(resumeDeadLetters(request))
      const topicIds = core.topicIdsOf(groupId)
      if (topicIds.length > 0) tasks.push(recordTopics(groupId, topicIds))
    })
    await Promise.all(tasks)
  }

  /**
   * Deletes the state of a group that no longer exists. The deletion goes to the same `runtime` as
   * before the check: after a change of leader, the state may have been written again since.
   */
  async #removeIfOrphaned(runtime: Runtime, groupId: string): Promise<void> {
    const check = { groupId, isStale: false }
    using _pending = track(this.#removals, check)
    if (!runtime.isActive || (await this.#options.isShareGroup(groupId)) !== false) return
    await runtime.execute<undefined>(groupId, (core, respond) =>
      check.isStale ? respond(undefined) : core.delete({ groupId }, undefined, respond),
    )
  }

  async #removeDeletedTopics(): Promise<void> {
    const { metadata } = this.#options
    const isMissing = (topicId: TopicId) => !metadata.image.topicsById.has(topicId)
    const suspects: { groupId: string; topicIds: readonly TopicId[] }[] = []
    const check = (groupId: string, topicIds: readonly TopicId[]) => {
      if (topicIds.some(isMissing)) suspects.push({ groupId, topicIds })
    }
    for (const runtime of this.#runtimes()) {
      await runtime.forEachResident((core, groupId) => check(groupId, core.topicIdsOf(groupId)))
      for await (const entries of runtime.scan({}))
        for (const { id, summary } of entries) check(id, summary)
    }
    // A topic may be missing only because the local image lags.
    if (suspects.length === 0 || !(await metadata.isCurrent())) return
    for (let from = 0; from < suspects.length; from += maxConcurrentDeletions) {
      const deletions = suspects
        .slice(from, from + maxConcurrentDeletions)
        .map(({ groupId, topicIds }) => this.delete({ groupId }, topicIds.filter(isMissing)))
      await Promise.all(deletions)
    }
  }

  #runtimes(): Runtime[] {
    return [...this.#host.shards.values()].flatMap(({ runtime }) =>
      runtime.isActive ? runtime : [],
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
