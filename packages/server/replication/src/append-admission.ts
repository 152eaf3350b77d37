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
import {
  type FollowerLink,
  FollowerLinks,
  type PartitionBacklog,
  type Reservation,
} from '@naru/partition'

/** Budgets, speeds and deadlines change with time alone, so waiting batches are also polled. */
const pollIntervalMs = 50

interface Waiter {
  readonly partition: PartitionBacklog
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
  readonly links: FollowerLinks
  readonly #clock: Clock
  #waiters: Waiter[] = []
  /** Where the earliest waiting batch starts, and thus the first batch of another topic. */
  #position = 0
  /** Where the latest batch of each topic ends, if that is beyond `#position`. */
  readonly #endPositions = new Map<TopicId, number>()
  /** The partitions, links and catch-ups for which a batch waits, and later ones must queue. */
  #contended = new Set<object>()
  #pollTimer: Timer | undefined
  #isScheduled = false
  #pacedMs = 0

  /** `maxLagMs`: `replica.lag.time.max.ms`. */
  constructor(clock: Clock, maxLagMs: number) {
    this.#clock = clock
    this.links = new FollowerLinks(maxLagMs, () => this.#wake())
  }

  /** The total time during which at least one batch was waiting. */
  get pacedMs(): number {
    return this.#pacedMs
  }

  /** The followers whose catch-ups have slowed producers down in the last 5 s. */
  get awaitedCatchUps(): NodeId[] {
    return this.links.awaitedCatchUps(this.#clock.monotonic() - 5_000)
  }

  /**
   * Reserves room for a batch, and returns a promise only if it has to wait. The wait fails with
   * NOT_ENOUGH_REPLICAS after `maxWaitMs`, and with NOT_LEADER_OR_FOLLOWER if the epoch ends.
   */
  admit(
    partition: PartitionBacklog,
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
  #wake(): void {
    if (this.#isScheduled || this.#waiters.length === 0) return
    this.#isScheduled = true
    this.#clock.setImmediate(() => {
      this.#isScheduled = false
      this.#admitWaiting()
    })
  }

  #fits(partition: PartitionBacklog, bytes: number, nowMs: number): boolean {
    if (this.#contended.has(partition)) return false
    const contended = this.#contended
    if (partition.pacingCatchUps(nowMs).some((it) => contended.has(it) || !it.allows(bytes)))
      return false
    const fits = (link: FollowerLink) =>
      (link.hasRoom(nowMs) && !contended.has(link)) ||
      link.isWithinShare(partition.topicId, bytes, nowMs)
    // The first test spares a broker with idle links the comparison of their speeds.
    return partition.inSyncLinks.every(fits) || partition.pacingLinks(nowMs).every(fits)
  }

  /**
   * A batch holds its place on all of its links, including those with room. Otherwise one that
   * needs two links could starve while other partitions fill them in turn. But while it waits for
   * a catch-up, it must not hold up the partitions whose followers are all in sync.
   */
  #enqueue(waiter: Waiter, nowMs: number): void {
    const { partition, bytes } = waiter
    this.#waiters.push(waiter)
    this.#pollTimer ??= this.#clock.setTimer(pollIntervalMs, () => this.#wake())
    if (this.#contended.has(partition)) return
    this.#contended.add(partition)
    const catchUps = partition.pacingCatchUps(nowMs)
    for (const catchUp of catchUps) this.#contended.add(catchUp)
    const exhausted = catchUps.find((catchUp) => !catchUp.allows(bytes))
    if (exhausted !== undefined) exhausted.lastWaitMs = nowMs
    else for (const link of partition.pacingLinks(nowMs)) this.#contended.add(link)
  }

  /** Must precede each change of `#waiters`. */
  #recordPacing(nowMs: number): void {
    if (this.#waiters.length > 0) this.#pacedMs += nowMs - this.links.lastPacedMs
    this.links.lastPacedMs = nowMs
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
