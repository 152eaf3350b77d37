import { min } from '@naru/base'
import type { RecordHeader } from '@naru/records'
import { StateStoreError } from '../errors.ts'
import {
  type Binary,
  int32,
  int64,
  readInt32,
  readInt64,
  successor,
  toBinary,
  toBuffer,
} from './binary.ts'
import type { ByteStore } from './byte-store.ts'
import { type Checkpoint, layoutOf, readCheckpoint } from './checkpoint.ts'
import type { Journal } from './codec.ts'
import { Entry } from './entry.ts'
import {
  checkpointKey,
  keyOfId,
  keyValueId,
  parseTimedId,
  pendingWorkKey,
  segmentOfId,
  segmentPrefix,
  suffixBytes,
  type TimedKey,
  timedChangelogKey,
  timedId,
  timeIndexKey,
  timeOfId,
} from './key-layout.ts'
import { OrderedIndex } from './ordered-index.ts'
import { checkNoSchemaHeader } from './schema-headers.ts'
import { type StateCache, WriteBehindCache } from './state-cache.ts'
import type { PlannedStore } from './store-definition.ts'

const minSegmentMs = 60_000
/**
 * A changelog header with the task's `retentionTime`, so that a standby expires no more than it.
 */
const heldTimeHeader = 'naru.retention.time'
const noHeaders = Object.freeze([])

const headersOf = (heldTime: number | undefined) =>
  heldTime === undefined ? noHeaders : [{ key: heldTimeHeader, value: Buffer.from(`${heldTime}`) }]

export interface ChangelogRecord {
  readonly offset?: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestamp: number | bigint
  readonly headers?: readonly RecordHeader[]
}

type LoggedRecord = Required<Omit<ChangelogRecord, 'offset'>> & { readonly timestamp: number }

type TimeRange = Readonly<Record<'min' | 'max', number>>

/** A time slice of a store, which expires as a whole. A key-value store has only segment 0. */
interface Segment {
  readonly prefix: Binary
  readonly byKey: OrderedIndex | undefined
  readonly byTime: OrderedIndex | undefined
}

/**
 * One partition of a store, as bytes. It is independent of a task, so it also serves as a standby
 * or global store. The disk changes only in `checkpoint`, and so never holds uncommitted state.
 *
 * An entry's *ID* is its key on disk (key-layout.ts). Besides entries, the store keeps
 * `pendingWork`: the positions of its operator's unfinished jobs (processor/pending-work.ts).
 */
export class StateStore {
  readonly definition: PlannedStore
  /** Retention is measured from this time while it is before the latest entry. */
  retentionTime: (() => number) | undefined
  /** The latest window start or session end that queries see. */
  maxVisibleTime: (() => number) | undefined
  /** The cursors of the operator's unfinished jobs, one per line. Each commit logs a change. */
  pendingWork: string
  /** The `time` of the last commit. */
  #loggedTime: number
  #hasNewWork = false
  /** The `visibleTimes` of the last commit, if queries are isolated. */
  #committedTimes: TimeRange | undefined
  /** The disk has no entry with a later time, so a new window costs no read. */
  #maxStoredTime: number
  /** No later record precedes this changelog offset. */
  #position: bigint
  readonly #bytes: ByteStore
  readonly #cache: WriteBehindCache
  readonly #state: Checkpoint
  readonly #segments = new Map<number, Segment>()
  readonly #isTimed: boolean
  readonly #hasKeyIndex: boolean
  readonly #hasTimeIndex: boolean

