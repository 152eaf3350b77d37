/**
 * Checks what the members of a share group observe in one partition against its committed log and
 * the committed dead letters. It never reads the brokers' share state.
 *
 * A client knows only that a request took effect between its sending and its response, so each
 * rule fails only if no order of the events could explain the observation.
 *
 * A record that an unclean election has revoked may be delivered again from its first attempt. It
 * must still be finished if it is in the final log, and all rules hold for the other records.
 */
import { isDeepStrictEqual } from 'node:util'
import { max } from '@naru/base'
import type { StoredRecord } from '@naru/records'
import { checkInvariant } from '../raft/raft-history.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { headerOf, type Job, JobLog } from './job-log.ts'
import type { ShareOptions } from './share-options.ts'

export const deliverAtHeader = 'naru.deliver.at.ms'

export type AcknowledgeType = 'accept' | 'release' | 'reject' | 'renew'

/** A request whose response has just arrived. */
export interface Exchange {
  readonly sentMs: number
  /** Set if the broker led the partition in one leader epoch, from the request to the response. */
  readonly leaderEpoch: number | undefined
}

/**
 * A member holds a record from the response that delivers it until the first of these:
 *
 * - it sends an accept, a release or a reject;
 * - one lock duration has passed since it sent the fetch, or its latest confirmed renewal;
 * - its session ends, or the leader epoch does, because locks are not stored.
 */
export interface Hold {
  readonly job: Job
  readonly deliveryCount: number
  readonly receivedMs: number
  readonly leaderEpoch: number | undefined
  endMs: number
  /** When another member received the record before `endMs`. */
  conflictMs?: number
}

interface Progress {
  holds: Hold[]
  deliveries: number
  /** The accepts and rejects that were sent, and not refused. */
  accept: number
  reject: number
  hasDeadLetter: boolean
  /** The accept or reject that was confirmed. */
  verdict?: AcknowledgeType
  /** The first proof that the record is durably finished. */
  finished?: { readonly atMs: number; readonly proof: string }
  /** The backoff of the latest confirmed release. */
  backoff?: { deliveryCount: number; confirmedMs: number; untilMs: number }
}

export class DeliveryHistory {
  readonly name: TopicIdPartition
  readonly log: JobLog
  readonly #cluster: ReplicationCluster
  readonly #options: ShareOptions
  readonly #progress = new Map<Job, Progress>()
  /** When each leader epoch was first seen to commit something. */
  readonly #epochsSeenMs = new Map<number, number>()
  readonly #pendingFetches = new Set<object>()
  /** Fetches that ended without a response. Each may have used an attempt of any record. */
  #lostFetches = 0
  /** Checks that wait for pending fetches. Each is repeated until it returns true. */
  #deferredChecks: (() => boolean)[] = []
  #resetOffset = 0n
  /** A group that begins at `latest` skips at most the records before this offset. */
  #skippedBefore: bigint | undefined
  #reported = { startOffset: -1n, uncleanEpoch: -1 }

  constructor(cluster: ReplicationCluster, name: TopicIdPartition, options: ShareOptions) {
    this.#cluster = cluster
    this.#options = options
    this.name = name
    this.log = new JobLog(cluster, name)
    this.log.committed.allowsUncleanElections = options.hasUncleanElections
    if (options.offsetReset === 'earliest') this.#skippedBefore = 0n
  }

  /** The highest that the group's coordinator has reported since the last unclean election. */
  get startOffset(): bigint {
    const { startOffset, uncleanEpoch } = this.#reported
    return uncleanEpoch === this.log.committed.uncleanEpoch ? startOffset : 0n
  }

  onFetching(fetch: object): void {
    this.#pendingFetches.add(fetch)
  }

  /** Must follow `onDelivered` for the records of the response. */
  onFetchEnded(fetch: object, { isLost }: { isLost: boolean }): void {
    this.#pendingFetches.delete(fetch)
    if (isLost) this.#lostFetches++
    this.#deferredChecks = this.#deferredChecks.filter((check) => !check())
  }

