import { assert, backoffMs, max, min } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { type Acknowledgement, notAcquired, RecentAcknowledgements } from './acknowledgements.ts'
import { appendDelivered, DeliveryOrder, RecordBudget } from './acquisition.ts'
import { createCounters } from './counters.ts'
import { gapsOf, type LogRead, runFrom } from './log-read.ts'
import { availableRange, lock, type Range, RangeList, unlock } from './range-list.ts'
import type { DeliverySettings } from './settings.ts'
import {
  countOf,
  type DeadLetterCause,
  type DeliveredRange,
  type OffsetRange,
  type ShareSnapshot,
  sizeOf,
  type UnfinishedRange,
} from './snapshot.ts'

/** Locks use the monotonic `nowMs`. Backoffs and delays are stored, so they use the wall clock. */
export interface Time {
  readonly nowMs: number
  readonly timestampMs: number
}

type AttemptFailure = 'released' | 'sessionEnded' | 'lockExpired'

export interface AcquireRequest {
  readonly memberId: string
  /** At least 1. */
  readonly maxRecords: number
  /** Whether `maxRecords` is strict, or is rounded up to the end of a batch (KIP-1206). */
  readonly isRecordLimit: boolean
}

/**
 * The delivery state of one partition for one share group, on the partition's leader (KIP-932).
 *
 * The shell must keep this contract:
 *
 * 1. To fetch, it reads committed records from `nextReadOffset`, and passes them to `acquire`. The
 *    state may change in between.
 * 2. It sends the result of `acquire` or `acknowledge` only after a snapshot that it took later is
 *    committed. A newer leader or an offset reset fences that write, so a deposed leader delivers
 *    nothing, and a record follows its key's predecessor only once that is durably finished.
 * 3. It writes the dead letters of a committed snapshot, and then calls `archive`.
 * 4. It calls `expire` at `nextDeadlineMs`, and retries parked fetches after every change.
 */
export class SharePartition {
  settings: DeliverySettings
  readonly counters = createCounters()
  /** The unfinished records, all below `#endOffset`. */
  readonly #list = new RangeList()
  readonly #recent = new RecentAcknowledgements()
  #endOffset: bigint
  /** As of the last change. Only `truncate` may lower it. */
  #lastStartOffset: bigint
  #acquiredCount = 0
  #unfinishedCount = 0
  #version = 0

  constructor(snapshot: ShareSnapshot, settings: DeliverySettings) {
    this.settings = settings
    this.#endOffset = snapshot.endOffset
    for (const range of snapshot.ranges) {
      const state = range.deadLetterCause === undefined ? 'available' : 'archiving'
      this.#list.append({ ...availableRange(range), ...range, state })
    }
    this.#lastStartOffset = this.startOffset
    this.#assertOffsets()
    this.#recount()
  }

  /** Rises with every change, and with every successful `acknowledge`. */
  get version(): number {
    return this.#version
  }

  /** All records before this offset are finished. */
  get startOffset(): bigint {
    return this.#list.ranges[0]?.firstOffset ?? this.#endOffset
  }

  /** No record from this offset on has been delivered. */
  get endOffset(): bigint {
    return this.#endOffset
  }

  get acquiredCount(): number {
    return this.#acquiredCount
  }

  /** The records below `endOffset` that are available, acquired or awaiting a dead letter. */
  get unfinishedCount(): number {
    return this.#unfinishedCount
  }

