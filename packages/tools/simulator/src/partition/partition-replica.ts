/**
 * One process's replica: the production leader and follower state machines in a minimal driver. No
 * other part of the simulation depends on their API.
 */
import { min } from '@naru/base'
import { type AlteredPartition, isActive, type ProposedIsr } from '@naru/metadata'
import { isError, kafkaErrors, type NodeId } from '@naru/model'
import {
  FollowerLinks,
  type FollowerProgress,
  type IsrProposal,
  PartitionFollower,
  PartitionLeader,
  type PartitionRegistration,
  type ReplicaOffsets,
} from '@naru/partition'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { MetadataView } from './model-controller.ts'
import type { ModelLog } from './model-log.ts'
import type { ReplicationMessage } from './partition-messages.ts'

export interface ReplicaDependencies {
  readonly nowMs: number
  readonly maxLagMs: number
  readonly hadUncleanElection: boolean
  nextSubscription(): number
  /** Called when a leader's high watermark advances. */
  onLeaderCommit(replica: PartitionReplica): void
  /** Called when a follower's high watermark advances. */
  onFollowerCommit(replica: PartitionReplica): void
  /** Called after the log is truncated or reset. */
  onTruncated(replica: PartitionReplica): void
  /** Called when a follower would have to truncate below its high watermark. */
  onFatalDivergence(replica: PartitionReplica): void
}

export interface Subscriber {
  readonly id: number
  readonly progress: FollowerProgress
  sentTo: bigint
}

/** An in-flight ISR proposal, with the context needed to handle its response. */
export interface PendingProposal {
  readonly leader: PartitionLeader
  readonly proposal: IsrProposal
  readonly request: ProposedIsr
}

export class PartitionReplica {
  readonly nodeId: NodeId
  readonly brokerEpoch: bigint
  readonly log: ModelLog
  leader: PartitionLeader | undefined
  follower: PartitionFollower | undefined
  /** The latest leader epoch seen in the metadata. */
  leaderEpoch = -1
  /** Whether the log was deleted, which must be confirmed to the controller. */
  hasDeleted = false
  readonly #deps: ReplicaDependencies
  /** Includes subscribers of earlier epochs, to verify that the leader ignores them. */
  readonly #subscribers = new Map<number, Subscriber>()
  #view: MetadataView
  #highWatermark: bigint
  #subscriptionId = -1
  #pending: PendingProposal | undefined

  constructor(options: {
    nodeId: NodeId
    brokerEpoch: bigint
    log: ModelLog
    highWatermark: bigint
    view: MetadataView
    deps: ReplicaDependencies
  }) {
    this.nodeId = options.nodeId
    this.brokerEpoch = options.brokerEpoch
    this.log = options.log
    this.#highWatermark = options.highWatermark
    this.#view = options.view
    this.#deps = options.deps
    this.apply(options.view)
  }

  get highWatermark(): bigint {
    return this.leader?.highWatermark ?? this.follower?.highWatermark ?? this.#highWatermark
  }

