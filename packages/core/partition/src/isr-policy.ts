/**
 * Decides which replicas a leader wants in the ISR: rules D11, D12, D21 and D22 of
 * docs/internals/REPLICATION.md. `IsrState` tracks the resulting proposals.
 */
import { type Impairment, impairments, type NodeId } from '@naru/model'
import type { BrokersView, PartitionRegistration } from './cluster-state.ts'
import type { FollowerProgress, LeaderEnd } from './follower-progress.ts'

/** The controller needs less than this to demote a leader that cannot reach its followers. */
const minLastFollowerLagMs = 10_000

/** The part of a `PartitionLeader` that the policy reads. */
interface Leader {
  readonly registration: PartitionRegistration
  readonly followers: ReadonlyMap<NodeId, FollowerProgress>
  readonly epochStartOffset: bigint
  readonly logStartOffset: bigint
  readonly highWatermark: bigint
  readonly end: LeaderEnd
  readonly maxLagMs: number
}

export class IsrPolicy {
  readonly #leader: Leader
  readonly #nodeId: NodeId
  readonly #brokers: BrokersView
  readonly #startedMs: number
  readonly #disconnected: ReadonlySet<NodeId>

  /** `disconnected`: the members that lost their stream. The leader keeps it up to date. */
  constructor(
    leader: Leader,
    disconnected: ReadonlySet<NodeId>,
    options: { readonly nodeId: NodeId; readonly brokers: BrokersView; readonly nowMs: number },
  ) {
    this.#leader = leader
    this.#disconnected = disconnected
    this.#nodeId = options.nodeId
    this.#brokers = options.brokers
    this.#startedMs = options.nowMs
  }

