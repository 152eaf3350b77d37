/**
 * The replica of one partition on this broker: its log, and its current role as leader or follower.
 * Each assignment with a new leader epoch ends the role. The next role begins once the log is
 * loaded and any truncation or repair is done. replica-phase.ts explains the phases in between.
 * Writes are in leader-append.ts.
 */

import { runSliced } from '@naru/async'
import { type ClusterTime, crashOnAssertion } from '@naru/base'
import type { Log, LogDirectory } from '@naru/log'
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type Result,
  type TopicConfig,
  type TopicId,
} from '@naru/model'
import { type PartitionLeader, Verifications } from '@naru/partition'
import type { FollowerReplica, LeaderReplica, WaitCallback } from '@naru/replication'
import { storageError } from '../storage-error.ts'
import type { ActivePartitions } from './active-partitions.ts'
import { CommitTracker, type CommittedPrefix } from './commit-tracker.ts'
import { PartitionState } from './partition-state.ts'
import {
  clientView,
  type ReadableReplica,
  readableFollower,
  readableLeader,
} from './readable-replica.ts'
import { deleteRecordsBefore } from './record-deletion.ts'
import { type RemoteLog, RemoteLogHandle, restartLog } from './remote-log.ts'
import type { SharedDependencies } from './replica-dependencies.ts'
import { assertTransition, pendingWork, type ReplicaPhase } from './replica-phase.ts'
import {
  createFollower,
  createLeader,
  type PartitionAssignment,
  type RoleStart,
} from './replica-roles.ts'
import { updateThrottle } from './replica-throttle.ts'
import { reversedEndOffset, truncateReversed } from './reversal.ts'

export type ReplicaDependencies = SharedDependencies<LocalReplica>

export interface LocalReplicaDependencies extends ReplicaDependencies {
  readonly clusterTime: ClusterTime
}

/** How long a pause waits for pending writes to be acknowledged, which spares them a retry. */
const drainTimeoutMs = 1_000

