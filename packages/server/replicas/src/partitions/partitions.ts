/**
 * Keeps this broker's replicas in step with the cluster's metadata, and looks them up for requests.
 *
 * Committed metadata records first update the image, and then arrive at `applyRecords`. A new
 * leader or ISR, as in a failover, goes straight to the existing `LocalReplica`, which changes its
 * role. Other changes *reconcile* the topic: replica-set.ts creates and deletes logs until they
 * match the image. Changes run one at a time and may wait for a disk, so the replicas can be behind
 * the image, and lookups check both.
 */

import { SerialQueue } from '@naru/async'
import { TimeSlicer } from '@naru/base'
import type { LogDirectory } from '@naru/log'
import type { MetadataRecord, PartitionImage } from '@naru/metadata'
import {
  kafkaErrors,
  type Result,
  resourceTypes,
  type TopicConfig,
  type TopicId,
} from '@naru/model'
import type { LeaderReplica } from '@naru/replication'
import type { LocalReplica } from './local-replica.ts'
import type { Rejections } from './rejections.ts'
import { removeUnassignedLogs, type UncommittedMove } from './replica-logs.ts'
import {
  type CompleteCopy,
  type MissingReplica,
  type PartitionsOptions,
  ReplicaSet,
} from './replica-set.ts'
import { applyStateChanges, type StateChange } from './state-changes.ts'

/** Yield to the event loop after this many topics: a snapshot may change thousands. */
const topicsPerTick = 500

/** The records that change which followers may be in an ISR. */
const brokerRecords = new Set<MetadataRecord['type']>(['broker', 'brokerState', 'demotions'])

export class Partitions {
  readonly #options: PartitionsOptions
  readonly #replicas: ReplicaSet
  readonly #slicer: TimeSlicer
  /** Serializes changes to the set of local replicas. */
  readonly #changes = new SerialQueue()
  /** Topics to reconcile again, because a stalled disk has finished their work (log-changes.ts). */
  readonly #resumed = new Set<string>()

  constructor(options: PartitionsOptions) {
    this.#options = options
    this.#slicer = new TimeSlicer(options.deps.clock)
    this.#replicas = new ReplicaSet(options, (topic) => this.#onOverdueEnd(topic))
  }

  get rejections(): Rejections {
    return this.#options.deps.rejections
  }

  /** Whether the previous process left a log directory without closing it. */
  get followsCrash(): boolean {
    return this.#options.directories.values().some(({ start }) => start.kind === 'crash')
  }

  get(topic: string, partition: number): LocalReplica | undefined {
    return this.#replicas.get(topic, partition)
  }

  all(): Generator<LocalReplica> {
    return this.#replicas.all()
  }

  /** Calls `listener` after the config of a replica may have changed. */
  watchConfigs(listener: (replica: LocalReplica, before: TopicConfig) => void): void {
    this.#replicas.configListeners.add(listener)
  }

  /** See {@link ReplicaSet.unidentifiedLogs}. */
  unidentifiedLogs(): string[] {
    return this.#replicas.unidentifiedLogs()
  }

  /** Whether the partition's log is among {@link unidentifiedLogs}. */
  isUnidentified(topic: string, partition: PartitionImage): boolean {
    return this.#replicas.isUnidentified(topic, partition)
  }

  /** See {@link ReplicaSet.missingReplicas}. */
  missingReplicas(): Generator<MissingReplica> {
    return this.#replicas.missingReplicas()
  }

  /** Returns the local replica if it is the leader; otherwise a client error. */
  getLeader(topic: string, partition: number): Result<LocalReplica> {
    const { image, nodeId } = this.#options
    const existing = image.topics.get(topic)?.partitions[partition]
    if (existing === undefined) return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
    if (existing.leader !== nodeId) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    const replica = this.get(topic, partition)
    // The image is ahead: the replica is not open yet, or belongs to a deleted topic of that name.
    if (replica?.topicId !== existing.topicId) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    return replica.isLeading ? replica : kafkaErrors.NOT_LEADER_OR_FOLLOWER
  }

  /** Whether the image lacks the partition, or this broker leads it but has no replica yet. */
  mayBeCreating(topic: string, partition: number): boolean {
    const { image, nodeId } = this.#options
    const existing = image.topics.get(topic)?.partitions[partition]
    if (existing === undefined) return true
    return existing.leader === nodeId && this.get(topic, partition)?.topicId !== existing.topicId
  }

