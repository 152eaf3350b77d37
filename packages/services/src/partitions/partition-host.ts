/**
 * The replica of one partition on this broker, and its transitions between leader, follower and
 * neither, as the metadata dictates. Writes are in `leader-append.ts`.
 */
import { type Clock, clamp, type Logger } from '@naru/base'
import type { Log, LogDirectory } from '@naru/log'
import {
  isInternalTopic,
  type KafkaError,
  kafkaErrors,
  type NodeId,
  type TopicConfig,
  type TopicId,
} from '@naru/model'
import {
  type BrokersView,
  PartitionFollower,
  PartitionLeader,
  type PartitionRegistration,
} from '@naru/partition'
import {
  FollowingReplica,
  LeadingReplica,
  type RecentBytes,
  type WaitOver,
} from '@naru/replication'
import { storageError } from '../storage-error.ts'
import type { BatchStreamer } from './batch-streamer.ts'
import { PartitionState } from './partition-state.ts'
import { type ReadableReplica, readableFollower, readableLeader } from './readable-replica.ts'

/** What the metadata says of the partition. */
export interface PartitionAssignment extends PartitionRegistration {
  readonly leader: NodeId
}

/** What replicas of this broker share. */
export interface ReplicaSurroundings {
  readonly nodeId: NodeId
  readonly clock: Clock
  readonly logger: Logger
  readonly brokers: BrokersView
  /** `replica.lag.time.max.ms` */
  readonly lagMsMax: number
  readonly recentBytes: RecentBytes
  readonly streamer: BatchStreamer
  /** False while this broker may have been fenced and replaced without knowing it. */
  isTrusted(): boolean
  follow(replica: FollowingReplica): void
  unfollow(replica: FollowingReplica): void
  /** The partition has begun to lead, or its replicas have changed. */
  onLeading(host: PartitionHost): void
  /** The leader has a proposal for the controller. */
  onProposalDue(host: PartitionHost): void
  /** The replica was found damaged. */
  onDamaged(host: PartitionHost): void
  /** Settings of brokers have changed. */
  onBrokerSettings(): void
}

export class PartitionHost {
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: number
  readonly log: Log
  readonly directory: LogDirectory
  config: TopicConfig
  readonly around: ReplicaSurroundings
  readonly state = new PartitionState()
  #assignment: PartitionAssignment | undefined
  #leading: LeadingReplica | undefined
  #following: FollowingReplica | undefined
  /** Kept from one role to the next. */
  #highWatermark: bigint
  #isLoaded = false
  /** Found damaged: takes no new role until that is handled. */
  #isWithdrawn = false
  /** Damaged, but still the best replica. */
  #isKept = false
  #isRemoved = false
  #opening: Promise<void> | undefined
  readonly #watchers = new Set<() => void>()

