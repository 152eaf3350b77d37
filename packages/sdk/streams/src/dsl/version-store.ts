/**
 * Lets a join look up a table as it was at the timestamp of each stream record.
 *
 * The table may have been read far ahead of the stream, so the join keeps the earlier versions of
 * its rows in a `VersionedStore`, for a retention period. This file decides when versions expire,
 * and detects the cases in which the join cannot be right. Each is reported as a late record:
 *
 * - `historyExpired`: the stream record needs a version that is no longer kept.
 * - `versionUnknown`: the table is *computed*, as by an aggregate, and received its input out of
 *   order, so it never had the right value for that time.
 * - `alreadyJoined`: a version arrives after a stream record that may have needed it.
 *
 * Invariant: after a lookup that is not late, the time remembered for its key is at least the time
 * of that lookup. A version that could have changed the result is thus reported when it arrives.
 *
 * For example, a price is 5 at time 10, and 7 at time 40. An order at 30 joins the price 5,
 * although the table already has 7. If a price for time 20 arrives next, it is stored for later
 * orders, and reported as `alreadyJoined`. A price for time 35 is not reported.
 *
 * A record that precedes every version of its key has no match, which causes one warning. If it is
 * before `firstVersionBefore`, it is instead joined as of the time of the key's first version. That
 * version may be a tombstone, and it is known only while no older one can have expired.
 *
 * See docs/internals/WATERMARKS.md.
 */
import type { NodeContext } from '../processor/node-context.ts'
import type { NodeTime } from '../processor/node-time.ts'
import type { LateRecord } from '../processor/ports.ts'
import type { TaskScope } from '../processor/task-scope.ts'
import { partitionTimeOf, type Watermark } from '../processor/watermarks.ts'
import type { Binary } from '../state/binary.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { TypedStore } from '../state/typed-store.ts'
import { type History, type Replaced, VersionedStore } from '../state/versioned-store.ts'
import { storesOf } from '../topology/graph.ts'
import {
  binaryStore,
  type GraphBuilder,
  type TableView,
  type VersionStore,
  type WriteObservers,
} from './graph-builder.ts'

export const defaultHistoryRetentionMs = 86_400_000
const keysPerGeneration = 1 << 14

/**
 * The latest event time as of which each key was looked up. To bound memory, only two generations
 * of keys are kept. The others share one upper bound, which can cause a needless report.
 */
class RecentLookups {
  /** The time that is assumed for the keys that have been forgotten. */
  floor = -1
  #current = new Map<Binary, number>()
  #previous = new Map<Binary, number>()

