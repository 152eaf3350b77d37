/**
 * Creates tables, and derives tables from a single other one. A table of upserts gets a store only
 * on demand: when the application names one, or a later operator asks for lookups (`view`) or for
 * the old value of each change (`requestOldValues`). A filtered or mapped table passes such
 * requests to its parent, and applies its function again to what the parent returns.
 */
import { checkSynchronous } from '../processor/step-runner.ts'
import { type StoreDefinition, stores } from '../state/store-definition.ts'
import type { ProcessorContext, StreamRecord } from '../topology/processor-api.ts'
import type { Windowed } from '../windowed.ts'
import {
  type Change,
  derive,
  type Flow,
  type Operator,
  type StreamFlow,
  storageOf,
  type TableFlow,
  type TableView,
} from './graph-builder.ts'
import { latestByKey } from './latest-by-key.ts'
import type { Connected, Materialized, Named, Predicate, ValueMapper } from './options.ts'
import { apply, mapValues, partitionedByKey } from './stateless.ts'
import { type Emission, TableWriter } from './table-writer.ts'

export function storeView(name: string): TableView {
  return {
    stores: [name],
    open(context) {
      const store = context.typedStore(name)
      if (store.raw.definition.kind === 'keyValue') return (key) => store.get(store.idOf(key))
      return (windowed) => {
        const { key, window } = windowed as Windowed<unknown>
        return store.get(store.windowId(store.keys.encode(key), window), window)
      }
    },
  }
}

export function keyValueStoreOf(
  upstream: Pick<Flow, 'graph'> & Partial<Flow>,
  name: string,
  options: Materialized,
) {
  return stores.keyValue(options.store ?? name, {
    ...storageOf(options),
    ...upstream.graph.serdes(options, upstream),
    keyIndex: options.indexed ?? false,
  })
}

export function emissionOf(options: Materialized): Emission {
  const { caching = true } = options
  return {
    mode: caching ? 'onCommit' : 'immediately',
    sendsOldValues: false,
    isRetracted: false,
    observers: [],
  }
}

/** The table that `node` writes to `store`. */
export function storedTable(
  { graph }: Flow,
  node: string,
  store: StoreDefinition,
  emission: Emission,
): TableFlow {
  graph.topology.markTableStore(store.name)
  const emitEagerly = () => {
    if (emission.mode === 'onCommit') emission.mode = 'immediately'
  }
  return {
    graph,
    node,
    keySerde: store.keySerde,
    valueSerde: store.valueSerde,
    storeName: store.name,
    closeDelayMs: undefined,
    emitEagerly,
    requestOldValues(force) {
      emission.sendsOldValues = true
      emission.isRetracted ||= force
      return true
    },
    view() {
      emitEagerly()
      if (store.kind !== 'keyValue') return storeView(store.name)
      return {
        ...storeView(store.name),
        asOf: (versionStore) => versionStore.keep(node, store, emission.observers),
      }
    },
  }
}

/** Reads records as upserts. The table gets a store only if it is named or an operator needs it. */
export function tableOf(upserts: Flow, name: string, options: Materialized): TableFlow {
  const { graph } = upserts
  const store = keyValueStoreOf(upserts, name, options)
  const emission = emissionOf(options)
  let isStored = false
  graph.upsertNodes.add(name)
  graph.add(name, [upserts.node], (context) => {
    const writer = isStored ? new TableWriter(context, store.name, emission) : undefined
    return {
      process(record) {
        const { key, value, timestamp } = record
        if (key === null) context.countDropped('nullKey')
        else if (writer) writer.put(writer.store.idOf(key), record, value, timestamp)
        else context.emit(derive(record, key, { newValue: value, oldValue: null }))
      },
    }
  })
  const table = storedTable(upserts, name, store, emission)
  const addStore = () => {
    isStored = true
    graph.topology.connectStore(name, store)
    return table
  }
  if (options.store !== undefined) return addStore()
  return {
    ...table,
    storeName: undefined,
    requestOldValues: (force) => (force || isStored) && addStore().requestOldValues(force),
    view: () => addStore().view(),
  }
}

export function toTable(stream: StreamFlow, options: Materialized = {}): TableFlow {
  const name = stream.graph.name('to-table', options)
  const isInput = stream.graph.topology.readsInput(stream.node)
  const upserts = (isInput ? latestByKey : partitionedByKey)(stream, options.store ?? name, options)
  return tableOf(upserts, name, options)
}

export function toStream(table: TableFlow, options?: Named): StreamFlow {
  const { operator } = mapValues((change: Change) => change.newValue)
  const changes = { ...table, needsRepartition: false }
  return apply(changes, { kind: 'to-stream', changes: 'nothing', operator }, options)
}