  /** Returns the local replica in any role, or a client error. */
  getReplica(topic: string, partition: number): Result<LocalReplica> {
    const { image, nodeId } = this.#options
    const existing = image.topics.get(topic)?.partitions[partition]
    if (existing === undefined || existing.leader === nodeId)
      return this.getLeader(topic, partition)
    const replica = this.get(topic, partition)
    return replica?.topicId === existing.topicId ? replica : kafkaErrors.NOT_LEADER_OR_FOLLOWER
  }

  /**
   * Like `getLeader`, but fails if this broker may have been replaced as leader without knowing it.
   * This is for requests that do not wait for followers, and so would not notice the replacement.
   */
  getTrustedLeader(topic: string, partition: number): Result<LocalReplica> {
    if (!this.#options.deps.isTrusted()) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    return this.getLeader(topic, partition)
  }

  /** Lookup for replication streams. Undefined if this broker is not the leader. */
  leaderReplica(topicId: TopicId, partition: number): LeaderReplica | undefined {
    return this.getById(topicId, partition)?.leaderReplica
  }

  getById(topicId: TopicId, partition: number): LocalReplica | undefined {
    const name = this.topicName(topicId)
    const replica = name === undefined ? undefined : this.get(name, partition)
    return replica?.topicId === topicId ? replica : undefined
  }

  /**
   * Whether some broker may have an outdated log of the partition, from which it could resume. That
   * is a replica outside the ISR, or a removed one that has not confirmed the deletion of its log.
   * If a partition is moved off a broker that is down, and back before it returns, the broker never
   * notices the removal.
   *
   * This reads the image, because a confirmed deletion does not change the replica's assignment.
   */
  hasLaggingReplica({ topicId, partition }: LocalReplica): boolean {
    const { topicsById, brokers } = this.#options.image
    const state = topicsById.get(topicId)?.partitions[partition]
    if (state === undefined || state.isr.length < state.replicas.length) return true
    // An unregistered broker never confirms, and cannot be given a replica.
    return state.removedReplicas.some((nodeId) => brokers.has(nodeId))
  }

  /** Calls `visit` for each local leader that has followers, in time slices. */
  async forEachReplicated(visit: (leaderReplica: LeaderReplica) => void): Promise<void> {
    for (const { leaderReplica } of this.all()) {
      if (leaderReplica?.core.isReplicated) visit(leaderReplica)
      if (this.#slicer.shouldYield()) await this.#slicer.yield()
    }
  }

  topicName(topicId: TopicId): string | undefined {
    return this.#options.image.topicsById.get(topicId)?.name
  }

  /** At startup, opens the replicas whose logs are on disk, and renames unknown (stray) logs. */
  async initialize(): Promise<void> {
    const { image, deps } = this.#options
    deps.onBrokerSettings()
    await this.#inSlices(image.topics.values(), async (topics) => {
      for (const topic of topics) await this.#replicas.ensureReplicas(topic)
    })
    await removeUnassignedLogs(this.#options)
    this.#replicas.confirmDeletions(image.deletedTopics.keys())
    for (const topic of image.topics.values()) this.#replicas.confirmRemovals(topic)
  }

  /**
   * Applies a metadata change and resolves when the partitions are usable. The records identify the
   * changed partitions; their state comes from the image, which may be newer.
   */
  applyRecords(records: readonly MetadataRecord[]): Promise<void> {
    return this.#changes.run(() => this.#applyRecords(records))
  }

  /** Reconciles all topics after a metadata snapshot was installed. */
  applySnapshot(): Promise<void> {
    return this.#changes.run(() => this.#applySnapshot())
  }

  async #applyRecords(records: readonly MetadataRecord[]): Promise<void> {
    const reconfigured = new Set<string>()
    const changed = new Set<string>()
    const removed: TopicId[] = []
    const states: StateChange[] = []
    let haveBrokersChanged = false
    if (records.some(isBrokerConfig)) await this.#configureAll()
    for (const record of records) {
      if (record.type === 'removeTopic') removed.push(record.topicId)
      else if (record.type === 'partition') changed.add(this.#replicas.nameOf(record.topicId))
      else if (record.type === 'partitionStates') states.push(record)
      else if (record.type === 'config' && record.resourceType === resourceTypes.topic) {
        reconfigured.add(record.resourceName)
      } else if (brokerRecords.has(record.type)) haveBrokersChanged = true
    }
    for (const topicId of removed) changed.add(this.#replicas.nameOf(topicId))
    await this.#inSlices(reconfigured, (names) => this.#replicas.configure(names))
    const { image, deps } = this.#options
    // No replica leads while a restored cluster is held. A `clusterRestore` record may begin or end
    // that hold, so every replica reconsiders its role.
    if (records.some(({ type }) => type === 'clusterRestore'))
      for (const topic of image.topics.values()) states.push({ ...topic, type: 'partitionStates' })
    const context = { replicas: this.#replicas, image, clock: deps.clock }
    for (const topicId of await applyStateChanges(states, context))
      changed.add(this.#replicas.nameOf(topicId))
    await this.#inSlices(changed, (names) => this.#replicas.reconcile(names))
    if (haveBrokersChanged) await this.reviewFollowers()
    this.#replicas.confirmDeletions(removed)
  }

  async #applySnapshot(): Promise<void> {
    const { image, deps } = this.#options
    deps.onBrokerSettings()
    const topics = new Set([...this.#replicas.topicNames(), ...image.topics.keys()])
    await this.#reconcileFully(topics)
    // A snapshot does not identify which brokers changed.
    await this.reviewFollowers()
  }

  async #reconcileFully(topics: Iterable<string>): Promise<void> {
    await this.#inSlices(topics, async (names) => {
      await this.#replicas.reconcile(names)
      await this.#replicas.configure(names)
    })
    this.#replicas.confirmDeletions(this.#options.image.deletedTopics.keys())
  }

  #onOverdueEnd(topic: string): void {
    const isScheduled = this.#resumed.size > 0
    this.#resumed.add(topic)
    if (isScheduled) return
    void this.#changes.run(() => {
      const topics = [...this.#resumed]
      this.#resumed.clear()
      return this.#reconcileFully(topics)
    })
  }

