/** The windowed join of two streams. */
import { checkInteger, TopologyError } from '../errors.ts'
import type { NodeContext } from '../processor/node-context.ts'
import type { Step } from '../processor/step-runner.ts'
import type { Watermark } from '../processor/watermarks.ts'
import { type Binary, int64 } from '../state/binary.ts'
import { suffixBytes } from '../state/key-layout.ts'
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
import type { Joiner, JoinType, JoinWindow, StreamJoined } from './options.ts'
import { partitionedByKey } from './stateless.ts'

interface SideDefinition {
  /** Names both the node and its store. */
  readonly name: string
  readonly tag: Binary
  /** How much later than a record of this side its matches may be. */
  readonly reachMs: number
  readonly isOuter: boolean
  join(own: unknown, other: unknown, key: unknown): unknown
}

interface Side extends SideDefinition {
  readonly store: TypedStore
}

interface JoinDefinition {
  readonly name: string
  readonly graceMs: number
  readonly unmatchedStore: string | undefined
}

class JoinProcessor implements Processor {
  readonly #context: NodeContext
  readonly #own: Side
  readonly #other: Side
  readonly #graceMs: number
  readonly #watermark: Watermark
  /** The outer records without a match so far, keyed by `window end, side, changelog key`. */
  readonly #unmatched: TypedStore<Binary, Binary> | undefined

  constructor(
    context: NodeContext,
    join: JoinDefinition,
    own: SideDefinition,
    other: SideDefinition,
  ) {
    this.#context = context
    this.#own = { ...own, store: context.typedStore(own.name) }
    this.#other = { ...other, store: context.typedStore(other.name) }
    this.#graceMs = join.graceMs
    this.#watermark = context.task.watermarks.named(join.name)
    this.#unmatched = join.unmatchedStore ? context.typedStore(join.unmatchedStore) : undefined
  }

  process(record: StreamRecord): void {
    const context = this.#context
    const now = this.#watermark.advance(record.timestamp)
    if (record.value === null || (record.key === null && !this.#own.isOuter)) {
      context.countDropped()
    } else if (record.key === null) {
      this.#emit(record, null, record.timestamp)
    } else if (this.#unmatched === undefined || this.#closed(this.#unmatched, now).next().done) {
      this.#join(record, now)
    } else {
      // Older results go first, so that they are not late for downstream windows.
      const step = context.currentStep()
      context.task.runner.defer(this.#release(this.#unmatched, now, record, step))
      context.task.runner.defer([continuationOf(step, () => this.#join(record, now))])
    }
  }

  #join(record: StreamRecord, now: number): void {
    const own = this.#own
    const other = this.#other
    const unmatched = this.#unmatched
    const { timestamp } = record
    const key = own.store.keys.encode(record.key)
    const id = own.store.append(key, timestamp, record.value, timestamp)
    if (id === undefined) this.#context.countLate()
    const end = timestamp + own.reachMs
    let hasMatch = false
    for (const match of other.store.raw.scanKey(key, timestamp - other.reachMs, end)) {
      hasMatch = true
      if (other.isOuter)
        unmatched?.delete(unmatched.idOf(unmatchedKey(other, match.id, match.timestamp)), timestamp)
      this.#emit(record, other.store.decode(match), Math.max(timestamp, match.timestamp))
    }
    if (hasMatch || !own.isOuter) return
    if (id === undefined || end < now) {
      this.#emit(record, null, timestamp)
      return
    }
    const { data } = own.store.raw.entry(id)
    unmatched?.put(unmatched.idOf(unmatchedKey(own, id, timestamp)), data, timestamp)
  }

  #emit(record: StreamRecord, match: unknown, timestamp: number): void {
    const value = this.#own.join(record.value, match, record.key)
    this.#context.emit(derive(record, record.key, value, timestamp))
  }

  #closed(unmatched: TypedStore<Binary, Binary>, now: number) {
    const closeTime = Math.max(0, now - this.#graceMs)
    return unmatched.raw.scan(unmatched.idOf(''), unmatched.idOf(int64(closeTime)))
  }

  *#release(
    unmatched: TypedStore<Binary, Binary>,
    now: number,
    trigger: StreamRecord,
    { position }: Step,
  ): Iterable<Step> {
    const tagAt = unmatched.idOf(int64(0)).length
    for (const { id, data, timestamp } of this.#closed(unmatched, now)) {
      const { store, join } = id[tagAt] === this.#own.tag ? this.#own : this.#other
      const keyData = id.slice(tagAt + 1, -8 - suffixBytes.window)
      unmatched.delete(id, timestamp)
      yield releaseStep(position, { key: keyData, value: data, timestamp }, () => {
        const key = store.keys.decode(keyData)
        const value = join(store.values.decode(data as Binary), null, key)
        this.#context.emit(derive(trigger, key, value, timestamp))
      })
    }
  }
}

function unmatchedKey(side: Side, id: Binary, timestamp: number): Binary {
  return int64(Math.max(0, timestamp + side.reachMs)) + side.tag + side.store.raw.changelogKey(id)
}

function boundsOf(window: JoinWindow | undefined) {
  if (window === undefined) throw new TopologyError('A join of two streams requires a window')
  const graceMs = checkInteger('graceMs', window.graceMs ?? 0, 0)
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
    tag: '\x01',
    reachMs: afterMs,
    isOuter: type !== 'inner',
    join: joiner,
  })
  const b = prepare(right, options.otherValueSerde, {
    name: `${name}-right`,
    tag: '\x00',
    reachMs: beforeMs,
    isOuter: type === 'outer',
    join: (own: R, other: L, key: K) => joiner(other, own, key),
  })
  const unmatched = type === 'inner' ? [] : [binaryStore(`${name}-unmatched`, options)]
  const join = { name, graceMs, unmatchedStore: unmatched[0]?.name }
  const addSide = ({ side, input }: typeof a, other: SideDefinition) =>
    graph.add(side.name, [input.node], (context) => new JoinProcessor(context, join, side, other), [
      a.store,
      b.store,
      ...unmatched,
    ])
  const node = graph.add(name, [addSide(a, b.side), addSide(b, a.side)], passThrough)
  graph.topology.copartition([node])
  return { graph, node, keySerde, valueSerde: undefined, needsRepartition: false }
}
