/**
 * Writes the rows of a table to its store, and emits the changes. With caching, only the last
 * update of each key is emitted, at the next commit. Until then, downstream event time stays at the
 * oldest cached update, so that this update cannot become late.
 *
 * A downstream operator *retracts* if it undoes the old value of each change, as the aggregate of a
 * table does by subtracting it.
 */
import type { NodeContext } from '../processor/node-context.ts'
import { checkSynchronous, type Step } from '../processor/step-runner.ts'
import type { UpdateBuffer } from '../processor/task-scope.ts'
import type { Binary } from '../state/binary.ts'
import { decodeNullable, encodeNullable } from '../state/codec.ts'
import type { TypedStore } from '../state/typed-store.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import type { Window } from '../windowed.ts'
import { releaseStep, type WriteObserver, type WriteObservers } from './graph-builder.ts'
import { reportSkippedVersion } from './version-order.ts'

export interface Emission {
  /** When updates go downstream. */
  mode: 'immediately' | 'onCommit' | 'never'
  sendsOldValues: boolean
  /** Whether a downstream operator retracts the old values, so it must have seen every one. */
  isRetracted: boolean
  readonly observers: WriteObservers
}

/** The last update of a key since the previous commit. */
interface PendingUpdate {
  readonly id: Binary
  readonly key: unknown
  readonly window: Window | undefined
  /** The value before the first update. */
  readonly oldData: Binary | null
  newData: Binary | null
  timestamp: number
  headers: StreamRecord['headers']
  position: Step['position']
  sequence: number
  /** The event time at which it was made. */
  time: number
}

export class TableWriter implements UpdateBuffer {
  readonly context: NodeContext
  readonly store: TypedStore
  readonly #emission: Emission
  readonly #observers: readonly WriteObserver[]
  readonly #isCaching: boolean
  readonly #emitsVersions: boolean
  readonly #pending = new Map<Binary, PendingUpdate>()
  #sequence = 0
  /** The event time of the oldest update that has not been emitted. */
  #heldTime = Infinity

  constructor(context: NodeContext, store: string, emission: Emission) {
    this.context = context
    this.store = context.typedStore(store)
    this.#emission = emission
    this.#observers = emission.observers.map((open) => open(context))
    this.#emitsVersions = context.emitsVersions
    const { options, runner } = context.task
    // A cached update is emitted after its write to the store can no longer be rolled back. If it
    // failed and were skipped, the next update would retract a value that was never applied.
    const mustRollBack = emission.isRetracted && runner.maySkip
    const mayCache = options.caching !== false && !mustRollBack && !context.emitsEagerly
    this.#isCaching = emission.mode === 'onCommit' && mayCache
    if (!this.#isCaching) return
    context.task.updateBuffers.push(this)
    context.time?.addBound(() => this.#heldTime)
  }

  get isEmpty(): boolean {
    return this.#pending.size === 0 && this.#heldTime === Infinity
  }

  /**
   * The timestamp of an aggregate after the record `cause`: normally the latest of its records. A
   * version has the timestamp of `cause` instead. If that record is out of order, the version store
   * thereby learns from which time on its stored versions lack the record.
   */
  aggregateTime(cause: StreamRecord, previous = 0, window?: Window): number {
    if (this.#emitsVersions && window === undefined) return cause.timestamp
    const isEmitted = this.#emitsVersions && this.#emission.mode !== 'never'
    if (isEmitted && cause.timestamp < previous) reportSkippedVersion(this.context, cause.timestamp)
    return Math.max(cause.timestamp, previous)
  }

  /** Sets a row, which has the key of `cause` and the given window. Null deletes it. */
  put(
    rowId: Binary,
    cause: StreamRecord,
    value: unknown,
    rowTimestamp: number,
    window?: Window,
  ): void {
    const { store, context } = this
    // As in Kafka Streams, a cached tombstone has the timestamp of the record that caused it.
    const isCachedTombstone = this.#isCaching && value === null && window === undefined
    const timestamp = isCachedTombstone ? cause.timestamp : rowTimestamp
    // The entry's own ID is the very string that the maps hold, which is quick to compare.
    const { id, data: oldData, timestamp: oldTimestamp } = store.raw.entry(rowId)
    const isStored = store.put(id, checkSynchronous(value), timestamp, window)
    for (const observe of this.#observers)
      observe(id, { data: oldData, timestamp: oldTimestamp }, timestamp)
    if (this.#emission.mode === 'never' || !context.hasChildren) return
    const { key, headers } = cause
    if (!this.#isCaching) {
      this.#emit({ key, window, oldData, timestamp, headers }, value ?? null)
      return
    }
    const previous = this.#pending.get(id)
    const newData = isStored ? store.raw.entry(id).data : encodeNullable(store.values, value)
    // The deletion of an absent row is not buffered. It takes no space in the store's cache, so
    // nothing would limit the number of such pending updates.
    if (previous === undefined && oldData === null && newData === null) return
    const time = context.time?.time ?? Infinity
    if (time < this.#heldTime) this.#heldTime = time
    const update = previous ?? this.#addUpdate(id, key, window, oldData)
    if (previous !== undefined) this.#journal(previous)
    update.newData = newData
    update.timestamp = timestamp
    update.headers = headers
    update.position = context.recordMetadata
    update.sequence = this.#sequence++
    update.time = time
  }

  /** A key keeps one object until the commit. One for each record would outlive a scavenge. */
  #addUpdate(id: Binary, key: unknown, window: Window | undefined, oldData: Binary | null) {
    const update: PendingUpdate = {
      id,
      key,
      window,
      oldData,
      newData: null,
      timestamp: Number.NaN,
      headers: [],
      position: undefined,
      sequence: 0,
      time: Infinity,
    }
    this.#pending.set(id, update)
    this.context.task.runner.onRollback(() => this.#pending.delete(id))
    return update
  }

  #journal(update: PendingUpdate): void {
    const { newData, timestamp, headers, position, sequence, time } = update
    this.context.task.runner.onRollback(() =>
      Object.assign(update, { newData, timestamp, headers, position, sequence, time }),
    )
  }

  /** In order of last update, so that no update follows one that closed its window. */
  *drain(): Iterable<Step> {
    const updates = [...this.#pending.values()].sort((a, b) => a.sequence - b.sequence)
    this.#pending.clear()
    this.#sequence = 0
    for (const update of updates) {
      const { id, oldData, newData, position, timestamp } = update
      if (newData === null && oldData === null) continue
      this.#heldTime = update.time
      const stored = { key: this.store.raw.changelogKey(id), value: newData, timestamp }
      yield releaseStep(position, stored, () =>
        this.#emit(update, decodeNullable(this.store.values, newData)),
      )
    }
    this.#heldTime = Infinity
  }

  #emit(
    update: Omit<PendingUpdate, 'id' | 'newData' | 'position' | 'sequence' | 'time'>,
    newValue: unknown,
  ): void {
    const { key, window, oldData, timestamp, headers } = update
    const oldValue = this.#emission.sendsOldValues
      ? decodeNullable(this.store.values, oldData)
      : null
    this.context.emit({
      key: window === undefined ? key : { key, window },
      value: { newValue, oldValue },
      timestamp,
      headers,
    })
  }
}
