/**
 * One partition's part in the backlogs of its links, for one leader epoch. It applies their
 * verdicts (follower-links.ts) to the partition's producers and to the lag of its followers.
 *
 * Invariant: an admitted batch is charged to the link of each in-sync follower, and leaves each
 * link exactly once: when it is rejected, when the follower acknowledges it or leaves the ISR, or
 * when the epoch ends. A leaked charge would block the link's producers for good.
 */
import type { NodeId, TopicId } from '@naru/model'
import type { FollowerProgress } from '../follower-progress.ts'
import type { CatchUp } from './catch-up.ts'
import type { FollowerLink } from './follower-link.ts'
import { type FollowerLinks, type LinkVerdict, minSpeedAmong } from './follower-links.ts'

/** Whatever the verdict, a follower must leave the ISR before clients give up, after 30 s. */
const maxDelayMs = 25_000

/** Room on the links for one batch. */
export interface Reservation {
  /** Must be called once, with the batch's end offset, or with undefined if it was rejected. */
  settle(endOffset: bigint | undefined): void
}

interface Follower {
  readonly nodeId: NodeId
  readonly link: FollowerLink
  /** The appended batches that are charged to the link, oldest first. */
  readonly batches: { endOffset: bigint; bytes: number; admittedMs: number }[]
  /** When the link was last found healthy, with a batch on its way. */
  healthyMs: number
  /** When the follower last acknowledged a batch, or was found to be waiting for the oldest. */
  activeMs: number
}

/** The part of a `PartitionLeader` that the backlog reads. */
export interface BacklogLeader {
  readonly registration: { readonly minIsr: number }
  readonly followers: ReadonlyMap<NodeId, FollowerProgress>
  readonly maxLagMs: number
  isCatchingUp(progress: FollowerProgress): boolean
}

export class PartitionBacklog {
  readonly topicId: TopicId
  /** The links to the in-sync followers. */
  inSyncLinks: readonly FollowerLink[] = []
  /** Whether the leader epoch has ended. */
  isClosed = false
  readonly #leader: BacklogLeader
  readonly #links: FollowerLinks
  /** Replaced and never changed, because reservations refer to it. */
  #followers: readonly Follower[] = []

  constructor(leader: BacklogLeader, topicId: TopicId, links: FollowerLinks) {
    this.topicId = topicId
    this.#leader = leader
    this.#links = links
  }

  verdictOn(nodeId: NodeId, nowMs: number, { isDown = false } = {}): LinkVerdict {
    return this.#links.verdictOn(this.#links.to(nodeId), this.#minSpeed(nowMs) ?? 0, isDown, nowMs)
  }

  /** The healthy links. If they are too few to commit a batch, it waits for all of them. */
  pacingLinks(nowMs: number): readonly FollowerLink[] {
    const healthy = this.#followers.filter((it) => this.verdictOn(it.nodeId, nowMs) === 'healthy')
    return healthy.length < this.#needed ? this.inSyncLinks : healthy.map(({ link }) => link)
  }

  /** The catch-ups that are not slow. Without in-sync followers, none competes with producers. */
  pacingCatchUps(nowMs: number): CatchUp[] {
    return this.#catchUps().filter(
      (catchUp) => catchUp.speed(nowMs) > (this.#minSpeed(nowMs) ?? Number.POSITIVE_INFINITY),
    )
  }

  /**
   * The time from which a follower's lag counts at the earliest. A batch of 8 MB needs 13 s to
   * reach two followers at 10 Mbit/s, for example, and both would otherwise leave the ISR. One that
   * has received its batches and acknowledges none is stuck, even if its link is healthy.
   */
  lagStartMs(nodeId: NodeId): number {
    const follower = this.#followerOf(nodeId)
    return follower ? Math.min(follower.healthyMs, follower.activeMs) : Number.NEGATIVE_INFINITY
  }

