/** The delivery rules, stated for one offset at a time. The reference for `SharePartition`. */
import { type Acknowledgement, maxRecentAcknowledgements } from './acknowledgements.ts'
import { retryBackoffMs } from './delays.ts'
import type { LogRead, RecordRun } from './log-read.ts'
import type { DeliverySettings } from './settings.ts'
import type { AcquireRequest, Time } from './share-partition.ts'
import type { DeadLetterCause, OffsetRange } from './snapshot.ts'

interface Lock {
  readonly memberId: string
  readonly deadlineMs: number
  readonly isDurable: boolean
  readonly isPrefetched: boolean
  readonly isInherited: boolean
}

interface Unfinished {
  attempts: number
  wasAbandoned: boolean
  lock: Lock | undefined
  /** The last delivery, if it went to a worker whose lock has expired and whose session lasts. */
  late?: { readonly lock: Lock; readonly attempts: number } | undefined
  notBeforeMs: number
  cause: DeadLetterCause | undefined
  /** Undefined if the broker, and not a member, has given the reason. */
  error: string | undefined
  /** Undefined until a read has shown it. */
  key: number | null | undefined
  /** Whether the keys of this and all earlier records were known at an acquisition. */
  isOrdered: boolean
}

export function offsetsOf({ firstOffset, lastOffset }: OffsetRange): number[] {
  const length = Number(lastOffset - firstOffset) + 1
  return Array.from({ length }, (_, index) => Number(firstOffset) + index)
}

export class OffsetModel {
  settings: DeliverySettings
  isPaged = false
  endOffset = 0
  /** In offset order. */
  readonly records = new Map<number, Unfinished>()
  #logStartOffset = 0
  /** The offsets of each acknowledgement, as `member type offset`. */
  #acknowledged: string[][] = []

  constructor(settings: DeliverySettings) {
    this.settings = settings
  }

  get startOffset(): number {
    return this.records.keys().next().value ?? this.endOffset
  }

  get lockCount(): number {
    return this.heldBy().length
  }

  heldBy(memberId?: string): number[] {
    return this.#where(({ lock }) => lock && (memberId ?? lock.memberId) === lock.memberId)
  }

