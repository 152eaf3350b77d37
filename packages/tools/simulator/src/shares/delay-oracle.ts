/** Checks that a delay is kept or refused for a reason. */
import { deliverAtHeader } from '@naru/model'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { headerOf, type Job, type JobLog } from './job-log.ts'
import {
  type Acknowledgement,
  clockToleranceMs,
  type Delivery,
  type Exchange,
} from './observations.ts'
import type { ShareOptions } from './share-options.ts'

interface Postponement {
  readonly retryAtMs: number
  /** A fetch that was sent from this time on cannot have acquired the record earlier. */
  readonly fromMs: number
}

export class DelayOracle {
  readonly #cluster: ReplicationCluster
  readonly #options: ShareOptions
  readonly #log: JobLog
  /** The latest that was confirmed. */
  readonly #postponements = new Map<Job, Postponement>()
  /** The records for which a worker has asked for a time that the broker may refuse. */
  readonly #overreaching = new Set<Job>()

  constructor(cluster: ReplicationCluster, options: ShareOptions, log: JobLog) {
    this.#cluster = cluster
    this.#options = options
    this.#log = log
  }

  onDelivered(job: Job, exchange: Exchange): void {
    const postponement = this.#log.isRevoked(job) ? undefined : this.#postponements.get(job)
    const isPostponed = postponement !== undefined && exchange.sentMs >= postponement.fromMs
    const dueMs = Math.max(this.#requestedMs(job) || 0, isPostponed ? postponement.retryAtMs : 0)
    checkInvariant(
      this.#timestampMs >= dueMs - this.#toleranceMs,
      'a delayed record waits for its time',
      () => `${job.name} at ${this.#timestampMs}, expected >= ${dueMs}`,
    )
  }

  onPostponing({ job }: Delivery, { retryAtMs = 0 }: Acknowledgement): void {
    if (this.#mayExceedLimit(retryAtMs - this.#timestampMs)) this.#overreaching.add(job)
  }

  onPostponed({ job, receivedMs }: Delivery, { retryAtMs = 0, isRepeated }: Acknowledgement): void {
    const fromMs = isRepeated ? this.#cluster.clock.monotonic() : receivedMs
    this.#postponements.set(job, { retryAtMs, fromMs })
  }

  /** A dead letter says that the record's delay was refused. */
  onRefused(job: Job, deliveryCount: number): void {
    const requestedMs = this.#requestedMs(job)
    const isHeaderRefusable =
      Number.isNaN(requestedMs) || this.#mayExceedLimit(requestedMs - Number(job.record.timestamp))
    checkInvariant(
      deliveryCount === 0 ? isHeaderRefusable : this.#overreaching.has(job),
      'only a delay that cannot be kept is refused',
      () => `${job.name} after ${deliveryCount} attempts`,
    )
  }

  onReset(): void {
    this.#postponements.clear()
  }

  get #timestampMs(): number {
    return this.#cluster.clock.now()
  }

  get #toleranceMs(): number {
    return clockToleranceMs(this.#cluster)
  }

  /** NaN if the header is malformed, and 0 if there is none or the group ignores it. */
  #requestedMs({ record }: Job): number {
    return this.#options.maxDelayMs === 0 ? 0 : Number(headerOf(record, deliverAtHeader) ?? 0)
  }

  #mayExceedLimit(delayMs: number): boolean {
    const { maxDelayMs } = this.#options
    return maxDelayMs > 0 && delayMs + this.#toleranceMs > maxDelayMs
  }
}