  /** Advances `lagStartMs` for the followers that are waiting for a healthy link. */
  review(nowMs: number): void {
    const { followers, maxLagMs } = this.#leader
    for (const follower of this.#followers) {
      const { nodeId, link, batches, healthyMs } = follower
      const [oldest] = batches
      if (oldest === undefined || this.verdictOn(nodeId, nowMs) !== 'healthy') continue
      const latestMs = oldest.admittedMs + maxDelayMs - maxLagMs
      follower.healthyMs = Math.max(healthyMs, Math.min(nowMs, latestMs))
      const progress = followers.get(nodeId)
      const isUnsent = progress?.hasEnded === false && progress.sentOffset < oldest.endOffset
      if (isUnsent || link.isStalled(nowMs)) follower.activeMs = nowMs
    }
  }

  reserve(bytes: number, admittedMs: number): Reservation {
    const followers = this.#followers
    for (const { link } of followers) link.charge(this.topicId, bytes, admittedMs)
    for (const catchUp of this.#catchUps()) catchUp.charge(bytes)
    return {
      // No follower has to acknowledge offset 0, so a rejected batch is released at once.
      settle: (endOffset = 0n) => {
        const batch = { endOffset, bytes, admittedMs }
        for (const follower of followers) {
          if (this.#mustAcknowledge(follower, endOffset)) follower.batches.push(batch)
          else follower.link.release(this.topicId, bytes, admittedMs)
        }
      },
    }
  }

  onAcknowledgement(nodeId: NodeId, logEndOffset: bigint, nowMs: number): void {
    const follower = this.#followerOf(nodeId)
    if (follower === undefined) return
    const { link, batches } = follower
    let bytes = 0
    let count = 0
    for (const batch of batches) {
      if (batch.endOffset > logEndOffset) break
      bytes += batch.bytes
      count++
    }
    if (count === 0) return
    batches.splice(0, count)
    follower.activeMs = nowMs
    const wasFull = !link.hasRoom(nowMs)
    link.onAcknowledged(this.topicId, bytes, nowMs)
    if (wasFull && link.hasRoom(nowMs)) this.#links.onRoom()
  }

  /** The lag of a new member starts now, because producers did not wait for its link so far. */
  setFollowers(nodeIds: readonly NodeId[], nowMs: number): void {
    for (const { nodeId, link, batches } of this.#followers) {
      if (nodeIds.includes(nodeId)) continue
      for (const { bytes } of batches) link.release(this.topicId, bytes, nowMs)
    }
    const times = { healthyMs: nowMs, activeMs: nowMs }
    this.#followers = (this.isClosed ? [] : nodeIds).map(
      (nodeId) =>
        this.#followerOf(nodeId) ?? { nodeId, link: this.#links.to(nodeId), batches: [], ...times },
    )
    this.inSyncLinks = this.#followers.map(({ link }) => link)
    this.#links.onRoom()
  }

  close(nowMs: number): void {
    this.isClosed = true
    this.setFollowers([], nowMs)
  }

  /** How many followers must have a batch before it can be committed. */
  get #needed(): number {
    return Math.max(1, this.#leader.registration.minIsr - 1)
  }

  #minSpeed(nowMs: number): number | undefined {
    return minSpeedAmong(this.inSyncLinks, this.#needed, nowMs)
  }

  #catchUps(): CatchUp[] {
    const catchUps: CatchUp[] = []
    for (const progress of this.#leader.followers.values())
      if (this.#leader.isCatchingUp(progress))
        catchUps.push(this.#links.to(progress.nodeId).catchUp)
    return catchUps
  }

  #followerOf(nodeId: NodeId): Follower | undefined {
    return this.#followers.find((follower) => follower.nodeId === nodeId)
  }

  /** A retried batch has the offsets of its original, which the follower may have already. */
  #mustAcknowledge(follower: Follower, endOffset: bigint): boolean {
    const logEndOffset = this.#leader.followers.get(follower.nodeId)?.logEndOffset ?? 0n
    return logEndOffset < endOffset && this.#followers.includes(follower)
  }
}