  /** @param streamTime Keeps a record from the future from raising the floor. */
  add(id: Binary, time: number, streamTime: number): void {
    if (time <= (this.#current.get(id) ?? this.floor)) return
    this.#current.set(id, time)
    if (this.#current.size < keysPerGeneration) return
    for (const forgotten of this.#previous.values())
      this.floor = Math.max(this.floor, Math.min(forgotten, streamTime))
    this.#previous = this.#current
    this.#current = new Map()
  }

  latest(id: Binary): number {
    return Math.max(this.floor, this.remembered(id))
  }

  /** Like `latest`, but -1 for a key that has been forgotten, or was never looked up. */
  remembered(id: Binary): number {
    return Math.max(this.#current.get(id) ?? -1, this.#previous.get(id) ?? -1)
  }
}

interface Versions {
  readonly table: TypedStore
  readonly store: VersionedStore
  readonly lookups: RecentLookups
}

/** The version store of one join in one task. The join and the writers of its table share it. */
export class TaskVersionStore {
  /** Set if the lookups since `seek` needed a version that the version store lacks. */
  lateReason: LateRecord['reason']
  readonly #name: string
  readonly #history: History
  readonly #task: TaskScope
  readonly #versions = new Map<string, Versions>()
  /** Exceeds the time of each record that was joined. Negative only before the first start. */
  readonly #joinedBefore: Watermark
  /** The time of the join, if a watermark reaches it. */
  #node: NodeTime | undefined
  #time = -1
  /** Undefined once it has been called. */
  #onBeforeFirstVersion: ((timestamp: number) => void) | undefined
  /** When the last record was joined, on the monotonic clock. */
  #activeAt: number

  constructor(name: string, history: History, task: TaskScope) {
    this.#name = name
    this.#history = history
    this.#task = task
    this.#joinedBefore = task.watermarks.named(`${name}-history`)
    this.#activeAt = task.options.clock.monotonic()
  }

  /**
   * The time before which versions may expire. The retention counts back from the stream's time, so
   * a table that is far ahead does not expire the versions that the stream still needs.
   */
  get #horizon(): number {
    const { time = Infinity, delayMs = 0 } = this.#node ?? {}
    // An unordered stream can still deliver records before the latest one that was joined, so the
    // join's own event time limits the horizon too.
    const reached = Math.min(this.#joinedBefore.time - 1, time)
    return reached - delayMs - this.#history.retentionMs
  }

  /** Runs in the `init` of the join. */
  start(node: NodeTime | undefined, onBeforeFirstVersion: (timestamp: number) => void): void {
    this.#node = node
    this.#onBeforeFirstVersion = onBeforeFirstVersion
    const isNew = this.#joinedBefore.time < 0
    const joinedBefore = this.#joinedBefore.advance(0)
    const { committed = [], clock } = this.#task.options
    // If the task has run before without keeping versions, those up to its committed time are
    // missing, and the horizon must start there.
    const times = committed.map(({ metadata }) => partitionTimeOf(metadata))
    const start = Math.min(Math.max(0, ...times), this.#task.futureLimit.latestTime)
    for (const { store, lookups } of this.#versions.values()) {
      lookups.floor = joinedBefore - 1
      if (isNew) store.advanceHorizon(start, Math.min(start, clock.now()))
    }
  }

  /** Makes the views of the join show the table as of `time`. */
  seek(time: number): void {
    this.#time = time
    this.lateReason = undefined
    this.#activeAt = this.#task.options.clock.monotonic()
    // A record from the future does not advance the stream time, and must not expire the version
    // store.
    const { streamTime, futureLimit } = this.#task
    const isUnrelated = this.#node === undefined && !futureLimit.isEarly(time)
    this.#joinedBefore.advance((isUnrelated ? time : Math.min(time, streamTime)) + 1)
  }

  versionsOf(context: NodeContext, table: string, versionStore: string): Versions {
    let versions = this.#versions.get(table)
    if (versions !== undefined) return versions
    const [rows, { raw }] = [context.typedStore(table), context.typedStore(versionStore)]
    const store = new VersionedStore(rows, raw, this.#task.runner, this.#history)
    versions = { table: rows, store, lookups: new RecentLookups() }
    this.#versions.set(table, versions)
    return versions
  }

  /** Returns the key's row as of the last `seek`. Sets `lateReason` if that row is not known. */
  lookUp({ table, store, lookups }: Versions, key: unknown, isComputed: boolean) {
    const [id, horizon] = [table.idOf(key), this.#horizon]
    let time = this.#time
    store.expire(horizon, time)
    let row = store.get(id, time)
    const firstTime = row === null ? store.firstTimeAfter(id, time) : undefined
    if (firstTime !== undefined) {
      time = firstTime
      row = store.get(id, time)
    }
    // The latest version of a row never expires.
    const knownSince = Math.max(horizon, store.horizon, this.#task.versionsSince)
    if (time < knownSince && row?.timestamp !== store.latestTime(id)) {
      this.lateReason = 'historyExpired'
      return null
    }
    if (isComputed && store.isUnknown(id, time)) {
      this.lateReason = 'versionUnknown'
      return null
    }
    lookups.add(id, time, this.#joinedBefore.time - 1)
    if (row === null) this.#warnIfBeforeFirstVersion(store, id, time)
    return row
  }

  #warnIfBeforeFirstVersion(store: VersionedStore, id: Binary, time: number): void {
    const warn = this.#onBeforeFirstVersion
    if (warn === undefined || !store.startsAfter(id, time)) return
    this.#onBeforeFirstVersion = undefined
    warn(time)
  }

  /** Saves the version that a write to the table has replaced, and expires a few old versions. */
  onWrite({ store, lookups }: Versions, id: Binary, replaced: Replaced, timestamp: number): void {
    const { lateRecords, options } = this.#task
    const { retentionMs } = this.#history
    store.onWrite(id, replaced, timestamp)
    if (timestamp <= lookups.latest(id)) lateRecords.add(this.#name, timestamp, 'alreadyJoined')
    // A record that was joined before its key arrived gets the same warning as one that follows it.
    const joinedTime = replaced.data === null ? lookups.remembered(id) : -1
    if (joinedTime >= store.horizon) this.#warnIfBeforeFirstVersion(store, id, joinedTime)
    // A stream that stays silent would otherwise keep every version of a busy table.
    const silentMs = options.clock.monotonic() - this.#activeAt
    const isSilent = silentMs > Math.max(retentionMs, defaultHistoryRetentionMs)
    const tableTime = isSilent ? Math.min(timestamp, options.clock.now()) : 0
    store.expire(Math.max(this.#horizon, tableTime - retentionMs), timestamp)
  }

  /**
   * Handles an out-of-order update of a computed table. Say that a count gets rows at the times 10,
   * 30 and then 20, which yields the versions 1, 2 and 3. The version at 30 lacks a row, so it is
   * discarded. The version at 20 includes the row of 30, so the span from 20 to 30 is unknown.
   */
  supersede({ table, store }: Versions, id: Binary, replaced: Replaced, timestamp: number): void {
    const times = store.discardAfter(id, timestamp, false)
    // A version that is ahead of the wall clock does not extend the span, or one wrong clock would
    // make the key unknown far into the future. The exception is an update that leaves the value
    // unchanged: the future row may be hiding it, as in a table of the latest row for each key.
    const { futureLimit } = this.#task
    const hasMovedOn = !futureLimit.isEarly(timestamp) && table.raw.entry(id).data !== replaced.data
    const end = times.find((time) => !(hasMovedOn && futureLimit.isEarly(time)))
    if (end !== undefined) store.markUnknown(id, timestamp, end)
  }
}

/** The version store of one join, while its topology is built. */
export class JoinVersionStore implements VersionStore {
  /** The nodes that write the stores that the table is computed from. */
  readonly writers: string[] = []
  readonly #graph: GraphBuilder
  readonly #name: string
  readonly #history: History
  readonly #views = new Map<string, TableView>()
  readonly #tasks = new WeakMap<TaskScope, TaskVersionStore>()

  constructor(graph: GraphBuilder, name: string, history: History) {
    this.#graph = graph
    this.#name = name
    this.#history = history
  }

  open({ task }: NodeContext): TaskVersionStore {
    const versionStore =
      this.#tasks.get(task) ?? new TaskVersionStore(this.#name, this.#history, task)
    this.#tasks.set(task, versionStore)
    return versionStore
  }

  keep(writer: string, table: StoreDefinition, observers: WriteObservers): TableView {
    const known = this.#views.get(table.name)
    if (known !== undefined) return known
    const count = this.writers.push(writer)
    const store = binaryStore(`${this.#name}-history${count > 1 ? `-${count}` : ''}`, table)
    // Changelogs are written in the reverse order of their stores. The replaced version is thus
    // logged before the table's new row, and a crash cannot keep the row but lose the version.
    this.#graph.topology.connectStore(writer, store)
    const open = (context: NodeContext) => {
      const versionStore = this.open(context)
      return [versionStore, versionStore.versionsOf(context, table.name, store.name)] as const
    }
    const upstream = this.#graph.topology.upstreamOf(writer)
    // An update of a computed table includes all before it, though its timestamp can be earlier.
    const isComputed = upstream.some((node) =>
      node.kind === 'source'
        ? node.isComputed
        : storesOf(node).length > 0 && !this.#graph.upsertNodes.has(node.name),
    )
    // If event time comes from a field of the value, a deletion (tombstone) has none, and uses the
    // timestamp of its record. That is only an estimate, so the order of writes takes precedence: a
    // row that is written after a tombstone discards it, even if the row's time is earlier.
    const estimatesDeletions = upstream.some(
      (it) => it.kind === 'source' && (it.timestampExtractor || it.estimatesDeletions),
    )
    observers.push((context) => {
      const [versionStore, versions] = open(context)
      return (id, replaced, timestamp) => {
        // Likewise, a deleted row is not saved if its time is after the tombstone's. It would be
        // the newest version, and so would come back for good.
        const isVoid =
          estimatesDeletions &&
          !isComputed &&
          replaced.timestamp > timestamp &&
          versions.table.raw.entry(id).data === null
        versionStore.onWrite(
          versions,
          id,
          isVoid ? { ...replaced, data: null } : replaced,
          timestamp,
        )
        const mayBeHidden = replaced.data === null || replaced.timestamp > timestamp
        if (!mayBeHidden) return
        if (isComputed) versionStore.supersede(versions, id, replaced, timestamp)
        else if (estimatesDeletions) versions.store.discardAfter(id, timestamp, true)
      }
    })
    const view: TableView = {
      stores: [table.name, store.name],
      open(context) {
        const [versionStore, versions] = open(context)
        return (key) => versionStore.lookUp(versions, key, isComputed)
      },
    }
    this.#views.set(table.name, view)
    return view
  }
}
