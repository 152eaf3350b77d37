/**
 * One partition's part in the backlogs of its links, for one leader epoch.
 *
 * Invariant: an admitted batch is charged to the link of each in-sync follower, and leaves each
 * link exactly once: when it is rejected, when the follower acknowledges it or leaves the ISR, or
 * when the epoch ends. A leaked charge would block the link's producers for good.
 */
import type { Clock } from '@naru/base'
import type { NodeId, TopicId } from '@naru/model'
import type { PartitionLeader } from '@naru/partition'
import type { AdmittedPartition, AppendAdmission, Reservation } from './append-admission.ts'
import { type FollowerLink, pacingLinks } from './follower-link.ts'

interface Follower {
  readonly nodeId: NodeId
  readonly link: FollowerLink
  /** The appended batches that are charged to the link, oldest first. */
  readonly batches: { readonly endOffset: bigint; readonly bytes: number }[]
}

export interface PartitionBacklogOptions {
  readonly topicId: TopicId
  readonly core: PartitionLeader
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
    return pacingLinks(this.#links, { minIsr: registration.minIsr, maxLagMs }, nowMs)
  }

  reserve(bytes: number, nowMs: number): Reservation {
    const followers = this.#followers
    for (const { link } of followers) link.charge(this.topicId, bytes, nowMs)
    return {
      settle: (endOffset) => {
        for (const follower of followers) {
          if (endOffset !== undefined && this.#mustAcknowledge(follower, endOffset))
            follower.batches.push({ endOffset, bytes })
          else this.#release(follower, bytes)
        }
      },
    }
  }

  onAcknowledgement(nodeId: NodeId, logEndOffset: bigint, nowMs: number): void {
    const follower = this.#followerOf(nodeId)
    if (follower === undefined) return
    let bytes = 0
    let count = 0
    for (const batch of follower.batches) {
      if (batch.endOffset > logEndOffset) break
      bytes += batch.bytes
      count++
    }
    if (count === 0) return
    follower.batches.splice(0, count)
    const wasFull = !follower.link.hasRoom(nowMs)
    follower.link.onAcknowledged(this.topicId, bytes, nowMs)
    if (wasFull && follower.link.hasRoom(nowMs)) this.#options.admission.wake()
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
