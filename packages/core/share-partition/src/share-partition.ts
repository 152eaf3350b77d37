/**
 * The window of a share-partition reaches from `startOffset` to `endOffset`. Only the unfinished
 * records in it have state (`range.ts`), which is stored in pages (`unfinished-records.ts`). A
 * fetch *admits* further records from the log while the window has room. See
 * docs/internals/SHARE-GROUPS.md.
 */
import { assert, max, min } from '@naru/base'
import { isError, type KafkaError } from '@naru/model'
import {
  type Acknowledgement,
  maxFinishedRanges,
  RecentAcknowledgements,
  tooManyFinished,
  validateAcknowledgement,
} from './acknowledgements.ts'
import { admittedRange, appendDelivered, RecordBudget, waitsForSuspect } from './acquisition.ts'
import { Attempts } from './attempts.ts'
import { createCounters } from './counters.ts'
import { ExpiredLocks } from './expired-locks.ts'
import { type LogRead, prefixOf, type RecordRun, runFrom } from './log-read.ts'
import { beginAttempt, type Lock, type Range, revertAttempt, storedRange } from './range.ts'
import { restoreRecords, type StoredState } from './restore.ts'
import type { DeliverySettings } from './settings.ts'
import {
  type DeliveredRange,
  type OffsetRange,
  type PageChanges,
  type ShareSnapshot,
  sizeOf,
  type UnfinishedRange,
} from './snapshot.ts'
import { UnfinishedRecords } from './unfinished-records.ts'

/** Locks use the monotonic `nowMs`. Backoffs and delays are stored, so they use the wall clock. */
export interface Time {
  readonly nowMs: number
  readonly timestampMs: number
}

export interface AcquireRequest {
  readonly memberId: string
  /** With 0, nothing is locked, but the window still advances over records that must wait. */
  readonly maxRecords: number
  /** Whether `maxRecords` is strict, or is rounded up to the end of a batch (KIP-1206). */
  readonly isRecordLimit: boolean
  /** Whether the member takes its locks to the next leader, which Kafka's clients do not. */
  readonly keepsLocks?: boolean | undefined
  /** Whether the member asks for more records than it can start at once. */
  readonly isPrefetch?: boolean | undefined
}

type Search = (fromOffset: bigint) => Range | undefined

/** Ranges per page. Such a page takes about 250 bytes to write, and twice as much memory. */
const defaultPageSize = 32
/** The ranges whose keys one read can supply. */
const maxKeyedRanges = 8_192

/**
 * The delivery state of one partition for one share group, on the partition's leader (KIP-932).
 *
 * The shell must keep this contract:
 *
 * 1. To fetch, it reads committed records from `nextRead`, and passes them to `acquire`. The state
 *    may change in between.
 * 2. It sends the result of `acquire` or `acknowledge` only after changes that it took later are
 *    committed, with all earlier ones. A newer leader or an offset reset fences that write, so a
 *    deposed leader delivers nothing, and a record follows its key's predecessor only once that is
 *    durably finished.
 * 3. It takes `deadLetters`, commits likewise, writes the letters, and then calls `archive`.
 * 4. It calls `expire` at `nextDeadlineMs`, and retries parked fetches then, after every change and
 *    after every write.
 */
export class SharePartition {
  readonly counters = createCounters()
  /** All below `#endOffset`. */
  readonly #records = new UnfinishedRecords()
  readonly #recent = new RecentAcknowledgements()
  readonly #expired = new ExpiredLocks()
  #settings: DeliverySettings
  #endOffset: bigint
  #logStartOffset = 0n
  /** As of the last change. */
  #lastStartOffset = 0n
  #hasInheritedLocks = false
  #version = 0

  /** Delivers from `endOffset` on. To continue from stored state, also call `restore`. */
  constructor(endOffset: bigint, settings: DeliverySettings) {
    this.#endOffset = endOffset
    this.#settings = settings
    this.settings = settings
  }

  get settings(): DeliverySettings {
    return this.#settings
  }

  set settings(settings: DeliverySettings) {
    this.#settings = settings
    this.#records.isOrderedByKey = settings.isOrderedByKey
  }

  /** Rises with every change, and with every successful `acknowledge`. */
  get version(): number {
    return this.#version
  }

