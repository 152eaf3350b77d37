/**
 * Paces a broker's `acks=all` producers to the links to its followers (rule D18 in
 * docs/internals/REPLICATION.md).
 *
 * Produce requests are pipelined, so the wait for acknowledgements does not pace a producer: a few
 * connections can append more than a link carries before their requests time out. A batch is
 * therefore *admitted* first, which takes room on each link that paces its partition.
 *
 * Topics take turns by fair queuing. The waiting batches of each topic are laid end to end on a
 * common scale of bytes, and are admitted in the order of their ends. For example, if a bulk load's
 * batches end at 1, 2 and 3 MB, another topic's batch of 300 KB goes before all of them. A batch
 * within its topic's share of a link needs no turn.
 *
 * Invariant: the batches of a partition are admitted in arrival order.
 */
import type { Clock, Timer } from '@naru/base'
import { kafkaErrors, type NodeId, type Result, type TopicId } from '@naru/model'
import { CatchUpLink } from './catch-up-link.ts'
import { CongestionDetector } from './congestion-detector.ts'
import { FollowerLink } from './follower-link.ts'

/** How long a full backlog takes to replicate. Half of it must cover a round trip and a flush. */
const maxTargetDelayMs = 1_000
/** Budgets, speeds and deadlines change with time alone, so waiting batches are also polled. */
const pollIntervalMs = 50

/** Room on the links for one batch. */
export interface Reservation {
  /** Must be called once, with the batch's end offset, or with undefined if it was rejected. */
  settle(endOffset: bigint | undefined): void
}

export interface AdmittedPartition {
  readonly topicId: TopicId
  /** Whether the leader epoch has ended. */
  readonly isClosed: boolean
  /** The links to the in-sync followers. */
  readonly links: readonly FollowerLink[]
  pacingLinks(nowMs: number): readonly FollowerLink[]
  /** The links to the followers that are catching up, and fast enough to be waited for. */
  pacingCatchUps(nowMs: number): readonly FollowerLink[]
  reserve(bytes: number, nowMs: number): Reservation
}

interface Waiter {
  readonly partition: AdmittedPartition
  readonly bytes: number
  /** Where the batch ends on the scale of fair queuing. */
  readonly endPosition: number
  readonly deadlineMs: number
  readonly resolve: (result: Result<Reservation>) => void
}

/** Every client retries this error, and knows that the batch was not written. */
const overloaded = kafkaErrors.NOT_ENOUGH_REPLICAS.withMessage(
  'The followers are too far behind to replicate the batch within the request timeout',
)

export class AppendAdmission {
  readonly congestion = new CongestionDetector()
  readonly #clock: Clock
  readonly #targetDelayMs: number
  readonly #links = new Map<NodeId, FollowerLink>()
  readonly #catchUps = new Map<NodeId, CatchUpLink>()
  #waiters: Waiter[] = []
  /** Where the earliest waiting batch starts, and thus the first batch of another topic. */
  #position = 0
  /** Where the latest batch of each topic ends, if that is beyond `#position`. */
  readonly #endPositions = new Map<TopicId, number>()
  /** The partitions and links for which a batch waits, and later ones must queue. */
  #contended = new Set<AdmittedPartition | FollowerLink>()
  #pollTimer: Timer | undefined
  #isScheduled = false
  #pacedMs = 0
  #pacedUpdatedMs = 0

  /** `maxLagMs`: `replica.lag.time.max.ms`. */
  constructor(clock: Clock, maxLagMs: number) {
    this.#clock = clock
    this.#targetDelayMs = Math.min(maxTargetDelayMs, maxLagMs / 5)
  }

  /** The total time during which at least one batch was waiting. */
  get pacedMs(): number {
    return this.#pacedMs
  }

  /** A link outlasts its streams, so that producers are also paced while a follower reconnects. */
  linkTo(nodeId: NodeId): FollowerLink {
    const link = this.#links.get(nodeId) ?? new FollowerLink(this.#targetDelayMs)
    this.#links.set(nodeId, link)
    return link
  }

  catchUpLinkTo(nodeId: NodeId): CatchUpLink {
    const link = this.#catchUps.get(nodeId) ?? new CatchUpLink(this.#targetDelayMs)
    this.#catchUps.set(nodeId, link)
    return link
  }

