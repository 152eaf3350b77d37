/**
 * Finds the row that a table had for a key at a given time (KIP-889).
 *
 * A version of a row is valid from its timestamp until the next version of its key, and a later
 * write wins a tie. A tombstone is a version that deletes the row. The table's own store has the
 * last write of each key, which need not be the newest version, because writes can be out of order.
 * A second store has the versions that were replaced, and the tombstones. To bound its size, the
 * caller advances a *horizon*, the time before which versions may be missing.
 *
 * Invariant: the stored horizon advances before any version expires, so expiry never changes the
 * result of `get` at or after that horizon.
 *
 * For example, a price is 5 at time 10, 6 at time 20, and 7 at time 40. The table has the 7, and
 * the second store has the other two. `expire(30)` stores the horizon 30 and deletes the 5. It
 * keeps the 6, although that version is older than the horizon, because `get` at 35 needs it.
 *
 * The keys of the second store start with a letter:
 *
 *     v length key ~timestamp   a version. The timestamp is inverted, so the newest sorts first
 *     u length key end          a span of time without exact versions. The value is its start
 *     x time key                the expiry queue: the key has a version that is obsolete by then
 *     h                         the horizon
 *
 * The value of a version is `r` followed by the row, or empty for a tombstone. In the methods that
 * write, `timestamp` is the timestamp for the records of the store's changelog.
 */
import { assert } from '@naru/base'
import { type Binary, int64, prefixEnd, readInt64, sized } from './binary.ts'
import type { Journal } from './codec.ts'
import type { Entry } from './entry.ts'
import { keyOfId, keyValueId } from './key-layout.ts'
import type { StateStore } from './state-store.ts'
import type { Timestamped, TypedStore } from './typed-store.ts'

const maxTime = Number.MAX_SAFE_INTEGER
const horizonId = keyValueId('h')
const queuePrefix = keyValueId('x')
const versionPrefix = keyValueId('v')
const tombstone = ''
/** Bounds the work of `expire`. A write adds fewer entries than this, so expiry keeps up. */
const deletionsPerCall = 8

const versionsOf = (id: Binary) => versionPrefix + sized(keyOfId(id))
const spansOf = (id: Binary) => keyValueId(`u${sized(keyOfId(id))}`)
const inverted = (timestamp: number) => int64(maxTime - Math.min(timestamp, maxTime))

/** What a key had before a write. */
export type Replaced = Pick<Entry, 'data' | 'timestamp'>

/** Which versions a store keeps. */
export interface History {
  readonly retentionMs: number
  /** The time before which `firstTimeAfter` applies. With 0, it never does. */
  readonly firstVersionBefore: number
}

interface Span {
  readonly id: Binary
  readonly start: number
  readonly end: number
}

/** Rows are addressed by their IDs in the table's store. */
export class VersionedStore {
  readonly #table: TypedStore
  readonly #replaced: StateStore
  readonly #journal: Journal
  /** Expiry times are rounded up to this step, so that a busy key has few entries in the queue. */
  readonly #queueStepMs: number
  readonly #firstVersionBefore: number
  /** A lower bound of the first time in the expiry queue, which spares most calls a scan. */
  #nextDue = 0
  /** False while no key has had a second version, which spares each lookup a scan. */
  #mayHaveVersions: boolean

  constructor(table: TypedStore, replaced: StateStore, journal: Journal, history: History) {
    this.#table = table
    this.#replaced = replaced
    this.#journal = journal
    this.#queueStepMs = Math.max(1, Math.floor(history.retentionMs / 16))
    this.#firstVersionBefore = history.firstVersionBefore
    this.#mayHaveVersions = !replaced.scan(versionPrefix, prefixEnd(versionPrefix)).next().done
  }

  /** The time from which no version has expired. */
  get horizon(): number {
    const { data } = this.#replaced.entry(horizonId)
    return data === null ? 0 : readInt64(data, 0)
  }

  advanceHorizon(time: number, timestamp: number): void {
    if (time > this.horizon) this.#write(horizonId, int64(time), timestamp)
  }

