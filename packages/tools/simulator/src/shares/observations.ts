/** What the members of a share group report to its oracles. */
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { Job } from './job-log.ts'
import type { WorkerLocks } from './worker-locks.ts'

/** `postpone` is a worker's release with a time, which costs no attempt. */
export type AcknowledgeType = 'accept' | 'release' | 'reject' | 'renew' | 'postpone'

export interface Acknowledgement {
  readonly type: AcknowledgeType
  /** Wall-clock time, for `postpone`. */
  readonly retryAtMs?: number
  readonly error?: string | undefined
  /** Set once its outcome is in doubt. It may then apply to a later delivery, which was lost. */
  isRepeated?: boolean
}

/** A request whose response has just arrived. */
export interface Exchange {
  readonly sentMs: number
  /** Set if the broker led the partition in one leader epoch, from the request to the response. */
  readonly leaderEpoch: number | undefined
  /** Set if the member uses Naru's extensions. */
  readonly worker?: WorkerLocks | undefined
}

/**
 * A member holds a record from the response that delivers it until the first of these:
 *
 * - it sends any acknowledgement but a renewal;
 * - one lock duration has passed since it sent the fetch, or its latest confirmed renewal;
 * - its session ends while the broker is neither stopping nor dead;
 * - the leader epoch ends, unless the lock is durable.
 */
export interface Delivery {
  readonly job: Job
  readonly deliveryCount: number
  readonly fetch: Exchange
  readonly receivedMs: number
  readonly isDurable: boolean
  /** When the fetch or the latest confirmed renewal was sent. */
  lockedMs: number
  endMs: number
  /** When another member received the record before `endMs`. */
  conflictMs?: number
}

/** Two brokers' wall clocks differ by up to twice the skew, and are rounded to milliseconds. */
export function clockToleranceMs({ options }: ReplicationCluster): number {
  return 2 * options.skewMs + 2
}