  /** `record` is what the response has at the acquired `offset`. */
  onDelivered(
    exchange: Exchange,
    acquired: { offset: bigint; deliveryCount: number; record: StoredRecord | undefined },
  ): Hold {
    const { offset, deliveryCount, record } = acquired
    const { isReadCommitted, deliveryCountLimit, lockDurationMs } = this.#options
    const job = this.log.allAt(offset).find((it) => isDeepStrictEqual(record, it.record)) as Job
    const detail = () =>
      `${job?.name ?? offset}, attempt ${deliveryCount}, fetched from ${exchange.sentMs} to ${this.#nowMs}`
    checkInvariant(job !== undefined, 'delivered records match the committed log', detail)
    this.#skippedBefore ??= offset
    checkInvariant(
      !isReadCommitted || job.outcome === 'committed',
      'aborted and open records are never delivered',
      detail,
    )
    checkInvariant(offset >= this.#resetOffset, 'delivery resumes at the reset offset', detail)
    const progress = this.#progressOf(job)
    const { finished, backoff }: Partial<Progress> = this.log.isRevoked(job) ? {} : progress
    checkInvariant(
      finished === undefined || exchange.sentMs <= finished.atMs,
      'a finished record is never delivered',
      () => `${detail()}, after ${finished?.proof} at ${finished?.atMs}`,
    )
    checkInvariant(
      deliveryCount >= 1 && deliveryCount <= deliveryCountLimit,
      'the delivery count is within its limit',
      detail,
    )
    if (backoff !== undefined) {
      const isRetry = deliveryCount > backoff.deliveryCount
      checkInvariant(
        isRetry || exchange.sentMs <= backoff.confirmedMs,
        'a confirmed release counts as an attempt',
        detail,
      )
      checkInvariant(
        !isRetry || this.#nowMs >= backoff.untilMs,
        'a released record waits for its backoff',
        () => `${detail()}, expected after ${backoff.untilMs}`,
      )
    }
    this.#checkFencing(exchange)
    this.#checkDelay(job)
    this.#checkKeyOrder(job)
    const { sentMs, leaderEpoch } = exchange
    const endMs = sentMs + lockDurationMs
    for (const other of progress.holds) {
      const isSameEpoch = leaderEpoch !== undefined && other.leaderEpoch === leaderEpoch
      // Otherwise this lock may have been the earlier one, and have expired.
      if (isSameEpoch && this.#nowMs < other.endMs && other.receivedMs < endMs)
        other.conflictMs ??= this.#nowMs
    }
    const hold = { job, deliveryCount, receivedMs: this.#nowMs, leaderEpoch, endMs }
    progress.holds.push(hold)
    progress.deliveries++
    return hold
  }

  /**
   * A broker can end a session before its member notices. So a conflict counts once the session
   * responds to a request that was sent after it.
   */
  checkHeld({ job, conflictMs }: Hold, { sentMs }: Pick<Exchange, 'sentMs'>): void {
    checkInvariant(
      conflictMs === undefined || sentMs < conflictMs,
      'a record has one holder',
      () => `${job.name} was delivered again at ${conflictMs}`,
    )
  }

  onAcknowledging(hold: Hold, type: AcknowledgeType): void {
    if (type !== 'renew') hold.endMs = Math.min(hold.endMs, this.#nowMs)
    if (type === 'accept' || type === 'reject') this.#progressOf(hold.job)[type]++
  }

  /** The broker has declared that the acknowledgement changed nothing. */
  onRefused({ job }: Hold, type: AcknowledgeType): void {
    if (type === 'accept' || type === 'reject') this.#progressOf(job)[type]--
  }

  onConfirmed(hold: Hold, type: AcknowledgeType, exchange: Exchange): void {
    const { lockDurationMs, retryBackoffMs, retryBackoffMaxMs } = this.#options
    const { job, deliveryCount } = hold
    this.#checkFencing(exchange)
    if (type === 'renew') hold.endMs = exchange.sentMs + lockDurationMs
    else if (type !== 'release') this.#onVerdict(job, type)
    else {
      const backoffMs = Math.min(retryBackoffMs << (deliveryCount - 1), retryBackoffMaxMs)
      const untilMs = exchange.sentMs + backoffMs - this.#toleranceMs
      this.#progressOf(job).backoff = { deliveryCount, untilMs, confirmedMs: this.#nowMs }
    }
  }

  onDeadLetter(letter: StoredRecord): void {
    const { deliveryCountLimit, copiesRecord } = this.#options
    const offset = BigInt(headerOf(letter, '__dlq.errors.offset') ?? -1)
    const deliveryCount = Number(headerOf(letter, '__dlq.errors.delivery.count'))
    const jobs = this.log.allAt(offset)
    const job = jobs[0] as Job
    const detail = () => `${job?.name ?? offset} after ${deliveryCount} attempts`
    checkInvariant(job !== undefined, 'a dead letter names a record', detail)
    if (jobs.some((it) => this.log.isRevoked(it))) {
      // The letter does not tell which of the records it is for.
      for (const it of jobs)
        this.#progressOf(it).hasDeadLetter ||= this.#mayBeDiscarded(it, this.#pendingFetches.size)
      return
    }
    const progress = this.#progressOf(job)
    checkInvariant(progress.verdict !== 'accept', 'a confirmed accept has taken effect', detail)
    checkInvariant(
      progress.reject > 0 || deliveryCount === deliveryCountLimit,
      'only rejected and exhausted records are dead-lettered',
      detail,
    )
    const isCopy = isDeepStrictEqual([letter.key, letter.value], [job.record.key, job.record.value])
    checkInvariant(
      isCopy
        ? copiesRecord
        : letter.value === null && (!copiesRecord || this.log.mayBeRemoved(job)),
      'a dead letter has a copy of its record, if configured',
      detail,
    )
    progress.hasDeadLetter = true
    this.#finish(job, 'its dead letter')
  }

  /** `leaderEpoch` is that of the leader which stored the offset. */
  onStartOffset(startOffset: bigint, leaderEpoch: number): void {
    const { uncleanEpoch } = this.log.committed
    if (startOffset <= this.startOffset || leaderEpoch < uncleanEpoch) return
    this.#skippedBefore ??= startOffset
    for (const [offset, job] of this.log.jobs) {
      if (offset < this.startOffset || offset >= startOffset) continue
      this.#checkSettled(
        job,
        'every record is accepted or dead-lettered',
        () => `${job.name} is before the start offset ${startOffset}`,
      )
      this.#finish(job, `the start offset ${startOffset}`)
    }
    this.#reported = { startOffset, uncleanEpoch }
  }

  /** The records from `startOffset` on must be finished once more. */
  onReset(startOffset: bigint): void {
    this.#progress.clear()
    this.#skippedBefore = 0n
    this.#resetOffset = startOffset
    this.#reported = { ...this.#reported, startOffset }
  }

  get #nowMs(): number {
    return this.#cluster.clock.monotonic()
  }

  /** Two brokers' wall clocks differ by up to twice the skew, and are rounded to milliseconds. */
  get #toleranceMs(): number {
    return 2 * this.#cluster.options.skewMs + 2
  }

  #onVerdict(job: Job, type: AcknowledgeType): void {
    const progress = this.#progressOf(job)
    const hasOwnLetter = progress.hasDeadLetter && this.log.allAt(job.record.offset).length === 1
    const isFirst = progress.verdict === undefined && !(type === 'accept' && hasOwnLetter)
    checkInvariant(
      isFirst || this.log.isRevoked(job),
      `a confirmed ${type} has taken effect`,
      () => `${job.name}, after ${progress.finished?.proof}`,
    )
    progress.verdict = type
    this.#finish(job, `a confirmed ${type}`)
  }

