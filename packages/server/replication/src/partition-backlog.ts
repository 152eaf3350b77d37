/**
 * One partition's part in the backlogs of its links, for one leader epoch.
 *
 * Invariant: an admitted batch is charged to the link of each in-sync follower, and leaves each
 * link exactly once: when it is rejected, when the follower acknowledges it or leaves the ISR, or
 * when the epoch ends. A leaked charge would block the link's producers for good. The charges to
 * followers outside the ISR are not tracked here: see catch-up-link.ts.
 */
import type { Clock } from '@naru/base'
import type { NodeId, TopicId } from '@naru/model'
import type { PartitionLeader } from '@naru/partition'
import type { AdmittedPartition, AppendAdmission, Reservation } from './append-admission.ts'
import type { CatchUpLink } from './catch-up-link.ts'
import { type FollowerLink, minPacingSpeed, neededFollowers, pacingLinks } from './follower-link.ts'

/** A follower may take this many times as long for a batch as its peers, without lagging. */
const transferTimeFactor = 4
/** Clients give up on a request after this long by default, and Kafka on a follower. */
const maxTransferMs = 30_000
/** A follower that is stuck during congestion must leave the ISR before clients give up. */
const maxCongestedLagMs = 25_000

interface Batch {
  readonly endOffset: bigint
  readonly bytes: number
  readonly admittedMs: number
  acknowledgements: number
  /** How long the fastest followers that suffice for `min.insync.replicas` took, once they have. */
  transferMs: number
}

interface Follower {
  readonly nodeId: NodeId
  readonly link: FollowerLink
  /** The appended batches that are charged to the link, oldest first. */
  readonly batches: Batch[]
}

export interface PacingFeed {
  readonly progress: { readonly nodeId: NodeId }
  /** Whether the follower is copying committed records, without a throttle, to join the ISR. */
  readonly isCatchingUp: boolean
}

export interface PartitionBacklogOptions {
  readonly topicId: TopicId
  readonly core: PartitionLeader
  /** The current subscriptions. The caller keeps them up to date. */
  readonly feeds: Iterable<PacingFeed>
  readonly admission: AppendAdmission
  readonly clock: Clock
}

export class PartitionBacklog implements AdmittedPartition {
  readonly topicId: TopicId
  readonly #options: PartitionBacklogOptions
  /** Replaced and never changed, because reservations refer to it. */
  #followers: readonly Follower[] = []
  #links: readonly FollowerLink[] = []
  #isClosed = false

