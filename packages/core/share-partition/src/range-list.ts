import { assert, firstIndexWhere } from '@naru/base'
import { type DeadLetterCause, maxDeliveryCount, type OffsetRange } from './snapshot.ts'

/** Consecutive records that are in the same state. */
export interface Range {
  firstOffset: bigint
  lastOffset: bigint
  /** A `finished` range exists only until the next `compact`. */
  state: 'available' | 'acquired' | 'archiving' | 'finished'
  /** Includes the current attempt of an acquired range. */
  deliveryCount: number
  /** Whether the last failed attempt had no acknowledgement, as in a crash. Not stored. */
  wasAbandoned: boolean
  /** Set while acquired. */
  memberId: string | undefined
  /** Monotonic time. Infinite unless acquired. */
  lockDeadlineMs: number
  /** Wall-clock time, or 0. */
  notBeforeMs: number
  /** Set while archiving. */
  deadLetterCause: DeadLetterCause | undefined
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
    memberId: undefined,
    lockDeadlineMs: Number.POSITIVE_INFINITY,
    notBeforeMs: 0,
    deadLetterCause: undefined,
    keyHash: undefined,
  }
}

/** Begins a delivery attempt. A record has at most one holder. */
export function lock(range: Range, memberId: string, deadlineMs: number): void {
  assert(
    range.state === 'available' && range.deliveryCount < maxDeliveryCount,
    () => `Only an available record with attempts left can be acquired, got ${format(range)}`,
  )
  range.state = 'acquired'
  range.memberId = memberId
  range.lockDeadlineMs = deadlineMs
  range.notBeforeMs = 0
  range.deliveryCount++
}

/** Ends a delivery attempt. */
export function unlock(range: Range, state: Exclude<Range['state'], 'acquired'>): void {
  assert(
    range.state === 'acquired' && range.deliveryCount >= 1,
    () => `Only an acquired record can end an attempt, got ${format(range)}`,
  )
  range.state = state
  range.memberId = undefined
  range.lockDeadlineMs = Number.POSITIVE_INFINITY
}

/** Sorted, disjoint ranges. Finished records take no space: they are the gaps between ranges. */
export class RangeList {
  readonly ranges: Range[] = []

  /** The only way to add offsets: splits and merges keep the ranges sorted and disjoint. */
  append(range: Range): void {
    const { firstOffset, lastOffset } = range
    const previousOffset = this.ranges.at(-1)?.lastOffset ?? firstOffset - 1n
    assert(
      previousOffset < firstOffset && firstOffset <= lastOffset,
      () => `A range must have offsets, all > ${previousOffset}, got ${format(range)}`,
    )
    this.ranges.push(range)
  }

  /** The ranges that have an offset within `bounds`. */
  overlapping({ firstOffset, lastOffset }: OffsetRange): Range[] {
    return this.ranges.slice(this.#indexOf(firstOffset), this.#indexAfter(lastOffset))
  }

  /** Like `overlapping`, but first splits the ranges that extend beyond `bounds`. */
  isolate(bounds: OffsetRange): Range[] {
    this.splitAt(bounds.firstOffset)
    this.splitAt(bounds.lastOffset + 1n)
    return this.overlapping(bounds)
  }

  /** Makes `offset` the first of its range. The existing object keeps the earlier offsets. */
  splitAt(offset: bigint): void {
    const index = this.#indexOf(offset)
    const range = this.ranges[index]
    if (range === undefined || range.firstOffset >= offset) return
    this.ranges.splice(index + 1, 0, { ...range, firstOffset: offset })
    range.lastOffset = offset - 1n
  }

  /** Removes finished ranges, and merges neighbors that are in the same state. */
  compact(): void {
    let length = 0
    let previous: Range | undefined
    for (const range of this.ranges) {
      if (range.state === 'finished') continue
      if (previous !== undefined && canMerge(previous, range)) {
        previous.lastOffset = range.lastOffset
      } else {
        this.ranges[length++] = range
        previous = range
      }
    }
    this.ranges.length = length
  }

  /** The index of the first range that does not end before `offset`. */
  #indexOf(offset: bigint): number {
    const { ranges } = this
    return firstIndexWhere(ranges.length, (index) => (ranges[index] as Range).lastOffset >= offset)
  }

  #indexAfter(offset: bigint): number {
    const { ranges } = this
    return firstIndexWhere(ranges.length, (index) => (ranges[index] as Range).firstOffset > offset)
  }
}

function format({ firstOffset, lastOffset, state, deliveryCount }: Range): string {
  return `${firstOffset}-${lastOffset}, ${state} with delivery count ${deliveryCount}`
}

function canMerge(a: Range, b: Range): boolean {
  return (
    typeof a.keyHash !== 'number' &&
    a.keyHash === b.keyHash &&
    a.state === b.state &&
    a.deliveryCount === b.deliveryCount &&
    a.wasAbandoned === b.wasAbandoned &&
    a.memberId === b.memberId &&
    a.lockDeadlineMs === b.lockDeadlineMs &&
    a.notBeforeMs === b.notBeforeMs &&
    a.deadLetterCause === b.deadLetterCause &&
    a.lastOffset + 1n === b.firstOffset
  )
}