  /** Fails pending requests for the partitions of an offline log directory. */
  onDirectoryFailure(directory: LogDirectory): void {
    for (const replica of this.all()) {
      if (replica.directory === directory) replica.fail(kafkaErrors.KAFKA_STORAGE_ERROR)
    }
  }

  /**
   * Creates empty logs for the missing replicas after they have been reported. Returns the log
   * directories whose missing-logs flag was cleared; the caller must checkpoint them.
   */
  createMissingReplicas(): Promise<LogDirectory[]> {
    return this.#changes.run(() => this.#replicas.createMissing())
  }

  /** Must follow each registration. See {@link ReplicaSet.settleDirectories}. */
  settleDirectories(): Promise<void> {
    return this.#changes.run(() => this.#replicas.settleDirectories())
  }

  /** The moves between log directories that a restart interrupted. Set by `settleDirectories`. */
  get uncommittedMoves(): readonly UncommittedMove[] {
    return this.#replicas.uncommittedMoves
  }

  /** See {@link ReplicaSet.promoteFuture}. */
  promoteFuture(replica: LocalReplica, copy: CompleteCopy): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#changes.run(() => this.#replicas.promoteFuture(replica, copy, resolve)).catch(reject)
    })
  }

  /** See {@link ReplicaSet.resume}. */
  resume(replica: LocalReplica): Promise<void> {
    return this.#changes.run(() => this.#replicas.resume(replica))
  }

  /** Has every local leader reconsider its ISR, after the state of a broker has changed. */
  reviewFollowers(): Promise<void> {
    return this.forEachReplicated((leaderReplica) => leaderReplica.onBrokersChanged())
  }

  async #inSlices<T>(topics: Iterable<T>, work: (slice: T[]) => Promise<void>): Promise<void> {
    const all = [...topics]
    for (let from = 0; from < all.length; from += topicsPerTick) {
      if (from > 0) await this.#nextTick()
      await work(all.slice(from, from + topicsPerTick))
    }
  }

  #nextTick(): Promise<void> {
    return new Promise((resolve) => this.#options.deps.clock.setImmediate(resolve))
  }

  /** Broker configs are the defaults of every topic. */
  async #configureAll(): Promise<void> {
    this.#options.deps.onBrokerSettings()
    await this.#inSlices(this.#replicas.topicNames(), (names) => this.#replicas.configure(names))
  }
}

function isBrokerConfig(record: MetadataRecord): boolean {
  return record.type === 'config' && record.resourceType === resourceTypes.broker
}
