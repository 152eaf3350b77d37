/**
 * Builds the operators for `count`, `reduce` and `aggregate` of a grouped stream, with or without
 * windows. window-aggregators.ts assigns records to windows, table-writer.ts stores and emits the
 * updates, and final-results.ts emits windows that have closed.
 */
import { checkInteger, TopologyError } from '../errors.ts'
import { countSerde } from '../state/codec.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import { windowedSerdes } from '../windowed.ts'
import { finalResults } from './final-results.ts'
import type { Flow, Operator, StreamFlow, TableFlow } from './graph-builder.ts'
import {
  type Aggregated,
  type Aggregator,
  defaultGraceMs,
  type Grouped,
  type Materialized,
  type Reducer,
  type WindowOptions,
} from './options.ts'
import { apply, flatMapValues, merge, partitionedByKey } from './stateless.ts'
import { TableWriter } from './table-writer.ts'
import { emissionOf, keyValueStoreOf, storedTable } from './tables.ts'
import { accumulate, type Fold, strategyOf, type WindowStrategy } from './window-aggregators.ts'

export interface Aggregation extends Fold {
  readonly kind: 'count' | 'reduce' | 'aggregate'
}

export const counting: Aggregation = {
  kind: 'count',
  initial: () => 0,
  add: (_key, _value, count: number) => count + 1,
  subtract: (_key, _value, count: number) => count - 1,
  merge: (_key, a: number, b: number) => a + b,
}

export function reducing<V>(adder: Reducer<V>, subtractor?: Reducer<V>): Aggregation {
  const add = (aggregate: V, value: V) => (aggregate === null ? value : adder(aggregate, value))
  return {
    kind: 'reduce',
    initial: () => null,
    add: (_key, value: V, aggregate: V) => add(aggregate, value),
    subtract: (_key, value: V, aggregate: V) => subtractor?.(aggregate, value),
    merge: (_key, earlier: V, later: V) => add(earlier, later),
  }
}

export function aggregating<K, V, A>(
  initial: () => A,
  add: Aggregator<K, V, A>,
  merge?: Aggregator<K, A, A>,
): Aggregation {
  const aggregation: Aggregation = { kind: 'aggregate', initial, add }
  return merge === undefined ? aggregation : { ...aggregation, merge }
}

export function aggregateStoreOf(
  input: Flow,
  name: string,
  { kind }: Aggregation,
  options: Materialized,
) {
  const valueSerde = { count: countSerde, reduce: input.valueSerde, aggregate: undefined }[kind]
  return keyValueStoreOf({ ...input, valueSerde }, name, options)
}

export interface Grouping {
  readonly graph: Flow['graph']
  readonly windows?: WindowOptions
  /** The records, partitioned by key. The first caller's store names the repartition topic. */
  input(store: string): StreamFlow
}

export function group<K, V>(stream: StreamFlow, options: Grouped<K, V> = {}): Grouping {
  let input: StreamFlow | undefined
  return {
    graph: stream.graph,
    input(store) {
      input ??= partitionedByKey(stream, options.name ?? store, options)
      return input
    },
  }
}

/** Merges two groupings. Values become `{ left }` or `{ right }`; null values are ignored. */
export function cogroup(left: Grouping, right: Grouping): Grouping {
  if (left.windows || right.windows) throw new TopologyError('cogroup must precede windowedBy')
  return {
    graph: left.graph,
    input(store) {
      const tagged = (grouping: Grouping, side: string) =>
        apply(
          grouping.input(`${store}-${side}`),
          flatMapValues((value) => (value === null ? [] : [{ [side]: value }])),
        )
      const first = tagged(left, 'left')
      const merged = merge(first, tagged(right, 'right'))
      return partitionedByKey({ ...merged, keySerde: first.keySerde }, store)
    },
  }
}

const valueUseOf = ({ kind }: Aggregation) => (kind === 'count' ? 'ignored' : 'read')

export function aggregateStream(
  { graph, windows, input }: Grouping,
  aggregation: Aggregation,
  options: Materialized & Pick<Aggregated<unknown, unknown>, 'isCommutative'> = {},
): TableFlow {
  const name = graph.name(aggregation.kind, { name: options.name ?? options.store })
  const stream = input(options.store ?? name)
  if (windows !== undefined) return aggregateWindows(stream, name, windows, aggregation, options)
  const store = aggregateStoreOf(stream, name, aggregation, options)
  const emission = emissionOf(options)
  const operator: Operator = (context) => {
    const writer = new TableWriter(context, store.name, emission)
    return {
      process(record) {
        if (record.key === null || record.value === null)
          context.countDropped(record.value === null ? 'nullValue' : 'nullKey')
        else accumulate(writer, aggregation, writer.store.idOf(record.key), record)
      },
    }
  }
  // A key's records can come from several partitions, and only event time puts them in order.
  const isCommutative = options.isCommutative ?? aggregation.kind === 'count'
  graph.add(name, [stream.node], operator, [store], {
    ...(!isCommutative && { order: 'state' }),
    valueUse: valueUseOf(aggregation),
  })
  return storedTable(stream, name, store, emission)
}

