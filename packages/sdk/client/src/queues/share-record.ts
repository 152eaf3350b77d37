import type { StoredRecord } from '@naru/records'
import type { NaruError } from '../errors.ts'
import { formatJob, type TopicPartition } from '../partition-views.ts'
import type { Outcome, RecordLock } from './record-lock.ts'
import type { RecordLocks } from './record-locks.ts'

interface Session {
  readonly locks: RecordLocks
  onChange(): void
}

/** A record that a share consumer holds. Its lock is renewed until it is acknowledged. */
export class AcquiredRecord implements TopicPartition {
  readonly topic: string
  readonly partition: number
  /** The key, value and headers are views of the fetch response. */
  readonly record: StoredRecord
  /** 1 for the first delivery. */
  readonly deliveryCount: number
  readonly #session: Session
  readonly #lock: RecordLock

  constructor(session: Session, lock: RecordLock, record: StoredRecord, deliveryCount: number) {
    this.topic = lock.partition.source.topic
    this.partition = lock.partition.source.partition
    this.record = record
    this.deliveryCount = deliveryCount
    this.#session = session
    this.#lock = lock
  }

  get topicId(): string {
    return this.#lock.partition.source.topicId
  }

  get name(): string {
    return formatJob(this, this.record.offset)
  }

  /** Aborts with a `NaruError` when the lock is lost, or the consumer closes while it holds it. */
  get signal(): AbortSignal {
    return this.#lock.signal
  }

  /** Aborts `signal`, and keeps the lock. */
  abort(reason: NaruError): void {
    this.#lock.abort(reason)
  }

  /** Whether another worker may have the record by now. */
  get isLost(): boolean {
    return this.#lock.lostError !== undefined
  }

  /** The monotonic time at which the lock was last requested or renewed. */
  get lockRequestedAtMs(): number {
    return this.#lock.requestedAtMs
  }

  /** Whether a renewal might not reach the broker before another worker gets the record. */
  isExpiring(nowMs: number): boolean {
    return nowMs >= this.#lock.expiresAtMs - this.#lock.durationMs / 10
  }

  /**
   * Resolves once the broker has confirmed the acknowledgement. Rejects with INVALID_RECORD_STATE
   * if the lock is lost, with the broker's error, or with NARU_INVALID on a second call. The record
   * is then delivered again, unless the error's outcome is `unknown`.
   */
  acknowledge(outcome: Outcome): Promise<void> {
    const confirmation = this.#session.locks.acknowledge(this.#lock, outcome)
    this.#session.onChange()
    return confirmation
  }
}