  /** @throws StateStoreError if `bytes` has another layout. Wipe it and restore the changelog. */
  constructor(definition: PlannedStore, bytes: ByteStore, cache: StateCache) {
    const { name, kind, keyIndex = true, timeIndex = true, retentionMs = 0 } = definition
    this.definition = definition
    this.#bytes = bytes
    this.#isTimed = kind !== 'keyValue'
    this.#hasKeyIndex = keyIndex
    this.#hasTimeIndex = timeIndex && this.#isTimed
    const layout = layoutOf(definition)
    const segmentMs = Math.max(minSegmentMs, Math.ceil(retentionMs / 2))
    this.#state = readCheckpoint(bytes) ?? {
      layout,
      segmentMs,
      offsets: [],
      segments: [],
      maxTime: -1,
      pageCount: 0,
      sequence: 0,
    }
    if (this.#state.layout !== layout) {
      throw new StateStoreError(
        `Store ${name} has layout ${this.#state.layout}, expected ${layout}`,
      )
    }
    this.#maxStoredTime = this.#state.maxTime
    this.#cache = new WriteBehindCache(bytes, cache)
    this.pendingWork = this.#state.pendingWork ?? ''
    this.#loggedTime = this.time
    this.#position = this.offsets[0] ?? 0n
  }

  /** Where restoration resumes: in the changelog, or in each partition of a global topic. */
  get offsets(): bigint[] {
    return this.#state.offsets.map(BigInt)
  }

  /** The changelog offset below which all records have expired. Read it after a checkpoint. */
  get firstLiveOffset(): bigint {
    const { segments, firstOffsets, pendingWork } = this.#state
    if (!this.#isTimed || pendingWork !== undefined) return 0n
    const offsets = segments.map((segment) => BigInt(firstOffsets?.[segment] ?? 0))
    return offsets.reduce((first, offset) => min(first, offset), this.#position)
  }

  /** Whether the shared cache needs a checkpoint before it takes more writes. */
  get isFull(): boolean {
    return this.#cache.budget.isFull
  }

  /** The number of written keys that `drainChangelog` has yet to yield. */
  get unloggedCount(): number {
    if (this.definition.changelogConfig === undefined) return 0
    let count = 0
    for (const item of this.#cache.dirty) if (item instanceof Entry && item.needsLogging) count++
    return count
  }

  /** The time from which retention is measured: normally the latest window start or session end. */
  get time(): number {
    const { maxTime, heldTime = maxTime } = this.#state
    return Math.min(maxTime, this.retentionTime?.() ?? heldTime)
  }

  /** The earliest window start or session end within retention. */
  get minLiveTime(): number {
    return this.#minLiveTimeAt(this.time)
  }

  /** Applies committed changelog records. Call `checkpoint` when `isFull`, and at the end. */
  restore(records: Iterable<ChangelogRecord>): void {
    const skipRead = !this.#hasKeyIndex && !this.#hasTimeIndex
    for (const record of records) {
      const { key, value, timestamp, headers } = record
      checkNoSchemaHeader(this.definition.topic, record)
      this.#position = record.offset ?? this.#position
      if (this.#isTimed) {
        const held = headers?.find((header) => header.key === heldTimeHeader)?.value
        this.#state.heldTime = held ? Number(held.toString()) : undefined
      }
      const keyData = key && toBinary(key)
      if (keyData === pendingWorkKey) {
        this.pendingWork = value?.toString() ?? ''
        this.#state.pendingWork = this.pendingWork || undefined
        continue
      }
      const id = keyData === null ? undefined : this.#restoredId(keyData)
      if (id === undefined) continue
      this.#assign(this.entry(id, skipRead), value && toBinary(value), Number(timestamp))
    }
    this.#loggedTime = this.time
  }

  /** A replica has missed purged records: expired entries, and the end of any `pendingWork`. */
  skipPurged(): void {
    if (!this.#isTimed) return
    this.pendingWork = ''
    this.#state.pendingWork = undefined
  }

  /** The largest record with which a commit would log `work`. */
  pendingWorkRecord(work: string, timestamp: number) {
    const value = Buffer.from((this.#state.pendingWork ?? '') + work)
    const headers = headersOf(this.#isTimed ? this.#loggedTime : undefined)
    return {
      topic: this.definition.topic,
      key: toBuffer(pendingWorkKey),
      value,
      timestamp,
      headers,
    }
  }

  /**
   * Yields the latest value of each key that was written since the previous call.
   * @param now The timestamp for `pendingWork`.
   */
  *drainChangelog(now = 0): Generator<LoggedRecord> {
    const state = this.#state
    const { pendingWork } = this
    const previousWork = state.pendingWork ?? ''
    // Retention does not advance during a job, which may still need entries that would expire.
    const time = pendingWork === '' ? this.time : Math.min(this.time, this.#loggedTime)
    const isChanged = pendingWork !== previousWork
    this.#loggedTime = time
    this.#hasNewWork ||= isChanged
    state.heldTime = time < state.maxTime ? time : undefined
    state.pendingWork = pendingWork || undefined
    if (this.#isTimed) this.#discardExpired(time)
    if (this.definition.changelogConfig === undefined) return
    const headers = headersOf(state.heldTime)
    const workRecordOf = (work: string) => {
      const value = work === '' ? null : Buffer.from(work)
      return { key: toBuffer(pendingWorkKey), value, timestamp: now, headers }
    }
    // Without a transaction, a crash can keep only some of the following entries, so both the old
    // and the new jobs may be needed. Both are logged first, and the new ones alone at the end.
    if (isChanged && pendingWork !== '') yield workRecordOf(previousWork + pendingWork)
    for (const entry of this.#cache.dirty) {
      if (!(entry instanceof Entry && entry.needsLogging)) continue
      entry.needsLogging = false
      yield {
        key: toBuffer(this.changelogKey(entry.id)),
        value: entry.data === null ? null : toBuffer(entry.data),
        timestamp: entry.timestamp,
        headers,
      }
    }
    if (isChanged && previousWork !== '') yield workRecordOf(pendingWork)
  }

  /**
   * Persists all writes atomically with the offsets that follow their last changelog record, then
   * deletes expired segments. The store must not be written until this resolves.
   */
  async checkpoint(offsets: readonly bigint[] = this.offsets): Promise<void> {
    const state = this.#state
    this.#committedTimes &&= this.#currentTimes()
    const isDirty = this.#cache.dirty.length > 0 || this.#hasNewWork
    if (!isDirty && offsets.join() === state.offsets.join()) return
    this.#hasNewWork = false
    const time = this.pendingWork === '' ? this.time : this.#loggedTime
    const firstLive = this.#segmentAt(this.#minLiveTimeAt(time))
    const expired = state.segments.filter((segment) => segment < firstLive)
    state.segments = state.segments.slice(expired.length)
    for (const segment of expired) delete state.firstOffsets?.[segment]
    state.offsets = offsets.map(String)
    this.#position = offsets[0] ?? 0n
    this.#maxStoredTime = state.maxTime
    const value = Buffer.from(JSON.stringify(state))
    await this.#cache.persist({ key: toBuffer(checkpointKey), value })
    if (expired.length === 0) return
    for (const segment of expired) this.#segments.delete(segment)
    const lt = toBuffer(segmentPrefix(firstLive))
    await this.#bytes.clear({ gte: toBuffer(segmentPrefix(0)), lt })
  }

  /** Discards the writes since the last checkpoint. Does not close the `ByteStore`. */
  close(): void {
    this.#cache.close()
  }

  changelogKey(id: Binary): Binary {
    return this.#isTimed ? timedChangelogKey(id) : keyOfId(id)
  }

  timedId(key: Binary, time: number, suffix: Binary): Binary {
    const segment = this.#segmentAt(time)
    return timedId(this.#segments.get(segment)?.prefix ?? segmentPrefix(segment), key, time, suffix)
  }

  /** A suffix that distinguishes duplicates and keeps them in insertion order. */
  nextSequence(): Binary {
    this.#state.sequence = (this.#state.sequence + 1) & 0x7fffffff
    return int32(this.#state.sequence)
  }

  /** Prepares a write at `time`, advancing retention. Returns false if `time` has expired. */
  admit(time: number, journal?: Journal): boolean {
    if (time < this.minLiveTime) return false
    const { maxTime } = this.#state
    if (time > maxTime) {
      this.#state.maxTime = time
      journal?.onRollback(() => {
        this.#state.maxTime = maxTime
      })
    }
    this.#segment(this.#segmentAt(time))
    return true
  }

  /** The entry with this ID, present or not. It may be written until the next store access. */
  entry(id: Binary, skipRead = false): Entry {
    this.#cache.budget.trim()
    const cached = this.#cache.cached(id)
    if (cached !== undefined) return cached as Entry
    const isNew = this.#isTimed && timeOfId(id) > this.#maxStoredTime
    return this.#cache.load(id, Entry, skipRead || isNew)
  }

  write(entry: Entry, data: Binary | null, timestamp: number, journal: Journal): void {
    const { data: oldData, timestamp: oldTimestamp, needsLogging } = entry
    if (data === null && oldData === null) return
    const { topic, changelogConfig } = this.definition
    if (changelogConfig !== undefined) journal.checkLogged?.(topic, entry.id, data, timestamp)
    this.#assign(entry, data, timestamp)
    entry.needsLogging = true
    journal.onRollback(() => {
      this.#assign(entry, oldData, oldTimestamp)
      entry.needsLogging = needsLogging
    })
  }

  /** The present entries with IDs in `[from, to)`. */
  *scan(from: Binary, to: string, segment = 0): Generator<Entry> {
    const index = this.#segment(segment).byKey ?? this.#missing('keyIndex')
    for (const id of index.range(from, to)) {
      const entry = this.entry(id)
      if (entry.data !== null) yield entry
    }
  }

  /** The unexpired entries of `key` with times in `[from, to]` that follow `last`, by time. */
  *scanKey(key: Binary, from: number, to: number, last?: TimedKey): Generator<Entry> {
    const next = last === undefined ? '' : successor(this.timedId(key, last.time, last.suffix))
    for (const { segment, start, end } of this.keyRanges(key, from, to)) {
      yield* this.scan(next > start ? next : start, end, segment)
    }
  }

  /**
   * The entries with times in `[from, to]` that follow `last`, including those that expired since
   * the checkpoint.
   */
  *scanTime(from: number, to: number, last?: TimedKey): Generator<Entry> {
    const keyAt = 8 + suffixBytes[this.definition.kind as keyof typeof suffixBytes]
    const start = last ? successor(timeIndexKey(last)) : int64(Math.max(0, from))
    for (const segment of this.segmentsBetween(from, to)) {
      const index = this.#segment(segment).byTime ?? this.#missing('timeIndex')
      for (const key of index.range(start, int64(this.#endAfter(to)))) {
        const id = this.timedId(key.slice(keyAt), readInt64(key, 0), key.slice(8, keyAt))
        const entry = this.entry(id)
        if (entry.data !== null) yield entry
      }
    }
  }

  /** From now on, queries see only what has been committed. Nothing may be uncommitted yet. */
  isolateQueries(): void {
    this.#committedTimes = this.#currentTimes()
  }

  /** The earliest and the latest window start or session end that queries see. */
  get visibleTimes(): TimeRange {
    return this.#committedTimes ?? this.#currentTimes()
  }

  /** A copy of the entry that queries see. */
  visibleEntry(id: Binary): Pick<Entry, 'id' | 'data' | 'timestamp'> {
    const entry = this.entry(id)
    const isHidden = entry.isDirty && this.#committedTimes !== undefined
    const { data, timestamp } = isHidden ? this.#cache.committed(entry, Entry) : entry
    return { id, data, timestamp }
  }

  /** Like `scan`, but for queries, and without an index. */
  async *scanVisible(from: Binary, to: Binary) {
    for await (const id of this.#cache.ids(from, to)) {
      const entry = this.visibleEntry(id)
      if (entry.data !== null) yield entry
    }
  }

  /** The ID ranges that hold the unexpired entries of `key` with times in `[from, to]`. */
  keyRanges(key: Binary, from: number, to: number, minTime = this.minLiveTime) {
    const earliest = Math.max(from, minTime)
    return this.segmentsBetween(earliest, to).map((segment) => {
      const { prefix } = this.#segment(segment)
      const start = timedId(prefix, key, earliest, '')
      return { segment, start, end: timedId(prefix, key, this.#endAfter(to), '') }
    })
  }

  segmentsBetween(from: number, to: number): number[] {
    const first = this.#segmentAt(from)
    const last = this.#segmentAt(to)
    return this.#state.segments.filter((segment) => segment >= first && segment <= last)
  }

  /**
   * While a task works off a backlog, most windows open and expire between two commits. These are
   * neither logged nor stored. An entry with a stored value is kept, to replace that stale value.
   */
  #discardExpired(time: number): void {
    // A replica learns the store's time from its latest entry.
    const end = Math.min(this.#minLiveTimeAt(time), this.#state.maxTime)
    if (end <= this.#maxStoredTime + 1) return
    this.#cache.discard((item) => {
      const written = item instanceof Entry ? timeOfId(item.id) : -1
      return written > this.#maxStoredTime && written < end
    })
  }

  #assign(entry: Entry, data: Binary | null, timestamp: number): void {
    const changesPresence = (entry.data === null) !== (data === null)
    entry.data = data
    entry.timestamp = timestamp
    entry.value = undefined
    this.#cache.markDirty(entry)
    if (!changesPresence) return
    const { byKey, byTime } = this.#segment(this.#isTimed ? segmentOfId(entry.id) : 0)
    const operation = data === null ? 'delete' : 'add'
    byKey?.[operation](entry.id)
    byTime?.[operation](timeIndexKey(parseTimedId(entry.id)))
  }

  #restoredId(key: Binary): Binary | undefined {
    const { kind, topic } = this.definition
    if (kind === 'keyValue') return keyValueId(key)
    const timeAt = key.length - 8 - suffixBytes[kind]
    if (timeAt < 0) throw new StateStoreError(`${topic} has a key that is not a ${kind} key`)
    const time = readInt64(key, timeAt)
    const suffix = key.slice(timeAt + 8)
    if (this.definition.retainDuplicates) this.#state.sequence = readInt32(suffix, 0)
    return this.admit(time) ? this.timedId(key.slice(0, timeAt), time, suffix) : undefined
  }

  #segment(number: number): Segment {
    let segment = this.#segments.get(number)
    if (segment !== undefined) return segment
    const state = this.#state
    const prefix = this.#isTimed ? segmentPrefix(number) : ''
    const index = (tag: string) =>
      new OrderedIndex(this.#cache, prefix + tag, () => state.pageCount++)
    segment = {
      prefix,
      byKey: this.#hasKeyIndex ? index('k') : undefined,
      byTime: this.#hasTimeIndex ? index('t') : undefined,
    }
    this.#segments.set(number, segment)
    const at = state.segments.findLastIndex((other) => other <= number)
    if (state.segments[at] === number) return segment
    state.segments.splice(at + 1, 0, number)
    state.firstOffsets ??= {}
    state.firstOffsets[number] = String(this.#position)
    return segment
  }

  #currentTimes(): TimeRange {
    return { min: this.minLiveTime, max: this.maxVisibleTime?.() ?? Infinity }
  }

  #minLiveTimeAt(time: number): number {
    return Math.max(0, time - (this.definition.retentionMs ?? 0) + 1)
  }

  #segmentAt(time: number): number {
    return Math.floor(time / this.#state.segmentMs)
  }

  #endAfter(time: number): number {
    return Math.min(time, this.#state.maxTime) + 1
  }

  #missing(option: string): never {
    throw new StateStoreError(`This scan requires ${option} on store ${this.definition.name}`)
  }
}
