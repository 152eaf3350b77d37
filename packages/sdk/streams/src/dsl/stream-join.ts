/**
 * The windowed join of two streams. Each side stores its records, and scans the other side's store
 * for the same key within the window. An *outer* side also keeps its records that have no match
 * yet, and releases them, joined with null, when their window closes.
 *
 * A record can have any number of matches, so large work runs as a job (processor/pending-work.ts).
 * Records that arrive meanwhile become jobs too. If they were stored at once, the suspended job
 * would match them a second time.
 */
import { checkInteger, TopologyError } from '../errors.ts'
import type { NodeContext } from '../processor/node-context.ts'
import type { Jobs } from '../processor/pending-work.ts'
import type { Step } from '../processor/step-runner.ts'
import { type Binary, int64 } from '../state/binary.ts'
import { decodeNullable, encodeNullable } from '../state/codec.ts'
import type { Entry } from '../state/entry.ts'
import {
  keyOfId,
  keyValueId,
  parseTimedId,
  suffixBytes,
  type TimedKey,
} from '../state/key-layout.ts'
import { packHeaders, unpackHeaders } from '../state/schema-headers.ts'
import { stores } from '../state/store-definition.ts'
import type { TypedStore } from '../state/typed-store.ts'
import type { Processor, StreamRecord } from '../topology/processor-api.ts'
import {
  binaryStore,
  continuationOf,
  derive,
  passThrough,
  releaseStep,
  type StreamFlow,
  storageOf,
} from './graph-builder.ts'
import {
  defaultGraceMs,
  type Joiner,
  type JoinType,
  type JoinWindow,
  type StreamJoined,
} from './options.ts'
import { alignedWith, partitionedByKey } from './stateless.ts'

interface SideDefinition {
  /** Names both the node and its store. */
  readonly name: string
  readonly tag: 'l' | 'r'
  /** How much later than a record of this side its matches may be. */
  readonly reachMs: number
  readonly isOuter: boolean
  join(own: unknown, other: unknown, key: unknown): unknown
  readonly condition: Joiner<unknown, unknown, unknown, boolean> | undefined
}

interface Side extends SideDefinition {
  readonly store: TypedStore
}

interface JoinDefinition {
  readonly name: string
  readonly graceMs: number
  readonly unmatchedStore: string | undefined
}

/**
 * The cursor of a job: a record that waits for its turn, or has matches left to emit. A job without
 * a record only releases unmatched records.
 */
interface Backlog<R = StreamRecord> {
  readonly record: R | undefined
  /** Whether the record has been stored. */
  isStarted: boolean
  /** The last candidate that was visited, if others follow. */
  last: Scan | undefined
}

interface Scan extends TimedKey {
  /** The entry of an outer record, while no candidate has met the condition. */
  unmatchedId?: Binary | undefined
}

type SavedRecord = [key: Binary | null, value: Binary, timestamp: number, headers: Binary[]]

class JoinProcessor implements Processor {
  readonly #context: NodeContext
  readonly #own: Side
  readonly #other: Side
  /** Right before left, which is their order among equal timestamps. */
  readonly #outerSides: Side[]
  readonly #graceMs: number
  readonly #time
  /** Without watermarks, the join reproduces the results of Kafka Streams. */
  readonly #hasWatermarks: boolean
  /** The outer records without a match so far, keyed by `side, timestamp, changelog key`. */
  readonly #unmatched: TypedStore<Binary, Binary> | undefined
  /** Shared by both sides, so that no record is stored while another has matches left. */
  readonly #jobs: Jobs<Backlog>

