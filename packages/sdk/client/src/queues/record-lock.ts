/**
 * The client's copy of an acquisition lock (KIP-932), with which a broker reserves a delivered
 * record for one member of a share group. The member renews the lock until it acknowledges the
 * record with an *outcome*. record-locks.ts schedules both.
 */
import { kafkaErrors } from '@naru/model'
import { NaruError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import type { OffsetRange } from './acquired-records.ts'

/** What becomes of a record: it is done, is delivered again, or is given up at once. */
export type AcknowledgeType = 'accept' | 'release' | 'reject'

/** Only Naru's brokers read the optional fields. */
export interface Outcome {
  readonly type: AcknowledgeType | 'gap'
  /** For a release that costs no attempt: the epoch milliseconds of the next delivery, or 0. */
  readonly retryAtMs?: number | undefined
  /** For the dead letter, if the record becomes one. */
  readonly error?: string | undefined
  /** For a release: the leader keeps the lock for the instance's next member, if it is able to. */
  readonly isKept?: boolean | undefined
}

/** The outcome of a record whose attempt has not failed, and that another worker may start. */
export const givenBack: Outcome = { type: 'release', retryAtMs: 0 }

export interface SharePartition extends TopicPartition {
  readonly topicId: string
}

/** Identifies a record even if its offset is reused, after a truncation or in a recreated topic. */
export interface RecordIdentity extends SharePartition {
  readonly offset: bigint
  readonly leaderEpoch: number
}

/** Names a partition by topic id, so that a recreated topic has other partitions. */
export function keyOf({ topicId, partition }: Omit<SharePartition, 'topic'>): string {
  return `${topicId}:${partition}`
}

/** The locks of a member in one partition. */
export interface PartitionLocks {
  readonly source: SharePartition
  /** By first offset. */
  readonly held: Map<bigint, RecordLock>
  /** The locks with an acknowledgement to send. One without an outcome is to be renewed. */
  readonly due: Set<RecordLock>
  /** The broker to which they are sent. */
  nodeId: number
  /** After an error of that broker, the time before which nothing is sent to it. */
  retryAtMs: number
}

/** The lock of one record, or of a range of offsets that is not delivered. */
export class RecordLock {
  readonly partition: PartitionLocks
  readonly range: OffsetRange
  /** Undefined while the record is being processed. */
  outcome: Outcome | undefined
  confirmation: PromiseWithResolvers<void> | undefined
  durationMs = 0
  /** When the fetch or the latest renewal was sent, whether or not that is confirmed. */
  requestedAtMs = 0
  renewAtMs = Number.POSITIVE_INFINITY
  expiresAtMs = Number.POSITIVE_INFINITY
  /**
   * Set when a request has failed because one of its locks was lost, and it is unknown which. This
   * lock's acknowledgement is then sent alone.
   */
  isSuspect = false
  /** Whether its outcome was sent in a request that may or may not have taken effect. */
  isInDoubt = false
  /** The record's leader epoch, while the lock is being taken over from an earlier member. */
  claimedEpoch: number | undefined
  lostError: NaruError | undefined
  #abortError: NaruError | undefined
  #aborted: AbortController | undefined

  constructor(partition: PartitionLocks, range: OffsetRange) {
    this.partition = partition
    this.range = range
  }

  /** Created on demand, because most handlers never read it. */
  get signal(): AbortSignal {
    this.#aborted ??= new AbortController()
    if (this.#abortError !== undefined) this.#aborted.abort(this.#abortError)
    return this.#aborted.signal
  }

  get name(): string {
    return `${formatPartition(this.partition.source)} at offset ${this.range.firstOffset}`
  }

  abort(error: NaruError): void {
    this.#abortError ??= error
    this.#aborted?.abort(error)
  }

  lose(error: NaruError): void {
    this.lostError ??= this.isInDoubt ? error.withUnknownOutcome() : error
    this.confirmation?.reject(this.lostError)
    this.abort(error)
  }
}

export function lockLostError(lock: RecordLock, cause: Error | string): NaruError {
  const reason = typeof cause === 'string' ? cause : cause.message
  return new NaruError('NARU_BROKER', `Lost the lock of the record of ${lock.name}: ${reason}`, {
    kafka: kafkaErrors.INVALID_RECORD_STATE,
    cause: typeof cause === 'string' ? undefined : cause,
  })
}