  /** All records before this offset are finished. */
  get startOffset(): bigint {
    return this.#records.startOffset ?? this.#endOffset
  }

  /** No record from this offset on has been delivered. */
  get endOffset(): bigint {
    return this.#endOffset
  }

  get acquiredCount(): number {
    return this.#records.acquiredCount
  }

  /** The records below `endOffset` that are available, acquired or awaiting a dead letter. */
  get unfinishedCount(): number {
    return this.#records.unfinishedCount
  }

  get archivingCount(): number {
    return this.#records.archivingCount
  }

  /** Whether new records must wait until earlier ones are finished. */
  get isWindowFull(): boolean {
    const { windowType, maxRecordLocks } = this.#settings
    const span = Number(this.#endOffset - this.startOffset)
    return this.#windowRoom <= 0 || (windowType === 'offsets' && span >= maxRecordLocks)
  }

  /**
   * Whether the window is full, or waiting records leave room for less than half of the locks. A
   * backlog of one key keeps the window just short of full, because every acknowledgement frees a
   * place, and a fetch takes the key's next record before it admits another.
   */
  get isCongested(): boolean {
    const { maxRecordLocks } = this.#settings
    return this.isWindowFull || this.#windowRoom + this.acquiredCount < maxRecordLocks / 2
  }

  /**
   * Loads the stored records, and yields after each page. Those from `endOffset` on are forgotten,
   * because an unclean election gave their offsets to other records. Throws DecodeError.
   */
  *restore(state: StoredState, { nowMs }: Time): Generator<void> {
    const lockDeadlineMs = nowMs + this.#settings.lockDurationMs
    yield* restoreRecords(this.#records, state, { endOffset: this.#endOffset, lockDeadlineMs })
    this.#lastStartOffset = 0n
    this.#onChanged()
    this.#hasInheritedLocks = this.acquiredCount > 0
  }

  /** Splits the state into pages of about `pageSize` ranges. Must precede a restore of pages. */
  enablePages(pageSize = defaultPageSize): void {
    if (pageSize === this.#records.pageSize) return
    this.#records.pageSize = pageSize
    this.#onChanged()
  }

  /** Returns what to store. The pages must be written atomically with the snapshot. */
  takeChanges(): { snapshot: ShareSnapshot; pages: PageChanges } {
    const { ranges, pages } = this.#records.takeChanges()
    const { startOffset, endOffset, unfinishedCount, archivingCount } = this
    const isPaged = Number.isFinite(this.#records.pageSize)
    const totals = isPaged ? { startOffset, unfinishedCount, archivingCount } : undefined
    return { snapshot: { endOffset, ranges, totals }, pages }
  }

  /**
   * Where to read from `fromOffset` on in order to acquire, or undefined if no read could yield a
   * record now. `lastOffset` is set for records that have been waiting, and ends the first of them.
   */
  nextRead(time: Time, fromOffset = 0n): { offset: bigint; lastOffset?: bigint } | undefined {
    const { isPaused, maxRecordLocks } = this.#settings
    if (isPaused || this.acquiredCount >= maxRecordLocks) return undefined
    if (this.#records.saturation >= 1) return undefined
    const ready = this.#search(time)(fromOffset)
    if (ready) return { offset: max(ready.firstOffset, fromOffset), lastOffset: ready.lastOffset }
    const unordered = this.#records.unorderedOffset
    if (unordered === undefined && this.isWindowFull) return undefined
    const offset = max(unordered ?? this.#endOffset, this.#logStartOffset)
    return offset < fromOffset ? undefined : { offset }
  }

  /** Whether `acquire` needs the keys of a batch, so that the shell must decode it. */
  needsKeys({ lastOffset }: OffsetRange): boolean {
    if (!this.#settings.isOrderedByKey) return false
    return lastOffset >= (this.#records.unorderedOffset ?? this.#endOffset)
  }

  /**
   * Locks the first deliverable records of `read`, and returns them in offset order. Finishes the
   * offsets that have no record. The result may be empty although `nextRead` has advanced. Several
   * reads of one fetch share a `budget`.
   */
  acquire(
    request: AcquireRequest,
    read: LogRead,
    time: Time,
    budget = this.budgetFor(request),
  ): DeliveredRange[] {
    const previous = { endOffset: this.#endOffset, deleted: this.counters.deleted }
    const hasNewKeys = this.#readKeys(read)
    const lock: Lock = {
      memberId: request.memberId,
      deadlineMs: time.nowMs + this.#settings.lockDurationMs,
      isDurable: request.keepsLocks ?? false,
      origin: request.isPrefetch ? 'prefetched' : 'delivered',
    }
    const acquired: DeliveredRange[] = []
    const firstReady = this.#search(time)
    let offset = read.fromOffset
    if (request.maxRecords === 0 && !firstReady(offset)) this.#admit(read, time)
    while (!budget.isExhausted && !this.#settings.isPaused) {
      const range = firstReady(offset) ?? this.#admit(read, time)
      if (range === undefined || range.firstOffset >= read.endOffset) break
      const prefix = prefixOf(read, { ...range, firstOffset: max(range.firstOffset, offset) })
      if (prefix.run === undefined) this.#forget(prefix)
      else {
        const count = budget.take(sizeOf(prefix), range)
        if (count === 0) break
        prefix.lastOffset = prefix.firstOffset + BigInt(count - 1)
        this.#lock(prefix, lock, acquired)
      }
      offset = prefix.lastOffset + 1n
      if (offset >= read.endOffset) break
    }
    if (!request.isRecordLimit && !budget.isThrottled)
      this.#roundUp(acquired, lock, read, firstReady)
    const hasMoved = this.#endOffset > previous.endOffset
    // A fetch that finds nothing must not cause a write, or wake the other fetches.
    if (acquired.length > 0 || hasMoved || hasNewKeys || this.counters.deleted > previous.deleted)
      this.#onChanged()
    return acquired
  }

  budgetFor({ maxRecords }: AcquireRequest): RecordBudget {
    const freeLocks = this.#settings.maxRecordLocks - this.acquiredCount
    return new RecordBudget(Math.min(maxRecords, freeLocks), this.#settings)
  }

  /** Reverts an acquisition that was never sent, without counting the attempt. */
  cancel(memberId: string, acquired: readonly DeliveredRange[]): void {
    for (const bounds of acquired) {
      for (const range of this.#records.isolate(bounds)) {
        const isSame = range.deliveryCount === bounds.deliveryCount
        if (isSame && range.lock?.memberId === memberId) revertAttempt(range)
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
    const { startOffset, endOffset } = this
    const window = { startOffset, endOffset, records: this.#records, recent: this.#recent }
    const finished = new Set<Acknowledgement>()
    for (const acknowledgement of acknowledgements) {
      const isHeld = validateAcknowledgement(acknowledgement, memberId, window, this.#expired)
      if (isError(isHeld)) return isHeld
      if (!isHeld && finished.add(acknowledgement).size > maxFinishedRanges) return tooManyFinished
    }
    const attempts = this.#attempts(time)
    const deadlineMs = time.nowMs + this.#settings.lockDurationMs
    for (const acknowledgement of acknowledgements) {
      this.#recent.add(memberId, acknowledgement)
      if (finished.has(acknowledgement)) continue
      this.#expired.restore(acknowledgement, this.#records)
      for (const range of this.#records.isolate(acknowledgement)) {
        if (acknowledgement.type !== 'renew') attempts.acknowledge(range, acknowledgement)
        else range.lock = { ...(range.lock as Lock), deadlineMs, origin: 'delivered' }
      }
    }
    this.#onChanged()
    return undefined
  }

  /** The member's records whose locks are inherited, and are not renewed yet. */
  inheritedBy(memberId: string): OffsetRange[] {
    if (!this.#hasInheritedLocks) return []
    const inherited = [...this.#records.acquired().filter((it) => it.lock?.origin === 'inherited')]
    this.#hasInheritedLocks = inherited.length > 0
    return inherited.filter(({ lock }) => lock?.memberId === memberId).map(boundsOf)
  }

  /**
   * Passes the locks of the selected holders to `memberId`, as inherited ones with the same
   * deadlines. With the scope `inherited`, the holders keep the locks that they are known to use.
   */
  inherit(memberId: string, isHolder: (id: string) => boolean, scope: 'all' | 'inherited'): void {
    if (scope === 'inherited' && !this.#hasInheritedLocks) return
    const selects = (lock: Lock) =>
      (scope === 'all' || lock.origin === scope) && isHolder(lock.memberId)
    const selected = [...this.#records.acquired().filter(({ lock }) => selects(lock as Lock))]
    if (selected.length === 0) return
    for (const range of selected.flatMap((bounds) => this.#records.isolate(bounds)))
      range.lock = { ...(range.lock as Lock), memberId, origin: 'inherited' }
    this.#hasInheritedLocks = true
    this.#onChanged()
  }

  /** Releases all records of a member whose session has ended. */
  releaseMember(memberId: string, time: Time): void {
    this.#expired.deleteMember(memberId)
    this.#abandon((lock) => lock.memberId === memberId, 'sessionEnded', time)
  }

  /** Releases the records whose locks have expired. */
  expire(time: Time): void {
    if (this.#records.lockDeadlineMs <= time.nowMs)
      this.#abandon((lock) => lock.deadlineMs <= time.nowMs, 'lockExpired', time)
  }

  /**
   * The monotonic time at which a lock expires, or at which a record becomes deliverable while none
   * is. May be infinite.
   */
  nextDeadlineMs({ nowMs, timestampMs }: Time): number {
    const { readyAtMs, lockDeadlineMs } = this.#records
    if (readyAtMs <= timestampMs) return lockDeadlineMs
    return Math.min(lockDeadlineMs, nowMs + readyAtMs - timestampMs)
  }

  /** The first ranges that await their dead letters. */
  deadLetters(maxRanges: number): UnfinishedRange[] {
    return [...this.#records.archiving().take(maxRanges).map(storedRange)]
  }

  /** Finishes the records within `ranges` that were waiting for their dead letters. */
  archive(ranges: readonly OffsetRange[], { isDiscarded = false } = {}): void {
    for (const range of ranges.values().flatMap((bounds) => this.#records.isolate(bounds))) {
      if (range.state !== 'archiving') continue
      range.state = 'finished'
      this.counters.archived += sizeOf(range)
      if (isDiscarded) this.counters.discarded += sizeOf(range)
    }
    this.#onChanged()
  }

  /**
   * Finishes the records that retention or DeleteRecords has removed, as many as fit a write.
   * Acquired ones can still be acknowledged, so the shell calls this before every read.
   */
  advanceLogStart(logStartOffset: bigint): void {
    this.#logStartOffset = logStartOffset
    if (logStartOffset <= this.startOffset) return
    const { deleted } = this.counters
    this.counters.deleted += Number(max(0n, logStartOffset - this.#endOffset))
    this.#endOffset = max(this.#endOffset, logStartOffset)
    while (this.#records.saturation < 1) {
      const [first, ...others] = this.#records.availableBefore(logStartOffset)
      if (first === undefined) break
      const lastOffset = min((others.at(-1) ?? first).lastOffset, logStartOffset - 1n)
      this.#forget({ firstOffset: first.firstOffset, lastOffset })
    }
    if (this.counters.deleted > deleted) this.#onChanged()
  }

  get #windowRoom(): number {
    const { maxRecordLocks, maxWaitingRecords } = this.#settings
    return maxRecordLocks + maxWaitingRecords - this.unfinishedCount
  }

  #attempts({ timestampMs }: Time): Attempts {
    const { counters, settings } = this
    return new Attempts({ records: this.#records, settings, counters }, timestampMs)
  }

  /** Finds the first deliverable range. One fetch uses one search, which ignores its own locks. */
  #search({ timestampMs }: Time): Search {
    const waits = waitsForSuspect(this.#settings, () => this.#records.acquired())
    return (offset) => this.#records.readyFrom(offset, timestampMs).find((range) => !waits(range))
  }

  /** Takes the unknown keys of unfinished records from the log. True if the order has advanced. */
  #readKeys(read: LogRead): boolean {
    const fromOffset = this.#records.unorderedOffset
    if (fromOffset === undefined) return false
    const unread = this.#records.from(fromOffset).take(maxKeyedRanges)
    const ranges = [...unread.filter(({ keyHash }) => keyHash === undefined).map(boundsOf)]
    for (const { firstOffset, lastOffset } of ranges) {
      if (firstOffset < this.#logStartOffset)
        this.#forget({ firstOffset, lastOffset: min(lastOffset, this.#logStartOffset - 1n) })
      let offset = max(max(firstOffset, read.fromOffset), this.#logStartOffset)
      while (offset <= lastOffset && offset < read.endOffset) {
        const { run, ...bounds } = prefixOf(read, { firstOffset: offset, lastOffset })
        if (run === undefined) this.#forget(bounds)
        else for (const range of this.#records.isolate(bounds)) range.keyHash ??= run.keyHash
        offset = bounds.lastOffset + 1n
      }
    }
    this.#records.settle()
    return this.#records.orderKeys()
  }

  /** Finishes the available offsets within `bounds`, which have no records. */
  #forget(bounds: OffsetRange): void {
    for (const range of this.#records.isolate(bounds)) {
      range.keyHash ??= null
      if (range.state !== 'available') continue
      range.state = 'finished'
      this.counters.deleted += sizeOf(range)
    }
    this.#records.settle()
  }

  /** Extends the window by runs of `read`, while it has room, up to the first deliverable one. */
  #admit(read: LogRead, time: Time): Range | undefined {
    if (read.fromOffset > this.#endOffset || this.#records.unorderedOffset !== undefined)
      return undefined
    while (!this.isWindowFull) {
      const run = runFrom(read, this.#endOffset)
      if (run === undefined) this.#endOffset = max(this.#endOffset, read.endOffset)
      if (run === undefined || (this.#settings.isOrderedByKey && run.keyHash === undefined)) break
      const firstOffset = max(run.firstOffset, this.#endOffset)
      const lastOffset = min(run.lastOffset, firstOffset + BigInt(this.#windowRoom - 1))
      const range = admittedRange({ ...run, firstOffset, lastOffset }, this, time.timestampMs)
      this.#records.admit(range)
      this.#endOffset = range.lastOffset + 1n
      if (this.#records.isReady(range, time.timestampMs)) return range
    }
    return undefined
  }

  /** Also locks the rest of the last record's run. A huge batch can at most double the locks. */
  #roundUp(acquired: DeliveredRange[], lock: Lock, read: LogRead, firstReady: Search): void {
    const last = acquired.at(-1)
    if (last === undefined) return
    const runEnd = (runFrom(read, last.lastOffset) as RecordRun).lastOffset
    const limit = min(runEnd, last.lastOffset + BigInt(this.#settings.maxRecordLocks))
    for (let firstOffset = last.lastOffset + 1n; firstOffset <= limit;) {
      const next = firstReady(firstOffset)
      if (next?.firstOffset !== firstOffset || next.deliveryCount !== last.deliveryCount - 1) return
      const lastOffset = min(next.lastOffset, limit)
      this.#lock({ firstOffset, lastOffset }, lock, acquired)
      firstOffset = lastOffset + 1n
    }
  }

  #lock(bounds: OffsetRange, lock: Lock, acquired: DeliveredRange[]): void {
    this.#expired.delete(bounds)
    for (const range of this.#records.isolate(bounds)) {
      beginAttempt(range, lock)
      if (range.deliveryCount > 1) this.counters.redelivered += sizeOf(range)
      this.counters.delivered += sizeOf(range)
      appendDelivered(acquired, range)
    }
  }

  #abandon(selects: (lock: Lock) => boolean, reason: 'sessionEnded' | 'lockExpired', time: Time) {
    const selected = [...this.#records.acquired().filter(({ lock }) => selects(lock as Lock))]
    if (selected.length === 0) return
    if (reason === 'lockExpired') for (const range of selected) this.#expired.add(range)
    const attempts = this.#attempts(time)
    for (const bounds of selected)
      for (const range of this.#records.isolate(bounds)) attempts.abandon(range, reason)
    this.#onChanged()
  }

  #onChanged(): void {
    this.#records.settle()
    const { startOffset, endOffset } = this
    assert(
      this.#lastStartOffset <= startOffset && startOffset <= endOffset,
      () =>
        `The start offset must be in [${this.#lastStartOffset}, ${endOffset}], got ${startOffset}`,
    )
    this.#lastStartOffset = startOffset
    this.#version++
  }
}

function boundsOf({ firstOffset, lastOffset }: OffsetRange): OffsetRange {
  return { firstOffset, lastOffset }
}
