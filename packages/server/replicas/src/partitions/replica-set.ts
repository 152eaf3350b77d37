/**
 * Creates and deletes this broker's replicas and their logs, to match the metadata (the image).
 *
 * Two things wait after a startup. A missing log is not created until its loss has been *reported*
 * to the controller (lost-replicas.ts), which might otherwise elect the empty replica. And a log in
 * another directory than the assigned one stays until the directories are *settled*, which follows
 * the broker's registration.
 */
import { mapConcurrently } from '@naru/async'
import { type Logger, TimeSlicer } from '@naru/base'
import {
  type FutureLog,
  type Log,
  type LogDirectory,
  LogDirectoryError,
  type SealedLog,
} from '@naru/log'
import {
  directoryOf,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
} from '@naru/metadata'
import {
  kafkaErrors,
  type NodeId,
  type TopicConfig,
  type TopicId,
  topicPartitionKey,
} from '@naru/model'
import { ActivePartitions } from './active-partitions.ts'
import { assignmentsOf } from './assignments.ts'
import type { CommittedPrefix } from './commit-tracker.ts'
import type { Deletion } from './deletion-confirmations.ts'
import { LocalReplica, type LocalReplicaDependencies } from './local-replica.ts'
import { LogChanges, type LogLocation } from './log-changes.ts'
import { ReplicaLoader } from './replica-loader.ts'
import {
  createLog,
  ignoreDirectoryFailure,
  openLog,
  parallelLogs,
  removeLogsOf,
  removeMisplacedLogs,
  type UncommittedMove,
} from './replica-logs.ts'

export interface PartitionsOptions {
  readonly nodeId: NodeId
  readonly image: MetadataImage
  /** The log directories by id. */
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly logger: Logger
  readonly deps: LocalReplicaDependencies
  readonly configOf: (topic: string) => TopicConfig
  /**
   * Until this process is registered, the metadata refers to the previous incarnation, which may
   * have had more replicas.
   */
  readonly isRegistered: () => boolean
  /** Deletions that this broker has carried out. */
  readonly onDeleted: (deletions: readonly Deletion[]) => void
  readonly onCreated?: (replica: LocalReplica) => void
}

/** The copy of a paused replica's log in another log directory. */
export interface CompleteCopy {
  readonly target: LogDirectory
  readonly future: FutureLog
  readonly sealed: SealedLog
}

/** `lost` is `unknown` if the broker's previous process did not have the log either. */
export interface MissingReplica {
  readonly topicId: TopicId
  readonly partition: number
  readonly lost: 'everything' | 'unknown'
}

/** The caller must run one change at a time. */
export class ReplicaSet {
  readonly active: ActivePartitions
  readonly #options: PartitionsOptions
  readonly #replicas = new Map<string, LocalReplica[]>()
  /** Ids of the topics in `#replicas`, by name. */
  readonly #topicIds = new Map<string, TopicId>()
  readonly #loader: ReplicaLoader
  readonly #logChanges: LogChanges
  /** Most visits of a replica need no I/O, and so would not yield to the event loop. */
  readonly #slicer: TimeSlicer
  /** Whether the replicas that were missing at startup have been reported to the controller. */
  #isReported = false
  /** Whether the image is known to have every directory assignment of earlier processes. */
  #isSettled = false
  /** The finished copies of replicas that are moving, until the controller has decided the move. */
  readonly #copies = new Map<LocalReplica, { directory: LogDirectory; log: Log }>()
  /** The partitions whose logs failed with LOG_UNIDENTIFIED, by log name. */
  readonly #unidentified = new Map<string, PartitionImage>()
  uncommittedMoves: readonly UncommittedMove[] = []
  readonly configListeners = new Set<(replica: LocalReplica, before: TopicConfig) => void>()

  /** `onOverdueEnd` must have the topic reconciled and configured. See {@link LogChanges}. */
  constructor(options: PartitionsOptions, onOverdueEnd: (topic: string) => void) {
    this.#options = options
    this.active = new ActivePartitions(options.deps.clock)
    this.#logChanges = new LogChanges(onOverdueEnd)
    this.#loader = new ReplicaLoader(options.deps.clock, options.logger)
    this.#slicer = new TimeSlicer(options.deps.clock)
  }