  constructor(
    context: NodeContext,
    join: JoinDefinition,
    own: SideDefinition,
    other: SideDefinition,
  ) {
    this.#context = context
    this.#own = { ...own, store: context.typedStore(own.name) }
    this.#other = { ...other, store: context.typedStore(other.name) }
    const sides = own.tag === 'r' ? [this.#own, this.#other] : [this.#other, this.#own]
    this.#outerSides = sides.filter(({ isOuter }) => isOuter)
    this.#graceMs = join.graceMs
    this.#hasWatermarks = context.task.options.subtopology.time !== undefined
    this.#time = context.operatorTime(join.name)
    this.#time.retain(this.#own.store.raw)
    this.#unmatched = join.unmatchedStore ? context.typedStore(join.unmatchedStore) : undefined
    const left = own.tag === 'l' ? this.#own : this.#other
    this.#jobs = context.resumable<Backlog, Backlog<SavedRecord>>(left.store, {
      kind: own.tag,
      steps: (backlog, origin) => this.#work(backlog, origin),
      save: (backlog) => ({ ...backlog, record: backlog.record && this.#save(backlog.record) }),
      load: (saved) => ({ ...saved, record: saved.record && this.#load(saved.record) }),
    })
    if (this.#unmatched === undefined) return
    this.#time.holdResults(context.time, () => this.#enqueue(undefined))
  }

  process(record: StreamRecord): void {
    const isDropped = record.value === null || (record.key === null && !this.#own.isOuter)
    const isBusy = this.#jobs.size > 0
    const now = isBusy ? this.#time.now : this.#time.observe(record.timestamp)
    const releases = this.#releases(record, now)
    if (isDropped) this.#context.countDropped(record.value === null ? 'nullValue' : 'nullKey')
    else if (isBusy || this.#context.task.runner.isSaturated) this.#enqueue(record)
    // Older results go first, so that they are not late for downstream windows.
    else if (releases && this.#nextClosed(now) !== undefined) this.#enqueue(record)
    else {
      if (releases) this.#time.markReleased(now)
      const last = this.#join(record, now)
      if (last !== undefined) this.#jobs.add({ record, isStarted: true, last })
    }
  }

  #releases({ key, timestamp }: StreamRecord, now: number): boolean {
    return this.#hasWatermarks || (key !== null && timestamp >= now)
  }

  #enqueue(record: StreamRecord | undefined): void {
    this.#jobs.add({ record, isStarted: false, last: undefined })
  }

  *#work(backlog: Backlog, origin: Step): Iterable<Step> {
    const { record } = backlog
    const now = record === undefined ? this.#time.now : this.#time.observe(record.timestamp)
    if (record === undefined || this.#releases(record, now))
      yield* this.#release(now, record?.headers ?? [], origin.position)
    if (record === undefined) return
    if (!backlog.isStarted) {
      backlog.isStarted = true
      yield continuationOf(origin, () => {
        backlog.last = this.#join(record, now)
        this.#context.task.runner.onRollback(() => {
          backlog.last = undefined
        })
      })
    }
    const { last } = backlog
    for (const match of last ? this.#matches(last.key, record.timestamp, last) : []) {
      const scan = { ...backlog.last, ...parseTimedId(match.id) }
      backlog.last = scan
      yield continuationOf(origin, () => {
        if (!this.#meetsCondition(record, match)) return
        scan.unmatchedId = undefined
        this.#emitMatch(record, match)
      })
    }
    const id = backlog.last?.unmatchedId
    backlog.last = undefined
    if (id !== undefined) yield continuationOf(origin, () => this.#keepUnmatched(record, id, now))
  }

  #save({ key, value, timestamp, headers }: StreamRecord): SavedRecord {
    const { keys, values } = this.#own.store
    const [keyData, data] = [encodeNullable(keys, key), values.encode(value)]
    return [keyData, data, timestamp, packHeaders(headers, keyData, data)]
  }

  #load([keyData, data, timestamp, headers]: SavedRecord): StreamRecord {
    const { keys, values } = this.#own.store
    const [key, value] = [decodeNullable(keys, keyData), values.decode(data)]
    return { key, value, timestamp, headers: unpackHeaders(headers, keyData, data) }
  }

  #matches(key: Binary, timestamp: number, last?: TimedKey): Iterable<Entry> {
    const { store, reachMs } = this.#other
    return store.raw.scanKey(key, timestamp - reachMs, timestamp + this.#own.reachMs, last)
  }

  #meetsCondition({ key, value }: StreamRecord, match: Entry): boolean {
    return this.#own.condition?.(value, this.#other.store.decode(match), key) ?? true
  }

  #emitMatch(record: StreamRecord, match: Entry): void {
    const other = this.#other
    const { timestamp } = record
    if (other.isOuter)
      this.#unmatched?.delete(unmatchedId(other, match.id, match.timestamp), timestamp)
    this.#emit(record, other.store.decode(match), Math.max(timestamp, match.timestamp))
  }

  /**
   * Stores a record and emits its matches. If they are too many for one step, returns the point at
   * which a job must continue the scan.
   */
  #join(record: StreamRecord, now: number): Scan | undefined {
    const isLate = record.timestamp < now - this.#graceMs && this.#isLate(record, now)
    if (isLate && this.#hasWatermarks && this.#outerSides.length > 0) {
      this.#context.countLate(record.timestamp, now - this.#graceMs)
      return undefined
    }
    if (record.key === null) {
      this.#emit(record, null, record.timestamp)
      return undefined
    }
    const { runner, lateRecords } = this.#context.task
    const own = this.#own
    const { timestamp } = record
    const key = own.store.keys.encode(record.key)
    const id = own.store.append(key, timestamp, record.value, timestamp)
    // An inner join reports a late record, but still joins it. Unlike an outer join, it has emitted
    // no result with null that a late match would contradict.
    if (isLate) lateRecords.add(this.#context.name, timestamp, 'partnersExpired')
    else if (id === undefined) lateRecords.add(this.#context.name, timestamp)
    let isUnmatched = own.isOuter
    let lastId: Binary | undefined
    for (const match of this.#matches(key, timestamp)) {
      if (!runner.admitResult() && lastId !== undefined)
        return { ...parseTimedId(lastId), unmatchedId: isUnmatched ? id : undefined }
      lastId = match.id
      if (!this.#meetsCondition(record, match)) continue
      isUnmatched = false
      this.#emitMatch(record, match)
    }
    if (isUnmatched) this.#keepUnmatched(record, id, now)
    return undefined
  }

  /**
   * Whether a record beyond the grace period could get a wrong result: its matches may have
   * expired, or have been emitted as unmatched. Kafka Streams does not report that.
   */
  #isLate({ key, timestamp }: StreamRecord, now: number): boolean {
    if (key === null) return false
    const [own, other] = [this.#own, this.#other]
    const closeTime = now - this.#graceMs
    if (timestamp + own.reachMs < closeTime) return true
    if (!other.isOuter || this.#unmatched === undefined) return false
    const [oldest] = this.#matches(own.store.keys.encode(key), timestamp)
    return oldest !== undefined && oldest.timestamp + other.reachMs < closeTime
  }

  /** @param id The record's entry in its store, unless it has expired. */
  #keepUnmatched(record: StreamRecord, id: Binary | undefined, now: number): void {
    const own = this.#own
    const unmatched = this.#unmatched
    const { timestamp } = record
    // Kafka Streams ignores the grace period here, although a match may still arrive within it.
    const closeTime = this.#hasWatermarks ? now - this.#graceMs : now
    if (unmatched === undefined || id === undefined || timestamp + own.reachMs < closeTime) {
      this.#emit(record, null, timestamp)
      return
    }
    const { data } = own.store.raw.entry(id)
    unmatched.put(unmatchedId(own, id, timestamp), data, timestamp)
  }

  #emit(record: StreamRecord, match: unknown, timestamp: number): void {
    const value = this.#own.join(record.value, match, record.key)
    this.#context.emit(derive(record, record.key, value, timestamp))
  }

  /** The oldest unmatched record whose window has closed. */
  #nextClosed(now: number): { side: Side; entry: Entry } | undefined {
    const store = this.#unmatched
    let oldest: { side: Side; entry: Entry } | undefined
    for (const side of this.#outerSides) {
      const end = Math.min(now - this.#graceMs - side.reachMs, oldest?.entry.timestamp ?? Infinity)
      const prefix = keyValueId(side.tag)
      const [entry] = store?.raw.scan(prefix, prefix + int64(Math.max(0, end))) ?? []
      if (entry !== undefined) oldest = { side, entry }
    }
    return oldest
  }

  *#release(
    now: number,
    headers: StreamRecord['headers'],
    position: Step['position'],
  ): Iterable<Step> {
    for (let next = this.#nextClosed(now); next !== undefined; next = this.#nextClosed(now)) {
      const { store, join, tag, reachMs } = next.side
      const { id, data, timestamp } = next.entry
      const keyData = keyOfId(id).slice(tag.length + 8, -8 - suffixBytes.window)
      this.#unmatched?.delete(id, timestamp)
      this.#time.markReleased(timestamp + reachMs + this.#graceMs + 1)
      yield releaseStep(position, { key: keyData, value: data, timestamp }, () => {
        const key = store.keys.decode(keyData)
        const value = join(store.values.decode(data as Binary), null, key)
        this.#context.emit(derive({ key, value, timestamp, headers }, key, value))
      })
    }
    this.#time.markReleased(now)
  }
}

function unmatchedId(side: Side, id: Binary, timestamp: number): Binary {
  return keyValueId(side.tag + int64(timestamp) + side.store.raw.changelogKey(id))
}

function boundsOf(window: JoinWindow | undefined) {
  if (window === undefined) throw new TopologyError('A join of two streams requires a window')
  const graceMs = checkInteger('graceMs', window.graceMs ?? defaultGraceMs, 0)
  if ('withinMs' in window) {
    const withinMs = checkInteger('withinMs', window.withinMs, 0)
    return { beforeMs: withinMs, afterMs: withinMs, graceMs }
  }
  const beforeMs = checkInteger('beforeMs', window.beforeMs, -window.afterMs)
  return { beforeMs, afterMs: checkInteger('afterMs', window.afterMs, -beforeMs), graceMs }
}

export function joinStreams<K, L, R>(
  type: JoinType,
  left: StreamFlow,
  right: StreamFlow,
  joiner: Joiner<K, L, R, unknown>,
  options: Partial<StreamJoined<unknown, unknown, unknown>>,
): StreamFlow {
  const { graph } = left
  const condition = options.condition as SideDefinition['condition']
  const name = graph.name('join', options)
  const { beforeMs, afterMs, graceMs } = boundsOf(options.window)
  const { keySerde } = graph.serdes(options, { keySerde: left.keySerde ?? right.keySerde })
  const prepare = (
    stream: StreamFlow,
    valueSerde: StreamFlow['valueSerde'],
    side: SideDefinition,
  ) => {
    const typed = { ...stream, keySerde, valueSerde: valueSerde ?? stream.valueSerde }
    const input = partitionedByKey(typed, side.name, { keepNullKeys: side.isOuter })
    const windowSizeMs = beforeMs + afterMs
    // With a negative bound, the other bound exceeds the window size.
    const retentionMs = Math.max(1, windowSizeMs, beforeMs, afterMs) + graceMs
    const store = stores.window(side.name, {
      ...storageOf(options),
      ...graph.serdes(input),
      windowSizeMs,
      retentionMs,
      retainDuplicates: true,
      timeIndex: false,
    })
    return { side, input, store }
  }
  const a = prepare(left, options.valueSerde, {
    name: `${name}-left`,
    tag: 'l',
    reachMs: afterMs,
    isOuter: type !== 'inner',
    join: joiner,
    condition,
  })
  const b = prepare(right, options.otherValueSerde, {
    name: `${name}-right`,
    tag: 'r',
    reachMs: beforeMs,
    isOuter: type === 'outer',
    join: (own: R, other: L, key: K) => joiner(other, own, key),
    condition: condition && ((own, other, key) => condition(other, own, key)),
  })
  for (const [own, other] of [
    [a, b],
    [b, a],
  ] as const) {
    const { name, isOuter: keepNullKeys } = own.side
    own.input = alignedWith(own.input, other.input, name, { keepNullKeys })
  }
  const holdsUnmatched = type !== 'inner' && options.emitUnmatched !== 'immediately'
  const unmatched = holdsUnmatched ? [binaryStore(`${name}-unmatched`, options)] : []
  const join = { name, graceMs, unmatchedStore: unmatched[0]?.name }
  const outerReachMs = Math.max(0, afterMs, type === 'outer' ? beforeMs : 0)
  const timing = {
    order: 'events',
    parents: [a.input.node, b.input.node],
    delayMs: holdsUnmatched ? outerReachMs + graceMs + 1 : 0,
    // With the retention of Kafka Streams, a match would expire 1 ms too soon if one bound is 0.
    extraRetentionMs: 1,
  } as const
  const addSide = ({ side, input }: typeof a, other: SideDefinition) =>
    graph.add(
      side.name,
      [input.node],
      (context) => new JoinProcessor(context, join, side, other),
      [a.store, b.store, ...unmatched],
      timing,
    )
  const node = graph.add(name, [addSide(a, b.side), addSide(b, a.side)], passThrough)
  graph.topology.copartition([node])
  return { graph, node, keySerde, valueSerde: undefined, needsRepartition: false }
}
