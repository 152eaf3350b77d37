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
import { deadLetterErrorHeader } from '@naru/model'
import type { StoredRecord } from '@naru/records'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { AttemptOracle } from './attempt-oracle.ts'
import { DelayOracle } from './delay-oracle.ts'
import { headerOf, type Job, type JobLog } from './job-log.ts'
import {
  type Acknowledgement,
  type AcknowledgeType,
  clockToleranceMs,
  type Delivery,
  type Exchange,
} from './observations.ts'
import { retentionMs, type ShareOptions } from './share-options.ts'

export interface OracleContext {
  readonly cluster: ReplicationCluster
  readonly options: ShareOptions
  readonly coverage: Set<string>
}

interface Progress {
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

export class DeliveryOracle {
  readonly name: TopicIdPartition
  readonly log: JobLog
  readonly attempts: AttemptOracle
  readonly delays: DelayOracle
  readonly #coverage: Set<string>
  readonly #cluster: ReplicationCluster
  readonly #options: ShareOptions
  readonly #progress = new Map<Job, Progress>()
  /** When each leader epoch was first seen to commit something. */
  readonly #epochsSeenMs = new Map<number, number>()
  #resetOffset = 0n
  /** A group that begins at `latest` skips at most the records before this offset. */
  #skippedBefore: bigint | undefined
  /** Time retention must keep the unfinished records from this offset on. */
  #retainedFrom: bigint | undefined
  #deletedBefore = 0n
  #reported = { startOffset: -1n, uncleanEpoch: -1 }

  constructor({ cluster, options, coverage }: OracleContext, log: JobLog) {
    this.#cluster = cluster
    this.#options = options
    this.#coverage = coverage
    this.name = log.name
    this.log = log
    this.attempts = new AttemptOracle(cluster, options)
    this.delays = new DelayOracle(cluster, options, log)
    if (options.offsetReset === 'earliest') this.#skippedBefore = 0n
  }

  /** The highest that the group's coordinator has reported since the last unclean election. */
  get startOffset(): bigint {
    const { startOffset, uncleanEpoch } = this.#reported
    return uncleanEpoch === this.log.committed.uncleanEpoch ? startOffset : 0n
  }

  /** `record` is what the response has at the acquired `offset`. */
  onDelivered(
    exchange: Exchange,
    acquired: { offset: bigint; deliveryCount: number; record: StoredRecord | undefined },
  ): Delivery {
    const { offset, deliveryCount, record } = acquired
    const { isReadCommitted, deliveryCountLimit } = this.#options
    const job = this.log.allAt(offset).find((it) => isSameRecord(it.record, record)) as Job
    const detail = () =>
      `${job?.name ?? offset} in ${this.#options.groupId}, attempt ${deliveryCount}, fetched from ${exchange.sentMs} to ${this.#nowMs}`
    checkInvariant(job !== undefined, 'delivered records match the committed log', detail)
    this.#skippedBefore ??= offset
    this.#retainUnexpired()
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
    this.delays.onDelivered(job, exchange)
    this.#checkKeyOrder(job)
    const delivery = this.#createDelivery(job, deliveryCount, exchange)
    for (const other of this.attempts.deliveriesOf(job)) this.#checkConflict(other, delivery)
    this.attempts.onDelivered(delivery, { isRevoked: this.log.isRevoked(job) })
    return delivery
  }