  /** The ISR that the leader should have now. */
  targetIsr(nowMs: number): readonly NodeId[] {
    const retained = this.#caughtUpMembers(nowMs)
    // A lagging follower is not added; it would be removed again immediately and the ISR would
    // flap.
    const joining = [...this.#leader.followers.values()]
      .filter((progress) => !this.#members.includes(progress.nodeId) && this.mayJoin(progress))
      .map(({ nodeId }) => nodeId)
      .filter((id) => !this.#isLagging(id, nowMs))
    return this.#withoutImpaired([...retained, ...joining])
  }

  /** Rule D11. */
  mayJoin(progress: FollowerProgress): boolean {
    const { end, highWatermark, epochStartOffset } = this.#leader
    const offset = progress.offset(end.isFlushed)
    const isCaughtUp = offset >= highWatermark && offset >= epochStartOffset
    return isCaughtUp && this.isEligible(progress)
  }

  /** Whether the follower may join the ISR once it has caught up. */
  isEligible({ nodeId, brokerEpoch, hasEnded }: FollowerProgress): boolean {
    if (hasEnded || !this.#isWorthAdding(nodeId)) return false
    return this.#brokers.isActive(nodeId) && this.#brokers.epochOf(nodeId) === brokerEpoch
  }

  /** Rule D12. */
  hasLaggingMember(nowMs: number): boolean {
    return this.#members.some((id) => this.#isLagging(id, nowMs))
  }

  /** Whether the follower has been behind for longer than `replica.lag.time.max.ms`. */
  hasLagged(progress: FollowerProgress, nowMs: number): boolean {
    const { end, maxLagMs } = this.#leader
    progress.observe(end, nowMs)
    return progress.isLagging(end, nowMs, maxLagMs)
  }

  /** Rule D21. A disconnected member is spared until it delays a write. */
  hasImpairedMember(): boolean {
    return this.#members.some(
      (id) => this.#impairmentOf(id) !== impairments.none && !this.#disconnected.has(id),
    )
  }

  /**
   * ISR members count as caught up at the start of the epoch; other replicas as never caught up.
   */
  caughtUpMsOf(nodeId: NodeId): number {
    const caughtUpMs = this.#leader.followers.get(nodeId)?.caughtUpMs
    if (caughtUpMs !== undefined) return caughtUpMs
    return this.#members.includes(nodeId) ? this.#startedMs : Number.NEGATIVE_INFINITY
  }

  /** The committed ISR. */
  get #members(): readonly NodeId[] {
    return this.#leader.registration.isr
  }

  /** Rules D12 and D22. */
  #caughtUpMembers(nowMs: number): readonly NodeId[] {
    const members = this.#members
    const caughtUp = members.filter((id) => !this.#isLagging(id, nowMs))
    if (caughtUp.length > 1 || !this.#mayBeAtFault) return caughtUp
    const isRecent = (id: NodeId) => nowMs - this.caughtUpMsOf(id) <= minLastFollowerLagMs
    return members.filter((id) => id === this.#nodeId || isRecent(id))
  }

  #isLagging(nodeId: NodeId, nowMs: number): boolean {
    if (nodeId === this.#nodeId) return false
    const progress = this.#leader.followers.get(nodeId)
    if (progress === undefined) return nowMs - this.#startedMs > this.#leader.maxLagMs
    return this.hasLagged(progress, nowMs) && !this.#unblocksDeletion(progress)
  }

  /**
   * Rule D12. Once all committed records are deleted, a follower with a full disk may be left with
   * a segment that ends above the high watermark. The follower cannot catch up until that is
   * deleted, and below `minIsr` nothing more is committed or deleted until the follower has joined.
   */
  #unblocksDeletion(progress: FollowerProgress): boolean {
    const { registration, logStartOffset, highWatermark, end } = this.#leader
    const isAllDeleted = logStartOffset > 0n && logStartOffset === highWatermark
    const isNeeded = this.#members.length < registration.minIsr
    return isAllDeleted && isNeeded && progress.offset(end.isFlushed) > highWatermark
  }

  /**
   * Rule D22: a leader that loses two healthy followers is more likely to be at fault than they
   * are. If it removed both from the ISR, no replica could replace it.
   */
  get #mayBeAtFault(): boolean {
    const isHealthyFollower = (id: NodeId) =>
      id !== this.#nodeId && this.#brokers.isActive(id) && this.#demotionOf(id) === impairments.none
    return this.#leader.registration.replicas.filter(isHealthyFollower).length >= 2
  }

  /** Rule D21: an impaired follower joins only if the ISR has too few members that are fitter. */
  #isWorthAdding(nodeId: NodeId): boolean {
    const impairment = this.#impairmentOf(nodeId)
    if (impairment === impairments.none) return true
    const fitter = this.#fitterThan(impairment, this.#members)
    return fitter.length < this.#leader.registration.minIsr
  }

  /** Rule D21: removes the most impaired followers for as long as enough members remain. */
  #withoutImpaired(members: readonly NodeId[]): readonly NodeId[] {
    const minSize = Math.max(this.#leader.registration.minIsr, this.#mayBeAtFault ? 2 : 1)
    for (const impairment of [impairments.degraded, impairments.readOnly, impairments.stalled]) {
      if (this.#fitterThan(impairment, members).length >= minSize)
        return members.filter((id) => id === this.#nodeId || this.#impairmentOf(id) < impairment)
    }
    return members
  }

  /**
   * A member that is leaving is no fitter than a degraded one, because a controlled shutdown or a
   * reassignment waits until enough other replicas are in the ISR.
   */
  #fitterThan(impairment: Impairment, members: readonly NodeId[]): NodeId[] {
    const { removingReplicas = [] } = this.#leader.registration
    const isLeaving = (id: NodeId) => !this.#brokers.isActive(id) || removingReplicas.includes(id)
    const fitter = members.filter((id) => this.#impairmentOf(id) < impairment)
    return impairment === impairments.degraded ? fitter.filter((id) => !isLeaving(id)) : fitter
  }

  #impairmentOf(nodeId: NodeId): Impairment {
    const isLost = this.#disconnected.has(nodeId) || !this.#brokers.isReachable(nodeId)
    return isLost ? impairments.stalled : this.#demotionOf(nodeId)
  }

  #demotionOf(nodeId: NodeId): Impairment {
    const { replicas, directories } = this.#leader.registration
    return this.#brokers.impairmentOf(nodeId, directories?.[replicas.indexOf(nodeId)])
  }
}
