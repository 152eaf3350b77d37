/**
 * The state of a partition's leader, which decides when records are committed.
 *
 * Each follower subscribes to the leader, receives its batches, and acknowledges how far it has
 * written them. The in-sync replicas (ISR) are the replicas that may replace the leader, so a
 * record is committed only when all of them have it. The high watermark is the offset below which
 * that is true. Consumers read up to it, and `acks=all` writes wait for it. The leader cannot drop
 * a slow follower by itself, because the controller might still elect that follower. It *proposes*
 * a new ISR, and the controller's decision arrives as a new *registration*.
 *
 * Invariant: logStartOffset <= highWatermark <= logEndOffset, and none of them ever decreases.
 *
 * Example: the ISR is {1, 2, 3} and `min.insync.replicas` is 2. Leader 1 has written up to offset
 * 120, follower 2 up to 110 and follower 3 up to 100, so the high watermark is 100. If follower 3
 * stays behind for `replica.lag.time.max.ms`, the leader proposes {1, 2}. Only when the controller
 * has committed that change does the high watermark advance to 110. If the ISR shrank to {1}, it
 * would not advance at all.
 *
 * An instance lasts for one leader epoch. It starts without follower offsets, because followers may
 * have truncated their logs since an earlier epoch. The class performs no I/O. The numbered rules
 * are those of docs/internals/REPLICATION.md.
 */
import { assert, max, min } from '@naru/base'
import { type KafkaError, kafkaErrors, type NodeId, type Result, type TopicId } from '@naru/model'
import type { BrokersView, PartitionRegistration } from './cluster-state.ts'
import { FollowerProgress, type LeaderEnd, type ReplicaOffsets } from './follower-progress.ts'
import { IsrPolicy } from './isr-policy.ts'
import { type IsrProposal, IsrState } from './isr-state.ts'
import { divergence, epochError, type LeaderEpochs } from './leader-epochs.ts'
import type { FollowerLinks } from './links/follower-links.ts'
import { PartitionBacklog } from './links/partition-backlog.ts'
import { ResetHolds } from './reset-holds.ts'
import type { SubscriptionRequest, SubscriptionResult } from './subscription.ts'

export interface LeaderOffsets {
  readonly logStartOffset: bigint
  readonly highWatermark: bigint
  readonly logEndOffset: bigint
}

export interface PartitionLeaderOptions {
  readonly nodeId: NodeId
  readonly topicId: TopicId
  readonly registration: PartitionRegistration
  readonly offsets: LeaderOffsets
  readonly brokers: BrokersView
  readonly links: FollowerLinks
  /** `replica.lag.time.max.ms` */
  readonly maxLagMs: number
  readonly nowMs: number
}

export class PartitionLeader {
  readonly leaderEpoch: number
  /** The log end offset at the start of this epoch. */
  readonly epochStartOffset: bigint
  readonly nodeId: NodeId
  /** `replica.lag.time.max.ms` */
  readonly maxLagMs: number
  readonly backlog: PartitionBacklog
  readonly holds = new ResetHolds(this)
  readonly #brokers: BrokersView
  readonly #isr: IsrState
  readonly #policy: IsrPolicy
  readonly #followers = new Map<NodeId, FollowerProgress>()
  /**
   * Nearly caught-up followers outside the ISR. The high watermark waits for them; otherwise they
   * could never reach it under load.
   */
  readonly #joining = new Set<FollowerProgress>()
  /** ISR members that lost their stream and have not reconnected. */
  readonly #disconnected = new Set<NodeId>()
  #registration: PartitionRegistration
  #logStartOffset: bigint
  #highWatermark: bigint
  #logEndOffset: bigint
  #localOffsets: ReplicaOffsets
  /**
   * Set while the partition changes to `naru.flush=ack`: the offset up to which all ISR members
   * must sync their logs before the controller may rely on their records surviving a crash.
   */
  #flushTarget: bigint | undefined
  #isProposalDue = false

