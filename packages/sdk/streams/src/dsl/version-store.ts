/** What a join by event time keeps of its table (docs/internals/WATERMARKS.md). */
import type { NodeContext } from '../processor/node-context.ts'
import type { NodeTime } from '../processor/node-time.ts'
import type { LateRecord } from '../processor/ports.ts'
import type { TaskScope } from '../processor/task-scope.ts'
import { partitionTimeOf, type Watermark } from '../processor/watermarks.ts'
import type { Binary } from '../state/binary.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { TypedStore } from '../state/typed-store.ts'
import { type Replaced, VersionedStore } from '../state/versioned-store.ts'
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

/** The latest time as of which each key was looked up. Without a write, it is an upper bound. */
class RecentLookups {
  /** Stands for the keys that have been forgotten. */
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
    return Math.max(this.floor, this.#current.get(id) ?? -1, this.#previous.get(id) ?? -1)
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
  /** Whether they found a key whose versions are all later. */
  isBeforeFirstVersion = false
  readonly #name: string
  readonly #retentionMs: number
  readonly #task: TaskScope
  readonly #versions = new Map<string, Versions>()
  /** Exceeds the time of each record that was joined. Negative only before the first start. */
  readonly #joinedBefore: Watermark
  /** The time of the join, if a watermark reaches it. */
  #node: NodeTime | undefined
  #time = -1
  /** When the last record was joined, on the monotonic clock. */
  #activeAt: number

  constructor(name: string, retentionMs: number, task: TaskScope) {
    this.#name = name
    this.#retentionMs = retentionMs
    this.#task = task
    this.#joinedBefore = task.watermarks.named(`${name}-history`)
    this.#activeAt = task.options.clock.monotonic()
  }

  /** Measured from the stream, so that it does not matter how far ahead the table is. */
  get #horizon(): number {
    const { time = Infinity, delayMs = 0 } = this.#node ?? {}
    // After a later record, an unordered stream can still deliver any that its writers have.
    const reached = Math.min(this.#joinedBefore.time - 1, time)
    return reached - delayMs - this.#retentionMs
  }

  /** Runs in the `init` of the join. */
  start(node: NodeTime | undefined): void {
    this.#node = node
    const isNew = this.#joinedBefore.time < 0
    const joinedBefore = this.#joinedBefore.advance(0)
    const { committed = [], clock } = this.#task.options
    // A task that has run without this version store has lost the versions that were replaced until
    // now.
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
    this.isBeforeFirstVersion = false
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
    const store = new VersionedStore(rows, raw, this.#task.runner, this.#retentionMs)
    versions = { table: rows, store, lookups: new RecentLookups() }
    this.#versions.set(table, versions)
    return versions
  }

  lookUp({ table, store, lookups }: Versions, key: unknown, isComputed: boolean) {
    const [id, time, horizon] = [table.idOf(key), this.#time, this.#horizon]
    store.expire(horizon, time)
    const row = store.get(id, time)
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
    this.isBeforeFirstVersion ||= row === null && store.startsAfter(id, time)
    return row
  }

  onWrite({ store, lookups }: Versions, id: Binary, replaced: Replaced, timestamp: number): void {
    const { lateRecords, options } = this.#task
    store.onWrite(id, replaced, timestamp)
    if (timestamp <= lookups.latest(id)) lateRecords.add(this.#name, timestamp, 'alreadyJoined')
    // A stream that stays silent would otherwise keep every version of a busy table.
    const silentMs = options.clock.monotonic() - this.#activeAt
    const isSilent = silentMs > Math.max(this.#retentionMs, defaultHistoryRetentionMs)
    const tableTime = isSilent ? Math.min(timestamp, options.clock.now()) : 0
    store.expire(Math.max(this.#horizon, tableTime - this.#retentionMs), timestamp)
  }

  /**
   * Makes an update of a computed table replace the later versions. It includes their rows, and
   * they lack its own, so no version is exact until the last of them.
   */
  supersede({ table, store }: Versions, id: Binary, replaced: Replaced, timestamp: number): void {
    const times = store.discardAfter(id, timestamp, false)
    // A row from a fast clock counts from the next update, or its key would be unknown until its
    // timestamp. That does not hold if it hides the rows after it, as it does in a latest row.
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
  readonly #retentionMs: number
  readonly #views = new Map<string, TableView>()
  readonly #tasks = new WeakMap<TaskScope, TaskVersionStore>()

  constructor(graph: GraphBuilder, name: string, retentionMs: number) {
    this.#graph = graph
    this.#name = name
    this.#retentionMs = retentionMs
  }

  open({ task }: NodeContext): TaskVersionStore {
    const versionStore =
      this.#tasks.get(task) ?? new TaskVersionStore(this.#name, this.#retentionMs, task)
    this.#tasks.set(task, versionStore)
    return versionStore
  }

  keep(writer: string, table: StoreDefinition, observers: WriteObservers): TableView {
    const known = this.#views.get(table.name)
    if (known !== undefined) return known
    const count = this.writers.push(writer)
    const store = binaryStore(`${this.#name}-history${count > 1 ? `-${count}` : ''}`, table)
    // Stores are logged in reverse, so a crash cannot keep a write but lose what it has replaced.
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
    // A tombstone has no value to extract a time from, and has that of its record. In a table
    // that is out of order, it would hide the row that is inserted after it.
    const estimatesDeletions = upstream.some(
      (it) => it.kind === 'source' && (it.timestampExtractor || it.estimatesDeletions),
    )
    observers.push((context) => {
      const [versionStore, versions] = open(context)
      return (id, replaced, timestamp) => {
        // A row with a fast clock would otherwise return after its tombstone, and stay.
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