  /** A new leader has a lock for a worker that has not received the record, or has given it up. */
  onInherited(offset: bigint, exchange: Exchange): Delivery {
    const job = this.log.allAt(offset).at(-1) as Job
    checkInvariant(job !== undefined, 'an inherited lock names a record', () => `${offset}`)
    return { ...this.#createDelivery(job, 0, exchange), isDurable: false, endMs: 0 }
  }

  /**
   * A broker can end a session before its member notices. So a conflict counts once the session
   * responds to a request that was sent after it.
   */
  checkHeld({ job, conflictMs }: Delivery, { sentMs }: Pick<Exchange, 'sentMs'>): void {
    checkInvariant(
      conflictMs === undefined || sentMs < conflictMs,
      'a record has one holder',
      () => `${job.name} was delivered again at ${conflictMs}`,
    )
  }

  onAcknowledging(delivery: Delivery, acknowledgement: Acknowledgement): void {
    const { type } = acknowledgement
    if (type === 'renew') return
    delivery.endMs = Math.min(delivery.endMs, this.#nowMs)
    this.attempts.onAcknowledging(delivery, acknowledgement)
    if (type === 'postpone') this.delays.onPostponing(delivery, acknowledgement)
    if (type === 'accept' || type === 'reject') this.#progressOf(delivery.job)[type]++
  }

  /** The broker has declared that the acknowledgements changed nothing, as a lock was missing. */
  onRefused(
    sent: readonly { task: { delivery: Delivery }; acknowledgement: Acknowledgement }[],
    { worker }: Exchange,
  ): void {
    const isOwed = ({ task: { delivery }, acknowledgement }: (typeof sent)[number]) =>
      delivery.isDurable &&
      !acknowledgement.isRepeated &&
      this.#nowMs < delivery.lockedMs + this.#options.lockDurationMs &&
      !this.log.isRevoked(delivery.job)
    const deliveries = sent.map(({ task }) => task.delivery)
    const oldest = deliveries.reduce((a, b) => (a.lockedMs <= b.lockedMs ? a : b))
    if (sent.every(isOwed)) worker?.onLost(oldest, 'a worker keeps its durable locks', this.#nowMs)
    for (const { task, acknowledgement } of sent) {
      const { type } = acknowledgement
      if (type === 'accept' || type === 'reject') this.#progressOf(task.delivery.job)[type]--
      // The worker will give back a lock that it does not know.
      if (worker !== undefined) task.delivery.endMs = Math.min(task.delivery.endMs, this.#nowMs)
    }
  }

  onConfirmed(delivery: Delivery, acknowledgement: Acknowledgement, exchange: Exchange): void {
    const { lockDurationMs, retryBackoffMs, retryBackoffMaxMs } = this.#options
    const { type, retryAtMs } = acknowledgement
    const { job, deliveryCount } = delivery
    this.#checkFencing(exchange)
    if (exchange.leaderEpoch !== undefined && exchange.leaderEpoch === delivery.fetch.leaderEpoch) {
      this.attempts.checkLatest(delivery, acknowledgement, exchange)
      if (
        delivery.isDurable &&
        exchange.sentMs > Math.max(delivery.receivedMs, delivery.lockedMs) + lockDurationMs
      )
        this.#coverage.add('locks: acknowledged late')
    }
    if (
      delivery.isDurable &&
      (exchange.leaderEpoch ?? -1) > (delivery.fetch.leaderEpoch ?? Infinity)
    )
      this.#coverage.add(
        `locks: ${type === 'renew' ? 'renewed' : 'acknowledged'} at the next leader`,
      )
    if (type === 'renew') {
      delivery.lockedMs = exchange.sentMs
      delivery.endMs = exchange.sentMs + lockDurationMs
      return
    }
    this.attempts.onConfirmed(delivery)
    if (type === 'postpone') {
      this.#coverage.add(retryAtMs === 0 ? 'records: given back' : 'records: retried at a time')
      if (retryAtMs !== 0) this.delays.onPostponed(delivery, acknowledgement)
    } else if (type !== 'release') this.#onVerdict(job, type)
    else {
      const backoffMs = Math.min(retryBackoffMs << (deliveryCount - 1), retryBackoffMaxMs)
      const untilMs = exchange.sentMs + backoffMs - clockToleranceMs(this.#cluster)
      this.#progressOf(job).backoff = { deliveryCount, untilMs, confirmedMs: this.#nowMs }
    }
  }

  onDeadLetter(letter: StoredRecord): void {
    const { deliveryCountLimit, copiesRecord } = this.#options
    const offset = BigInt(headerOf(letter, '__dlq.errors.offset') ?? -1)
    const deliveryCount = Number(headerOf(letter, '__dlq.errors.delivery.count'))
    const message = headerOf(letter, '__dlq.errors.message') ?? ''
    const error = headerOf(letter, deadLetterErrorHeader)
    const isRejected = message.includes('rejected')
    const isDelayRefused = message.includes('cannot be delayed')
    const jobs = this.log.allAt(offset)
    const job = jobs[0] as Job
    const detail = () => `${job?.name ?? offset} after ${deliveryCount} attempts: ${message}`
    checkInvariant(job !== undefined, 'a dead letter names a record', detail)
    if (jobs.some((it) => this.log.isRevoked(it))) {
      // The letter does not tell which of the records it is for.
      for (const it of jobs)
        this.#progressOf(it).hasDeadLetter ||= isDelayRefused || this.#mayBeDiscarded(it)
      return
    }
    const progress = this.#progressOf(job)
    checkInvariant(progress.verdict !== 'accept', 'a confirmed accept has taken effect', detail)
    checkInvariant(
      isDelayRefused || (isRejected ? progress.reject > 0 : deliveryCount === deliveryCountLimit),
      'only rejected and exhausted records are dead-lettered',
      detail,
    )
    if (isDelayRefused) this.delays.onRefused(job, deliveryCount)
    else this.attempts.onDeadLetter(job, { isRejected, error })
    if (isDelayRefused) this.#coverage.add('letters: of a refused delay')
    else if (error?.startsWith('error-')) this.#coverage.add('letters: with the error of a worker')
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
    this.#retainUnexpired()
    for (const [offset, job] of this.log.jobs) {
      if (offset < this.startOffset || offset >= startOffset) continue
      this.#checkSettled(
        job,
        'every record is accepted or dead-lettered',
        () => `${job.name} in ${this.#options.groupId} is before the start offset ${startOffset}`,
      )
      this.#finish(job, `the start offset ${startOffset}`)
    }
    this.#reported = { startOffset, uncleanEpoch }
  }

  /** Checks what has been deleted since the last call. The dead letters must have been read. */
  checkRetention(): void {
    if (this.#retainedFrom === undefined) return
    const { jobs, committed } = this.log
    for (; this.#deletedBefore < committed.deletedBefore; this.#deletedBefore++) {
      const job = jobs.get(this.#deletedBefore)
      if (job === undefined || job.record.offset < this.#retainedFrom) continue
      this.#coverage.add('retention: deleted a finished job')
      checkInvariant(
        this.#isSettled(job),
        'time retention deletes no unfinished job of a queue',
        () => `${job.name} in ${this.#options.groupId}`,
      )
    }
  }

  /** The records from `startOffset` on must be finished once more. */
  onReset(startOffset: bigint): void {
    this.#progress.clear()
    this.attempts.onReset()
    this.delays.onReset()
    this.#skippedBefore = 0n
    this.#resetOffset = startOffset
    this.#retainedFrom = undefined
    this.#retainUnexpired()
    this.#reported = { ...this.#reported, startOffset }
  }

  get #nowMs(): number {
    return this.#cluster.clock.monotonic()
  }

  /**
   * Called when the group is known to have a position. A deletion of the records that have expired
   * by then may be in flight.
   */
  #retainUnexpired(): void {
    const { isQueue, cleanup } = this.#options
    if (!isQueue || cleanup !== 'expiry' || this.#retainedFrom !== undefined) return
    const expiredMs = this.#cluster.clock.now() + clockToleranceMs(this.#cluster) - retentionMs
    const first = this.log.jobs.values().find(({ record }) => record.timestamp > expiredMs)
    this.#retainedFrom = first?.record.offset ?? this.log.committed.endOffset
  }

  #createDelivery(job: Job, deliveryCount: number, fetch: Exchange): Delivery {
    const { sentMs: lockedMs, worker } = fetch
    const isDurable = worker !== undefined
    const endMs = lockedMs + this.#options.lockDurationMs
    return { job, deliveryCount, fetch, receivedMs: this.#nowMs, isDurable, lockedMs, endMs }
  }

  #checkConflict(other: Delivery, delivery: Delivery): void {
    if (this.#nowMs >= other.endMs) return
    const { worker, leaderEpoch: otherEpoch = Number.NaN } = other.fetch
    const { sentMs, leaderEpoch = Number.NaN } = delivery.fetch
    // Otherwise the new lock may have been the earlier one, and have expired.
    const overlaps = leaderEpoch === otherEpoch && other.receivedMs < delivery.endMs
    const isLater = leaderEpoch > otherEpoch || other.receivedMs <= sentMs
    if (worker === undefined) {
      if (overlaps) other.conflictMs ??= this.#nowMs
    } else if (overlaps) worker.onLost(other, 'a record has one holder', this.#nowMs)
    else if (other.isDurable && isLater && !this.log.isRevoked(delivery.job))
      worker.onLost(other, 'a durable lock has one holder across leaders', this.#nowMs)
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
    this.attempts.whilePending((pendingCount) =>
      checkInvariant(this.#mayBeDiscarded(job, pendingCount), invariant, detail),
    )
  }

  /** Whether the broker can have a reason to finish the record. */
  #isSettled(job: Job): boolean {
    const { isReadCommitted, hasDeadLetterQueue } = this.#options
    const { accept, hasDeadLetter } = this.#progressOf(job)
    const firstOffset = max(this.#resetOffset, this.#skippedBefore ?? 0n)
    if (accept > 0 || hasDeadLetter || job.record.offset < firstOffset) return true
    if (!hasDeadLetterQueue && this.#mayBeDiscarded(job, 0)) return true
    if (isReadCommitted && job.outcome === 'aborted') return true
    return this.log.mayBeRemoved(job) && job.record.offset < (this.#retainedFrom ?? Infinity)
  }

  #mayBeDiscarded(job: Job, pendingCount?: number): boolean {
    const maxAttempts = this.attempts.maxAttempts(job, pendingCount)
    return this.#progressOf(job).reject > 0 || maxAttempts >= this.#options.deliveryCountLimit
  }

  #finish(job: Job, proof: string): void {
    this.#progressOf(job).finished ??= { atMs: this.#nowMs, proof }
  }

  #progressOf(job: Job): Progress {
    let progress = this.#progress.get(job)
    if (progress === undefined) {
      progress = { accept: 0, reject: 0, hasDeadLetter: false }
      this.#progress.set(job, progress)
    }
    return progress
  }
}

/** Much faster than `isDeepStrictEqual`, which would take a large part of a run. */
function isSameRecord(a: StoredRecord, b: StoredRecord | undefined): boolean {
  const isSame = (x: Buffer | null, y: Buffer | null = null) => (x && y ? x.equals(y) : x === y)
  return (
    a.offset === b?.offset &&
    a.timestamp === b.timestamp &&
    isSame(a.key, b.key) &&
    isSame(a.value, b.value) &&
    a.headers.length === b.headers.length &&
    a.headers.every(
      (it, i) => it.key === b.headers[i]?.key && isSame(it.value, b.headers[i]?.value),
    )
  )
}