/** Like `tableOf`, for upserts that are computed from the changes of `parent`. */
function downstreamTable(
  parent: TableFlow,
  upserts: Flow,
  name: string,
  options: Materialized,
): TableFlow {
  const table = tableOf(upserts, `${name}-result`, options)
  return {
    ...table,
    closeDelayMs: parent.closeDelayMs,
    windowSizeMs: parent.windowSizeMs,
    emitEagerly() {
      parent.emitEagerly()
      table.emitEagerly()
    },
    view() {
      parent.emitEagerly()
      return table.view()
    },
  }
}

/**
 * Applies `options` to a computed table, which gets a store if they name one.
 * @param storesOldValues Also adds a store if a downstream operator needs old values.
 */
export function materialize(
  table: TableFlow,
  options: Materialized,
  storesOldValues = false,
): TableFlow {
  if (options.store === undefined && !storesOldValues)
    return { ...table, ...table.graph.serdes(options, table) }
  return downstreamTable(
    table,
    toStream(table, { name: `${table.node}-rows` }),
    table.node,
    options,
  )
}

function mapRows<K, V>(
  parent: TableFlow,
  kind: 'table-filter' | 'table-map-values',
  mapper: ValueMapper<K, V, unknown>,
  options: Materialized,
): TableFlow {
  const { graph } = parent
  const isFilter = kind === 'table-filter'
  // With old values, a filter can omit the tombstones of rows that it never emitted.
  let sendsOldValues = isFilter && parent.requestOldValues(false)
  let isRetracted = false
  const map = (key: unknown, value: unknown) =>
    value === null ? null : (checkSynchronous(mapper(value as V, key as K)) ?? null)
  /**
   * Maps the old value of a change. If the mapper throws, it also threw when that value was new,
   * and the record was skipped. The result is then undefined, so that this update does not fail.
   * The error is rethrown if a later operator requires the old value (`isRetracted`).
   */
  const mapOld = (key: unknown, value: unknown) => {
    try {
      return map(key, value)
    } catch (error) {
      if (isRetracted) throw error
      return undefined
    }
  }
  const node = graph.add(graph.name(kind, options), [parent.node], (context) => ({
    process(record: StreamRecord<unknown, Change>) {
      const newValue = map(record.key, record.value.newValue)
      const oldValue = sendsOldValues ? mapOld(record.key, record.value.oldValue) : null
      const isUnchanged = isFilter && sendsOldValues && newValue === null && oldValue === null
      // A join by event time needs even a redundant tombstone: a row with an earlier timestamp may
      // still arrive, and must end at this time.
      if (isUnchanged && !context.emitsVersions) return
      context.emit(derive(record, record.key, { newValue, oldValue: oldValue ?? null }))
    },
  }))
  const view = ({ stores, open, asOf }: TableView): TableView => ({
    stores,
    asOf: asOf && ((versionStore) => view(asOf(versionStore))),
    open(context) {
      const lookup = open(context)
      return (key) => {
        const row = lookup(key)
        const value = row && map(key, row.value)
        return row === null || value === null ? null : { value, timestamp: row.timestamp }
      }
    },
  })
  const table: TableFlow = {
    ...parent,
    node,
    storeName: undefined,
    valueSerde: isFilter ? parent.valueSerde : undefined,
    view: () => view(parent.view()),
    requestOldValues(force) {
      isRetracted ||= force
      sendsOldValues = parent.requestOldValues(force) || sendsOldValues
      return sendsOldValues
    },
  }
  return materialize(table, options)
}

export function filterTable<K, V>(
  table: TableFlow,
  predicate: Predicate<K, V>,
  options: Materialized = {},
): TableFlow {
  const keep = (value: V, key: K) => (checkSynchronous(predicate(key, value)) ? value : null)
  return mapRows(table, 'table-filter', keep, options)
}

export function mapTable<K, V>(
  table: TableFlow,
  mapper: ValueMapper<K, V, unknown>,
  options: Materialized = {},
): TableFlow {
  return mapRows(table, 'table-map-values', mapper, options)
}

export type TransformerSupplier<K, V, R> = (
  context: Omit<ProcessorContext, 'forward'>,
) => ValueMapper<K, V | null, R | null>

/** A transformer has state, so old values and lookups come from a store, never from a rerun. */
export function transformTable<K, V>(
  table: TableFlow,
  supplier: TransformerSupplier<K, V, unknown>,
  options: Materialized & Connected = {},
): TableFlow {
  const name = table.graph.name('transform-values', options)
  const operator: Operator<K, V> = (context) => mapValues(supplier(context)).operator(context)
  const rows = toStream(table, { name: `${name}-rows` })
  const upserts = apply(rows, { kind: name, changes: 'value', operator }, { ...options, name })
  return downstreamTable(table, upserts, name, options)
}