  /** Called when records are sent to a follower that is catching up. */
  onCopied(nodeId: NodeId, bytes: number, nowMs: number): void {
    const link = this.catchUpLinkTo(nodeId)
    const wasFull = !link.hasRoom(nowMs)
    link.onCopied(bytes, nowMs)
    if (wasFull && link.hasRoom(nowMs)) this.wake()
  }

  /**
   * Reserves room for a batch, and returns a promise only if it has to wait. The wait fails with
   * NOT_ENOUGH_REPLICAS after `maxWaitMs`, and with NOT_LEADER_OR_FOLLOWER if the epoch ends.
   */
  admit(
    partition: AdmittedPartition,
    bytes: number,
    maxWaitMs: number,
  ): Reservation | Promise<Result<Reservation>> {
    const nowMs = this.#clock.monotonic()
    if (this.#fits(partition, bytes, nowMs)) return partition.reserve(bytes, nowMs)
    this.#recordPacing(nowMs)
    const endPosition = (this.#endPositions.get(partition.topicId) ?? this.#position) + bytes
    this.#endPositions.set(partition.topicId, endPosition)
    const deadlineMs = nowMs + maxWaitMs
    return new Promise((resolve) =>
      this.#enqueue({ partition, bytes, endPosition, deadlineMs, resolve }, nowMs),
    )
  }

  /** Reconsiders the waiting batches at the end of the event-loop tick. */
  wake(): void {
    if (this.#isScheduled || this.#waiters.length === 0) return
    this.#isScheduled = true
    this.#clock.setImmediate(() => {
      this.#isScheduled = false
      this.#admitWaiting()
    })
  }

  #fits(partition: AdmittedPartition, bytes: number, nowMs: number): boolean {
    if (this.#contended.has(partition)) return false
    const fits = (link: FollowerLink) =>
      (link.hasRoom(nowMs) && !this.#contended.has(link)) ||
      link.isWithinShare(partition.topicId, bytes, nowMs)
    if (!partition.pacingCatchUps(nowMs).every(fits)) return false
    // The first test spares a broker with idle links the comparison of their speeds.
    return partition.links.every(fits) || partition.pacingLinks(nowMs).every(fits)
  }

  /**
   * A batch holds its place on all of its links, including those with room. Otherwise one that
   * needs two links could starve while other partitions fill them in turn. But while it waits for
   * a catch-up, it must not hold up the partitions whose followers are all in sync.
   */
  #enqueue(waiter: Waiter, nowMs: number): void {
    const { partition } = waiter
    this.#waiters.push(waiter)
    this.#pollTimer ??= this.#clock.setTimer(pollIntervalMs, () => this.wake())
    if (this.#contended.has(partition)) return
    this.#contended.add(partition)
    const catchUps = partition.pacingCatchUps(nowMs)
    for (const link of catchUps) this.#contended.add(link)
    if (catchUps.some((link) => !link.hasRoom(nowMs))) return
    for (const link of partition.pacingLinks(nowMs)) this.#contended.add(link)
  }

  /** Must precede each change of `#waiters`. */
  #recordPacing(nowMs: number): void {
    if (this.#waiters.length > 0) this.#pacedMs += nowMs - this.#pacedUpdatedMs
    this.#pacedUpdatedMs = nowMs
    this.congestion.onPaced(nowMs)
  }

  #admitWaiting(): void {
    const nowMs = this.#clock.monotonic()
    this.#recordPacing(nowMs)
    const waiters = this.#waiters.sort((a, b) => a.endPosition - b.endPosition)
    this.#waiters = []
    this.#contended = new Set()
    this.#pollTimer?.cancel()
    this.#pollTimer = undefined
    for (const waiter of waiters) {
      const { partition, bytes, deadlineMs, resolve } = waiter
      if (partition.isClosed) resolve(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
      else if (this.#fits(partition, bytes, nowMs)) resolve(partition.reserve(bytes, nowMs))
      else if (nowMs >= deadlineMs) resolve(overloaded)
      else this.#enqueue(waiter, nowMs)
    }
    this.#advancePosition()
  }

  #advancePosition(): void {
    let position = Number.POSITIVE_INFINITY
    for (const { endPosition, bytes } of this.#waiters)
      position = Math.min(position, endPosition - bytes)
    for (const [topicId, endPosition] of this.#endPositions)
      if (endPosition <= position) this.#endPositions.delete(topicId)
    this.#position = this.#waiters.length > 0 ? position : 0
  }
}