  /** What the member holds, or may still acknowledge late. */
  acknowledgeableBy(memberId: string): number[] {
    return this.#where(
      ({ lock, late, cause }) => !cause && (lock ?? late?.lock)?.memberId === memberId,
    )
  }

  inheritedBy(memberId: string): number[] {
    return this.#where(({ lock }) => lock?.memberId === memberId && lock.isInherited)
  }

  deadLetters(): number[] {
    return this.#where(({ cause }) => cause)
  }

  /** What a new leader would know. */
  stored() {
    const { isPaged } = this
    return [...this.records].map(([offset, { attempts, lock, notBeforeMs, cause, error }]) => ({
      offset,
      deliveryCount: lock ? attempts - 1 : attempts,
      notBeforeMs,
      deadLetterCause: cause === 'delayRefused' && !isPaged ? 'rejected' : cause,
      holder: isPaged && lock?.isDurable ? lock.memberId : undefined,
      error: isPaged ? error : undefined,
    }))
  }

  configure(settings: DeliverySettings): void {
    if (settings.isOrderedByKey !== this.settings.isOrderedByKey)
      for (const record of this.records.values()) record.isOrdered = false
    this.settings = settings
  }

  nextReadOffset(time: Time): number | undefined {
    if (this.settings.isPaused || this.lockCount >= this.settings.maxRecordLocks) return undefined
    const ready = this.records.keys().find((offset) => this.#isReady(offset, time))
    const offset = ready ?? this.#firstUnordered ?? (this.#isFull ? undefined : this.endOffset)
    return offset === undefined || offset === ready
      ? offset
      : Math.max(offset, this.#logStartOffset)
  }

  nextDeadlineMs({ nowMs, timestampMs }: Time): number {
    const locks = [...this.records.values()].map(({ lock }) => lock?.deadlineMs ?? Infinity)
    const waiting = [...this.records.keys()].filter((offset) => this.#isNext(offset))
    const readyAtMs = Math.min(...waiting.map((offset) => this.#at(offset).notBeforeMs))
    return Math.min(...locks, readyAtMs > timestampMs ? readyAtMs - timestampMs + nowMs : Infinity)
  }

  /** Returns pairs of an offset and its delivery count. */
  acquire(request: AcquireRequest, read: LogRead, time: Time): [number, number][] {
    const { maxRecordLocks, lockDurationMs, isPaused } = this.settings
    this.#readKeys(read)
    if (request.maxRecords === 0)
      this.#window(read, time).some((at) => at >= read.fromOffset && this.#isReady(at, time))
    const limit = Math.min(request.maxRecords, maxRecordLocks - this.lockCount)
    const chosen = limit > 0 && !isPaused ? this.#choose(limit, read, time) : []
    const last = chosen.at(-1)
    if (last !== undefined && !request.isRecordLimit && this.#suspicion(last) === 0) {
      const continues = (offset: number) =>
        runAt(read, offset) === runAt(read, last) &&
        this.records.get(offset)?.attempts === this.#at(last).attempts &&
        this.#isReady(offset, time)
      for (let offset = last + 1; offset <= last + maxRecordLocks && continues(offset); offset++)
        chosen.push(offset)
    }
    return chosen.map((offset) => {
      const record = this.#at(offset)
      record.lock = {
        memberId: request.memberId,
        deadlineMs: time.nowMs + lockDurationMs,
        isDurable: request.keepsLocks ?? false,
        isPrefetched: request.isPrefetch ?? false,
        isInherited: false,
      }
      record.notBeforeMs = 0
      record.late = undefined
      return [offset, ++record.attempts]
    })
  }

  cancel(memberId: string, acquired: readonly (readonly [number, number])[]): void {
    for (const [offset, attempts] of acquired) {
      const record = this.records.get(offset)
      if (record?.lock?.memberId === memberId && record.attempts === attempts) revert(record)
    }
  }

  /** Returns whether the acknowledgements were valid. */
  acknowledge(memberId: string, list: readonly Acknowledgement[], time: Time): boolean {
    this.expire(time)
    const entries = list.flatMap((entry) =>
      offsetsOf(entry).map((offset) => ({ ...entry, offset })),
    )
    const repeatable = new Set(this.#acknowledged.slice(-maxRecentAcknowledgements).flat())
    const own = this.acknowledgeableBy(memberId)
    const isValid = entries.every(({ offset, type }) => {
      if (this.records.has(offset)) return own.includes(offset)
      if (type === 'gap') return offset < this.endOffset
      return offset < this.startOffset && repeatable.has(`${memberId} ${type} ${offset}`)
    })
    if (!isValid) return false
    for (const entry of list.filter(({ type }) => type !== 'renew' && type !== 'gap'))
      this.#acknowledged.push(offsetsOf(entry).map((at) => `${memberId} ${entry.type} ${at}`))
    for (const { offset, type, error, retryAtMs = 0 } of entries) {
      const record = this.records.get(offset)
      if (record?.late) Object.assign(record, record.late, { late: undefined, notBeforeMs: 0 })
      if (record?.lock === undefined) continue
      const deadlineMs = time.nowMs + this.settings.lockDurationMs
      if (type === 'renew')
        record.lock = { ...record.lock, deadlineMs, isPrefetched: false, isInherited: false }
      else if (type === 'release') {
        record.wasAbandoned = false
        this.#fail(offset, time, error)
      } else if (type === 'reject') this.#giveUp(offset, 'rejected', error)
      else if (type !== 'postpone') this.records.delete(offset)
      else if (this.#refuses(retryAtMs, time)) this.#giveUp(offset, 'delayRefused')
      else revert(record).notBeforeMs = retryAtMs > time.timestampMs ? retryAtMs : 0
    }
    return true
  }

  releaseMember(memberId: string, time: Time): void {
    for (const offset of this.acknowledgeableBy(memberId)) this.#at(offset).late = undefined
    for (const offset of this.heldBy(memberId)) this.#abandon(offset, time)
  }

  expire(time: Time): void {
    for (const offset of this.#where(({ lock }) => lock && lock.deadlineMs <= time.nowMs)) {
      const { lock, attempts } = this.#at(offset)
      if (lock?.isDurable) this.#at(offset).late = { lock, attempts }
      this.#abandon(offset, time)
    }
  }

  archive(bounds: OffsetRange): void {
    for (const offset of offsetsOf(bounds))
      if (this.records.get(offset)?.cause) this.records.delete(offset)
  }

  advanceLogStart(logStartOffset: number): void {
    this.#logStartOffset = logStartOffset
    for (const offset of this.#where(({ lock, cause }) => !lock && !cause))
      if (offset < logStartOffset) this.records.delete(offset)
    this.endOffset = Math.max(this.endOffset, logStartOffset)
  }

  /** A new leader has the records below `endOffset`. */
  reload(endOffset: number, { nowMs }: Time): void {
    for (const offset of this.records.keys()) if (offset >= endOffset) this.records.delete(offset)
    this.endOffset = endOffset
    this.#logStartOffset = 0
    this.#acknowledged = []
    const deadlineMs = nowMs + this.settings.lockDurationMs
    for (const record of this.records.values()) {
      const { lock } = record
      if (lock?.isDurable && this.isPaged) record.lock = { ...lock, deadlineMs, isInherited: true }
      else if (lock) revert(record)
      record.isOrdered = false
      record.late = undefined
      if (this.isPaged) continue
      Object.assign(record, { key: undefined, error: undefined, wasAbandoned: false })
      if (record.cause === 'delayRefused') record.cause = 'rejected'
    }
  }

  get #room(): number {
    return this.settings.maxRecordLocks + this.settings.maxWaitingRecords - this.records.size
  }

  get #isFull(): boolean {
    const { windowType, maxRecordLocks } = this.settings
    const span = this.endOffset - this.startOffset
    return this.#room <= 0 || (windowType === 'offsets' && span >= maxRecordLocks)
  }

  get #firstUnordered(): number | undefined {
    return this.settings.isOrderedByKey ? this.#where((it) => !it.isOrdered)[0] : undefined
  }

  #at(offset: number): Unfinished {
    return this.records.get(offset) as Unfinished
  }

  #where(holds: (record: Unfinished) => unknown): number[] {
    return [...this.records].flatMap(([offset, record]) => (holds(record) ? offset : []))
  }

  /** Whether the record is available, and waits for no other with its key. */
  #isNext(offset: number): boolean {
    const { lock, cause, key, isOrdered } = this.#at(offset)
    if (lock || cause) return false
    if (!this.settings.isOrderedByKey) return true
    return isOrdered && (key === null || this.#where((it) => it.key === key)[0] === offset)
  }

  #isReady(offset: number, { timestampMs }: Time): boolean {
    const { notBeforeMs, attempts, wasAbandoned } = this.#at(offset)
    if (!this.#isNext(offset) || notBeforeMs > timestampMs) return false
    const limit = this.settings.deliveryCountLimit
    const isOnTrial = (other: Unfinished) =>
      other.lock && other.wasAbandoned && Math.max(other.attempts, attempts + 1) >= limit
    return !(wasAbandoned && this.records.values().some(isOnTrial))
  }

  /** How often a fetch that starts with this record is halved. The last attempt is made alone. */
  #suspicion(offset: number): number {
    const { attempts, wasAbandoned } = this.#at(offset)
    const limit = this.settings.deliveryCountLimit
    if ((attempts > 0 || wasAbandoned) && attempts >= limit - 1) return Infinity
    return Math.max(0, attempts + 1 - Math.max(2, Math.ceil(limit / 2)))
  }

  #readKeys(read: LogRead): void {
    if (this.#firstUnordered === undefined) return
    for (const offset of this.#where(({ key }) => key === undefined)) {
      const isRead = offset >= read.fromOffset && offset < read.endOffset
      const run = runAt(read, offset)
      const record = this.#at(offset)
      if (offset >= this.#logStartOffset && (run || !isRead))
        record.key = isRead ? run?.keyHash : undefined
      // The log has lost the record. Its holder may still finish it, and so may its dead letter.
      else if (record.lock || record.cause) record.key = null
      else this.records.delete(offset)
    }
    for (const record of this.records.values()) {
      if (record.key === undefined) return
      record.isOrdered = true
    }
  }

  #choose(limit: number, read: LogRead, time: Time): number[] {
    const chosen: number[] = []
    for (const offset of this.#window(read, time)) {
      if (offset < read.fromOffset || !this.#isReady(offset, time)) continue
      if (offset >= read.endOffset) break
      if (runAt(read, offset) === undefined) {
        this.records.delete(offset)
        continue
      }
      const first = chosen[0] ?? offset
      if (this.#suspicion(first) !== this.#suspicion(offset)) break
      const hasSuspect = this.#suspicion(first) > 0
      if (hasSuspect && this.#at(first).attempts !== this.#at(offset).attempts) break
      if (chosen.push(offset) + 1 > limit / 2 ** this.#suspicion(first)) break
    }
    return chosen
  }

  /** The unfinished offsets. Once they are used up, the window grows by one run at a time. */
  *#window(read: LogRead, time: Time): Generator<number> {
    yield* [...this.records.keys()]
    const { isOrderedByKey, maxDelayMs } = this.settings
    if (this.#firstUnordered !== undefined) return
    while (read.fromOffset <= this.endOffset && !this.#isFull) {
      const run: RecordRun | undefined = read.runs.find((next) => next.lastOffset >= this.endOffset)
      if (run === undefined) this.endOffset = Math.max(this.endOffset, Number(read.endOffset))
      if (run === undefined || (isOrderedByKey && run.keyHash === undefined)) return
      const dueAtMs = maxDelayMs === 0 ? 0 : (run.deliverAtMs ?? 0)
      const isRefused = this.#refuses(dueAtMs, time)
      const offsets = offsetsOf(run)
        .filter((offset) => offset >= this.endOffset)
        .slice(0, this.#room)
      for (const offset of offsets) {
        this.records.set(offset, {
          attempts: 0,
          wasAbandoned: false,
          lock: undefined,
          notBeforeMs: !isRefused && dueAtMs > time.timestampMs ? dueAtMs : 0,
          cause: isRefused ? 'delayRefused' : undefined,
          error: undefined,
          key: isOrderedByKey ? run.keyHash : undefined,
          isOrdered: isOrderedByKey,
        })
        this.endOffset = offset + 1
      }
      yield* offsets
    }
  }

  #refuses(dueAtMs: number, { timestampMs }: Time): boolean {
    const { hasDeadLetterQueue, maxDelayMs } = this.settings
    const limitMs = timestampMs + (maxDelayMs || Infinity)
    return hasDeadLetterQueue && !(dueAtMs <= Math.max(timestampMs, limitMs))
  }

  #abandon(offset: number, time: Time): void {
    const record = this.#at(offset)
    const { isInherited, isPrefetched } = record.lock as Lock
    const isExcused = isInherited || (isPrefetched && !record.wasAbandoned)
    record.wasAbandoned ||= !isInherited
    if (isExcused) revert(record)
    else this.#fail(offset, time)
  }

  #fail(offset: number, { timestampMs }: Time, error?: string): void {
    const record = this.#at(offset)
    record.lock = undefined
    const waitMs = retryBackoffMs(this.settings, BigInt(offset), record.attempts)
    if (record.attempts >= this.settings.deliveryCountLimit)
      this.#giveUp(offset, 'deliveryCountExceeded', error)
    else if (waitMs > 0) record.notBeforeMs = timestampMs + waitMs
  }

  #giveUp(offset: number, cause: DeadLetterCause, error?: string): void {
    Object.assign(this.#at(offset), { lock: undefined, cause, error })
    if (!this.settings.hasDeadLetterQueue) this.records.delete(offset)
  }
}

function runAt({ runs }: LogRead, offset: number): RecordRun | undefined {
  return runs.find((run) => run.firstOffset <= offset && offset <= run.lastOffset)
}

function revert(record: Unfinished): Unfinished {
  record.lock = undefined
  record.attempts--
  return record
}