  constructor(options: {
    topic: string
    topicId: TopicId
    partition: number
    log: Log
    directory: LogDirectory
    config: TopicConfig
    around: ReplicaSurroundings
  }) {
    this.topic = options.topic
    this.topicId = options.topicId
    this.partition = options.partition
    this.log = options.log
    this.directory = options.directory
    this.config = options.config
    this.around = options.around
    this.#highWatermark = options.log.logStartOffset
    options.log.onCorrupt = () => this.around.onDamaged(this)
    options.log.onConfirmed = () => (this.#leading ?? this.#following)?.confirmed()
  }

  /** Undefined until the log is loaded, which happens on first use: idle partitions cost no memory. */
  get leader(): PartitionLeader | undefined {
    return this.#leading?.core
  }

  get leading(): LeadingReplica | undefined {
    return this.#leading
  }

  get isOnline(): boolean {
    return this.directory.offline === undefined
  }

  /** By the metadata. The log may not be loaded yet. */
  get isLeading(): boolean {
    return this.#assignment?.leader === this.around.nodeId
  }

  /** The replica for readers, or the error for them. `ofFollowers`: the client may read from followers (KIP-392). */
  readable({ ofFollowers }: { ofFollowers: boolean }): ReadableReplica | KafkaError {
    if (!this.isOnline) return kafkaErrors.KAFKA_STORAGE_ERROR
    const endOfEpoch = (epoch: number) => this.endOfEpoch(epoch)
    if (this.isLeading) {
      const core = this.#leading?.core
      if (core === undefined) return kafkaErrors.KAFKA_STORAGE_ERROR
      return readableLeader(core, endOfEpoch)
    }
    const following = this.#following
    const isFollowing = following !== undefined && !following.isOver
    if (!ofFollowers || !isFollowing) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    return readableFollower(following, endOfEpoch)
  }

  /** Found damaged: stops following, and takes no new role for now. */
  withdraw(): void {
    this.#isWithdrawn = true
    this.#endFollowing()
  }

  /** There is no better replica: stays in use although it is damaged. */
  keep(): void {
    this.#isWithdrawn = false
    this.#isKept = true
    this.#become()
  }

  /** The error for a client after a failed read. */
  failureOf(error: unknown): KafkaError {
    return storageError(error, { isLasting: this.#isKept })
  }

  /** Takes over an assignment from the metadata. Requests that cannot be acknowledged any more fail. */
  assume(assignment: PartitionAssignment): void {
    this.#assignment = assignment
    this.#reconsider(assignment)
    const { leader, leaderEpoch } = assignment
    const leading = this.#leading
    if (leading !== undefined && this.isLeading && leading.core.leaderEpoch === leaderEpoch) {
      leading.adopt(assignment)
      this.around.onLeading(this)
      return
    }
    this.#endLeading(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    const followed = this.#following?.core
    if (followed?.leader !== leader || followed.leaderEpoch !== leaderEpoch) this.#endFollowing()
    this.#become()
    this.#throttle()
  }

  /** Loads the log on first use. A damaged log is not tried again before a restart. */
  async open(): Promise<PartitionLeader | undefined> {
    this.#opening ??= this.#load()
    await this.#opening
    // A truncation from its time as a follower has to end first.
    await this.#following?.changing
    return this.#leading?.core
  }

  /** Calls `done` when everything below `endOffset` is acknowledged, or with the error that prevents it. */
  whenAcknowledged(
    endOffset: bigint,
    { acks, timeoutMs }: { acks: 1 | -1; timeoutMs: number },
    done: WaitOver,
  ): void {
    const leading = this.#leading
    if (!this.isOnline) done(kafkaErrors.KAFKA_STORAGE_ERROR)
    else if (leading === undefined) done(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    else if (acks === 1) leading.whenWritten(endOffset, timeoutMs, done)
    else leading.whenCommitted(endOffset, timeoutMs, done)
  }

  /** Calls back whenever the high watermark moves, until the returned function is called. */
  watch(callback: () => void): () => void {
    this.#watchers.add(callback)
    return () => this.#watchers.delete(callback)
  }

  /** The epoch that holds `offset`; -1 when it is not known. */
  epochOf(offset: bigint): number {
    return this.state.epochs.epochOf(offset) ?? -1
  }

  /** The end of the log, in any role. */
  async logEnd(): Promise<{ lastEpoch: number; logEndOffset: bigint }> {
    await this.open()
    const { logEndOffset } = this.log
    return { lastEpoch: this.epochOf(logEndOffset - 1n), logEndOffset }
  }

  /** Where the largest epoch at or below `leaderEpoch` ends (KIP-320). */
  endOfEpoch(leaderEpoch: number): { epoch: number; endOffset: bigint } {
    const known = this.state.epochs.endOffsetOf(leaderEpoch, this.log.logEndOffset)
    return known ?? { epoch: -1, endOffset: -1n }
  }

  /** Deletes records below `offset` (KIP-107). Resolves with the new start of the log. */
  async deleteRecords(offset: bigint): Promise<bigint | KafkaError> {
    if (isInternalTopic(this.topic)) return kafkaErrors.INVALID_TOPIC_EXCEPTION
    if (!this.config.isDeletable) return kafkaErrors.POLICY_VIOLATION
    const leader = await this.open()
    if (leader === undefined) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    const target = leader.deletionTarget(offset)
    if (typeof target !== 'bigint') return target
    await this.moveStart(target)
    return leader.logStartOffset
  }

  /** Only for leaders: followers take over their leader's start. */
  async moveStart(offset: bigint): Promise<void> {
    const leading = this.#leading
    if (leading === undefined) return
    // Also if the log begins there already: an earlier call may not be durable yet.
    await this.directory.moveStart(this.log, offset)
    leading.startMoved(offset)
    this.state.epochs.truncateStart(offset)
  }

  async producers(): Promise<PartitionState['producers']> {
    await this.open()
    return this.state.producers
  }

  expireProducers(expirationMs: number): void {
    this.state.producers.expire(BigInt(this.around.clock.now()), BigInt(expirationMs))
  }

  /** The settings of the topic have changed. */
  configured(): void {
    this.#throttle()
    // The new flush mode changes what counts as confirmed.
    ;(this.#leading ?? this.#following)?.confirmed()
    this.#leading?.wantFlushed(this.config.isFlushGuaranteed)
  }

  /** Ends the replica for good, even if its log is still being loaded or changed. */
  remove(error: KafkaError): void {
    this.#isRemoved = true
    this.fail(error)
  }

  /** Fails all waiting requests, as the log directory has failed or the replica is removed. */
  fail(error: KafkaError): void {
    this.#endLeading(error)
    this.#endFollowing()
    this.#wakeWatchers()
  }

  async #load(): Promise<void> {
    try {
      await this.directory.load(this.log, this.state)
    } catch (error) {
      // The directory knows whether it makes sense to try again.
      this.#opening = undefined
      throw error
    }
    this.#isLoaded = true
    this.#become()
  }

  #endLeading(error: KafkaError): void {
    const leading = this.#leading
    if (leading === undefined) return
    this.#highWatermark = leading.core.highWatermark
    this.#leading = undefined
    leading.end(error)
    this.#wakeWatchers()
  }

  /** Its log may still be changing: `#become` waits for that. */
  #endFollowing(): void {
    const following = this.#following
    if (following === undefined || following.isOver) return
    this.around.unfollow(following)
    following.end()
    this.#wakeWatchers()
  }

  /** Another replica is in sync now, so a damaged one need not be kept. */
  #reconsider({ isr }: PartitionAssignment): void {
    if (!this.#isKept || isr.every((id) => id === this.around.nodeId)) return
    this.#isKept = false
    this.around.onDamaged(this)
  }

  /** Takes the role that the metadata give, once the log is loaded and not being changed. */
  #become(): void {
    const assignment = this.#assignment
    if (!this.#isLoaded || assignment === undefined || !this.isOnline || this.#isRemoved) return
    if (this.#isWithdrawn) return
    const before = this.#following
    if (before !== undefined) {
      if (!before.isOver) return
      if (before.changing !== undefined) {
        void before.changing.then(() => this.#become())
        return
      }
      this.#highWatermark = before.core.highWatermark
      this.#following = undefined
    }
    if (this.isLeading) this.#lead(assignment)
    else if (assignment.leader >= 0) this.#follow(assignment)
  }

  #lead(assignment: PartitionAssignment): void {
    if (this.#leading !== undefined) return
    const { nodeId, brokers, lagMsMax, clock, recentBytes, onProposalDue, onLeading } = this.around
    const { logStartOffset, logEndOffset } = this.log
    const highWatermark = clamp(this.#highWatermark, logStartOffset, logEndOffset)
    const core = new PartitionLeader({
      nodeId,
      registration: assignment,
      offsets: { logStartOffset, highWatermark, logEndOffset },
      brokers,
      lagMsMax,
      nowMs: clock.monotonic(),
    })
    this.#leading = new LeadingReplica({
      core,
      log: this.log,
      epochs: this.state.epochs,
      clock,
      recentBytes,
      onMoved: () => this.#wakeWatchers(),
      onProposalDue: () => onProposalDue(this),
    })
    this.configured()
    onLeading(this)
  }

  #follow(assignment: PartitionAssignment): void {
    const { clock, logger, follow } = this.around
    const { leader, leaderEpoch, isRecovering } = assignment
    const { topicId, partition, log, directory } = this
    const { logStartOffset, logEndOffset } = log
    const highWatermark = clamp(this.#highWatermark, logStartOffset, logEndOffset)
    this.#following = new FollowingReplica({
      topicId,
      partition,
      core: new PartitionFollower({ leader, leaderEpoch, highWatermark, isRecovering }),
      log,
      directory,
      derived: this.state,
      clock,
      onMoved: () => this.#wakeWatchers(),
      onFatal: (endOffset) =>
        logger.error('replica-diverged', { log: log.name, leader, endOffset, highWatermark }),
    })
    this.#throttle()
    follow(this.#following)
  }

  /** Throttles the replicas that the topic names (KIP-73), except in-sync ones. */
  #throttle(): void {
    const { partition, config } = this
    const { nodeId } = this.around
    if (this.#leading !== undefined) {
      this.#leading.isThrottled = config.throttledLeaders.has(partition, nodeId)
    }
    const isInSync = this.#assignment?.isr.includes(nodeId) ?? false
    this.#following?.throttle(!isInSync && config.throttledFollowers.has(partition, nodeId))
  }

  #wakeWatchers(): void {
    for (const watcher of [...this.#watchers]) watcher()
  }
}