  topicNames(): string[] {
    return [...this.#replicas.keys()]
  }

  get(topic: string, partition: number): LocalReplica | undefined {
    return this.#replicas.get(topic)?.[partition]
  }

  *all(): Generator<LocalReplica> {
    for (const name of this.#replicas.keys()) yield* this.#replicasOf(name)
  }

  /** The names of assigned logs that stay offline until an operator frees their directories. */
  unidentifiedLogs(): string[] {
    const { image, nodeId } = this.#options
    for (const [name, { topicId, partition }] of this.#unidentified) {
      const topic = image.topicsById.get(topicId)
      const isAssigned = topic?.partitions[partition]?.replicas.includes(nodeId) === true
      if (topic === undefined || !isAssigned || this.get(topic.name, partition))
        this.#unidentified.delete(name)
    }
    return [...this.#unidentified.keys()]
  }

  isUnidentified(topic: string, { topicId, partition }: PartitionImage): boolean {
    return this.#unidentified.get(topicPartitionKey(topic, partition))?.topicId === topicId
  }

  /** Assigned replicas that were lost or never created. Empty once they have been reported. */
  *missingReplicas(): Generator<MissingReplica> {
    const { image, nodeId, directories } = this.#options
    if (this.#isReported) return
    for (const { name, partitions } of image.topics.values()) {
      for (const partition of partitions) {
        const isOpen = this.get(name, partition.partition)?.topicId === partition.topicId
        if (isOpen || !partition.replicas.includes(nodeId)) continue
        const directory = directories.get(directoryOf(partition, nodeId) ?? '')
        // The registration has accounted for directories that are offline or replaced.
        if (directory === undefined) continue
        const lost = directory.hasMissingLogs ? 'everything' : 'unknown'
        yield { topicId: partition.topicId, partition: partition.partition, lost }
      }
    }
  }

  /**
   * Opens each replica in its assigned directory, and removes its logs in other ones. Until the
   * registration, the image may be replaying moves that were later reversed, so they are ignored.
   */
  async settleDirectories(): Promise<void> {
    if (this.#isSettled) return
    const { image, nodeId } = this.#options
    for (const replica of [...this.all()]) {
      const topic = image.topicsById.get(replica.topicId)
      const partition = topic?.partitions[replica.partition]
      if (topic === undefined || partition?.replicas.includes(nodeId) !== true) continue
      if (this.#directoryOf(partition) !== replica.directory)
        await this.#reopen(replica, topic, partition)
    }
    this.#isSettled = true
    this.uncommittedMoves = await removeMisplacedLogs(this.#options)
  }

  async createMissing(): Promise<LogDirectory[]> {
    const { image, directories } = this.#options
    const topicIds = new Set([...this.missingReplicas()].map(({ topicId }) => topicId))
    this.#isReported = true
    this.#isSettled = true
    for (const topicId of topicIds) {
      const topic = image.topicsById.get(topicId)
      if (topic !== undefined) await this.ensureReplicas(topic)
    }
    const incomplete = [...directories.values()].filter(({ hasMissingLogs }) => hasMissingLogs)
    for (const directory of incomplete) directory.hasMissingLogs = false
    return incomplete
  }

  /**
   * Makes the copy a log of its directory. `onStart` receives the outcome, which is false if the
   * replica was removed before. If the target stalls, this method returns first.
   */
  async promoteFuture(
    replica: LocalReplica,
    { target: directory, future, sealed }: CompleteCopy,
    onStart: (isPromoted: Promise<boolean>) => void,
  ): Promise<void> {
    const promote = async () => {
      if (replica.isRemoved) return false
      this.#copies.set(replica, { directory, log: await directory.promoteFuture(future, sealed) })
      if (replica.isRemoved) void this.#deleteCopy(replica)
      return true
    }
    const { topic, partition } = replica
    await this.#logChanges.run({ directory, topic, partition }, () => {
      const isPromoted = promote()
      onStart(isPromoted)
      return isPromoted.catch(() => false)
    })
  }

  /** Serves a paused replica from its assigned directory, and deletes its other log. */
  async resume(paused: LocalReplica): Promise<void> {
    const topic = this.#options.image.topicsById.get(paused.topicId)
    const partition = topic?.partitions[paused.partition]
    const assigned = partition && this.#directoryOf(partition)
    // If the replica is no longer assigned, the reconciliation of that change removes it.
    if (paused.isRemoved || topic === undefined || partition === undefined) return
    if (assigned !== undefined && assigned === this.#copies.get(paused)?.directory) {
      this.#copies.delete(paused)
      // If the target cannot be opened, the source may be the last copy, and stays until a restart.
      if (await this.#reopen(paused, topic, partition)) await this.#deleteLogs(paused, 'delete')
    } else if (assigned === paused.directory) {
      paused.resume(assignmentsOf(this.#options, topic)(partition))
      await this.#deleteCopy(paused)
    } else {
      await this.#removeReplica(this.#replicas.get(topic.name) ?? [], paused.partition)
      await this.reconcile([topic.name])
    }
  }

  /** Replaces a replica with one on the log in its assigned directory. False if that failed. */
  async #reopen(old: LocalReplica, topic: TopicImage, partition: PartitionImage): Promise<boolean> {
    const replicas = this.#replicas.get(topic.name) ?? []
    const assignmentOf = assignmentsOf(this.#options, topic)
    const moved = await this.#create(topic, partition, old.committed)
    delete replicas[old.partition]
    old.remove(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    if (moved === undefined) return false
    moved.applyAssignment(assignmentOf(partition))
    replicas[old.partition] = moved
    if (old.log.isLoaded || partition.replicas.length > 1) this.#loader.add(moved)
    return true
  }

  /** Reconciles the replicas of the named topics with the image. */
  async reconcile(names: readonly string[]): Promise<void> {
    await this.#removeStale(names)
    for (const name of names) {
      const topic = this.#options.image.topics.get(name)
      // If the topic was replaced in the meantime, the next reconciliation handles it.
      if (topic === undefined || this.#isStale(name)) continue
      await this.ensureReplicas(topic)
      this.confirmRemovals(topic)
    }
  }

  /**
   * Gives existing replicas their leader and ISR from the image, without I/O. Returns false if one
   * must be created, moved or removed instead, which takes {@link reconcile}.
   */
  applyStates(topicId: TopicId, changed: readonly Pick<PartitionImage, 'partition'>[]): boolean {
    const { image, nodeId } = this.#options
    const topic = image.topicsById.get(topicId)
    if (topic === undefined || this.#topicIds.get(topic.name) !== topicId) return false
    const replicas = this.#replicas.get(topic.name) ?? []
    const assignmentOf = assignmentsOf(this.#options, topic)
    let isComplete = true
    for (const { partition: number } of changed) {
      const partition = topic.partitions[number] as PartitionImage
      const replica = replicas[number]
      const isAssigned = partition.replicas.includes(nodeId)
      if (replica === undefined && !isAssigned) continue
      if (replica === undefined || !isAssigned || this.#isInWrongDirectory(replica, partition)) {
        isComplete = false
        continue
      }
      replica.applyAssignment(assignmentOf(partition))
      if (partition.replicas.length > 1 || replica.isTiered) this.#loader.add(replica)
    }
    return isComplete
  }

  async ensureReplicas(topic: TopicImage): Promise<void> {
    const { nodeId } = this.#options
    const replicas = this.#replicas.get(topic.name) ?? []
    this.#replicas.set(topic.name, replicas)
    this.#topicIds.set(topic.name, topic.topicId)
    const assigned = topic.partitions.filter((partition) => partition.replicas.includes(nodeId))
    const assignmentOf = assignmentsOf(this.#options, topic)
    await mapConcurrently(assigned, parallelLogs, async (partition) => {
      if (this.#slicer.shouldYield()) await this.#slicer.yield()
      const { partition: number } = partition
      if (this.#isSettled && this.#isInWrongDirectory(replicas[number], partition))
        await this.#removeReplica(replicas, number)
      const replica = replicas[number] ?? (await this.#create(topic, partition))
      if (replica === undefined) return
      replica.applyAssignment(assignmentOf(partition))
      if (replicas[number] === undefined) this.#options.onCreated?.(replica)
      replicas[number] = replica
      if (partition.replicas.length > 1 || replica.isTiered) this.#loader.add(replica)
    })
    const removed = topic.partitions.filter(
      (partition) => replicas[partition.partition] && !partition.replicas.includes(nodeId),
    )
    // A delayed confirmation of an earlier removal can clear `removedReplicas`, and with it the
    // proof that the log may be deleted.
    await mapConcurrently(removed, parallelLogs, ({ partition, removedReplicas }) =>
      this.#removeReplica(
        replicas,
        partition,
        removedReplicas.includes(nodeId) ? 'delete' : 'stray',
      ),
    )
  }

  async configure(names: readonly string[]): Promise<void> {
    const changes = names.flatMap((name) => {
      const config = this.#options.configOf(name)
      return this.#replicasOf(name).map((replica) => ({ replica, config }))
    })
    await mapConcurrently(changes, parallelLogs, async ({ replica, config }) => {
      if (this.#slicer.shouldYield()) await this.#slicer.yield()
      const before = replica.config
      replica.config = config
      replica.log.config = config
      const { directory, log, isOnline } = replica
      if (isOnline && log.flushMode !== config.flush && !this.#logChanges.isOverdue(replica))
        await this.#changeLog(replica, () => directory.setFlushMode(log, config.flush))
      replica.onConfigChanged()
      for (const listener of this.configListeners) listener(replica, before)
      if (replica.isTiered) this.#loader.add(replica)
    })
  }

  /** Name of an existing or deleted topic; empty if this broker never hosted it. */
  nameOf(topicId: TopicId): string {
    const { topicsById, deletedTopics } = this.#options.image
    const existing = topicsById.get(topicId) ?? deletedTopics.get(topicId)
    if (existing !== undefined) return existing.name
    for (const [name, id] of this.#topicIds) if (id === topicId) return name
    return ''
  }

  confirmRemovals({ topicId, name, partitions }: TopicImage): void {
    const { nodeId, onDeleted } = this.#options
    if (this.#logChanges.hasOverdue(name)) return
    const deleted = partitions.filter(
      ({ partition, removedReplicas }) =>
        removedReplicas.includes(nodeId) && this.get(name, partition) === undefined,
    )
    if (deleted.length > 0) onDeleted(deleted.map(({ partition }) => ({ topicId, partition })))
  }

  /** Confirms topic deletions, so that the controller can remove them from the metadata. */
  confirmDeletions(topicIds: Iterable<TopicId>): void {
    const { image, nodeId, onDeleted } = this.#options
    const deleted = [...topicIds].filter((topicId) => {
      const topic = image.deletedTopics.get(topicId)
      if (topic?.pendingBrokers.includes(nodeId) !== true) return false
      return this.#topicIds.get(topic.name) !== topicId && !this.#logChanges.hasOverdue(topic.name)
    })
    if (deleted.length > 0) onDeleted(deleted.map((topicId) => ({ topicId, partition: -1 })))
  }

  /**
   * True if the replica was reassigned away and back, to a different log directory, before this
   * broker applied the first change. The log must be recreated there, or it would appear lost at
   * the next startup. A paused replica is left to {@link resume}.
   */
  #isInWrongDirectory(replica: LocalReplica | undefined, partition: PartitionImage): boolean {
    const directory = this.#directoryOf(partition)
    return replica?.isPaused === false && directory !== undefined && replica.directory !== directory
  }

  /** Undefined when this broker has no such directory. */
  #directoryOf({ directories, replicas }: PartitionImage): LogDirectory | undefined {
    const { nodeId } = this.#options
    return this.#options.directories.get(directories[replicas.indexOf(nodeId)] ?? '')
  }

  /** Removes a replica that was reassigned away (KIP-455). */
  async #removeReplica(
    replicas: LocalReplica[],
    partition: number,
    suffix: 'delete' | 'stray' = 'delete',
  ): Promise<void> {
    const replica = replicas[partition]
    if (replica === undefined) return
    delete replicas[partition]
    replica.remove(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    if (suffix === 'stray') this.#options.logger.error('stray-log', { log: replica.log.path })
    await this.#deleteLogs(replica, suffix)
    if (!this.#isSettled) await removeLogsOf(this.#options, replica, suffix)
  }

  async #deleteLogs(replica: LocalReplica, suffix: 'delete' | 'stray'): Promise<void> {
    await this.#deleteCopy(replica)
    await this.#changeLog(replica, () => replica.directory.deleteLog(replica.log, { suffix }))
  }

  async #deleteCopy(replica: LocalReplica): Promise<void> {
    const copy = this.#copies.get(replica)
    this.#copies.delete(replica)
    if (copy === undefined) return
    const { topic, partition } = replica
    const { directory, log } = copy
    await this.#changeLog({ directory, topic, partition }, () => directory.deleteLog(log))
  }

  #changeLog(location: LogLocation, work: () => Promise<void>): Promise<void> {
    return ignoreDirectoryFailure(() => this.#logChanges.run(location, work))
  }

  async #create(
    topic: TopicImage,
    partition: PartitionImage,
    committed?: CommittedPrefix,
  ): Promise<LocalReplica | undefined> {
    const { image, deps, configOf, logger, isRegistered } = this.#options
    const offline = { topic: topic.name, partition: partition.partition }
    const directory = this.#directoryOf(partition)
    // An emptied disk has a new directory id, which its partitions get when the broker registers.
    if (directory === undefined && !isRegistered()) return undefined
    if (directory === undefined || directory.offline !== undefined) {
      logger.error('replica-offline', { ...offline, reason: 'its log directory is offline' })
      return undefined
    }
    const config = configOf(topic.name)
    const name = topicPartitionKey(topic.name, partition.partition)
    // The previous incarnation may have had this log. Do not replace it with an empty one while the
    // controller considers the replica complete.
    if (!this.#isReported && directory.logs.get(name) === undefined) return undefined
    if (this.#logChanges.isOverdue({ directory, ...offline })) return undefined
    try {
      const { topicId } = topic
      const log =
        (await openLog(directory, { name, topicId, config })) ??
        (await this.#logChanges.run({ directory, ...offline }, async () => {
          const created = await createLog(directory, { name, topicId, config })
          const current = image.topicsById.get(topicId)?.partitions[partition.partition]
          if (current !== undefined && this.#directoryOf(current) === directory) return created
          // The assignment has changed meanwhile. No later change would delete this unused log.
          return void (await directory.deleteLog(created))
        }))
      if (log === undefined) return undefined
      return new LocalReplica({
        topic: topic.name,
        topicId: topic.topicId,
        partition: partition.partition,
        log,
        directory,
        config,
        deps,
        committed,
        active: this.active,
      })
    } catch (error) {
      if (!(error instanceof LogDirectoryError)) throw error
      if (error.code === 'LOG_UNIDENTIFIED') this.#unidentified.set(name, partition)
      logger.error('replica-offline', { ...offline, reason: error.message })
      return undefined
    }
  }

  /**
   * Deletes data only if the metadata marks the topic as deleted. Otherwise the logs are renamed as
   * stray.
   */
  async #removeStale(names: readonly string[]): Promise<void> {
    const stale = names.filter((name) => this.#isStale(name))
    const replicas = stale.flatMap((name) => this.#replicasOf(name))
    for (const name of stale) {
      this.#replicas.delete(name)
      this.#topicIds.delete(name)
    }
    await mapConcurrently(replicas, parallelLogs, async (replica) => {
      const suffix = this.#options.image.deletedTopics.has(replica.topicId) ? 'delete' : 'stray'
      replica.remove(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)
      await this.#deleteLogs(replica, suffix)
      if (!this.#isSettled) await removeLogsOf(this.#options, replica, suffix)
    })
  }

  /** Whether the local replicas belong to a topic that is no longer in the image. */
  #isStale(name: string): boolean {
    const topicId = this.#topicIds.get(name)
    return topicId !== undefined && topicId !== this.#options.image.topics.get(name)?.topicId
  }

  #replicasOf(name: string): LocalReplica[] {
    return this.#replicas.get(name)?.filter((replica) => replica !== undefined) ?? []
  }
}