export class LocalReplica {
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: number
  readonly log: Log
  readonly directory: LogDirectory
  config: TopicConfig
  readonly deps: LocalReplicaDependencies
  readonly state: PartitionState
  /** The highest offset that a client has tried to fetch after its deletion, or -1. */
  missedOffset = -1n
  readonly #commits: CommitTracker
  #phase: ReplicaPhase = { name: 'unloaded' }
  #assignment: PartitionAssignment | undefined
  #verifications: Verifications | undefined
  /** Set during the last step of a move to another log directory, in which no role may begin. */
  #isPaused = false
  readonly #remote = new RemoteLogHandle(this, {
    onClaimed: () => this.#transition(),
    onReadable: () => this.#wakeWatchers(),
  })
  readonly #watchers = new Set<() => void>()

  constructor(options: {
    topic: string
    topicId: TopicId
    partition: number
    log: Log
    directory: LogDirectory
    config: TopicConfig
    deps: LocalReplicaDependencies
    /** The committed prefix of the replica whose log was moved here. */
    committed?: CommittedPrefix | undefined
    active?: ActivePartitions
  }) {
    this.topic = options.topic
    this.topicId = options.topicId
    this.partition = options.partition
    this.log = options.log
    this.directory = options.directory
    this.config = options.config
    this.deps = options.deps
    this.state = new PartitionState(this.deps.slicer)
    this.deps.producerLimit?.track(this)
    const saved = options.committed ?? options.deps.savedPrefix?.(this.topicId, this.partition)
    this.#commits = new CommitTracker(this, saved, options.active)
    options.log.damage.onFound = (range) => this.deps.onDamage?.(this, range)
    options.log.onConfirmed = () => (this.leaderReplica ?? this.followerReplica)?.onLogConfirmed()
    // A deletion may outlast the role that began it.
    options.log.onRecordsDeleted = () => {
      this.leaderReplica?.onRecordsDeleted()
      this.followerReplica?.onRecordsDeleted()
      this.#wakeWatchers()
    }
  }

  get phase(): ReplicaPhase['name'] {
    return this.#phase.name
  }

  get leader(): PartitionLeader | undefined {
    return this.leaderReplica?.core
  }

  get leaderReplica(): LeaderReplica | undefined {
    return this.#phase.name === 'leader' ? this.#phase.role : undefined
  }

  get followerReplica(): FollowerReplica | undefined {
    const phase = this.#phase
    return phase.name === 'follower' || phase.name === 'unfollowing' ? phase.role : undefined
  }

  /** The latest prefix that was known to be committed. Undefined for a sole replica. */
  get committed(): CommittedPrefix | undefined {
    return this.#commits.prefix
  }

  /** Whether records below the start of the local log may be in the remote log. */
  get isTiered(): boolean {
    return this.#remote.id !== undefined
  }

  /** Undefined unless the partition is tiered and this broker leads it. */
  get remoteLog(): RemoteLog | undefined {
    return this.#remote.log
  }

  /** The transaction verifications of the current leader epoch. */
  get verifications(): Verifications {
    this.#verifications ??= new Verifications()
    return this.#verifications
  }

  get isOnline(): boolean {
    return this.directory.offline === undefined
  }

  get isLoaded(): boolean {
    return this.phase !== 'unloaded' && this.phase !== 'loading'
  }

  get isRemoved(): boolean {
    return this.phase === 'removed'
  }

  get isHeld(): boolean {
    return this.#assignment?.isHeld === true || this.deps.isHeld?.() === true
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** According to the metadata, unless the replica is paused. The log may not be loaded yet. */
  get isLeading(): boolean {
    return this.#assignment?.leader === this.deps.nodeId && !this.#isPaused
  }

  /** Exclusive end for read_committed. The log start offset while the replica is not readable. */
  get lastStableOffset(): bigint {
    const view = this.readable({ allowFollower: true })
    return isError(view) ? this.log.logStartOffset : view.lastStableOffset
  }

  /** According to the metadata. */
  get isUnderReplicated(): boolean {
    const assignment = this.#assignment
    return assignment === undefined || assignment.isr.length < assignment.replicas.length
  }

  /**
   * Returns the consumer-visible view of the replica, or an error. `allowFollower` permits follower
   * fetching (KIP-392).
   */
  readable({ allowFollower }: { allowFollower: boolean }): Result<ReadableReplica> {
    const phase = this.#phase
    if (phase.name === 'removed') return phase.error
    if (!this.isOnline) return kafkaErrors.KAFKA_STORAGE_ERROR
    const endOfEpoch = (epoch: number) => this.endOfEpoch(epoch)
    if (this.isLeading) {
      const core = this.leader
      if (core !== undefined)
        return clientView(this, readableLeader(core, this.state.producers, endOfEpoch))
      // Callers open the replica first, so its log has failed to load or its disk has stalled.
      if (!this.isLoaded) return kafkaErrors.KAFKA_STORAGE_ERROR
    }
    if (!allowFollower || phase.name !== 'follower') return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    return clientView(this, readableFollower(phase.role, this.state.producers, endOfEpoch))
  }

  /**
   * Begins a role that waited for a repair. A leader replays the repaired log in its next epoch.
   */
  onRepairAttempted(): void {
    if (this.log.damage.needsReplay) this.#stopFollowing()
    this.#transition()
  }

  /** Gives up the current role. Once this resolves, nothing is appended or truncated. */
  async pause(): Promise<void> {
    this.#isPaused = true
    const { leaderReplica } = this
    await new Promise((resolve) => {
      if (leaderReplica?.core.hasMinIsr !== true) resolve(undefined)
      else leaderReplica.whenCommitted(this.log.logEndOffset, drainTimeoutMs, resolve)
    })
    this.fail(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    await pendingWork(this.#phase)
  }

  /** Ends a pause. If this broker leads, `assignment` must have a later leader epoch. */
  resume(assignment: PartitionAssignment): void {
    this.#isPaused = false
    this.applyAssignment(assignment)
  }

  /** Maps a read failure to a client error. */
  toClientError(error: unknown): KafkaError {
    return storageError(error, { isPermanent: this.log.damage.isUnrepairable })
  }

  /** Applies an assignment from the metadata. Fails requests that can no longer be acknowledged. */
  applyAssignment(assignment: PartitionAssignment): void {
    this.#assignment = assignment
    this.#remote.refresh(assignment)
    if (this.isHeld) this.#remote.close()
    const { leader, leaderEpoch } = assignment
    const { leaderReplica } = this
    if (leaderReplica?.core.leaderEpoch === leaderEpoch && this.isLeading && !this.isHeld) {
      this.#remote.open(assignment)
      leaderReplica.updateRegistration(assignment)
      this.deps.onLeadership(this)
      return
    }
    this.#stopLeading(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    const followed = this.followerReplica?.core
    if (followed?.leader !== leader || followed.leaderEpoch !== leaderEpoch) this.#stopFollowing()
    this.#transition()
    updateThrottle(this, this.#assignment)
    if (!this.isLeading) this.#wakeWatchers()
  }

  /** Loads the log on first use. */
  async open(): Promise<PartitionLeader | undefined> {
    if (this.phase === 'unloaded') this.#enter({ name: 'loading', work: this.#load() })
    // A load or a follower's truncation may be followed by the work that a leader needs.
    if (this.phase === 'loading' || this.followerReplica) await pendingWork(this.#phase)
    await pendingWork(this.#phase)
    return this.leader
  }

  /** Like {@link open}, but stops waiting for the disk when this broker no longer leads. */
  openAsLeader(): Promise<PartitionLeader | undefined> {
    if (!this.isLeading || this.leader !== undefined) return Promise.resolve(this.leader)
    const { promise, resolve, reject } = Promise.withResolvers<PartitionLeader | undefined>()
    this.open().then(resolve, reject)
    return promise.finally(this.watch(() => this.isLeading || resolve(undefined)))
  }

  /**
   * Calls `done` when everything below `endOffset` is acknowledged, or with the error that prevents
   * it.
   */
  whenAcknowledged(
    endOffset: bigint,
    { acks, timeoutMs }: { acks: 1 | -1; timeoutMs: number },
    done: WaitCallback,
  ): void {
    const { leaderReplica } = this
    if (!this.isOnline) done(kafkaErrors.KAFKA_STORAGE_ERROR)
    else if (leaderReplica === undefined) done(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    else if (acks === 1) leaderReplica.whenWritten(endOffset, timeoutMs, done)
    else leaderReplica.whenCommitted(endOffset, timeoutMs, done)
  }

  /** Calls back whenever the readable range may have changed, until the result is called. */
  watch(callback: () => void): () => void {
    this.#watchers.add(callback)
    return () => this.#watchers.delete(callback)
  }

  /** The leader epoch of `offset`, or -1 if unknown. */
  epochOf(offset: bigint): number {
    return this.state.epochs.epochOf(offset) ?? -1
  }

  /** The end of the log, in any role. */
  async logEnd(): Promise<{ lastEpoch: number; logEndOffset: bigint }> {
    await this.open()
    const { logEndOffset } = this.log
    return { lastEpoch: this.epochOf(logEndOffset - 1n), logEndOffset }
  }

  /** Where the largest epoch at or below `leaderEpoch` ends in the local log (KIP-320). */
  endOfEpoch(leaderEpoch: number): { epoch: number; endOffset: bigint } {
    const end = this.state.epochs.endOffsetOf(leaderEpoch, this.log.logEndOffset)
    return end ?? { epoch: -1, endOffset: -1n }
  }

  /** See {@link deleteRecordsBefore}. */
  deleteRecords(offset: bigint): Promise<Result<bigint>> {
    return deleteRecordsBefore(this, offset)
  }

  async producers(): Promise<PartitionState['producers']> {
    await this.open()
    return this.state.producers
  }

  expireProducers(expirationMs: number): Promise<void> {
    const { clusterTime, slicer } = this.deps
    const nowMs = clusterTime.expiryTimeMs()
    if (!Number.isFinite(nowMs)) return Promise.resolve()
    return runSliced(this.state.producers.expire(BigInt(nowMs), BigInt(expirationMs)), slicer)
  }

  /** Called when the topic config changes. */
  onConfigChanged(): void {
    const assignment = this.#assignment
    if (assignment !== undefined && this.#remote.refresh(assignment)) {
      if (this.phase !== 'leader') this.#transition()
      else if (!this.isHeld) this.#remote.open(assignment)
    }
    updateThrottle(this, this.#assignment)
    // The new flush mode changes what counts as confirmed.
    ;(this.leaderReplica ?? this.followerReplica)?.onLogConfirmed()
    this.leaderReplica?.setFlushOnAck(this.config.isFlushGuaranteed)
  }

  /** Permanently stops the replica, even if its log is still loading or being truncated. */
  remove(error: KafkaError): void {
    const { leaderReplica } = this
    this.#stopFollowing()
    this.#enter({ name: 'removed', work: pendingWork(this.#phase), error })
    this.deps.producerLimit?.release(this)
    this.#remote.close()
    leaderReplica?.end(error)
    this.#wakeWatchers()
  }

  /** Fails all pending requests and gives up the role, as after a log directory failure. */
  fail(error: KafkaError): void {
    this.#remote.close()
    this.#stopLeading(error)
    this.#stopFollowing()
    this.#wakeWatchers()
  }

  #enter(next: ReplicaPhase): void {
    assertTransition(this.log.name, this.phase, next.name)
    this.#phase = next
  }

  async #load(): Promise<void> {
    try {
      await this.directory.load(this.log, this.state)
      if (this.isRemoved) return
      this.#enter({ name: 'idle' })
      this.#commits.restore()
      this.#transition()
    } catch (error) {
      crashOnAssertion(error)
      // Allow another attempt; the log directory decides whether the failure is permanent.
      if (this.phase === 'loading') this.#enter({ name: 'unloaded' })
      throw error
    }
  }

  #stopLeading(error: KafkaError): void {
    const { leaderReplica } = this
    if (leaderReplica === undefined) return
    this.#commits.highWatermark = leaderReplica.core.highWatermark
    this.#enter({ name: 'idle' })
    this.#verifications = undefined
    leaderReplica.end(error)
    this.#wakeWatchers()
  }

  #stopFollowing(): void {
    if (this.#phase.name !== 'follower') return
    const followerReplica = this.#phase.role
    this.#enter({ name: 'unfollowing', role: followerReplica })
    this.deps.unfollow(followerReplica)
    followerReplica.end()
    this.#wakeWatchers()
  }

  /** Assumes the role given by the metadata, unless the replica has one or has work in flight. */
  #transition(): void {
    const phase = this.#phase
    const assignment = this.#assignment
    if (assignment === undefined || !this.isOnline) return
    if (this.#isPaused) return
    if (phase.name === 'unfollowing') {
      const { pendingChange, core } = phase.role
      if (pendingChange !== undefined) return void pendingChange.then(() => this.#transition())
      this.#commits.highWatermark = core.highWatermark
      this.#enter({ name: 'idle' })
    } else if (phase.name === 'waiting' && phase.work === undefined) this.#enter({ name: 'idle' })
    if (this.phase !== 'idle') return
    if (this.isLeading && this.isHeld) this.#enter({ name: 'waiting' })
    else this.#beginRole(assignment)
  }

  #beginRole(assignment: PartitionAssignment): void {
    if (this.#awaitsRepair()) return
    if (this.#beginReversal(assignment)) return
    const onMoved = () => this.#onMoved()
    const start = { assignment, highWatermark: this.#commits.highWatermark, onMoved }
    if (this.isLeading) this.#makeLeader(start)
    else if (assignment.leader >= 0) this.#makeFollower(start)
  }

  /** Producer state that was rebuilt without damaged batches is used only if their repair fails. */
  #awaitsRepair(): boolean {
    const { needsReplay, isStateIncomplete, isUnrepairable } = this.log.damage
    if (!needsReplay) return isStateIncomplete && !isUnrepairable
    if (this.directory.isClosing) return true
    const replay = this.directory.replay(this.log).catch((error) => void storageError(error))
    this.#transitionAfter('truncating', replay)
    return true
  }

  /** Returns true if the log must be truncated before the replica can take a role. */
  #beginReversal(assignment: PartitionAssignment): boolean {
    const endOffset = reversedEndOffset(this.state, assignment)
    if (endOffset === undefined) return false
    // The truncation may empty a compacted log, so the old high watermark no longer applies.
    this.#commits.highWatermark = 0n
    this.#commits.discardPrefix()
    const { logStartOffset, logEndOffset } = this.log
    // An empty log has no epoch that would show its age. It must be newer than the reversal, whose
    // barrier appends a batch to an emptied log (mirror-append.ts), so it is not truncated.
    if (logEndOffset <= endOffset || logEndOffset === logStartOffset) return false
    this.#transitionAfter('truncating', truncateReversed(this, endOffset))
    return true
  }

  #transitionAfter(name: 'waiting' | 'truncating', pending: Promise<void>): void {
    const work = pending.then(() => {
      if (!this.isRemoved) this.#enter({ name: 'idle' })
      this.#transition()
    })
    this.#enter({ name, work })
  }

  #makeLeader(start: RoleStart): void {
    const { assignment } = start
    const loading = assignment.electionCause === 'clean' ? undefined : this.deps.loadBackup?.(this)
    const recovery = loading ?? this.#remote.recovery(assignment)
    if (recovery === 'complete') {
      const role = createLeader(this, start, () => this.deps.onProposalDue(this))
      this.#enter({ name: 'leader', role })
      this.onConfigChanged()
      this.deps.onLeadership(this)
    } else if (typeof recovery === 'bigint') {
      this.#commits.discardPrefix()
      this.#transitionAfter('truncating', restartLog(this, recovery))
    } else if (recovery === 'pending') this.#enter({ name: 'waiting' })
    else this.#transitionAfter('waiting', recovery)
  }

  #makeFollower(start: RoleStart): void {
    const role = createFollower(this, start)
    this.#enter({ name: 'follower', role })
    updateThrottle(this, this.#assignment)
    this.deps.follow(role)
  }

  #onMoved(): void {
    // Completed transactions must be released even if the partition has no consumers.
    const highWatermark = this.leader?.highWatermark ?? this.followerReplica?.readableEnd
    if (highWatermark !== undefined) {
      // The log's start offset runs ahead of the leader's until a deletion is durable.
      const { logStartOffset } = this.leader ?? this.log
      this.state.producers.unstable.advance(logStartOffset, highWatermark)
      this.#commits.advance(highWatermark)
    }
    this.#wakeWatchers()
  }

  #wakeWatchers(): void {
    if (this.#watchers.size > 0) for (const watcher of [...this.#watchers]) watcher()
  }
}