  constructor(options: PartitionLeaderOptions) {
    const { registration, offsets } = options
    this.leaderEpoch = registration.leaderEpoch
    this.nodeId = options.nodeId
    this.#brokers = options.brokers
    this.maxLagMs = options.maxLagMs
    this.#registration = registration
    this.#isr = new IsrState(registration)
    this.#policy = new IsrPolicy(this, this.#disconnected, options)
    this.#logStartOffset = offsets.logStartOffset
    this.#highWatermark = offsets.highWatermark
    this.#logEndOffset = offsets.logEndOffset
    this.epochStartOffset = offsets.logEndOffset
    this.#localOffsets = { logEndOffset: offsets.highWatermark, flushedOffset: 0n }
    this.#assertOrder()
    this.backlog = new PartitionBacklog(this, options.topicId, options.links)
    this.#reevaluateFollowers(options.nowMs)
  }

  get logStartOffset(): bigint {
    return this.#logStartOffset
  }

  /** Exclusive end of the records that the whole ISR has replicated and consumers can read. */
  get highWatermark(): bigint {
    return this.#highWatermark
  }

  get logEndOffset(): bigint {
    return this.#logEndOffset
  }

  /** What a follower must reach to count as caught up. */
  get end(): LeaderEnd {
    return { offset: this.#logEndOffset, isFlushed: this.#requiresFlush }
  }

  /**
   * Whether the high watermark may be reported as the latest offset. A new leader starts with the
   * value that it knew as a follower, and clients may have seen a higher one (rule D13).
   */
  get isHighWatermarkCurrent(): boolean {
    return this.#highWatermark >= this.epochStartOffset
  }

  /** Whether acks=all is possible. */
  get hasMinIsr(): boolean {
    return this.#isr.members.length >= this.#registration.minIsr
  }

  /** The offset below which all in-sync replicas have durably deleted their records (KIP-107). */
  get lowWatermark(): bigint {
    let lowest = this.#logStartOffset
    for (const id of this.#isr.maximal) {
      if (id === this.nodeId) continue
      const progress = this.#followers.get(id)
      if (progress === undefined) return 0n
      lowest = min(lowest, progress.durableStartOffset ?? lowest)
    }
    return lowest
  }

  get isReplicated(): boolean {
    return this.#registration.replicas.length > 1
  }

  get registration(): PartitionRegistration {
    return this.#registration
  }

  get isr(): Pick<IsrState, 'members' | 'maximal' | 'partitionEpoch' | 'isPending'> {
    return this.#isr
  }

  get followers(): ReadonlyMap<NodeId, FollowerProgress> {
    return this.#followers
  }

  /** Whether the high watermark waits for this follower. */
  isAwaited(progress: FollowerProgress): boolean {
    return this.#isr.maximal.includes(progress.nodeId) || this.#joining.has(progress)
  }

  /** Whether this follower copies committed records, without a throttle, to join the ISR. */
  isCatchingUp(progress: FollowerProgress): boolean {
    if (progress.isThrottled || this.#isr.members.includes(progress.nodeId)) return false
    return progress.logEndOffset < this.#highWatermark && this.#policy.isEligible(progress)
  }

  /** Whether `takeProposal` may return an ISR change. */
  get isProposalDue(): boolean {
    return (this.#isProposalDue || this.#mustEndRecovery) && !this.#isr.isPending
  }

  /** Called after an append. `endOffset` is the new log end offset. */
  onAppend(endOffset: bigint): void {
    assert(
      endOffset > this.#logEndOffset,
      () => `End offset of an append must be > ${this.#logEndOffset}, got ${endOffset}`,
    )
    this.#logEndOffset = endOffset
    if (this.#disconnected.size > 0) this.#isProposalDue = true
  }

  /** Starts the lag of the followers that an append has left behind, ahead of the next `tick`. */
  observeFollowers(nowMs: number): void {
    const { end } = this
    for (const progress of this.#followers.values()) progress.observe(end, nowMs)
  }

  /**
   * Updates the leader's own written and flushed offsets. Returns true if the high watermark
   * advanced.
   */
  updateLocalOffsets(offsets: ReplicaOffsets): boolean {
    this.#localOffsets = offsets
    this.#maybeProposeFlushed()
    return this.#maybeAdvanceHighWatermark()
  }

  /**
   * Accepts a follower if its log is a prefix of this one, according to `epochs`, the start offsets
   * of the leader epochs (rules D2 and D3). `diverging` tells the follower to truncate first.
   * `early` means that the follower may have metadata that this broker has yet to receive.
   */
  subscribe(
    request: SubscriptionRequest,
    epochs: LeaderEpochs,
    nowMs: number,
  ): Result<SubscriptionResult> {
    const { nodeId, brokerEpoch } = request
    if (request.leaderEpoch < this.leaderEpoch) return kafkaErrors.FENCED_LEADER_EPOCH
    if (request.leaderEpoch > this.leaderEpoch) return { kind: 'early' }
    if (!this.#registration.replicas.includes(nodeId)) return { kind: 'early' }
    if (brokerEpoch < this.#newestEpochOf(nodeId)) {
      return kafkaErrors.STALE_BROKER_EPOCH
    }
    if (this.#isBeforeStart(request, epochs)) {
      this.holds.onReset(nodeId, this.#logStartOffset, nowMs)
      return kafkaErrors.OFFSET_OUT_OF_RANGE
    }
    const end = divergence(epochs, this.#logEndOffset, request)
    if (end !== undefined) return { kind: 'diverging', ...end }
    // The tail of the follower's log may be in memory only. The follower acknowledges its written
    // offset as soon as it is accepted.
    const { flushedOffset } = request
    const progress = new FollowerProgress({
      nodeId,
      brokerEpoch,
      logStartOffset: request.logStartOffset,
      offsets: { logEndOffset: flushedOffset, flushedOffset },
      caughtUpMs: this.#policy.caughtUpMsOf(nodeId),
      leaderEnd: this.end,
      nowMs,
    })
    this.#joining.delete(this.#followers.get(nodeId) as FollowerProgress)
    this.#followers.set(nodeId, progress)
    if (this.#disconnected.delete(nodeId)) this.#policy.review(nowMs)
    this.#onFollowerProgress(progress, nowMs)
    return { kind: 'accepted', progress }
  }

  /**
   * Records an acknowledgement, unless the follower has subscribed again since then and may have
   * truncated its log (rule D8). Returns true if the high watermark advanced.
   */
  updateFollowerOffsets(
    progress: FollowerProgress,
    offsets: ReplicaOffsets,
    nowMs: number,
  ): boolean {
    if (this.#followers.get(progress.nodeId) !== progress) return false
    progress.update(offsets, this.end, nowMs)
    this.backlog.onAcknowledgement(progress.nodeId, offsets.logEndOffset, nowMs)
    return this.#onFollowerProgress(progress, nowMs)
  }

  /** Called when a subscription's stream closes. Its acknowledged offsets remain valid. */
  onUnsubscribed(progress: FollowerProgress): void {
    progress.markEnded()
    this.#joining.delete(progress)
  }

  /**
   * Marks a follower that has not reconnected for removal from the ISR, so that it does not block
   * acknowledgements (rule D12).
   */
  markDisconnected(nodeId: NodeId, nowMs: number): void {
    if (!this.#isr.members.includes(nodeId)) return
    this.#disconnected.add(nodeId)
    this.#policy.review(nowMs)
    if (this.#highWatermark < this.#logEndOffset) this.#isProposalDue = true
  }

  /** Checks for lagging ISR members. Returns true if the high watermark advanced. */
  tick(nowMs: number): boolean {
    this.#policy.review(nowMs)
    if (this.#policy.hasLaggingMember(nowMs)) this.#isProposalDue = true
    if (this.#isr.hasUncommittedMembers) this.#isProposalDue = true
    for (const progress of this.#joining) {
      if (this.#policy.hasLagged(progress, nowMs)) this.#joining.delete(progress)
    }
    return this.#maybeAdvanceHighWatermark()
  }

  /** Re-evaluates ISR eligibility after a change of broker state. */
  brokersChanged(nowMs: number): boolean {
    this.#reevaluateFollowers(nowMs)
    return this.#maybeAdvanceHighWatermark()
  }

  /**
   * Applies a registration from the metadata log or a proposal response. Returns true if the high
   * watermark advanced.
   */
  updateRegistration(registration: PartitionRegistration, nowMs: number): boolean {
    assert(
      registration.leaderEpoch === this.leaderEpoch,
      () => `Expected leader epoch ${this.leaderEpoch}, got ${registration.leaderEpoch}`,
    )
    if (!this.#isr.update(registration)) return false
    this.#registration = registration
    for (const [nodeId, progress] of this.#followers) {
      if (!registration.replicas.includes(nodeId)) this.#followers.delete(nodeId)
      const isNoLongerJoining =
        !registration.replicas.includes(nodeId) || registration.isr.includes(nodeId)
      if (isNoLongerJoining) this.#joining.delete(progress)
    }
    for (const id of this.#disconnected)
      if (!registration.isr.includes(id)) this.#disconnected.delete(id)
    if (registration.isFlushed) this.#flushTarget = undefined
    this.#reevaluateFollowers(nowMs)
    return this.#maybeAdvanceHighWatermark()
  }

  /**
   * Called when `naru.flush=ack` is set. The partition is marked as flushed once the ISR has
   * flushed the existing log.
   */
  enableFlushOnAck(): void {
    if (this.#registration.isFlushed) return
    this.#flushTarget = this.#logEndOffset
    this.#maybeProposeFlushed()
  }

  /** Called when `naru.flush=ack` is unset. */
  disableFlushOnAck(): void {
    this.#flushTarget = undefined
  }

  /** The ISR change to propose, if any. */
  takeProposal(nowMs: number): IsrProposal | undefined {
    if (!this.isProposalDue) return undefined
    this.#isProposalDue = false
    return this.#isr.propose(this.#policy.targetIsr(nowMs), this.#hasFlushed, this.#mustEndRecovery)
  }

  /**
   * Called after a rejection or timeout. The controller may still apply the proposal, so another
   * one is due, which either repeats it or makes it obsolete.
   */
  onProposalFailed(proposal: IsrProposal): void {
    if (this.#isr.onProposalFailed(proposal)) this.#isProposalDue = true
  }

  /**
   * The broker epoch to send for a follower that a proposal adds, or -1 for a member. The
   * controller rejects the proposal if that broker has restarted since it caught up (KIP-903).
   */
  brokerEpochOf(nodeId: NodeId): bigint {
    if (this.#isr.members.includes(nodeId)) return -1n
    return this.#followers.get(nodeId)?.brokerEpoch ?? -1n
  }

  /** Whether every replica has subscribed, which completes recovery from an unclean election. */
  get isRecovered(): boolean {
    const { replicas } = this.#registration
    return replicas.every((id) => id === this.nodeId || this.#followers.has(id))
  }

  /**
   * The new log start offset for DeleteRecords (KIP-107). -1 means the high watermark.
   *
   * A request that depends on a stale high watermark gets a retriable error. After a restart, for
   * example, the value may be 0, and deleting all records would succeed without deleting any.
   */
  deletionTarget(offset: bigint): Result<bigint> {
    const mayBeCommitted = offset > this.#highWatermark && offset <= this.epochStartOffset
    if (offset === -1n ? !this.isHighWatermarkCurrent : mayBeCommitted)
      return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    const target = offset === -1n ? this.#highWatermark : offset
    if (target < 0n || target > this.#highWatermark) return kafkaErrors.OFFSET_OUT_OF_RANGE
    return target
  }

  advanceLogStartOffset(offset: bigint): void {
    if (offset > this.#logStartOffset) this.#logStartOffset = offset
    this.#assertOrder()
  }

  /** Validates the leader epoch of a client request (KIP-320). */
  checkEpoch(currentLeaderEpoch: number): KafkaError | undefined {
    return epochError(this.leaderEpoch, currentLeaderEpoch)
  }

  /**
   * Rule D16: whether the follower must restart at this log's start offset. This includes a
   * follower whose last epoch predates the epoch cache, because divergence cannot be checked then.
   */
  #isBeforeStart({ lastEpoch, logEndOffset }: SubscriptionRequest, epochs: LeaderEpochs): boolean {
    if (logEndOffset < this.#logStartOffset) return true
    const first = epochs.entries[0]?.epoch ?? this.leaderEpoch
    return this.#logStartOffset > 0n && lastEpoch !== -1 && lastEpoch < first
  }

  #onFollowerProgress(progress: FollowerProgress, nowMs: number): boolean {
    if (!this.#isr.members.includes(progress.nodeId)) this.#maybeExpandIsr(progress, nowMs)
    this.#maybeProposeFlushed()
    return this.#maybeAdvanceHighWatermark()
  }

  /**
   * Advances to the lowest offset in the maximal ISR, which includes the followers whose addition
   * has only been proposed, because the controller may already consider them electable (rule D9).
   */
  #maybeAdvanceHighWatermark(): boolean {
    if (!this.hasMinIsr) return false
    const isFlushed = this.#requiresFlush
    const local = this.#localOffsets
    let target = isFlushed ? local.flushedOffset : local.logEndOffset
    for (const id of this.#isr.maximal) {
      if (id === this.nodeId) continue
      const offset = this.#followers.get(id)?.offset(isFlushed) ?? 0n
      if (offset < target) target = offset
    }
    for (const progress of this.#joining) {
      const offset = progress.offset(isFlushed)
      if (offset < target) target = offset
    }
    if (target <= this.#highWatermark) return false
    this.#highWatermark = target
    this.#assertOrder()
    return true
  }

  #reevaluateFollowers(nowMs: number): void {
    // Below `min.insync.replicas` no producer needs to wait, because appends are rejected.
    const followers = this.#isr.members.filter((id) => id !== this.nodeId && this.hasMinIsr)
    this.backlog.setFollowers(followers, nowMs)
    this.#policy.review(nowMs)
    if (this.#policy.hasImpairedMember()) this.#isProposalDue = true
    for (const progress of this.#followers.values()) {
      if (!this.#isr.members.includes(progress.nodeId)) this.#maybeExpandIsr(progress, nowMs)
    }
  }

  #maybeExpandIsr(progress: FollowerProgress, nowMs: number): void {
    const isJoining = this.#policy.isEligible(progress) && !this.#policy.hasLagged(progress, nowMs)
    if (isJoining) this.#joining.add(progress)
    else this.#joining.delete(progress)
    if (this.#policy.mayJoin(progress)) this.#isProposalDue = true
  }

  /** The latest broker epoch, from the metadata or from a subscription that arrived ahead of it. */
  #newestEpochOf(nodeId: NodeId): bigint {
    const registered = this.#brokers.epochOf(nodeId) ?? 0n
    const subscribed = this.#followers.get(nodeId)?.brokerEpoch ?? 0n
    return max(subscribed, registered)
  }

  /**
   * True as soon as flushing is requested, before the controller commits the change. Records
   * acknowledged after the proposal must be flushed too, because the controller assumes they are
   * durable.
   */
  get #requiresFlush(): boolean {
    return this.#registration.isFlushed || this.#flushTarget !== undefined
  }

  /**
   * Whether a proposal is needed only to report that the recovery from an unclean election is over.
   * The proposal that adds the last replica normally does so, but the ISR may be complete already.
   */
  get #mustEndRecovery(): boolean {
    const { isRecovering, replicas } = this.#registration
    return isRecovering && this.#isr.members.length === replicas.length && this.isRecovered
  }

  get #hasFlushed(): boolean {
    const target = this.#flushTarget
    if (target === undefined || this.#localOffsets.flushedOffset < target) return false
    return this.#isr.members.every(
      (id) => id === this.nodeId || (this.#followers.get(id)?.flushedOffset ?? 0n) >= target,
    )
  }

  #maybeProposeFlushed(): void {
    if (this.#flushTarget !== undefined && this.#hasFlushed) this.#isProposalDue = true
  }

  #assertOrder(): void {
    assert(
      this.#logStartOffset <= this.#highWatermark && this.#highWatermark <= this.#logEndOffset,
      () =>
        `Offsets are out of order: expected logStartOffset ${this.#logStartOffset} <= highWatermark ${this.#highWatermark} <= logEndOffset ${this.#logEndOffset}`,
    )
  }
}