  /** The row as of `time`, or null if the key had none. */
  get(id: Binary, time: number): Timestamped<unknown> | null {
    const earlier: Entry | undefined = this.#mayHaveVersions
      ? this.#versions(id, time).next().value
      : undefined
    const last = this.#table.raw.entry(id)
    if (last.data !== null && last.timestamp <= time && last.timestamp >= (earlier?.timestamp ?? 0))
      return { value: this.#table.decode(last), timestamp: last.timestamp }
    if (!earlier?.data) return null
    return { value: this.#table.values.decode(earlier.data.slice(1)), timestamp: earlier.timestamp }
  }

  /** The highest timestamp among the versions of a key, or -1. */
  latestTime(id: Binary): number {
    const [earlier] = this.#versions(id, maxTime)
    return Math.max(this.#lastWriteTime(id), earlier?.timestamp ?? -1)
  }

  /** Whether a key has a row, but no version at or before `time`. */
  startsAfter(id: Binary, time: number): boolean {
    return this.#lastWriteTime(id) > time && this.#versions(id, time).next().done === true
  }

  /**
   * The time of a key's first version, if that is after `time`. Undefined from `firstVersionBefore`
   * on, and if an earlier version may have expired.
   *
   * A key that was deleted and written again must not look new. Until the horizon has reached
   * `firstVersionBefore`, the last tombstone before the horizon is therefore kept. A key whose
   * versions are all after the horizon has then lost none.
   */
  firstTimeAfter(id: Binary, time: number): number | undefined {
    if (time >= this.#firstVersionBefore) return undefined
    const { horizon } = this
    if (horizon >= this.#firstVersionBefore) return undefined
    const lastWriteTime = this.#lastWriteTime(id)
    const earliest = this.#earliestReplacedTime(id)
    const first = lastWriteTime < 0 ? earliest : Math.min(earliest, lastWriteTime)
    return first > Math.max(time, horizon) && first < Infinity ? first : undefined
  }

  /** Versions can be scanned only from the newest, and a key may have many, so this bisects. */
  #earliestReplacedTime(id: Binary): number {
    const latestUpTo = (time: number) =>
      time < 0 ? undefined : (this.#versions(id, time).next().value as Entry | undefined)?.timestamp
    let [low, earliest] = [0, Infinity]
    for (let found = latestUpTo(maxTime); found !== undefined; found = latestUpTo(earliest - 1)) {
      const middle = Math.floor((low + found) / 2)
      const earlier = latestUpTo(middle)
      if (earlier === undefined) low = middle
      earliest = earlier ?? found
    }
    return earliest
  }

  /** Saves the version that a write has replaced. Call this after the write to the table. */
  onWrite(id: Binary, replaced: Replaced, timestamp: number): void {
    const prefix = versionsOf(id)
    const isDeletion = this.#lastWriteTime(id) < 0
    const isKept = replaced.data !== null && replaced.timestamp !== timestamp
    if (isKept)
      this.#write(prefix + inverted(replaced.timestamp), `r${replaced.data}`, replaced.timestamp)
    if (isDeletion) this.#write(prefix + inverted(timestamp), tombstone, timestamp)
    if (!isKept && !isDeletion) return
    this.#mayHaveVersions = true
    if (isDeletion && timestamp < this.#firstVersionBefore)
      this.#enqueue(id, this.#firstVersionBefore, timestamp)
    this.#enqueue(id, Math.max(timestamp, isKept ? replaced.timestamp : 0), timestamp)
  }

  /**
   * Records that a key has no exact version from `start` until before `end`, as when an aggregate
   * has received a row out of order. Spans that touch or overlap are merged.
   */
  markUnknown(id: Binary, start: number, end: number): void {
    const merged: Span[] = []
    for (const span of this.#spans(id, start)) {
      if (span.start > end) break
      merged.push(span)
    }
    const [from, to] = [Math.min(start, merged[0]?.start ?? start), merged.at(-1)?.end ?? end]
    for (const span of merged) this.#write(span.id, null, start)
    this.#write(spansOf(id) + int64(Math.max(end, to)), int64(from), start)
    this.#enqueue(id, end, start)
  }

  isUnknown(id: Binary, time: number): boolean {
    const [span] = this.#spans(id, time + 1)
    return span !== undefined && span.start <= time
  }

  /** The unknown spans that end at or after `time`, oldest first. They do not overlap. */
  *#spans(row: Binary, time: number): Generator<Span> {
    const prefix = spansOf(row)
    for (const { id, data } of this.#replaced.scan(prefix + int64(time), prefixEnd(prefix)))
      yield { id, start: readInt64(data as Binary, 0), end: readInt64(id, prefix.length) }
  }

  #enqueue(id: Binary, obsoleteAt: number, timestamp: number): void {
    const due = Math.min(Math.ceil(obsoleteAt / this.#queueStepMs) * this.#queueStepMs, maxTime)
    const queued = queuePrefix + int64(due) + keyOfId(id)
    if (this.#replaced.entry(queued).data === null) this.#write(queued, '', timestamp)
    this.#nextDue = Math.min(this.#nextDue, due)
  }

  /**
   * Removes the versions of a key that are after `time`, or only the tombstones among them.
   * Returns their timestamps, newest first.
   */
  discardAfter(id: Binary, time: number, keepsRows: boolean): number[] {
    const later: Entry[] = []
    for (const version of this.#versions(id, maxTime)) {
      if (version.timestamp <= time) break
      if (!keepsRows || version.data === tombstone) later.push(version)
    }
    const times = later.map(({ timestamp }) => timestamp)
    for (const version of later) this.#write(version.id, null, time)
    return times
  }

  /** Deletes a few of the versions that are not valid at or after `horizon`. */
  expire(horizon: number, timestamp: number): void {
    if (horizon < this.#nextDue) return
    this.#journal.onRollback(() => {
      this.#nextDue = 0
    })
    let budget = deletionsPerCall
    for (const { id } of this.#replaced.scan(queuePrefix, prefixEnd(queuePrefix))) {
      this.#nextDue = readInt64(id, queuePrefix.length)
      if (horizon < this.#nextDue) return
      this.advanceHorizon(horizon, timestamp)
      const row = keyValueId(id.slice(queuePrefix.length + 8))
      for (const obsolete of this.#obsolete(row, horizon)) {
        if (budget-- <= 0) return
        this.#write(obsolete, null, timestamp)
      }
      if (budget-- <= 0) return
      this.#write(id, null, timestamp)
    }
    this.#nextDue = Infinity
  }

  /** The IDs of a key's spans and versions that no lookup at or after `horizon` needs. */
  *#obsolete(id: Binary, horizon: number): Generator<Binary> {
    assert(this.horizon >= Math.floor(horizon), 'The horizon must advance before versions expire')
    const lastWriteTime = this.#lastWriteTime(id)
    // The row in the table never expires. A span that covers its time must stay too, or lookups
    // would treat that row as exact.
    const until = lastWriteTime < 0 ? horizon : Math.min(horizon, lastWriteTime)
    for (const span of this.#spans(id, 0)) {
      if (span.end > until) break
      yield span.id
    }
    const versions = this.#versions(id, horizon)
    const { value: newest, done } = versions.next()
    if (done) return
    for (const version of versions) yield version.id
    // The newest version up to the horizon is deleted last, because `expire` can stop at any point,
    // and an older version would then become visible. It is deleted only if the table's row has
    // replaced it by the horizon, or if it is a tombstone that hides no older row in the table.
    const isReplaced = lastWriteTime >= newest.timestamp && lastWriteTime <= horizon
    const hidesNothing = lastWriteTime < 0 || lastWriteTime >= newest.timestamp
    const mayForgetKey = newest.data === tombstone && horizon >= this.#firstVersionBefore
    if (isReplaced || (mayForgetKey && hidesNothing)) yield newest.id
  }

  /** The versions in the version store up to `time`, newest first. */
  #versions(id: Binary, time: number): Generator<Entry> {
    const prefix = versionsOf(id)
    return this.#replaced.scan(prefix + inverted(time), prefixEnd(prefix))
  }

  /** The timestamp of the row in the table's store, or -1. */
  #lastWriteTime(id: Binary): number {
    const { data, timestamp } = this.#table.raw.entry(id)
    return data === null ? -1 : timestamp
  }

  #write(id: Binary, data: Binary | null, timestamp: number): void {
    this.#replaced.write(this.#replaced.entry(id), data, timestamp, this.#journal)
  }
}
