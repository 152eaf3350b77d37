/** Checks that a delay is kept or refused for a reason, and that retention does not end it. */
import { deliverAtHeader } from '@naru/model'
import { checkInvariant } from '../raft/raft-history.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { headerOf, type Job, type JobLog } from './job-log.ts'
import { type Acknowledgement, clockToleranceMs, type Exchange, type Hold } from './observations.ts'
import { retentionMs, type ShareOptions } from './share-options.ts'

interface Postponement {
  readonly retryAtMs: number
  /** A fetch that was sent from this time on cannot have acquired the record earlier. */
  readonly fromMs: number
}

export class DelayHistory {
  readonly #cluster: ReplicationCluster
  readonly #options: ShareOptions
  readonly #log: JobLog
  /** The latest that was confirmed. */
  readonly #postponements = new Map<Job, Postponement>()
  /** The records for which a worker has asked for a time that the broker may refuse. */
  readonly #overreaching = new Set<Job>()
  /** The wall-clock time until which retention must keep a record. */
  readonly #keptUntilMs = new Map<Job, number>()
  readonly #deletedEarly = new Set<Job>()
  /** The group has read the records before this offset. */
  #passedOffset: bigint | undefined
  #deletedBefore = 0n

  constructor(cluster: ReplicationCluster, options: ShareOptions, log: JobLog) {
    this.#cluster = cluster
    this.#options = options
    this.#log = log
  }

  /** Whether a replica deleted the record while it waited. That does not excuse its loss. */
  isDeletedEarly(job: Job): boolean {
    return this.#deletedEarly.has(job)
  }

  /** `firstOffset` is where the group began, at most. */
  onDelivered(job: Job, exchange: Exchange, firstOffset: bigint): void {
    const postponement = this.#log.isRevoked(job) ? undefined : this.#postponements.get(job)
    const isPostponed = postponement !== undefined && exchange.sentMs >= postponement.fromMs
    const dueMs = Math.max(this.#requestedMs(job) || 0, isPostponed ? postponement.retryAtMs : 0)
    checkInvariant(
      this.#timestampMs >= dueMs - this.#toleranceMs,
      'a delayed record waits for its time',
      () => `${job.name} at ${this.#timestampMs}, expected >= ${dueMs}`,
    )
    this.#deletedEarly.delete(job)
    this.#keptUntilMs.delete(job)
    if (this.#options.cleanup === 'expiry') this.#pass(firstOffset, job.record.offset)
  }

  onPostponing({ job }: Hold, { retryAtMs = 0 }: Acknowledgement): void {
    const mayOutliveLog = retryAtMs > this.#expiryMs(job)
    if (mayOutliveLog || this.#mayExceedLimit(retryAtMs - this.#timestampMs))
      this.#overreaching.add(job)
  }

  onPostponed({ job, receivedMs }: Hold, { retryAtMs = 0, isRepeated }: Acknowledgement): void {
    const fromMs = isRepeated ? this.#cluster.clock.monotonic() : receivedMs
    this.#postponements.set(job, { retryAtMs, fromMs })
    const isDeleted = job.record.offset < this.#log.committed.deletedBefore
    if (this.#options.hasDeadLetterQueue && !isDeleted) this.#keptUntilMs.set(job, retryAtMs)
  }

  /** A dead letter says that the record's delay was refused. */
  onRefused(job: Job, deliveryCount: number): void {
    const requestedMs = this.#requestedMs(job)
    const expiryMs = this.#expiryMs(job)
    // A hold extends the retention of an unexpired record.
    const mayLackHold = this.#timestampMs + this.#toleranceMs > expiryMs
    const isHeaderRefusable =
      Number.isNaN(requestedMs) ||
      this.#mayExceedLimit(requestedMs - Number(job.record.timestamp)) ||
      (requestedMs > expiryMs && mayLackHold)
    checkInvariant(
      deliveryCount === 0 ? isHeaderRefusable : this.#overreaching.has(job),
      'only a delay that cannot be kept is refused',
      () => `${job.name} after ${deliveryCount} attempts`,
    )
  }

  /** Notes what retention has deleted since the last call. */
  followRetention(): void {
    const { deletedBefore } = this.#log.committed
    if (this.#options.cleanup !== 'expiry' || deletedBefore === this.#deletedBefore) return
    for (const [job, untilMs] of this.#keptUntilMs) {
      if (job.record.offset >= deletedBefore) continue
      if (this.#timestampMs + this.#toleranceMs < untilMs) this.#deletedEarly.add(job)
      this.#keptUntilMs.delete(job)
    }
    this.#deletedBefore = deletedBefore
  }

  onReset(): void {
    for (const state of [this.#postponements, this.#keptUntilMs, this.#deletedEarly]) state.clear()
  }

  get #timestampMs(): number {
    return this.#cluster.clock.now()
  }

  get #toleranceMs(): number {
    return clockToleranceMs(this.#cluster)
  }

  /** The delivery of a record shows that the group has read the earlier ones. */
  #pass(firstOffset: bigint, endOffset: bigint): void {
    const { hasDeadLetterQueue } = this.#options
    const { jobs } = this.#log
    for (this.#passedOffset ??= firstOffset; this.#passedOffset < endOffset; this.#passedOffset++) {
      const job = jobs.get(this.#passedOffset)
      if (job === undefined || this.#timestampMs + this.#toleranceMs >= this.#expiryMs(job))
        continue
      const dueMs = this.#requestedMs(job)
      const mayLackHold = this.#mayExceedLimit(dueMs - Number(job.record.timestamp))
      if (dueMs > 0 && (hasDeadLetterQueue || !mayLackHold)) this.#keptUntilMs.set(job, dueMs)
    }
  }

  /** NaN if the header is malformed, and 0 if there is none or the group ignores it. */
  #requestedMs({ record }: Job): number {
    return this.#options.maxDelayMs === 0 ? 0 : Number(headerOf(record, deliverAtHeader) ?? 0)
  }

  #mayExceedLimit(delayMs: number): boolean {
    const { maxDelayMs } = this.#options
    return maxDelayMs > 0 && delayMs + this.#toleranceMs > maxDelayMs
  }

  #expiryMs({ record }: Job): number {
    return this.#options.cleanup === 'expiry' ? Number(record.timestamp) + retentionMs : Infinity
  }
}
