/**
 * Decides which replicas a partition's leader wants in its set of in-sync replicas (ISR).
 *
 * Every `acks=all` write waits for the whole ISR, so one slow member delays all producers. But a
 * smaller ISR leaves fewer replicas to replace the leader, and below `minIsr` members nothing is
 * committed. The policy therefore distinguishes two cases. A *lagging* follower has been behind for
 * `replica.lag.time.max.ms`, and is removed even if too few members remain. An *impaired* follower
 * is disconnected, or was demoted, for example for a slow disk. It is removed without that wait,
 * but only if enough *fitter* (less impaired) members remain.
 *
 * Invariant: the leader never removes itself, even if it is the most impaired member. Only the
 * controller can move the leadership.
 *
 * Example: broker 1 leads with the ISR {1, 2, 3}, and `minIsr` is 2. When broker 3 is demoted for a
 * slow disk, the target becomes {1, 2}. If broker 2 then disconnects, a slow follower is better
 * than none: once broker 3 has caught up, the target becomes {1, 3}.
 *
 * The numbered rules are those of docs/internals/REPLICATION.md.
 */
import { assert } from '@naru/base'
import { type Impairment, impairments, type NodeId } from '@naru/model'
import type { BrokersView, PartitionRegistration } from './cluster-state.ts'
import type { FollowerProgress, LeaderEnd } from './follower-progress.ts'
import type { PartitionBacklog } from './links/partition-backlog.ts'

/**
 * How long a leader keeps its last follower in the ISR. If the leader's own network is at fault,
 * this gives the controller time to demote it while a successor still exists.
 */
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
  readonly backlog: PartitionBacklog
}

export class IsrPolicy {
  readonly #leader: Leader
  readonly #nodeId: NodeId
  readonly #brokers: BrokersView
  readonly #startedMs: number
  readonly #disconnected: ReadonlySet<NodeId>
  /** The followers whose links are down, and silent by their verdicts. */
  #lost: readonly NodeId[] = []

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

  /** Takes the verdicts on the links. Must be called when one goes down or returns. */
  review(nowMs: number): void {
    const { registration, backlog } = this.#leader
    backlog.review(nowMs)
    this.#lost = registration.replicas
      .filter((id) => this.#disconnected.has(id) || !this.#brokers.isReachable(id))
      .filter((id) => backlog.verdictOn(id, nowMs, { isDown: true }) === 'silent')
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
    const target = this.#withoutImpaired([...retained, ...joining])
    assert(
      target.includes(this.#nodeId) || !this.#members.includes(this.#nodeId),
      () => `Leader ${this.#nodeId} must remain in the ISR, got [${target}]`,
    )
    return target
  }

  /**
   * Whether the follower has all committed records and is eligible (rule D11). The high watermark
   * of a new leader may be outdated, so the follower must also reach the start of the leader epoch.
   */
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

  /** Whether a member has been behind for long enough to be removed (rule D12). */
  hasLaggingMember(nowMs: number): boolean {
    return this.#members.some((id) => this.#isLagging(id, nowMs))
  }

  /** Whether the follower has been behind for longer than `replica.lag.time.max.ms`. */
  hasLagged(progress: FollowerProgress, nowMs: number): boolean {
    const { end, maxLagMs, backlog } = this.#leader
    progress.observe(end, nowMs)
    if (!progress.isLagging(end, nowMs, maxLagMs)) return false
    return nowMs - backlog.lagStartMs(progress.nodeId) > maxLagMs
  }

  /**
   * Whether an impaired member calls for a new ISR (rule D21). Disconnected members do not count:
   * the leader removes them only once they delay a write, so that idle partitions cause no work.
   */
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

  /**
   * The members that are not lagging (rule D12). If that leaves only the leader, and the fault may
   * be its own, the followers get `minLastFollowerLagMs` instead (rule D22).
   */
  #caughtUpMembers(nowMs: number): readonly NodeId[] {
    const members = this.#members
    const caughtUp = members.filter((id) => !this.#isLagging(id, nowMs))
    if (caughtUp.length > 1 || !this.#mayBeAtFault) return caughtUp
    const { backlog } = this.#leader
    const isRecent = (id: NodeId) =>
      nowMs - Math.max(this.caughtUpMsOf(id), backlog.lagStartMs(id)) <= minLastFollowerLagMs
    return members.filter((id) => id === this.#nodeId || isRecent(id))
  }

  #isLagging(nodeId: NodeId, nowMs: number): boolean {
    if (nodeId === this.#nodeId) return false
    const progress = this.#leader.followers.get(nodeId)
    if (progress === undefined) return nowMs - this.#startedMs > this.#leader.maxLagMs
    return this.hasLagged(progress, nowMs) && !this.#unblocksDeletion(progress)
  }

  /**
   * Whether a lagging follower must count as in sync to break a deadlock (rule D12). A follower
   * with a full disk cannot catch up until retention deletes records. Retention deletes only
   * committed records, and has deleted them all. And nothing more is committed while the ISR is
   * below `minIsr`. Admitting the follower commits the records that it has, which can then expire.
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
      if (this.#countHosts(this.#fitterThan(impairment, members)) >= minSize)
        return members.filter((id) => id === this.#nodeId || this.#impairmentOf(id) < impairment)
    }
    return members
  }

  /**
   * The number of `members` that the controller would keep. A replica that moves between two shards
   * of a host replaces its predecessor as it joins the ISR. For example, if broker 3 takes over
   * from broker 1 on the same host, a proposal of {1, 3} results in the ISR {3}.
   */
  #countHosts(members: readonly NodeId[]): number {
    const isFirstOnHost = (id: NodeId) =>
      !members.some((other) => other < id && this.#brokers.shareHost(id, other))
    return members.filter(isFirstOnHost).length
  }

  /**
   * The members that are less impaired than `impairment`. A member that is shutting down or being
   * reassigned does not count against a degraded replica. It is waiting for another replica to take
   * its place in the ISR, and would wait forever if its presence kept that replica out.
   */
  #fitterThan(impairment: Impairment, members: readonly NodeId[]): NodeId[] {
    const { removingReplicas = [] } = this.#leader.registration
    const isLeaving = (id: NodeId) => !this.#brokers.isActive(id) || removingReplicas.includes(id)
    const fitter = members.filter((id) => this.#impairmentOf(id) < impairment)
    return impairment === impairments.degraded ? fitter.filter((id) => !isLeaving(id)) : fitter
  }

  #impairmentOf(nodeId: NodeId): Impairment {
    return this.#lost.includes(nodeId) ? impairments.stalled : this.#demotionOf(nodeId)
  }

  #demotionOf(nodeId: NodeId): Impairment {
    const { replicas, directories } = this.#leader.registration
    return this.#brokers.impairmentOf(nodeId, directories?.[replicas.indexOf(nodeId)])
  }
}