function windowStoreOf(
  base: StoreDefinition,
  windows: WindowOptions,
  strategy: WindowStrategy,
): StoreDefinition {
  const { graceMs = defaultGraceMs, retentionMs, emit } = windows
  // Kafka Streams expires a session 1 ms before it closes. To emit a final result, the store must
  // keep the window for its whole lifetime.
  const neededMs = Math.max(
    strategy.minRetentionMs,
    emit === 'onWindowClose' ? strategy.lifetimeMs : 0,
  )
  const minRetentionMs = Math.min(neededMs + graceMs, Number.MAX_SAFE_INTEGER)
  return {
    ...base,
    kind: strategy.sizeMs === undefined ? 'session' : 'window',
    windowSizeMs: strategy.sizeMs ?? 0,
    retentionMs: checkInteger('retentionMs', retentionMs ?? minRetentionMs, minRetentionMs),
    keyIndex: base.keyIndex || strategy.scansByKey,
    timeIndex: base.keyIndex || emit === 'onWindowClose',
  }
}

function aggregateWindows(
  stream: StreamFlow,
  name: string,
  windows: WindowOptions,
  aggregation: Aggregation,
  options: Materialized,
): TableFlow {
  const strategy = strategyOf(windows)
  const graceMs = checkInteger('graceMs', windows.graceMs ?? defaultGraceMs, 0)
  const emitsOnClose = windows.emit === 'onWindowClose'
  if (windows.type === 'session' && aggregation.merge === undefined) {
    throw new TopologyError(`${name} aggregates sessions, so it requires a merger`)
  }
  if (windows.type === 'unlimited' && emitsOnClose) {
    throw new TopologyError(`${name} cannot emit on close, because unlimited windows never close`)
  }
  const store = windowStoreOf(
    aggregateStoreOf(stream, name, aggregation, options),
    windows,
    strategy,
  )
  const emission = emissionOf(options)
  if (emitsOnClose) emission.mode = 'never'
  const dropsNullValues = windows.type === 'sliding'
  const openMs = strategy.lifetimeMs + graceMs
  const { resultTimeMs } = windows
  const operator: Operator = (context) => {
    // A late record could belong to a session whose result is already final.
    const isExact =
      resultTimeMs !== undefined || (windows.dropsLateRecords && context.time !== undefined)
    const dropsLateRecords = windows.type === 'session' && isExact
    const writer = new TableWriter(context, store.name, emission)
    const add = strategy.create(writer, aggregation)
    const time = context.operatorTime(store.name)
    // Under at-least-once, the store can be ahead of the committed offsets. Time resumes from the
    // store, or a replay would reopen expired windows and overwrite their results with partial
    // ones.
    time.recover(writer.store.raw.time)
    time.retain(writer.store.raw)
    if (windows.hidesOpenWindows) writer.store.raw.maxVisibleTime = () => time.now - openMs
    const release = finalResults(writer, time, openMs, resultTimeMs)
    if (emitsOnClose) time.holdResults(context.time, (_, before) => release(before))
    return {
      process(record) {
        if (record.key === null || (dropsNullValues && record.value === null)) {
          context.countDropped(record.key === null ? 'nullKey' : 'nullValue')
          return
        }
        const before = time.now
        const now = time.observe(record.timestamp)
        if (dropsLateRecords && record.timestamp < now - graceMs)
          context.countLate(record.timestamp, now - graceMs)
        else add(record, writer.store.keys.encode(record.key), now - graceMs)
        if (emitsOnClose && now > before) release(before, record.headers)
      },
    }
  }
  const { sizeMs } = strategy
  stream.graph.add(name, [stream.node], operator, [store], {
    order: 'events',
    valueUse: valueUseOf(aggregation),
    delayMs: emitsOnClose ? openMs - (resultTimeMs ?? 0) : 0,
    // The retention of Kafka Streams is 1 ms too short for two records at the maximum distance.
    extraRetentionMs: strategy.scansByKey ? 1 : 0,
  })
  return {
    ...storedTable(stream, name, store, emission),
    windowSizeMs: sizeMs,
    keySerde:
      sizeMs === undefined
        ? windowedSerdes.session(store.keySerde)
        : windowedSerdes.time(store.keySerde, sizeMs),
    closeDelayMs: graceMs + (windows.type === 'session' ? windows.gapMs : 0),
  }
}