  get #nowMs(): number {
    return this.#deps.nowMs
  }

  get #offsets(): ReplicaOffsets {
    return { logEndOffset: this.log.endOffset, flushedOffset: this.log.flushedOffset }
  }

  apply(view: MetadataView): void {
    const wasFlushEnabled = this.#view.isFlushEnabled
    this.#view = view
    const { partition } = view
    const hasRole = this.leader !== undefined || this.follower !== undefined
    if (!partition.replicas.includes(this.nodeId)) this.#stopReplica()
    else if (partition.leaderEpoch > this.leaderEpoch || !hasRole) this.#becomeLeaderOrFollower()
    else this.#updateLeader(wasFlushEnabled)
  }

  #updateLeader(wasFlushEnabled: boolean): void {
    const { leader } = this
    const view = this.#view
    if (leader === undefined) return
    leader.updateRegistration(registrationOf(view), this.#nowMs)
    leader.brokersChanged(this.#nowMs)
    if (view.isFlushEnabled && !wasFlushEnabled) leader.enableFlushOnAck()
    this.#checkHighWatermark()
  }

  #becomeLeaderOrFollower(): void {
    const { partition } = this.#view
    this.#clearRole()
    this.hasDeleted = false
    this.leaderEpoch = partition.leaderEpoch
    if (partition.leader === -1) return
    if (partition.leader !== this.nodeId) {
      this.follower = new PartitionFollower({
        leader: partition.leader,
        leaderEpoch: partition.leaderEpoch,
        highWatermark: this.#highWatermark,
        isRecovering: partition.isRecovering,
      })
      return
    }
    const { log } = this
    log.epochs.assign(partition.leaderEpoch, log.endOffset)
    const { startOffset, endOffset } = log
    this.leader = new PartitionLeader({
      nodeId: this.nodeId,
      topicId: 'simulated',
      links: new FollowerLinks(this.#deps.maxLagMs),
      registration: registrationOf(this.#view),
      offsets: {
        logStartOffset: startOffset,
        highWatermark: this.#highWatermark,
        logEndOffset: endOffset,
      },
      brokers: {
        epochOf: (id) => this.#view.brokers.get(id)?.brokerEpoch,
        isActive: (id) => {
          const broker = this.#view.brokers.get(id)
          return broker !== undefined && isActive(broker)
        },
        isReachable: () => true,
        shareHost: () => false,
        impairmentOf: () => 0,
      },
      maxLagMs: this.#deps.maxLagMs,
      nowMs: this.#nowMs,
    })
    if (this.#view.isFlushEnabled) this.leader.enableFlushOnAck()
    this.onLogAdvanced()
  }

  #clearRole(): void {
    this.#highWatermark = this.highWatermark
    this.leader = undefined
    this.follower = undefined
  }

  /** Deletes the log only if the metadata lists this replica as removed. */
  #stopReplica(): void {
    this.#clearRole()
    this.leaderEpoch = this.#view.partition.leaderEpoch
    if (!this.#view.partition.removedReplicas.includes(this.nodeId)) return
    this.log.reset(undefined)
    this.#highWatermark = 0n
    this.hasDeleted = true
  }

  // Leader operations.

  produce(records: number): void {
    const { leader, log } = this
    if (leader === undefined) return
    const { last, endOffset } = log
    log.append({
      baseOffset: endOffset,
      nextOffset: endOffset + BigInt(records),
      epoch: leader.leaderEpoch,
      index: last === undefined ? 0 : last.index + 1,
      previous: last,
    })
    leader.onAppend(log.endOffset)
    this.onLogAdvanced()
  }

  /** Called after the log is written or flushed. */
  onLogAdvanced(): void {
    this.leader?.updateLocalOffsets(this.#offsets)
    this.#checkHighWatermark()
  }

  tick(): void {
    this.leader?.tick(this.#nowMs)
    this.#checkHighWatermark()
  }

  onFollowerDisconnected(nodeId: NodeId): void {
    this.leader?.markDisconnected(nodeId, this.#nowMs)
  }

  deleteRecords(offset: bigint): void {
    const { leader, log } = this
    if (leader === undefined || isError(leader.deletionTarget(offset))) return
    log.advanceStartOffset(offset)
    leader.advanceLogStartOffset(log.startOffset)
  }

  handleSubscribe(
    message: ReplicationMessage & { kind: 'subscribe' },
  ): ReplicationMessage | undefined {
    const { leader, log } = this
    if (leader === undefined) return undefined
    const { id, request, lastBatch } = message
    const response = leader.subscribe(request, log.epochs, this.#nowMs)
    if (isError(response)) {
      const isOutOfRange = response.name === 'OFFSET_OUT_OF_RANGE'
      if (!isOutOfRange) return undefined
      return { kind: 'outOfRange', id, base: log.endingAt(log.startOffset) }
    }
    if (response.kind === 'diverging') {
      const { epoch, endOffset } = response
      return { kind: 'diverging', id, epoch, endOffset, base: log.endingAt(endOffset) }
    }
    if (response.kind === 'early') return undefined
    // After an unclean election, an empty log may start inside one of the leader's batches.
    if (request.lastEpoch === -1 && !log.contains(lastBatch) && this.#deps.hadUncleanElection) {
      return { kind: 'outOfRange', id, base: log.endingAt(log.startOffset) }
    }
    checkInvariant(
      log.contains(lastBatch),
      'follower log is a prefix of the leader log',
      () => `${request.nodeId} has ${lastBatch?.baseOffset}/${lastBatch?.epoch}`,
    )
    this.#subscribers.set(id, { id, progress: response.progress, sentTo: request.logEndOffset })
    this.#checkHighWatermark()
    return { kind: 'accepted', id }
  }

  handleAck({ id, offsets }: ReplicationMessage & { kind: 'ack' }): void {
    const { leader } = this
    const subscriber = this.#subscribers.get(id)
    if (leader === undefined || subscriber === undefined) return
    const { progress } = subscriber
    checkInvariant(
      leader.followers.get(progress.nodeId) !== progress ||
        offsets.logEndOffset <= leader.logEndOffset,
      'followers never acknowledge beyond the log end offset',
      () =>
        `broker ${progress.nodeId} acknowledged ${offsets.logEndOffset}, leader ends at ${leader.logEndOffset}`,
    )
    leader.updateFollowerOffsets(progress, offsets, this.#nowMs)
    this.#checkHighWatermark()
  }

  /** The current subscription of each follower. */
  get subscribers(): readonly Subscriber[] {
    const { leader } = this
    if (leader === undefined) return []
    return [...this.#subscribers.values()].filter(
      ({ progress }) => leader.followers.get(progress.nodeId) === progress,
    )
  }

  /** Builds the next data message, which may carry only the high watermark. */
  nextDataMessage(
    subscriber: Subscriber,
    { from, count }: { from: bigint; count: number },
  ): ReplicationMessage {
    const batches = this.log.read(from, count)
    subscriber.sentTo = batches.at(-1)?.nextOffset ?? from
    const { highWatermark, logStartOffset } = this.leader as PartitionLeader
    return { kind: 'data', id: subscriber.id, batches, highWatermark, logStartOffset }
  }

  propose(): PendingProposal | undefined {
    const { leader } = this
    const proposal = leader?.takeProposal(this.#nowMs)
    if (leader === undefined || proposal === undefined) return undefined
    const { topicId, partition } = this.#view.partition
    const { members, partitionEpoch, hasFlushed, bump } = proposal
    const request = {
      topicId,
      partition,
      leaderEpoch: leader.leaderEpoch,
      partitionEpoch,
      isr: members.map((nodeId) => ({ nodeId, brokerEpoch: leader.brokerEpochOf(nodeId) })),
      isRecovering: leader.registration.isRecovering && !leader.isRecovered,
      hasFlushed,
      bump,
    }
    this.#pending = { leader, proposal, request }
    return this.#pending
  }

  /** Times out the in-flight proposal. */
  timeOutProposal(): void {
    if (this.#pending !== undefined) this.leader?.onProposalFailed(this.#pending.proposal)
  }

  /** `response` is undefined if the request was rejected or timed out. */
  handleProposalResponse(
    { leader, proposal }: PendingProposal,
    response: AlteredPartition | undefined,
  ): void {
    if (this.leader !== leader) return
    const isNewer =
      response?.errorCode === kafkaErrors.NONE.code &&
      response.leaderEpoch === leader.leaderEpoch &&
      response.partitionEpoch > leader.isr.partitionEpoch
    if (!isNewer) {
      leader.onProposalFailed(proposal)
      return
    }
    const { isr, partitionEpoch, minIsr, isFlushed, isRecovering } = response
    const update = { isr, partitionEpoch, minIsr, isFlushed, isRecovering }
    leader.updateRegistration({ ...leader.registration, ...update }, this.#nowMs)
    this.#checkHighWatermark()
  }

  #checkHighWatermark(): void {
    const { leader } = this
    if (leader === undefined || leader.highWatermark === this.#highWatermark) return
    checkInvariant(
      leader.highWatermark > this.#highWatermark,
      'high watermark is monotonic within an epoch',
      () => `${this.#highWatermark} to ${leader.highWatermark}`,
    )
    this.#highWatermark = leader.highWatermark
    this.#deps.onLeaderCommit(this)
  }

  // Follower operations.

  get needsSubscription(): boolean {
    return this.follower !== undefined && !this.follower.isAccepted
  }

  subscription(): ReplicationMessage {
    const { log, nodeId, brokerEpoch, leaderEpoch } = this
    const id = this.#deps.nextSubscription()
    this.#subscriptionId = id
    this.follower?.onSubscribed(id)
    const { lastEpoch, last } = log
    const request = { nodeId, brokerEpoch, leaderEpoch, lastEpoch, ...this.#offsets }
    return { kind: 'subscribe', id, request, lastBatch: last }
  }

  onUnsubscribed(): void {
    this.follower?.onUnsubscribed()
  }

  onStreamClosed(subscriptions: readonly number[]): void {
    for (const id of subscriptions) {
      const subscriber = this.#subscribers.get(id)
      if (subscriber !== undefined) this.leader?.onUnsubscribed(subscriber.progress)
    }
  }

  get subscriptionId(): number {
    return this.#subscriptionId
  }

  handleMessage(message: ReplicationMessage, isFlushed: boolean): void {
    const { follower } = this
    if (follower === undefined) return
    if (message.kind === 'accepted') follower.onAccepted(message.id)
    else if (message.kind === 'diverging') this.#handleDivergence(follower, message)
    else if (message.kind === 'outOfRange') this.#resetLog(follower, message)
    else if (message.kind === 'data') this.#append(follower, message, isFlushed)
  }

  acknowledgement(): ReplicationMessage {
    return { kind: 'ack', id: this.#subscriptionId, offsets: this.#offsets }
  }

  #handleDivergence(
    follower: PartitionFollower,
    { id, epoch, endOffset: leaderEnd, base }: ReplicationMessage & { kind: 'diverging' },
  ): void {
    const { log } = this
    const { epochs, endOffset } = log
    const end = { epoch, endOffset: leaderEnd }
    const truncation = follower.handleDivergence(id, end, { epochs, logEndOffset: endOffset })
    if (truncation.kind === 'stale') return
    if (truncation.kind === 'fatal') {
      this.#deps.onFatalDivergence(this)
      return
    }
    if (truncation.endOffset < log.startOffset) log.reset(base)
    else log.truncate(truncation.endOffset)
    this.#highWatermark = follower.highWatermark
    this.#deps.onTruncated(this)
  }

  #resetLog(
    follower: PartitionFollower,
    { id, base }: ReplicationMessage & { kind: 'outOfRange' },
  ): void {
    const reset = follower.handleOutOfRange(id, base?.nextOffset ?? 0n)
    if (reset.kind === 'stale') return
    this.#subscriptionId = -1
    if (reset.kind === 'fatal') {
      this.#deps.onFatalDivergence(this)
      return
    }
    this.log.reset(base)
    this.#deps.onTruncated(this)
  }

  #append(
    follower: PartitionFollower,
    message: ReplicationMessage & { kind: 'data' },
    isFlushed: boolean,
  ): void {
    const { log } = this
    const { id } = message
    for (const batch of message.batches) {
      const validation = follower.validateBatch(id, batch, {
        logStartOffset: log.startOffset,
        logEndOffset: log.endOffset,
      })
      if (validation === 'append') log.append(batch)
      else if (validation === 'gap') follower.onUnsubscribed()
      if (validation === 'gap' || validation === 'stale') break
    }
    if (isFlushed) log.flush()
    if (follower.updateHighWatermark(id, message.highWatermark, log.endOffset)) {
      this.#highWatermark = follower.highWatermark
      this.#deps.onFollowerCommit(this)
    }
    const isCurrent = id === this.#subscriptionId && follower.isAccepted
    const { logStartOffset: start } = message
    if (isCurrent) log.advanceStartOffset(min(start, this.#highWatermark))
  }
}

function registrationOf({ partition }: MetadataView): PartitionRegistration {
  return partition
}