  constructor(options: PartitionBacklogOptions) {
    this.topicId = options.topicId
    this.#options = options
    this.onIsrChanged()
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  get links(): readonly FollowerLink[] {
    return this.#links
  }

  pacingLinks(nowMs: number): FollowerLink[] {
    const { registration, maxLagMs } = this.#options.core
    const links = pacingLinks(this.#links, { minIsr: registration.minIsr, maxLagMs }, nowMs)
    const { congestion } = this.#options.admission
    // A link that congestion has stalled will resume, and its backlog must not grow meanwhile.
    for (const { nodeId, link } of this.#followers) {
      const isStalled = !links.includes(link) && link.speed(nowMs) === 0
      if (isStalled && congestion.explainsDelayOf(nodeId, nowMs)) links.push(link)
    }
    return links
  }

  pacingCatchUps(nowMs: number): CatchUpLink[] {
    const { minIsr } = this.#options.core.registration
    return this.#catchUps().filter((link) =>
      link.isPacing(minPacingSpeed(this.#links, minIsr, nowMs), nowMs),
    )
  }

  reserve(bytes: number, nowMs: number): Reservation {
    const followers = this.#followers
    for (const { link } of followers) link.charge(this.topicId, bytes, nowMs)
    for (const link of this.#catchUps()) link.charge(this.topicId, bytes, nowMs)
    return {
      // No follower has to acknowledge offset 0, so a rejected batch is released at once.
      settle: (endOffset = 0n) => {
        const transferMs = Number.POSITIVE_INFINITY
        const batch = { endOffset, bytes, admittedMs: nowMs, acknowledgements: 0, transferMs }
        for (const follower of followers) {
          if (this.#mustAcknowledge(follower, endOffset)) follower.batches.push(batch)
          else this.#release(follower, bytes)
        }
      },
    }
  }

  onAcknowledgement(nodeId: NodeId, logEndOffset: bigint, nowMs: number): void {
    const follower = this.#followerOf(nodeId)
    if (follower === undefined) return
    const needed = neededFollowers(this.#options.core.registration.minIsr)
    let bytes = 0
    let count = 0
    for (const batch of follower.batches) {
      if (batch.endOffset > logEndOffset) break
      if (++batch.acknowledgements === needed) batch.transferMs = nowMs - batch.admittedMs
      bytes += batch.bytes
      count++
    }
    if (count === 0) return
    follower.batches.splice(0, count)
    const wasFull = !follower.link.hasRoom(nowMs)
    follower.link.onAcknowledged(this.topicId, bytes, nowMs)
    if (wasFull && follower.link.hasRoom(nowMs)) this.#options.admission.wake()
  }

  /**
   * Extends `replica.lag.time.max.ms` for a follower that is as slow as its peers, while its link
   * makes progress (rule D12). A batch of 8 MB needs 13 s to reach two followers at 10 Mbit/s, for
   * example, and both would otherwise leave the ISR.
   */
  excuseTransferTime(): void {
    const { followers, maxLagMs } = this.#options.core
    for (const { nodeId, link, batches } of this.#followers) {
      const [oldest] = batches
      const progress = followers.get(nodeId)
      if (oldest === undefined || progress === undefined || progress.hasEnded) continue
      const allowedMs = Math.min(transferTimeFactor * oldest.transferMs, maxTransferMs)
      const extraMs = Math.max(0, allowedMs - maxLagMs)
      progress.excuseLagUntil(Math.min(oldest.admittedMs + extraMs, link.progressMs))
    }
  }

  /**
   * Excuses the time that a batch waits to be sent on a link about as fast as its peers (rule D12).
   * Each link chooses its own order. At 10 Mbit/s, a batch can thus take 1 s on one, and wait 5 s
   * behind larger batches on the other.
   */
  excuseQueueing(nodeId: NodeId, nextOffset: bigint, nowMs: number): void {
    const follower = this.#followerOf(nodeId)
    const oldest = follower?.batches[0]
    if (follower === undefined || oldest === undefined || oldest.endOffset <= nextOffset) return
    const { link } = follower
    const peers = this.#links.filter((peer) => peer !== link)
    const peerSpeed = Math.max(0, ...peers.map((peer) => peer.speed(nowMs)))
    if (peerSpeed === 0 || transferTimeFactor * link.speed(nowMs) < peerSpeed) return
    const { followers, maxLagMs } = this.#options.core
    const untilMs = oldest.admittedMs + maxTransferMs - maxLagMs
    followers.get(nodeId)?.excuseLagUntil(Math.min(untilMs, link.progressMs))
  }

  /** Extends `replica.lag.time.max.ms` while this broker's own network is congested (rule D12). */
  excuseCongestion(nowMs: number): void {
    const { core, admission } = this.#options
    for (const { nodeId, batches } of this.#followers) {
      const [oldest] = batches
      if (oldest === undefined || !admission.congestion.explainsDelayOf(nodeId, nowMs)) continue
      const untilMs = oldest.admittedMs + maxCongestedLagMs - core.maxLagMs
      core.followers.get(nodeId)?.excuseLagUntil(Math.min(untilMs, nowMs))
    }
  }

  /** Below `min.insync.replicas` nothing needs to wait, because appends are rejected. */
  onIsrChanged(): void {
    const { core, admission } = this.#options
    const members = core.hasMinIsr && !this.#isClosed ? core.isr.members : []
    for (const follower of this.#followers) {
      if (members.includes(follower.nodeId)) continue
      for (const { bytes } of follower.batches) this.#release(follower, bytes)
    }
    const create = (nodeId: NodeId) => ({ nodeId, link: admission.linkTo(nodeId), batches: [] })
    this.#followers = members
      .filter((nodeId) => nodeId !== core.nodeId)
      .map((nodeId) => this.#followerOf(nodeId) ?? create(nodeId))
    this.#links = this.#followers.map(({ link }) => link)
    admission.wake()
  }

  close(): void {
    this.#isClosed = true
    this.onIsrChanged()
  }

  #catchUps(): CatchUpLink[] {
    const { core, feeds, admission } = this.#options
    const links: CatchUpLink[] = []
    for (const { isCatchingUp, progress } of feeds)
      if (isCatchingUp && core.hasMinIsr) links.push(admission.catchUpLinkTo(progress.nodeId))
    return links
  }

  #followerOf(nodeId: NodeId): Follower | undefined {
    return this.#followers.find((follower) => follower.nodeId === nodeId)
  }

  /** A retried batch has the offsets of its original, which the follower may have already. */
  #mustAcknowledge(follower: Follower, endOffset: bigint): boolean {
    const logEndOffset = this.#options.core.followers.get(follower.nodeId)?.logEndOffset ?? 0n
    return logEndOffset < endOffset && this.#followers.includes(follower)
  }

  #release({ link }: Follower, bytes: number): void {
    link.release(this.topicId, bytes, this.#options.clock.monotonic())
  }
}
