/**
 * The delivery state of a share group's records, kept for ranges of offsets.
 *
 * An `available` record becomes `acquired` when a member locks it, which begins a delivery
 * *attempt*. The attempt leaves it `available` again, `finished`, or `archiving`: failed for good,
 * but not yet written to the dead-letter topic.
 */
import { assert } from '@naru/base'
import {
  type DeadLetterCause,
  maxDeliveryCount,
  type OffsetRange,
  type UnfinishedRange,
} from './snapshot.ts'

/** One acquisition or renewal. The ranges that it covers share the object. */
export interface Lock {
  readonly memberId: string
  /** Monotonic time. */
  readonly deadlineMs: number
  /** Whether the holder is stored, so that the next leader honors the lock. */
  readonly isDurable: boolean
  /**
   * What the leader knows of the attempt. The member may not have started a `prefetched` record,
   * and may never have received one whose lock is `inherited` from an earlier leader or session.
   */
  readonly origin: 'delivered' | 'prefetched' | 'inherited'
}

/** Consecutive records that are in the same state. */
export interface Range {
  firstOffset: bigint
  lastOffset: bigint
  /** A `finished` range exists only until the end of the operation that has finished it. */
  state: 'available' | 'acquired' | 'archiving' | 'finished'
  /** Includes the current attempt of an acquired range. */
  deliveryCount: number
  /** Whether the last attempt had no acknowledgement, as in a crash. */
  wasAbandoned: boolean
  /** Set while acquired. */
  lock: Lock | undefined
  /** The wall-clock time before which the records are not delivered, or 0. */
  notBeforeMs: number
  /** Set while archiving. */
  deadLetterCause: DeadLetterCause | undefined
  /** The reason for the dead letter, if one is known. */
  error: string | undefined
  /** The hash of a single record's key. Null without a key, and undefined if it was not read. */
  keyHash: number | null | undefined
}

export function availableRange({ firstOffset, lastOffset }: OffsetRange): Range {
  return {
    firstOffset,
    lastOffset,
    state: 'available',
    deliveryCount: 0,
    wasAbandoned: false,
    lock: undefined,
    notBeforeMs: 0,
    deadLetterCause: undefined,
    error: undefined,
    keyHash: undefined,
  }
}

/** The inverse of `storedRange`, except for the lock. */
export function restoredRange(stored: UnfinishedRange): Range {
  const range = availableRange(stored)
  if (stored.deadLetterCause !== undefined) range.state = 'archiving'
  range.deliveryCount = stored.deliveryCount
  range.wasAbandoned = stored.wasAbandoned ?? false
  range.notBeforeMs = stored.notBeforeMs
  range.deadLetterCause = stored.deadLetterCause
  range.error = stored.error
  range.keyHash = stored.keyHash
  return range
}

/**
 * The stored form of a range. Its delivery count excludes a running attempt, so that a change of
 * leader does not count as a failure of the record.
 */
export function storedRange(range: Range): UnfinishedRange {
  const { firstOffset, lastOffset, notBeforeMs, deadLetterCause, error, keyHash, lock } = range
  return {
    firstOffset,
    lastOffset,
    deliveryCount: range.deliveryCount - (lock === undefined ? 0 : 1),
    notBeforeMs,
    deadLetterCause,
    error,
    wasAbandoned: range.wasAbandoned,
    keyHash,
    holder: lock?.isDurable ? lock.memberId : undefined,
  }
}

/** Begins a delivery attempt. A record has at most one holder. */
export function beginAttempt(range: Range, lock: Lock): void {
  assert(
    range.state === 'available' && range.deliveryCount < maxDeliveryCount,
    () => `Only an available record with attempts left can be acquired, got ${format(range)}`,
  )
  range.state = 'acquired'
  range.lock = lock
  range.notBeforeMs = 0
  range.deliveryCount++
}

export function endAttempt(range: Range, state: Exclude<Range['state'], 'acquired'>): void {
  assert(
    range.state === 'acquired' && range.deliveryCount >= 1,
    () => `Only an acquired record can end an attempt, got ${format(range)}`,
  )
  range.state = state
  range.lock = undefined
}

/** Ends an attempt without counting it. */
export function revertAttempt(range: Range): void {
  endAttempt(range, 'available')
  range.deliveryCount--
}

export function canMerge(a: Range, b: Range): boolean {
  return (
    a.notBeforeMs === b.notBeforeMs &&
    typeof a.keyHash !== 'number' &&
    a.keyHash === b.keyHash &&
    a.state === b.state &&
    a.deliveryCount === b.deliveryCount &&
    a.wasAbandoned === b.wasAbandoned &&
    a.lock === b.lock &&
    a.deadLetterCause === b.deadLetterCause &&
    a.error === b.error &&
    a.lastOffset + 1n === b.firstOffset
  )
}

export function format({ firstOffset, lastOffset, state, deliveryCount }: Range): string {
  return `${firstOffset}-${lastOffset}, ${state} with delivery count ${deliveryCount}`
}