  /** Whether new records must wait until earlier ones are finished. */
  get isWindowFull(): boolean {
    const { windowType, maxRecordLocks } = this.settings
    const span = Number(this.#endOffset - this.startOffset)
    return this.#windowRoom <= 0 || (windowType === 'offsets' && span >= maxRecordLocks)
  }

  /**
   * Whether the window is full, or waiting records leave room for less than half of the locks. A
   * backlog of one key keeps the window just short of full, because every acknowledgement frees a
   * place, and a fetch takes the key's next record before it admits another.
   */
  get isCongested(): boolean {
    const { maxRecordLocks } = this.settings
    return this.isWindowFull || this.#windowRoom + this.#acquiredCount < maxRecordLocks / 2
  }

  /** Where to read in order to acquire, or undefined if no read could yield a record now. */
  nextReadOffset({ timestampMs }: Time): bigint | undefined {
    if (this.#acquiredCount >= this.settings.maxRecordLocks) return undefined
    const order = new DeliveryOrder(this.settings, this.#list.ranges, timestampMs)
    const range = this.#list.ranges.find((entry) => order.next(entry) !== 'waiting')
    return range?.firstOffset ?? (this.isWindowFull ? undefined : this.#endOffset)
  }

  /** Whether `acquire` needs the keys of a batch, so that the shell must decode it. */
  needsKeys(batch: OffsetRange): boolean {
    if (!this.settings.isOrderedByKey) return false
    if (batch.lastOffset >= this.#endOffset) return true
    return this.#list.overlapping(batch).some(({ keyHash }) => keyHash === undefined)
  }

  /**
   * Locks the first deliverable records of `read`, and returns them in offset order. Finishes the
   * offsets that have no record. The result may be empty although `nextReadOffset` has advanced.
   */
  acquire(request: AcquireRequest, read: LogRead, time: Time): DeliveredRange[] {
    const previousEndOffset = this.#endOffset
    if (this.#reconcile(read)) this.#onChanged()
    this.#list.splitAt(read.fromOffset)
    this.#list.splitAt(read.endOffset)
    const acquired: DeliveredRange[] = []
    const freeLocks = this.settings.maxRecordLocks - this.#acquiredCount
    const budget = new RecordBudget(Math.min(request.maxRecords, freeLocks), this.settings)
    const order = new DeliveryOrder(this.settings, this.#list.ranges, time.timestampMs)
    for (let index = 0; !budget.isExhausted; index++) {
      const range = this.#list.ranges[index] ?? this.#admit(read, time)
      if (range === undefined || range.firstOffset >= read.endOffset) break
      const verdict = order.next(range)
      if (verdict === 'unread') break
      if (verdict === 'waiting' || range.firstOffset < read.fromOffset) continue
      const count = budget.take(range)
      if (count === 0) break
      const lastOffset = range.firstOffset + BigInt(count - 1)
      const isExact = request.isRecordLimit || budget.isThrottled
      const lockedOffset = isExact ? lastOffset : this.#roundUp(lastOffset, read)
      if (lockedOffset < range.lastOffset) this.#list.splitAt(lockedOffset + 1n)
      this.#lock(range, request.memberId, time)
      appendDelivered(acquired, range)
    }
    // A fetch that finds nothing must not cause a write, or wake the other fetches.
    if (acquired.length > 0 || this.#endOffset > previousEndOffset) this.#onChanged()
    else this.#list.compact()
    return acquired
  }

  /** Reverts an acquisition that was never sent, without counting the attempt. */
  cancel(memberId: string, acquired: readonly DeliveredRange[]): void {
    for (const bounds of acquired) {
      for (const range of this.#list.isolate(bounds)) {
        if (range.memberId !== memberId || range.deliveryCount !== bounds.deliveryCount) continue
        unlock(range, 'available')
        range.deliveryCount--
      }
    }
    this.#onChanged()
  }

  /**
   * Applies sorted, disjoint acknowledgements, either all or none. Returns INVALID_RECORD_STATE if
   * the member does not hold a record, and INVALID_REQUEST for offsets that are not in the window.
   * Offsets before `startOffset` are ignored if the member repeats a recent acknowledgement.
   */
  acknowledge(
    memberId: string,
    acknowledgements: readonly Acknowledgement[],
    time: Time,
  ): KafkaError | undefined {
    this.expire(time)
    for (const acknowledgement of acknowledgements) {
      const error = this.#validate(memberId, acknowledgement)
      if (error !== undefined) return error
    }
    for (const acknowledgement of acknowledgements) {
      for (const range of this.#list.isolate(acknowledgement))
        this.#apply(acknowledgement, range, time)
      this.#recent.add(memberId, acknowledgement)
    }
    this.#onChanged()
    return undefined
  }

  /**
   * Releases all records of a member whose session has ended. That counts as a failed attempt, or a
   * record that crashes its consumers would be delivered forever.
   */
  releaseMember(memberId: string, time: Time): void {
    const held = this.#list.ranges.filter((range) => range.memberId === memberId)
    for (const range of held) this.#failAttempt(range, 'sessionEnded', time)
    if (held.length > 0) this.#onChanged()
  }

  /** The monotonic time at which a lock expires, or a backoff or delay ends. May be infinite. */
  nextDeadlineMs({ nowMs, timestampMs }: Time): number {
    let deadlineMs = Number.POSITIVE_INFINITY
    for (const { lockDeadlineMs, notBeforeMs } of this.#list.ranges) {
      const dueMs = notBeforeMs === 0 ? lockDeadlineMs : nowMs + notBeforeMs - timestampMs
      if (dueMs < deadlineMs) deadlineMs = dueMs
    }
    return deadlineMs
  }

  /** Releases the records whose locks have expired, and ends backoffs and delays that are over. */
  expire(time: Time): void {
    let hasChanged = false
    for (const range of this.#list.ranges) {
      if (range.lockDeadlineMs <= time.nowMs) this.#failAttempt(range, 'lockExpired', time)
      else if (range.notBeforeMs > 0 && range.notBeforeMs <= time.timestampMs) range.notBeforeMs = 0
      else continue
      hasChanged = true
    }
    if (hasChanged) this.#onChanged()
  }

  /** Finishes the records within `written` that were waiting for their dead letters. */
  archive(...written: readonly OffsetRange[]): void {
    for (const bounds of written) {
      for (const range of this.#list.isolate(bounds)) {
        if (range.state !== 'archiving') continue
        range.state = 'finished'
        this.counters.archived += sizeOf(range)
      }
    }
    this.#onChanged()
  }

  /**
   * Finishes the records that retention or DeleteRecords has removed. Acquired ones can still be
   * acknowledged, so the shell calls this before every read.
   */
  advanceLogStart(logStartOffset: bigint): void {
    if (logStartOffset <= this.startOffset) return
    const unread = max(0n, logStartOffset - this.#endOffset)
    this.#endOffset += unread
    const hasChanged = this.#forget({ firstOffset: 0n, lastOffset: logStartOffset - 1n })
    if (hasChanged || unread > 0n) this.#onChanged()
    else this.#list.compact()
    this.counters.deleted += Number(unread)
  }

  /** Forgets the offsets from `endOffset` on, which an unclean election gave to other records. */
  truncate(endOffset: bigint): void {
    if (endOffset >= this.#endOffset) return
    const bounds = { firstOffset: endOffset, lastOffset: this.#endOffset }
    for (const range of this.#list.isolate(bounds)) range.state = 'finished'
    this.#endOffset = endOffset
    this.#lastStartOffset = min(this.#lastStartOffset, endOffset)
    this.#onChanged()
  }

  snapshot(): ShareSnapshot {
    const ranges: UnfinishedRange[] = []
    for (const range of this.#list.ranges) {
      const { lastOffset, notBeforeMs, deadLetterCause } = range
      const deliveryCount = range.deliveryCount - (range.state === 'acquired' ? 1 : 0)
      const previous = ranges.at(-1)
      const isContinued =
        previous?.deliveryCount === deliveryCount &&
        previous.notBeforeMs === notBeforeMs &&
        previous.deadLetterCause === deadLetterCause &&
        previous.lastOffset + 1n === range.firstOffset
      const { firstOffset } = isContinued ? (ranges.pop() as UnfinishedRange) : range
      ranges.push({ firstOffset, lastOffset, deliveryCount, notBeforeMs, deadLetterCause })
    }
    // A record that the snapshot omits would never be delivered again.
    const count = countOf(ranges)
    assert(
      count === this.#unfinishedCount,
      () => `A snapshot must have ${this.#unfinishedCount} unfinished records, got ${count}`,
    )
    return { endOffset: this.#endOffset, ranges }
  }

  get #windowRoom(): number {
    const { maxRecordLocks, maxWaitingRecords } = this.settings
    return maxRecordLocks + maxWaitingRecords - this.#unfinishedCount
  }

  /** Updates the known records from the log, and returns whether any changed. */
  #reconcile(read: LogRead): boolean {
    if (read.fromOffset >= this.#endOffset) return false
    let hasChanged = false
    for (const gap of gapsOf(read)) if (this.#forget(gap)) hasChanged = true
    for (const run of read.runs) {
      if (run.keyHash === undefined || run.firstOffset >= this.#endOffset) continue
      for (const range of this.#list.isolate(run)) {
        hasChanged ||= range.keyHash !== run.keyHash
        range.keyHash = run.keyHash
      }
    }
    return hasChanged
  }

  /** Finishes the available offsets within `bounds`, which have no records. True after a change. */
  #forget(bounds: OffsetRange): boolean {
    let hasChanged = false
    for (const range of this.#list.isolate(bounds)) {
      hasChanged ||= range.state === 'available' || range.keyHash === undefined
      range.keyHash ??= null
      if (range.state !== 'available') continue
      range.state = 'finished'
      this.counters.deleted += sizeOf(range)
    }
    return hasChanged
  }

  /** Extends the window by the next run of `read`, if it has room. */
  #admit(read: LogRead, { timestampMs }: Time): Range | undefined {
    if (read.fromOffset > this.#endOffset || this.isWindowFull) return undefined
    const run = runFrom(read, this.#endOffset)
    if (run === undefined) {
      this.#endOffset = max(this.#endOffset, read.endOffset)
      return undefined
    }
    const firstOffset = max(run.firstOffset, this.#endOffset)
    const lastOffset = min(run.lastOffset, firstOffset + BigInt(this.#windowRoom - 1))
    const range = availableRange({ firstOffset, lastOffset })
    range.keyHash = run.keyHash
    if (run.deliverAtMs !== undefined && run.deliverAtMs > timestampMs)
      range.notBeforeMs = run.deliverAtMs
    this.#list.append(range)
    this.#endOffset = lastOffset + 1n
    this.#unfinishedCount += sizeOf(range)
    return range
  }

  /** The end of the run that has `offset`. A huge batch can at most double the number of locks. */
  #roundUp(offset: bigint, read: LogRead): bigint {
    const lastOffset = runFrom(read, offset)?.lastOffset ?? offset
    return min(lastOffset, offset + BigInt(this.settings.maxRecordLocks))
  }

  #lock(range: Range, memberId: string, { nowMs }: Time): void {
    lock(range, memberId, nowMs + this.settings.lockDurationMs)
    if (range.deliveryCount > 1) this.counters.redelivered += sizeOf(range)
    this.counters.delivered += sizeOf(range)
  }

  #validate(memberId: string, acknowledgement: Acknowledgement): KafkaError | undefined {
    const { firstOffset, lastOffset, type } = acknowledgement
    if (lastOffset >= this.#endOffset) {
      const message = `An acknowledged offset must be < ${this.#endOffset}, got ${lastOffset}`
      return kafkaErrors.INVALID_REQUEST.withMessage(message)
    }
    let nextOffset = firstOffset
    if (firstOffset < this.startOffset)
      nextOffset = min(this.startOffset, this.#recent.endOfRepeat(memberId, acknowledgement))
    for (const range of this.#list.overlapping(acknowledgement)) {
      if (range.firstOffset > nextOffset && type !== 'gap') return notAcquired(nextOffset)
      if (range.memberId !== memberId) return notAcquired(max(range.firstOffset, nextOffset))
      nextOffset = range.lastOffset + 1n
    }
    return nextOffset > lastOffset || type === 'gap' ? undefined : notAcquired(nextOffset)
  }

  #apply({ type }: Acknowledgement, range: Range, time: Time): void {
    if (type === 'renew') range.lockDeadlineMs = time.nowMs + this.settings.lockDurationMs
    else if (type === 'release') this.#failAttempt(range, 'released', time)
    else if (type === 'reject') {
      this.counters.rejected += sizeOf(range)
      this.#beginArchiving(range, 'rejected')
    } else {
      if (type === 'accept') this.counters.accepted += sizeOf(range)
      unlock(range, 'finished')
    }
  }

  #failAttempt(range: Range, reason: AttemptFailure, { timestampMs }: Time): void {
    const { deliveryCountLimit, retryBackoffMs, retryBackoffMaxMs } = this.settings
    this.counters[reason === 'lockExpired' ? reason : 'released'] += sizeOf(range)
    range.wasAbandoned = reason !== 'released'
    if (range.deliveryCount >= deliveryCountLimit) {
      this.#beginArchiving(range, 'deliveryCountExceeded')
      return
    }
    unlock(range, 'available')
    const policy = { initialMs: retryBackoffMs, maxMs: retryBackoffMaxMs }
    const delayMs = backoffMs(policy, range.deliveryCount - 1)
    if (delayMs > 0) range.notBeforeMs = timestampMs + delayMs
  }

  #beginArchiving(range: Range, cause: DeadLetterCause): void {
    if (this.settings.hasDeadLetterQueue) {
      unlock(range, 'archiving')
      range.deadLetterCause = cause
    } else {
      unlock(range, 'finished')
      this.counters.archived += sizeOf(range)
    }
  }

  #onChanged(): void {
    this.#list.compact()
    this.#assertOffsets()
    this.#recount()
    this.#version++
  }

  #assertOffsets(): void {
    const { startOffset, endOffset } = this
    const rangesEndOffset = (this.#list.ranges.at(-1)?.lastOffset ?? endOffset - 1n) + 1n
    assert(
      this.#lastStartOffset <= startOffset && rangesEndOffset <= endOffset,
      () =>
        `The window must be within [${this.#lastStartOffset}, ${endOffset}), got [${startOffset}, ${rangesEndOffset})`,
    )
    this.#lastStartOffset = startOffset
  }

  #recount(): void {
    this.#acquiredCount = 0
    this.#unfinishedCount = 0
    for (const range of this.#list.ranges) {
      const size = sizeOf(range)
      this.#unfinishedCount += size
      if (range.state === 'acquired') this.#acquiredCount += size
    }
  }
}
