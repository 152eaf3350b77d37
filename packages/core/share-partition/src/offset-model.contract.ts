/** The delivery rules, stated for one offset at a time. The reference for `SharePartition`. */
import { type Acknowledgement, maxRecentAcknowledgements } from './acknowledgements.ts'
import type { LogRead, RecordRun } from './log-read.ts'
import type { DeliverySettings } from './settings.ts'
import type { AcquireRequest, Time } from './share-partition.ts'
import type { DeadLetterCause, OffsetRange } from './snapshot.ts'

interface Unfinished {
  attempts: number
  wasAbandoned: boolean
  lock: { readonly memberId: string; readonly deadlineMs: number } | undefined
  notBeforeMs: number
  cause: DeadLetterCause | undefined
  /** Undefined until a read has shown it. */
  key: number | null | undefined
}

export function offsetsOf({ firstOffset, lastOffset }: OffsetRange): number[] {
  const length = Number(lastOffset - firstOffset) + 1
  return Array.from({ length }, (_, index) => Number(firstOffset) + index)
}

export class OffsetModel {
  settings: DeliverySettings
  endOffset = 0
  /** In offset order. */
  readonly records = new Map<number, Unfinished>()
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
    const isHeld = ({ lock }: Unfinished) => lock && (memberId ?? lock.memberId) === lock.memberId
    return [...this.records].flatMap(([offset, record]) => (isHeld(record) ? offset : []))
  }

  /** What a new leader would know. */
  stored() {
    return [...this.records].map(([offset, { attempts, lock, notBeforeMs, cause }]) => ({
      offset,
      deliveryCount: lock ? attempts - 1 : attempts,
      notBeforeMs,
      deadLetterCause: cause,
    }))
  }

  nextReadOffset(time: Time): number | undefined {
    if (this.lockCount >= this.settings.maxRecordLocks) return undefined
    const isWorthReading = (offset: number) => this.#needsKey(offset) || this.#isReady(offset, time)
    return this.records.keys().find(isWorthReading) ?? (this.#isFull ? undefined : this.endOffset)
  }

  nextDeadlineMs({ nowMs, timestampMs }: Time): number {
    const deadlines = [...this.records.values()].map(({ lock, notBeforeMs }) =>
      notBeforeMs > 0 ? notBeforeMs - timestampMs + nowMs : (lock?.deadlineMs ?? Infinity),
    )
    return Math.min(...deadlines)
  }

  /** Returns pairs of an offset and its delivery count. */
  acquire(request: AcquireRequest, read: LogRead, time: Time): [number, number][] {
    const { maxRecordLocks, lockDurationMs } = this.settings
    const runOf = (offset: number) =>
      read.runs.find((run) => run.firstOffset <= offset && offset <= run.lastOffset)
    for (const [offset, record] of this.records) {
      if (offset < read.fromOffset || offset >= read.endOffset) continue
      const run = runOf(offset)
      if (run === undefined) this.#remove(offset)
      else if (run.keyHash !== undefined) record.key = run.keyHash
    }
    const limit = Math.min(request.maxRecords, maxRecordLocks - this.lockCount)
    const chosen = limit > 0 ? this.#choose(limit, read, time) : []
    const last = chosen.at(-1)
    if (last !== undefined && !request.isRecordLimit && this.#suspicion(last) === 0) {
      const continues = (offset: number) =>
        typeof this.#at(last).key !== 'number' &&
        runOf(offset) === runOf(last) &&
        JSON.stringify(this.records.get(offset)) === JSON.stringify(this.#at(last))
      for (let offset = last + 1; offset <= last + maxRecordLocks && continues(offset); offset++)
        chosen.push(offset)
    }
    return chosen.map((offset) => {
      const record = this.#at(offset)
      record.lock = { memberId: request.memberId, deadlineMs: time.nowMs + lockDurationMs }
      record.notBeforeMs = 0
      return [offset, ++record.attempts]
    })
  }

  cancel(memberId: string, acquired: readonly (readonly [number, number])[]): void {
    for (const [offset, attempts] of acquired) {
      const record = this.records.get(offset)
      if (record?.lock?.memberId !== memberId || record.attempts !== attempts) continue
      record.lock = undefined
      record.attempts--
    }
  }

  /** Returns whether the acknowledgements were valid. */
  acknowledge(memberId: string, list: readonly Acknowledgement[], time: Time): boolean {
    this.expire(time)
    const entries = list.flatMap((entry) =>
      offsetsOf(entry).map((offset) => ({ offset, type: entry.type })),
    )
    const repeatable = new Set(this.#acknowledged.slice(-maxRecentAcknowledgements).flat())
    const isValid = entries.every(({ offset, type }) => {
      if (this.records.has(offset)) return this.#at(offset).lock?.memberId === memberId
      if (type === 'gap') return offset < this.endOffset
      return offset < this.startOffset && repeatable.has(`${memberId} ${type} ${offset}`)
    })
    if (!isValid) return false
    for (const entry of list.filter(({ type }) => type !== 'renew' && type !== 'gap'))
      this.#acknowledged.push(offsetsOf(entry).map((at) => `${memberId} ${entry.type} ${at}`))
    for (const { offset, type } of entries) {
      if (!this.records.has(offset)) continue
      const deadlineMs = time.nowMs + this.settings.lockDurationMs
      if (type === 'renew') this.#at(offset).lock = { memberId, deadlineMs }
      else if (type === 'release') this.#fail(offset, time, false)
      else if (type === 'reject') this.#giveUp(offset, 'rejected')
      else this.records.delete(offset)
    }
    return true
  }

  releaseMember(memberId: string, time: Time): void {
    for (const offset of this.heldBy(memberId)) this.#fail(offset, time)
  }

  expire(time: Time): void {
    for (const [offset, record] of this.records) {
      if (record.notBeforeMs <= time.timestampMs) record.notBeforeMs = 0
      if (record.lock && record.lock.deadlineMs <= time.nowMs) this.#fail(offset, time)
    }
  }

  archive(bounds: OffsetRange): void {
    for (const offset of offsetsOf(bounds))
      if (this.records.get(offset)?.cause) this.records.delete(offset)
  }

  advanceLogStart(logStartOffset: number): void {
    for (const offset of this.records.keys()) if (offset < logStartOffset) this.#remove(offset)
    this.endOffset = Math.max(this.endOffset, logStartOffset)
  }

  truncate(endOffset: number): void {
    for (const offset of this.records.keys()) if (offset >= endOffset) this.records.delete(offset)
    this.endOffset = Math.min(this.endOffset, endOffset)
  }

  reload(): void {
    this.#acknowledged = []
    for (const record of this.records.values()) {
      if (record.lock) record.attempts--
      record.lock = undefined
      record.key = undefined
      record.wasAbandoned = false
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

  #at(offset: number): Unfinished {
    return this.records.get(offset) as Unfinished
  }

  #needsKey(offset: number): boolean {
    return this.settings.isOrderedByKey && this.#at(offset).key === undefined
  }

  #isReady(offset: number, { timestampMs }: Time): boolean {
    const { lock, cause, notBeforeMs, key, attempts, wasAbandoned } = this.#at(offset)
    if (lock || cause || notBeforeMs > timestampMs) return false
    const limit = this.settings.deliveryCountLimit
    const isOnTrial = (other: Unfinished) =>
      other.lock && other.wasAbandoned && other.attempts >= limit
    if (wasAbandoned && attempts >= limit - 1 && this.records.values().some(isOnTrial)) return false
    if (!this.settings.isOrderedByKey || key === null) return true
    return ![...this.records].some(([earlier, other]) => earlier < offset && other.key === key)
  }

  /** How often a fetch that starts with this record is halved. The last attempt is made alone. */
  #suspicion(offset: number): number {
    const { attempts } = this.#at(offset)
    const limit = this.settings.deliveryCountLimit
    if (attempts > 0 && attempts >= limit - 1) return Infinity
    return Math.max(0, attempts + 1 - Math.max(2, Math.ceil(limit / 2)))
  }

  #choose(limit: number, read: LogRead, time: Time): number[] {
    const chosen: number[] = []
    for (const offset of this.#window(read, time)) {
      if (offset >= read.endOffset || this.#needsKey(offset)) break
      if (offset < read.fromOffset || !this.#isReady(offset, time)) continue
      const first = chosen[0] ?? offset
      const hasSuspect = this.#suspicion(first) + this.#suspicion(offset) > 0
      if (hasSuspect && this.#at(first).attempts !== this.#at(offset).attempts) break
      if (chosen.push(offset) + 1 > limit / 2 ** this.#suspicion(first)) break
    }
    return chosen
  }

  /** The unfinished offsets. Once they are used up, the window grows by one run at a time. */
  *#window(read: LogRead, { timestampMs }: Time): Generator<number> {
    yield* [...this.records.keys()]
    while (read.fromOffset <= this.endOffset && !this.#isFull) {
      const run: RecordRun | undefined = read.runs.find((next) => next.lastOffset >= this.endOffset)
      if (run === undefined) {
        this.endOffset = Math.max(this.endOffset, Number(read.endOffset))
        return
      }
      const { keyHash: key, deliverAtMs = 0 } = run
      const notBeforeMs = deliverAtMs > timestampMs ? deliverAtMs : 0
      const offsets = offsetsOf(run)
        .filter((offset) => offset >= this.endOffset)
        .slice(0, this.#room)
      for (const offset of offsets) {
        this.records.set(offset, {
          attempts: 0,
          wasAbandoned: false,
          lock: undefined,
          notBeforeMs,
          cause: undefined,
          key,
        })
        this.endOffset = offset + 1
      }
      yield* offsets
    }
  }

  /** The log has lost the record. Its holder may still finish it, and so may its dead letter. */
  #remove(offset: number): void {
    const record = this.#at(offset)
    if (record.lock || record.cause) record.key ??= null
    else this.records.delete(offset)
  }

  #fail(offset: number, { timestampMs }: Time, wasAbandoned = true): void {
    const { deliveryCountLimit, retryBackoffMs, retryBackoffMaxMs } = this.settings
    const record = this.#at(offset)
    record.lock = undefined
    record.wasAbandoned = wasAbandoned
    const waitMs = Math.min(retryBackoffMs << (record.attempts - 1), retryBackoffMaxMs)
    if (record.attempts >= deliveryCountLimit) this.#giveUp(offset, 'deliveryCountExceeded')
    else if (waitMs > 0) record.notBeforeMs = timestampMs + waitMs
  }

  #giveUp(offset: number, cause: DeadLetterCause): void {
    Object.assign(this.#at(offset), { lock: undefined, cause })
    if (!this.settings.hasDeadLetterQueue) this.records.delete(offset)
  }
}