  #checkFencing({ sentMs, leaderEpoch }: Exchange): void {
    if (leaderEpoch === undefined) return
    for (const [epoch, seenMs] of this.#epochsSeenMs) {
      checkInvariant(
        epoch <= leaderEpoch || sentMs <= seenMs,
        'a deposed leader neither delivers nor confirms',
        () => `epoch ${leaderEpoch} served a request of ${sentMs}, epoch ${epoch} at ${seenMs}`,
      )
    }
    if (!this.#epochsSeenMs.has(leaderEpoch)) this.#epochsSeenMs.set(leaderEpoch, this.#nowMs)
  }

  #checkDelay({ name, record }: Job): void {
    const requestedMs = Number(headerOf(record, deliverAtHeader) ?? 0) || 0
    const dueMs = Math.min(requestedMs, Number(record.timestamp) + this.#options.maxDelayMs)
    const timestampMs = this.#cluster.clock.now()
    checkInvariant(
      timestampMs >= dueMs - this.#toleranceMs,
      'a delayed record waits for its time',
      () => `${name} at ${timestampMs}, expected >= ${dueMs}`,
    )
  }

  #checkKeyOrder(job: Job): void {
    if (!this.#options.isOrderedByKey || job.key === undefined || this.log.isRevoked(job)) return
    for (const earlier of this.log.jobs.values()) {
      if (earlier === job) return
      if (earlier.key !== job.key) continue
      this.#checkSettled(
        earlier,
        'a record waits for the earlier ones with its key',
        () => `${job.name} before ${earlier.name}`,
      )
      if (earlier.record.offset >= (this.#skippedBefore ?? 0n))
        this.#finish(earlier, `the delivery of ${job.name}`)
    }
  }

  /**
   * Without a dead letter queue, only the deliveries show that a record is exhausted, and some may
   * still be in transit. The check then waits for the fetches that are pending now.
   */
  #checkSettled(job: Job, invariant: string, detail: () => string): void {
    if (this.#isSettled(job)) return
    checkInvariant(!this.#options.hasDeadLetterQueue, invariant, detail)
    const fetches = new Set(this.#pendingFetches)
    const check = () => {
      const pendingCount = fetches.intersection(this.#pendingFetches).size
      checkInvariant(this.#mayBeDiscarded(job, pendingCount), invariant, detail)
      return pendingCount === 0
    }
    if (!check()) this.#deferredChecks.push(check)
  }

  /** Whether the broker can have a reason to finish the record. */
  #isSettled(job: Job): boolean {
    const { isReadCommitted, hasDeadLetterQueue } = this.#options
    const { accept, hasDeadLetter } = this.#progressOf(job)
    const firstOffset = max(this.#resetOffset, this.#skippedBefore ?? 0n)
    if (accept > 0 || hasDeadLetter || job.record.offset < firstOffset) return true
    if (!hasDeadLetterQueue && this.#mayBeDiscarded(job)) return true
    return (isReadCommitted && job.outcome === 'aborted') || this.log.mayBeRemoved(job)
  }

  #mayBeDiscarded(job: Job, pendingCount = 0): boolean {
    const { reject, deliveries } = this.#progressOf(job)
    const maxAttempts = deliveries + this.#lostFetches + pendingCount
    return reject > 0 || maxAttempts >= this.#options.deliveryCountLimit
  }

  #finish(job: Job, proof: string): void {
    this.#progressOf(job).finished ??= { atMs: this.#nowMs, proof }
  }

  #progressOf(job: Job): Progress {
    let progress = this.#progress.get(job)
    if (progress === undefined) {
      progress = { holds: [], deliveries: 0, accept: 0, reject: 0, hasDeadLetter: false }
      this.#progress.set(job, progress)
    }
    return progress
  }
}
